// SPDX-License-Identifier: Apache-2.0
/**
 * Evaluates one change of records, from an UPDATE or the API. The result is the difference that the
 * change makes to the zone, or the reason why it is refused. `evaluateChange` has the steps in
 * order. A request has `sets`, which replace whole RRsets, and `records`, which are added or
 * removed one by one. The class of such a record says which (RFC 2136 §2.5): IN adds it, NONE
 * removes it, and ANY deletes its RRset. A steered name is one that a policy answers instead of
 * records.
 */

import { LARGE_NEED } from "../../../base/system/budget/admission.ts";
import { explainShortage } from "../../../base/system/budget/room.ts";
import { Class, Rcode, Type } from "../../../dns/protocol/iana.ts";
import type { ResourceRecord } from "../../../dns/protocol/message.ts";
import { equalName, lowerName } from "../../../dns/protocol/names.ts";
import { equalRdata } from "../../../dns/protocol/rdata.ts";
import type { RRset } from "../../../dns/zone/records.ts";
import { serialNewer, soaSerial, soaWithSerial } from "../../../dns/zone/serial.ts";
import { NEEDS_FORCE } from "../../../reconciler/review/records.ts";
import { evaluateUpdate, type UpdateView } from "../../../serving/transfer/update.ts";
import { nextCount } from "../../../state/store/transaction.ts";
import { baseOf } from "../../../state/store/zone-rows.ts";
import {
  type ChangeContext,
  createSteering,
  hideForeignZones,
  listChangedOwners,
  type PendingChange,
  withDiff,
  withoutSerial,
  withoutSteeredRows,
} from "./pending-change.ts";
import { type Applied, type ChangeRequest, explainRcode, refuseChange } from "./request.ts";
import {
  checkConditions,
  checkNothingIgnored,
  checkSets,
  checkSteeredNames,
  checkZoneCuts,
  whyReadOnly,
} from "./request-checks.ts";
import { listNewFindings, NO_HARMS, reviewHarms } from "./review.ts";
import type { StoredZone } from "./stored-zone.ts";
import { findZoneError } from "./zone-errors.ts";

/** Applies the change to `stored`, unless it is refused or a dry run. */
export function evaluateChange(
  stored: StoredZone,
  fullContext: ChangeContext,
  request: ChangeRequest,
): Applied {
  const context = request.rights
    ? hideForeignZones(fullContext, request.rights, stored.apex)
    : fullContext;
  const oldSteering = createSteering(context.zone.steeredNames);
  const steering = request.steered === undefined ? oldSteering : createSteering(request.steered);
  const view = withoutSteeredRows(stored, oldSteering, steering);

  const denial = request.guard?.(view) ?? whyReadOnly(context, request);
  if (denial !== null) return refuseChange(Rcode.REFUSED, denial);
  const steeredRefusal = checkSteeredNames(request, oldSteering, steering);
  if (steeredRefusal !== null) return steeredRefusal;

  const serial = stored.serial();
  if (dependsOnSerial(request)) stored.readSerial();
  const conflict = checkConditions(view, serial, request);
  if (conflict !== null) return conflict;
  const sets = withRequiredSoa(view, request);
  const invalid = checkSets(view, sets, request);
  if (invalid !== null) return invalid;

  const records = [...toUpdateSection(view, sets), ...request.records];
  const { prerequisites, isStrict, mayDeleteDs } = request;
  const { rcode, diff } = evaluateUpdate(view, prerequisites, records, isStrict, mayDeleteDs);
  if (rcode !== Rcode.NOERROR) return explainRcode(rcode, records);
  const after = withDiff(view, diff);
  const ignored = request.isStrict ? checkNothingIgnored(after, records) : null;
  if (ignored !== null) return ignored;

  // Would the new records be served? A strict request, from the API, is refused for a set that a
  // delegation or child zone hides, unless it has `allowsHidden`. An UPDATE only gets a warning,
  // and only for names in the child zones of this server.
  const { children } = context;
  const setsToCheck = request.isStrict
    ? sets
    : diff.added.filter(({ owner }) => children.has(owner));
  const hiddenSetRefusal = checkZoneCuts(after, setsToCheck, children.isZone);
  if (hiddenSetRefusal !== null && request.isStrict && !request.allowsHidden)
    return hiddenSetRefusal;

  const changed = withoutSerial(diff);
  const pending: PendingChange = {
    stored,
    before: { view, steering: oldSteering },
    after: { view: after, steering },
    diff,
    changed,
    owners: listChangedOwners(changed),
  };
  return reviewAndApply(context, request, pending, { serial, hidden: hiddenSetRefusal });
}

/**
 * Reviews a valid difference, and applies it unless it is refused or a dry run. `serial` is that
 * before the change, and `hidden` is the tolerated refusal of an RRset that would not be served.
 */
