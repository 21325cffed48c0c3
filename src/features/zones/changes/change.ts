// SPDX-License-Identifier: Apache-2.0
/**
 * Evaluates one change of records, from an UPDATE or the API. The result is the difference that the
 * change makes to the zone, or the reason why it is refused. `evaluateChange` has the steps in
 * order. A request has `sets`, which replace whole RRsets, and `records`, which are added or
 * removed one by one. The class of such a record says which (RFC 2136 §2.5): IN adds it, NONE
 * removes it, and ANY deletes its RRset. A steered name is one that a policy answers instead of
 * records.
 */

import { Class, isMetaType, Rcode, rcodeText, Type, typeText } from "../../../dns/protocol/iana.ts";
import type { ResourceRecord } from "../../../dns/protocol/message.ts";
import { equalName, lowerName, nameToText, parentName } from "../../../dns/protocol/names.ts";
import { equalRdata } from "../../../dns/protocol/rdata.ts";
import { isSteeredAway } from "../../../dns/zone/exclusion.ts";
import { type RRset, rrsetKey } from "../../../dns/zone/records.ts";
import { serialNewer, soaSerial, soaWithSerial } from "../../../dns/zone/serial.ts";
import { NEEDS_FORCE } from "../../../reconciler/review/records.ts";
import type { ZoneChange } from "../../../runtime/dataplane/transfer-link.ts";
import { evaluateUpdate, SIGNER_TYPES, type UpdateView } from "../../../serving/transfer/update.ts";
import type { ChangeResult } from "../../../state/documents/documents.ts";
import { rrsetText } from "../../../state/merge/records/judge.ts";
import { nextCount } from "../../../state/store/transaction.ts";
import { baseOf } from "../../../state/store/zone-rows.ts";
import {
  type ChangeContext,
  createSteering,
  hideForeignZones,
  type PendingChange,
  type Steering,
  withDiff,
  withoutSerial,
  withoutSteeredRows,
} from "./pending-change.ts";
import { listNewFindings, NO_HARMS, type ReviewedResult, reviewHarms } from "./review.ts";
import type { StoredZone } from "./stored-zone.ts";
import { findZoneError } from "./zone-errors.ts";

export interface ChangeRequest extends Omit<ZoneChange, "by"> {
  /** The conditions of an UPDATE (RFC 2136 §2.4). */
  readonly prerequisites: readonly ResourceRecord[];
  /** Refuses the change for a record that an UPDATE would ignore, such as an address beside a CNAME. */
  readonly isStrict: boolean;
  /** The requester, for the log. */
  readonly by: Readonly<Record<string, string | null>>;
  /** Returns why the requester may not make this change, or null if it may. */
  readonly guard?: (view: UpdateView) => string | null;
  /** Whether the DS goes with the last NS of this delegation. If not given, it stays. */
  readonly mayDeleteDs?: (owner: Uint8Array) => boolean;
}

/** The result of a request, also of a refused one. */
export interface Applied extends ReviewedResult {
  readonly rcode: number;
  /** The zone has changed, and so has its serial. False in a dry run. */
  readonly isChange: boolean;
}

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

  // May this zone, and these names, be changed at all?
  const denial = request.guard?.(view) ?? whyReadOnly(context, request);
  if (denial !== null) return refuseChange(Rcode.REFUSED, denial);
  const steeredRefusal = checkSteeredNames(request, oldSteering, steering);
  if (steeredRefusal !== null) return steeredRefusal;

  // Do the conditions of the request hold?
  const serial = stored.serial();
  if (dependsOnSerial(request)) stored.readSerial();
  const conflict = checkConditions(view, serial, request);
  if (conflict !== null) return conflict;
  const sets = withRequiredSoa(view, request);
  const invalid = checkSets(view, sets, request);
  if (invalid !== null) return invalid;

  // Compute the difference by the rules of an UPDATE.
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

  const pending: PendingChange = {
    stored,
    before: { view, steering: oldSteering },
    after: { view: after, steering },
    diff,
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

  // Does the change take answers away from clients?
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
    diff: withoutSerial(diff),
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

  if (!request.dryRun) stored.apply(diff);
  return { ...success, serial: soaSerial(soa.rdatas[0]!), isChange: !request.dryRun };
}

