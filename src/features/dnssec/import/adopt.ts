// SPDX-License-Identifier: Apache-2.0
/** Imports keys on a running server. */
import { nameFromText } from "../../../dns/protocol/names.ts";
import { currentRoot } from "../../../serving/table/publish.ts";
import { servedZone } from "../../../serving/table/zone-records.ts";
import type { ImportDocument } from "../schemas.ts";
import { viewOf } from "../stepping/parent.ts";
import { adopting, type Change } from "../stepping/requests.ts";
import type { Tools } from "../stepping/tools.ts";
import { type ImportRequest, planImport } from "./plan.ts";

export interface KeyImport extends ImportRequest {
  readonly isDryRun: boolean;
  readonly onPlan: (document: ImportDocument) => void;
}

export function importing(t: Tools, apex: string, request: KeyImport): Change {
  return async (state) => {
    const { s, parents } = t;
    const to = { apex, zone: s.zoneOf(apex), servedSerial: unsignedSerial(t, apex), parents };
    const plan = await planImport(request, { ...to, now: s.clock.nowSecs() });
    if (typeof plan === "string") return plan;
    request.onPlan(plan.document);
    // Keys that were made by mistake may go if the parent is seen to trust the imported ones alone.
    const isUntrusted =
      plan.state.ds.standing === "seen" &&
      viewOf(plan.answers, apex, state?.keys ?? []).atAny.length === 0;
    const options = { mayReplace: isUntrusted, isDryRun: request.isDryRun };
    return adopting(t, apex, plan.state, plan.pairs, options)(state);
  };
}

/** Null for a zone that is signed elsewhere: it will get another source. */
function unsignedSerial({ s }: Tools, apex: string): number | null {
  const { table, control } = s.host.memory;
  const header = servedZone(table, currentRoot(control), nameFromText(apex)!);
  const source = header?.signing?.source ?? header;
  return source === null || source.signed ? null : source.serial;
}