function reviewAndApply(
  context: ChangeContext,
  request: ChangeRequest,
  pending: PendingChange,
  { serial, hidden }: { readonly serial: number; readonly hidden: Applied | null },
): Applied {
  const { stored, diff } = pending;

  const { harms, ...effects } = request.author ? reviewHarms(context, pending) : NO_HARMS;
  // `repointed` lists names whose CNAME or ALIAS chain changes. Only the control thread can judge
  // them. So the change is refused at first, and that thread repeats it with `allowsRepointed` if
  // they are harmless.
  const needsHealthCheck = effects.repointed !== undefined && !request.allowsRepointed;
  const mayHarm = harms.length > 0 || needsHealthCheck;
  if (mayHarm && request.refusesHarm && !request.dryRun)
    return { ...refuseChange(Rcode.REFUSED, NEEDS_FORCE), warnings: harms, ...effects };

  const findings = request.author ? listNewFindings(pending, hidden) : [];
  const warnings = [...(hidden ? [hidden.reason] : []), ...harms, ...findings];
  const success = {
    rcode: Rcode.NOERROR,
    outcome: "done",
    reason: "",
    diff: pending.changed,
    ...(warnings.length > 0 && { warnings }),
    ...effects,
  } as const;

  // Every difference has a new SOA, so without one nothing has changed.
  const soa = diff.added.find(({ type }) => type === Type.SOA);
  if (soa === undefined) return { ...success, serial, isChange: false };

  const error = findZoneError(context, pending);
  if (error !== null) return { ...refuseChange(Rcode.SERVFAIL, error), about: { field: "data" } };

  // Check that the table has room. The second argument reserves it, which a dry run does not.
  const shortage = context.takeRoom(diff, !request.dryRun);
  if (shortage !== null) return refuseChange(Rcode.REFUSED, shortage);
  const rebuildRefusal = checkRebuild(context.measureRebuild(diff));
  if (rebuildRefusal !== null) return rebuildRefusal;

  if (!request.dryRun) stored.apply(diff);
  return { ...success, serial: soaSerial(soa.rdatas[0]!), isChange: !request.dryRun };
}

/**
 * A change is only an edit, but a restart builds the whole zone. A small zone passes, so that a
 * full server can still be changed.
 */
function checkRebuild(rebuildNeed: number): Applied | null {
  const shortage = rebuildNeed < LARGE_NEED ? null : explainShortage(rebuildNeed);
  if (shortage === null) return null;

  const reason = `nothing has changed, because the larger zone could not be built after a restart: ${shortage}`;
  return { ...refuseChange(Rcode.REFUSED, reason), rebuildNeed };
}

function dependsOnSerial({
  serial,
  serialAbove,
  sets,
  records,
  prerequisites,
}: ChangeRequest): boolean {
  const hasSoa = [...sets, ...records, ...prerequisites].some(({ type }) => type === Type.SOA);
  return hasSoa || serial !== null || serialAbove !== undefined;
}

/**
 * Returns the sets of a request, with the SOA that `anySerial` and `serialAbove` ask for. An UPDATE ignores
 * a SOA whose serial is not newer, so the serial is raised here. Examples for a zone with serial 7:
 *
 *   anySerial, a SOA with serial 9                     the SOA stays as it is given
 *   anySerial, a SOA with serial 3 and a new refresh   the SOA gets serial 8
 *   anySerial, the present SOA with serial 3           the SOA is left out
 *   serialAbove 20, no SOA                             the present SOA is added, with serial 21
 */
function withRequiredSoa(
  view: UpdateView,
  { sets, anySerial, serialAbove }: ChangeRequest,
): readonly RRset[] {
  if (!anySerial && serialAbove === undefined) return sets;

  const present = view.rrset(view.apex, Type.SOA)!;
  const serial = soaSerial(present.rdatas[0]!);
  const isSoa = ({ owner, type, rdatas }: RRset): boolean =>
    type === Type.SOA && rdatas.length === 1 && equalName(lowerName(owner), view.apex);
  const soa = sets.find(isSoa) ?? present;
  const others = sets.filter((set) => set !== soa);

  const isTooLow = serialAbove !== undefined && !serialNewer(serial, serialAbove);
  const floor = isTooLow ? serialAbove : serial;
  if (serialNewer(soaSerial(soa.rdatas[0]!), floor)) return sets;
  // `baseOf` ignores the serial, so this SOA would change nothing.
  if (!isTooLow && baseOf(soa) === baseOf(present)) return others;
  return [...others, { ...soa, rdatas: [soaWithSerial(soa.rdatas[0]!, nextCount(floor))] }];
}

/**
 * Expresses whole RRsets as the update section of an UPDATE (RFC 2136 §2.5). Deleted sets come first, because
 * a CNAME may take their place. Within a set, additions come before removals, so that the apex keeps an NS.
 */
function toUpdateSection(view: UpdateView, sets: readonly RRset[]): readonly ResourceRecord[] {
  const deletedSets = sets.filter(({ rdatas }) => rdatas.length === 0);
  const deletions = deletedSets.map(({ owner, type }) => {
    return { owner, type, class: Class.ANY, ttl: 0, rdata: new Uint8Array(0) };
  });

  const replacements = sets.flatMap(({ owner, type, ttl, rdatas }) => {
    const present = view.rrset(lowerName(owner), type)?.rdatas ?? [];
    if (rdatas.length === 0) return [];

    const stale = present.filter((old) => !rdatas.some((rdata) => equalRdata(type, old, rdata)));
    return [
      ...rdatas.map((rdata) => ({ owner, type, class: Class.IN, ttl, rdata })),
      ...stale.map((rdata) => ({ owner, type, class: Class.NONE, ttl: 0, rdata })),
    ];
  });
  return [...deletions, ...replacements];
}
