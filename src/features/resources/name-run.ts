// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth steer add` with addresses or a pool: previews which clients go to which POP, asks for
 * confirmation, and steers the name.
 */
import { apiCall } from "../../base/common/api.ts";
import { describeSharedPool } from "../../base/common/shared-pool-text.ts";
import type { Call, Outcome } from "../../runtime/terminal/command.ts";
import { cell, tableText } from "../../runtime/terminal/table.ts";
import type { NameResult } from "../../state/documents/schema-steered-name.ts";
import { addressesText, joinParts, linesText, probesText, warningLines } from "./result-text.ts";
import { parseAddresses, runStep, type StepOptions } from "./step-run.ts";

export interface NameOptions extends StepOptions {
  readonly probe?: string;
  readonly pool?: string;
}

const USAGE = "give addresses such as 192.0.2.1@Frankfurt, or --pool, or only policy=ID";

export async function runSteer(
  call: Call<NameOptions>,
  name: string,
  words: readonly string[],
): Promise<Outcome> {
  const { probe, pool } = call.options;
  if (pool !== undefined && (words.length > 0 || probe !== undefined))
    return {
      misuse:
        "a pool has its own addresses and probes: give either --pool, or addresses and --probe",
    };

  const addresses = pool === undefined ? parseAddresses(words, USAGE) : undefined;
  if (addresses !== undefined && "misuse" in addresses) return addresses;

  return runStep<NameResult>(call, {
    buildCall: (query) => apiCall("steerName", { query, body: { name, addresses, probe, pool } }),
    question: "Steer it like this?",

    previewText,
    doneLines,
    advice:
      "`azimuth endpoints` shows the health of its addresses, and `azimuth undo` takes it back.",
  });
}

function previewText(result: NameResult, colour: boolean): string {
  const clients = result.continents.map(({ continent, pops }) => [
    cell(continent),
    cell(formatPopShares(pops)),
  ]);
  return joinParts([
    addressesText(result.addresses, colour),
    tableText([{ heading: "CLIENTS IN" }, { heading: "GO TO" }], clients, colour),
    probesText(result, colour),
    linesText([healthText(result), ...offerLines(result), ...warningLines(result.warnings)]),
  ]);
}

function healthText({ probe, sharedPool, copiedPolicy }: NameResult): string {
  if (sharedPool !== undefined) return describeSharedPool(sharedPool, copiedPolicy);
  if (probe === "") return "Without --probe, an address that fails stays in the answers.";
  return `Each address is probed with ${probe}. If it fails, its clients get the next nearest address.`;
}

function offerLines({ offeredPools = [] }: NameResult): string[] {
  return offeredPools.map(
    (pool) =>
      `The pool ${pool} has these addresses already. To share it, give \`--pool pool:${pool}\` instead of the addresses.`,
  );
}

/** Formats the shares of POPs, such as `iad 60 %, fra 40 %` or `IPv4: iad; IPv6: fra`. */
function formatPopShares(pops: NameResult["continents"][number]["pops"]): string {
  return Array.from(
    Map.groupBy(pops, ({ family }) => family),
    ([family, familyPops]) => {
      const parts = familyPops.map(({ pop, part }) =>
        familyPops.length === 1 ? pop : `${pop} ${Math.round(100 * part)} %`,
      );
      return `${family === null ? "" : `${family}: `}${parts.join(", ")}`;
    },
  ).join("; ");
}

function doneLines({ name, policy, sharedPool }: NameResult): string[] {
  const by =
    sharedPool === undefined ? `and pool ${policy}` : `${policy}, with the pool ${sharedPool}`;
  return [`${name.replace(/\.$/, "")} is steered by the new policy ${by}.`];
}
