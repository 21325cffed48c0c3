// SPDX-License-Identifier: Apache-2.0
/** `azimuth endpoint add`, `replace` and `remove` with addresses, and `remove --prune` of any resource. */

import { normaliseAddress } from "../../base/common/address.ts";
import { apiCall, type BodyOf } from "../../base/common/api.ts";
import type { Call, Outcome } from "../../runtime/terminal/command.ts";
import type { ResultDocument } from "../../state/documents/schema-resources.ts";
import type { MachineResult } from "./machine-documents.ts";
import {
  addressesText,
  describeDone,
  formatShortClientMoves,
  joinParts,
  linesText,
  probesText,
  titleOf,
  warningLines,
} from "./result-text.ts";
import { parseAddresses, runStep, type Step, type StepOptions } from "./step-run.ts";

export async function runAddMachine(
  call: Call<StepOptions>,
  pool: string,
  words: readonly string[],
): Promise<Outcome> {
  const usage = "give addresses such as 192.0.2.1@Frankfurt, or pool/endpoint with key=value";
  const addresses = parseAddresses(words, usage);
  if ("misuse" in addresses) return addresses;

  return runMachineStep(call, (query) =>
    apiCall("addMachine", { query, body: { pool, addresses } }),
  );
}

export async function runReplaceMachine(call: Call<StepOptions>): Promise<Outcome> {
  const [old = "", ...words] = call.args.flat() as string[];
  const usage = "give the old address and the new one, such as 192.0.2.11 192.0.2.12";
  if (normaliseAddress(old) === null)
    return { misuse: `${JSON.stringify(old)} is not an IP address: ${usage}` };
  const addresses = parseAddresses(words, usage);
  if ("misuse" in addresses) return addresses;

  return runMachineStep(call, (query) =>
    apiCall("replaceMachine", { params: { address: old }, query, body: { addresses } }),
  );
}

export function runRemoveMachine(call: Call<StepOptions>, address: string): Promise<Outcome> {
  return runMachineStep(call, (query) => apiCall("removeMachine", { params: { address }, query }));
}

/** Deletes a resource along with those that only it used. `change` is the deletion. */
export function runPrune(
  call: Call<StepOptions>,
  change: BodyOf<"changeResources">["changes"][number],
): Promise<Outcome> {
  return runStep<ResultDocument>(call, {
    ...ADDS_AND_DELETES,
    buildCall: (flags) =>
      apiCall("changeResources", { query: { prune: true, ...flags }, body: { changes: [change] } }),
  });
}

function runMachineStep(
  call: Call<StepOptions>,
  buildCall: Step<MachineResult>["buildCall"],
): Promise<Outcome> {
  return runStep<MachineResult>(call, { ...ADDS_AND_DELETES, buildCall });
}

const ADDS_AND_DELETES = {
  question: "Make this change?",
  advice: "`azimuth undo` takes it back.",
  previewText(result: ResultDocument & Partial<MachineResult>, colour: boolean): string {
    const planned = result.resources.map(
      (resource) => `  ${resource.value === null ? "delete" : "add"} ${titleOf(resource)}`,
    );
    return joinParts([
      linesText(["This will:", ...planned]),
      addressesText(result.addresses ?? [], colour),
      formatShortClientMoves(result, colour),
      probesText(result, colour),
      linesText(warningLines(result.warnings)),
    ]);
  },
  doneLines: ({ resources }: ResultDocument): string[] =>
    resources.map((resource) => describeDone(resource, "Added")),
};