/** Refuses a request that expects another serial, or another version of an RRset. */
function checkConditions(view: UpdateView, serial: number, request: ChangeRequest): Applied | null {
  if (request.serial !== null && request.serial !== serial) {
    return refuseChange(
      Rcode.NXRRSET,
      `the zone has the serial ${serial}, but the request expects ${request.serial}: read the records again`,
      "conflict",
    );
  }

  // The tag of an RRset is the digest of its TTL and records (`baseOf`).
  const changed = request.expected?.find(
    ({ owner, type, tag }) => baseOf(view.rrset(owner, type)) !== tag,
  );
  if (changed === undefined) return null;

  const reason = `${rrsetText(changed)} has changed since you read it`;
  return { ...refuseChange(Rcode.NXRRSET, reason, "conflict"), about: aboutSet(changed, "ifTag") };
}

/** Refuses an RRset that is given twice, or that exists although the request may only create sets. */
function checkSets(
  view: UpdateView,
  sets: readonly RRset[],
  { onlyNew }: ChangeRequest,
): Applied | null {
  const duplicate = findDuplicate(sets);
  if (duplicate !== null)
    return refuseChange(Rcode.REFUSED, `${rrsetText(duplicate)} is given twice`);

  const existing = onlyNew && sets.find(({ owner, type }) => view.rrset(lowerName(owner), type));
  return existing
    ? refuseChange(Rcode.YXRRSET, `${rrsetText(existing)} exists already`, "conflict")
    : null;
}

export const refuseChange = (
  rcode: number,
  reason: string,
  outcome: ChangeResult["outcome"] = "refused",
): Applied => ({ rcode, outcome, serial: 0, reason, isChange: false });

/** The part of a request that a refusal is about: a field and, if known, the RRset. */
type About = NonNullable<ChangeResult["about"]>;
type SetKey = NonNullable<About["set"]>;

function aboutSet({ owner, type }: SetKey, field: About["field"]): About {
  return { field, set: { owner: lowerName(owner), type } };
}

function refuseSet(set: SetKey, field: About["field"], reason: string): Applied {
  return { ...refuseChange(Rcode.REFUSED, reason), about: aboutSet(set, field) };
}

/** Turns an RCODE of `evaluateUpdate` into a refusal that names the wrong field. */
function explainRcode(rcode: number, records: readonly ResourceRecord[]): Applied {
  const refusal = refuseChange(rcode, RCODE_REASONS[rcode] ?? rcodeText(rcode));
  const ofForbiddenType = records.find(
    ({ type, class: cls }) => cls === Class.IN && (SIGNER_TYPES.has(type) || isMetaType(type)),
  );
  if (ofForbiddenType !== undefined)
    return { ...refusal, about: aboutSet(ofForbiddenType, "type") };
  return { ...refusal, about: { field: rcode === Rcode.FORMERR ? "data" : "name" } };
}

/** The RCODEs of `evaluateUpdate` in words, for clients of the API. */
const RCODE_REASONS: Readonly<Record<number, string>> = {
  [Rcode.NOTZONE]: "a name is not in the zone",
  [Rcode.FORMERR]: "the data of a record is not valid for its type",
  [Rcode.REFUSED]:
    "either the change adds RRSIG, NSEC, NSEC3 or NSEC3PARAM, which cannot be changed, or a DNAME would hide records",
};

/** Returns why the records of this zone cannot be changed, or null if they can. */
function whyReadOnly(
  { isSigned, zone }: ChangeContext,
  { sets, records, pin }: ChangeRequest,
): string | null {
  if (zone.transfer.isProduced)
    return "the zone is a catalog, which is generated from the list of zones";

  // DNSKEY records alone do not count as signed: an update may have added them, and the next may
  // remove them. A `pin` without records only writes the present serial to the store, so the
  // signatures stay valid.
  const isOnlyPin = pin && sets.length + records.length === 0;
  if (isSigned && !isOnlyPin)
    return "the zone is signed elsewhere, and the change would invalidate its signatures";
  return null;
}

/** Refuses to add or remove records of a name and type that a policy answers. */
function checkSteeredNames(
  { sets, records }: ChangeRequest,
  before: Steering,
  after: Steering,
): Applied | null {
  if (after.names.length === 0) return null;

  const blockedChange = [...sets, ...records].find((change) => {
    const owner = lowerName(change.owner);
    const [typesBefore, typesAfter] = [before.typesOf(owner), after.typesOf(owner)];
    // Only a single record has a `class`. A whole RRset adds records unless it is empty.
    const isAdded = "class" in change ? change.class === Class.IN : change.rdatas.length > 0;
    if (isAdded) return isSteeredAway(typesAfter, change.type);

    // A removal is allowed in the same change in which a policy takes the place of the records.
    const isRemoved = (type: number): boolean => change.type === Type.ANY || change.type === type;
    return typesAfter.some((type) => typesBefore.includes(type) && isRemoved(type));
  });
  if (blockedChange === undefined) return null;

  const name = nameToText(blockedChange.owner);
  const types = after.typesOf(lowerName(blockedChange.owner)).map(typeText).join(", ");
  return refuseSet(
    blockedChange,
    "name",
    `${name} is answered by a policy (${types}), so these records cannot be changed: see \`azimuth steer\``,
  );
}

