// SPDX-License-Identifier: Apache-2.0
/** `azimuth steer add` with addresses: shows who goes where, asks, and steers the name. */
import { addressFromText } from "../../base/address.ts";
import { type Call, type Outcome, withServer } from "../../terminal/command.ts";
import { ask, printRefusal, printUnreadable, request } from "../../terminal/request.ts";
import { cell, printable, tableText } from "../../terminal/table.ts";
import { isColoured, isConfirmed } from "../../terminal/terminal.ts";
import { exitCodes } from "../../terminal/verb-rows.ts";
import { NAMES_PATH, type NameResult, nameResultShape } from "./name-documents.ts";

export interface NameOptions {
  readonly probe?: string;
  readonly yes?: true;
  readonly dryRun?: true;
  readonly force?: true;
}

const read = (value: unknown): NameResult | null => nameResultShape.safeParse(value).data ?? null;

/** `words`: each an address, or an address, `@` and its place. */
export async function runSteer(
  call: Call<NameOptions>,
  name: string,
  words: readonly string[],
): Promise<Outcome> {
  const { probe, yes, dryRun, force = false } = call.options;
  const addresses = words.map((word) => {
    const [address = "", ...place] = word.split("@");
    return { address, place: place.join("@") };
  });
  const wrong = words.find((_, i) => addressFromText(addresses[i]!.address) === null);
  if (wrong !== undefined || words.length === 0) {
    const what = wrong === undefined ? "" : `${JSON.stringify(wrong)} is not an IP address: `;
    return { misuse: `${what}give addresses such as 192.0.2.1@Frankfurt, or only policy=ID` };
  }
  const body = { name, addresses, probe };
  const question = (isDry: boolean, isForced: boolean) =>
    ({ method: "POST", path: `${NAMES_PATH}?dryRun=${isDry}&force=${isForced}`, body }) as const;
  const reading = { read: () => read };
  return withServer(call, async (server) => {
    const { terminal, json, color } = server;
    if (dryRun) {
      const print = (result: NameResult, colour: boolean) =>
        `${previewText(result, colour)}Nothing was changed: this was a dry run.\n`;
      return ask(server, { ...question(true, force), ...reading, print });
    }
    // A person who confirms has read the warnings, so they need no --force.
    const isForced = force || !yes;
    let shown: readonly string[] = [];
    if (!(json && yes)) {
      const reply = await request(server, question(true, isForced).path, "POST", body);
      if (reply.kind !== "document") return printRefusal(server, reply);
      const preview = read(reply.document);
      if (preview === null) return printUnreadable(server);
      const stream = json ? "err" : "out";
      terminal[stream](previewText(preview, isColoured(terminal, stream, color)));
      shown = preview.warnings;
    }
    if (!yes && !(await isConfirmed(terminal, "Steer it like this?"))) return exitCodes.NEGATIVE;
    const print = (result: NameResult): string => doneText(result, shown);
    return ask(server, {
      ...question(false, force || (!yes && shown.length > 0)),
      ...reading,
      print,
    });
  });
}

export const linesText = (lines: readonly string[]): string =>
  lines.map((line) => `${printable(line)}\n`).join("");

const warningLines = (warnings: readonly string[]) => warnings.map((text) => `Warning: ${text}`);

function previewText(result: NameResult, colour: boolean): string {
  const addresses = result.addresses.map(({ address, pop, place, isProposed }) => [
    cell(address),
    cell(pop, "bold"),
    isProposed ? cell(`${place} (proposed from the address)`, "warn") : cell(place),
  ]);
  const clients = result.continents.map(({ continent, pops }) => [
    cell(continent),
    cell(partsText(pops)),
  ]);
  const probe =
    result.probe === ""
      ? "Without --probe, an address that fails stays in the answers."
      : `Each address is probed with ${result.probe}. If it fails, its clients get the next one.`;
  return [
    tableText(
      [{ heading: "ADDRESS" }, { heading: "POP" }, { heading: "PLACE" }],
      addresses,
      colour,
    ),
    tableText([{ heading: "CLIENTS IN" }, { heading: "GO TO" }], clients, colour),
    linesText([probe, ...warningLines(result.warnings)]),
  ].join("\n");
}

/** `iad 60 %, fra 40 %`, or `IPv4: iad; IPv6: fra`. */
function partsText(pops: NameResult["continents"][number]["pops"]): string {
  return Array.from(
    Map.groupBy(pops, ({ family }) => family),
    ([family, own]) => {
      const parts = own.map(({ pop, part }) =>
        own.length === 1 ? pop : `${pop} ${Math.round(100 * part)} %`,
      );
      return `${family === null ? "" : `${family}: `}${parts.join(", ")}`;
    },
  ).join("; ");
}

/** `shown`: the warnings of the preview. */
function doneText(
  { name, policy, warnings, absent }: NameResult,
  shown: readonly string[],
): string {
  return linesText([
    ...warningLines(warnings.filter((one) => !shown.includes(one))),
    `${name.replace(/\.$/, "")} is steered by the new policy and pool ${policy}.`,
    ...(absent.length === 0 ? [] : [`Not reached: ${absent.join(", ")}.`]),
    "`azimuth endpoints` shows the health of its addresses, and `azimuth undo` takes it back.",
  ]);
}
