// SPDX-License-Identifier: Apache-2.0
/**
 * Imports the keys of another signer on a running server. It plans the import (plan.ts), and hands
 * the resulting key state and private keys to the stepper, which stores them.
 */
import { nameFromText } from "../../../dns/protocol/names.ts";
import { currentRoot } from "../../../serving/table/publish.ts";
import { servedZone } from "../../../serving/table/zone-records.ts";
import type { ImportDocument } from "../schemas.ts";
import { matchDsToKeys } from "../stepping/parent.ts";
import { type Change, createAdoptChange } from "../stepping/requests.ts";
import type { Tools } from "../stepping/tools.ts";
import { type ImportRequest, planImport } from "./plan.ts";

export interface KeyImport extends ImportRequest {
  readonly isDryRun: boolean;
  /** Receives the description of the plan, for the reply of the API. */
  readonly onPlan: (document: ImportDocument) => void;
}

/** Returns a change for the stepper, which calls it with the zone's present key state. */
export function createImportChange(tools: Tools, apex: string, request: KeyImport): Change {
  return async (state) => {
    const { shared, parents } = tools;
    const destination = {
      apex,
      zone: shared.zoneOf(apex),
      servedSerial: findUnsignedSerial(tools, apex),
      parents,
    };
    const plan = await planImport(request, { ...destination, now: shared.clock.nowSecs() });
    if (typeof plan === "string") return plan;
    request.onPlan(plan.document);

    // Keys that this server made by mistake may be replaced, if the parent is seen to trust only
    // the imported ones.
    const isUntrusted =
      plan.state.ds.standing === "seen" &&
      matchDsToKeys(plan.answers, apex, state?.keys ?? []).atAny.length === 0;
    const options = { mayReplace: isUntrusted, isDryRun: request.isDryRun };
    return createAdoptChange(tools, apex, plan.state, plan.pairs, options)(state);
  };
}

/**
 * The serial of the unsigned zone that is served. Null if there is none, or if the zone is signed
 * elsewhere, because it will then get another source.
 */
function findUnsignedSerial({ shared }: Tools, apex: string): number | null {
  const { table, control } = shared.host.memory;
  const header = servedZone(table, currentRoot(control), nameFromText(apex)!);
  const source = header?.signing?.source ?? header;
  return source === null || source.signed ? null : source.serial;
}