/**
 * Whether the result depends on the zone's present serial: the request expects a serial, asks for a
 * higher one, or contains a SOA.
 */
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

  // The new serial must be above `floor`: the zone's serial, or `serialAbove` if the zone is not
  // past that yet.
  const isTooLow = serialAbove !== undefined && !serialNewer(serial, serialAbove);
  const floor = isTooLow ? serialAbove : serial;
  if (serialNewer(soaSerial(soa.rdatas[0]!), floor)) return sets;
  // `baseOf` ignores the serial, so this SOA would change nothing.
  if (!isTooLow && baseOf(soa) === baseOf(present)) return others;
  return [...others, { ...soa, rdatas: [soaWithSerial(soa.rdatas[0]!, nextCount(floor))] }];
}

function findDuplicate(sets: readonly RRset[]): RRset | null {
  const seen = new Set<string>();
  for (const set of sets) {
    const key = rrsetKey({ owner: lowerName(set.owner), type: set.type });
    if (seen.has(key)) return set;
    seen.add(key);
  }
  return null;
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

/** Refuses a change if the rules of an UPDATE have silently ignored one of its records (RFC 2136 §3.4.2). */
function checkNothingIgnored(
  after: UpdateView,
  records: readonly ResourceRecord[],
): Applied | null {
  for (const { owner, type, class: cls, rdata } of records) {
    const set = { owner, type };
    const rdatas = after.rrset(lowerName(owner), type)?.rdatas ?? [];
    const isPresent = rdatas.some((other) => equalRdata(type, other, rdata));

    if (cls !== Class.IN) {
      const isRemoved = cls === Class.ANY ? rdatas.length === 0 : !isPresent;
      if (isRemoved) continue;
      return refuseSet(
        set,
        "name",
        `${rrsetText(set)} cannot be removed: a zone needs its SOA and at least one NS record at the apex`,
      );
    }

    if (isPresent) continue;
    if (type === Type.SOA) {
      const reason = "the new SOA needs a newer serial, and is allowed at the apex only";
      return refuseSet(set, "data", reason);
    }
    const reason = `${rrsetText(set)} cannot be added beside a CNAME, nor a CNAME beside other records`;
    return refuseSet(set, "name", reason);
  }
  return null;
}

/**
 * Refuses the first set that no query would get. At and below a zone cut, a zone serves only the delegation
 * and the addresses of name servers (RFC 1034 §4.2.1).
 */
function checkZoneCuts(
  after: UpdateView,
  sets: readonly RRset[],
  isZone: (name: Uint8Array) => boolean,
): Applied | null {
  for (const set of sets.filter(({ rdatas }) => rdatas.length > 0)) {
    const { owner, type } = set;
    const isAddress = type === Type.A || type === Type.AAAA;
    const isDelegation = type === Type.NS || type === Type.DS;

    // Walk from the owner up to the name just below the apex. Each of these names may be a zone
    // cut. `isZone` is true for a child zone that this server also serves.
    for (let cut = owner; cut.length > after.apex.length; cut = parentName(cut)!) {
      // NS and DS records belong to the parent side of their own cut.
      if (cut === owner && isDelegation) continue;

      const servers = after.rrset(cut, Type.NS)?.rdatas ?? [];
      if (isZone(cut)) {
        const isGlue = isAddress && servers.some((server) => equalName(lowerName(server), owner));
        if (isGlue) continue;
        const reason = `${rrsetText(set)} belongs in the child zone ${nameToText(cut)}, which this server also serves: add it there`;
        return refuseSet(set, "name", reason);
      }

      // Any address may be glue, for another delegation too.
      if (servers.length > 0 && !isAddress) {
        const reason = `${rrsetText(set)} would not be served: ${nameToText(cut)} is delegated`;
        return refuseSet(set, "name", reason);
      }
    }
  }
  return null;
}
