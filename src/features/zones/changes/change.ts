// SPDX-License-Identifier: Apache-2.0
/**
 * Evaluates one change of records, from an UPDATE or the API. The result is the difference that the change
 * makes to the zone, or the reason why it is refused. `evaluateChange` has the steps in order.
 *
 * Invariant
 *   no-new-error  A change after which the zone would have an error is refused and changes nothing. An error
 *                 always concerns one owner, so only the changed owners are checked. A strict zone is checked
 *                 as a whole, because it also refuses warnings, and those may concern other owners.
 */

import { ZONE_ALIASES_MAX } from "../../../base/alias-id.ts";
import { steeredIndex, steeredKind, steeredOwner } from "../../../compile/steered-owners.ts";
import type { WantedZone, ZoneChange } from "../../../dataplane/transfer-link.ts";
import { Class, isMetaType, Rcode, rcodeText, Type, typeText } from "../../../dns/iana.ts";
import type { ResourceRecord } from "../../../dns/message.ts";
import { equalName, isSubdomain, lowerName, nameToText, parentName } from "../../../dns/names.ts";
import { equalRdata } from "../../../dns/rdata.ts";
import type { ChangeResult } from "../../../documents/documents.ts";
import { rrsetText } from "../../../merge/records/judge.ts";
import { changedNames, namesAt, ownersBelow } from "../../../resource/steered-names.ts";
import type { SteeredNames } from "../../../resource/types.ts";
import type { Children } from "../../../review/children.ts";
import { type RecordsAt, withZone, type Zones } from "../../../review/pointers.ts";
import {
  allOf,
  type ChangedZone,
  createRecordReview,
  givesAddress,
  isDelegated,
  isPointer,
  NEEDS_FORCE,
  reviewRecords,
} from "../../../review/records.ts";
import { nextCount } from "../../../store/transaction.ts";
import { baseOf } from "../../../store/zone-rows.ts";
import type { Log } from "../../../telemetry/log.ts";
import { patchRRsets } from "../../../transfer/steps.ts";
import { evaluateUpdate, SIGNER_TYPES, type UpdateView } from "../../../transfer/update.ts";
import { aliasError, aliasKey, tooManyAliases } from "../../../zone/aliases.ts";
import { checkRecords } from "../../../zone/check-records.ts";
import type { ZoneDiff } from "../../../zone/diff.ts";
import { isAliasTarget, isSteeredAway } from "../../../zone/exclusion.ts";
import { indexZone } from "../../../zone/owner-index.ts";
import { type RRset, rrsetKey, zoneOfRRsets } from "../../../zone/records.ts";
import { serialNewer, soaSerial, soaWithSerial } from "../../../zone/serial.ts";
import { type SteeredTypes, typesOfKind } from "../../../zone/steered.ts";
import { refusesZone } from "../../../zone/strict.ts";
import type { SteeredOwner } from "../../../zone/value.ts";
import { newFindings } from "./findings.ts";
import type { StoredZone } from "./stored-zone.ts";

export interface ChangeRequest extends Omit<ZoneChange, "by"> {
  /** The conditions of an UPDATE (RFC 2136 §2.4). */
  readonly prerequisites: readonly ResourceRecord[];
  /** Refuses the change for a record that an UPDATE would ignore, such as an address beside a CNAME. */
  readonly isStrict: boolean;
  /** The requester, for the log. */
  readonly by: Readonly<Record<string, string | null>>;
  /** Returns why the requester may not make this change, or null if it may. */
  readonly guard?: (view: UpdateView) => string | null;
}

export interface ReviewedResult extends ChangeResult {
  /** One of the warnings says that the new target of a CNAME or ALIAS does not exist. */
  readonly hasDanglingTarget?: true;
}

export interface Applied extends ReviewedResult {
  readonly rcode: number;
  /** The zone has changed, and so has its serial. False in a dry run. */
  readonly isChange: boolean;
}

/** What the evaluation needs beside the records of the zone. */
export interface ChangeContext {
  readonly zone: WantedZone;
  /** The records have the signatures of another signer. */
  readonly isSigned: boolean;
  readonly children: Children;
  readonly served: Zones;
  readonly log: Log;
}

/** The zone before or after a change. */
interface ZoneVersion {
  readonly view: UpdateView;
  readonly steering: Steering;
}

/** A change whose difference is known, but not yet applied to `stored`. */
interface PendingChange {
  readonly stored: StoredZone;
  readonly before: ZoneVersion;
  readonly after: ZoneVersion;
  readonly diff: ZoneDiff;
}

/** Applies the change to `stored`, unless it is refused or a dry run. */
export function evaluateChange(
  stored: StoredZone,
  context: ChangeContext,
  request: ChangeRequest,
): Applied {
  const oldSteering = createSteering(context.zone.steeredNames);
  const steering = request.steered === undefined ? oldSteering : createSteering(request.steered);
  const view = withoutSteeredRows(stored, oldSteering, steering);

  // May this zone, and these names, be changed at all?
  const denial = request.guard?.(view) ?? whyReadOnly(context, request);
  if (denial !== null) return refuse(Rcode.REFUSED, denial);
  const ofPolicy = checkSteeredNames(request, oldSteering, steering);
  if (ofPolicy !== null) return ofPolicy;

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
  const { rcode, diff } = evaluateUpdate(view, request.prerequisites, records, request.isStrict);
  if (rcode !== Rcode.NOERROR) return explainRcode(rcode, records);
  const after = withDiff(view, diff);
  const ignored = request.isStrict ? checkNothingIgnored(after, records) : null;
  if (ignored !== null) return ignored;

  // Would the new records be served?
  const { children } = context;
  const given = request.isStrict ? sets : diff.added.filter(({ owner }) => children.has(owner));
  const hidden = checkZoneCuts(after, given, children.isZone);
  if (hidden !== null && request.isStrict && !request.allowsHidden) return hidden;

  // Does the change take answers away from clients?
  const pending: PendingChange = {
    stored,
    before: { view, steering: oldSteering },
    after: { view: after, steering },
    diff,
  };
  const { harms, ...effects } = request.author ? reviewHarms(context, pending) : NO_HARMS;
  const needsHealthCheck = effects.repointed !== undefined && !request.allowsRepointed;
  const mayHarm = harms.length > 0 || needsHealthCheck;
  if (mayHarm && request.refusesHarm && !request.dryRun)
    return { ...refuse(Rcode.REFUSED, NEEDS_FORCE), warnings: harms, ...effects };

  const findings = request.author ? listNewFindings(pending, hidden) : [];
  const warnings = [...(hidden ? [hidden.reason] : []), ...harms, ...findings];
  const done = {
    rcode,
    outcome: "done",
    reason: "",
    diff: withoutSerial(diff),
    ...(warnings.length > 0 && { warnings }),
    ...effects,
  } as const;

  // Every difference has a new SOA, so without one nothing has changed.
  const soa = diff.added.find(({ type }) => type === Type.SOA);
  if (soa === undefined) return { ...done, serial, isChange: false };

  const error = findZoneError(context, pending);
  if (error !== null) return { ...refuse(Rcode.SERVFAIL, error), about: { field: "data" } };

  if (!request.dryRun) stored.apply(diff);
  return { ...done, serial: soaSerial(soa.rdatas[0]!), isChange: !request.dryRun };
}

/** Refuses a request that expects another serial, or another version of an RRset. */
function checkConditions(view: UpdateView, serial: number, request: ChangeRequest): Applied | null {
  if (request.serial !== null && request.serial !== serial) {
    return refuse(Rcode.NXRRSET, `the serial is ${serial}, not ${request.serial}`, "conflict");
  }

  const changed = request.expected?.find(
    ({ owner, type, tag }) => baseOf(view.rrset(owner, type)) !== tag,
  );
  if (changed === undefined) return null;

  const reason = `${rrsetText(changed)} has changed since you read it`;
  return { ...refuse(Rcode.NXRRSET, reason, "conflict"), about: aboutSet(changed, "ifTag") };
}

/** Refuses an RRset that is given twice, or that exists although the request may only create sets. */
function checkSets(
  view: UpdateView,
  sets: readonly RRset[],
  { onlyNew }: ChangeRequest,
): Applied | null {
  const duplicate = findDuplicate(sets);
  if (duplicate !== null) return refuse(Rcode.REFUSED, `${rrsetText(duplicate)} is given twice`);

  const existing = onlyNew && sets.find(({ owner, type }) => view.rrset(lowerName(owner), type));
  return existing
    ? refuse(Rcode.YXRRSET, `${rrsetText(existing)} exists already`, "conflict")
    : null;
}

/** The harms of a change, and the effects that only the control thread can judge. */
interface Harms extends Pick<ReviewedResult, "aliases" | "repointed" | "hasDanglingTarget"> {
  readonly harms: readonly string[];
}

const NO_HARMS: Harms = { harms: [] };

function reviewHarms(
  { children, served }: ChangeContext,
  { stored, before, after, diff }: PendingChange,
): Harms {
  const changed = withoutSerial(diff);
  const changedSteering = changedNames(before.steering.names, after.steering.names);
  const resteered = Array.from(changedSteering, ([owner]) => owner);
  if (resteered.length === 0 && onlyReplacesValues(changed)) return NO_HARMS;

  const { apex } = before.view;
  const isResteered = after.steering !== before.steering;
  const zone: ChangedZone = {
    apex,
    children,
    typesAfter: (owner) => [...after.view.types(owner), ...after.steering.typesOf(owner)],
    versions: [
      withZone(served, apex, createNameReader(stored, before)),
      withZone(served, apex, createNameReader(stored, after, diff, isResteered)),
    ],
    // A name without a node has no names below it, so the zone need not be searched.
    below: (cut) => (children.isZone(cut) || !stored.hasNode(cut) ? null : before.view.below(cut)),
  };

  const { harms, aliases, repointed: allRepointed } = reviewRecords(changed, resteered, zone);
  const repointed = allRepointed.filter(({ ends }) => !("unknown" in ends[1]));
  return {
    harms,
    ...(aliases.ended.size > 0 && { aliases }),
    ...(repointed.length > 0 && { repointed }),
    ...(harms.length > 0 && addsDanglingTarget(changed, zone) && { hasDanglingTarget: true }),
  };
}

/** Whether a name that had an address becomes a CNAME or ALIAS whose target does not exist. */
function addsDanglingTarget({ added }: ZoneDiff, zone: ChangedZone): boolean {
  const recordsBefore = zone.versions[0](zone.apex)!;
  const review = createRecordReview(zone);
  for (const { owner, type, rdatas } of added) {
    if (isPointer(type) && allOf(recordsBefore(owner)).some(givesAddress))
      review.point(owner, type, rdatas[0]!);
  }
  return review.result().harms.length > 0;
}

/** Lists the warnings of `azimuth check` that the change causes, except those on the RRset of `hidden`. */
function listNewFindings(
  { before, after, diff }: PendingChange,
  hidden: Applied | null,
): readonly string[] {
  if (onlyReplacesValues(withoutSerial(diff))) return [];

  const steeredAt = (owners: readonly Uint8Array[]) => listSteeredNear(after, owners);
  const findings = newFindings([before.view, after.view], listChangedOwners(diff), steeredAt);
  if (hidden === null) return findings;

  // A finding on an RRset begins with its name and type. `hidden` already says that this RRset is not served.
  const subject = `${rrsetText(hidden.about!.set!)} `;
  return findings.filter((finding) => !finding.startsWith(subject));
}

/** Most changes only replace the addresses or texts of existing RRsets. They need no review. */
function onlyReplacesValues({ removed, added }: ZoneDiff): boolean {
  const isReplaced = (set: RRset, i: number): boolean =>
    [Type.A, Type.AAAA, Type.TXT].some((type) => type === set.type) &&
    rrsetKey(set) === rrsetKey(removed[i]!);
  return removed.length === added.length && added.every(isReplaced);
}

export const refuse = (
  rcode: number,
  reason: string,
  outcome: ChangeResult["outcome"] = "refused",
): Applied => ({ rcode, outcome, serial: 0, reason, isChange: false });

type About = NonNullable<ChangeResult["about"]>;
type SetKey = NonNullable<About["set"]>;

function aboutSet({ owner, type }: SetKey, field: About["field"]): About {
  return { field, set: { owner: lowerName(owner), type } };
}

function refuseSet(set: SetKey, field: About["field"], reason: string): Applied {
  return { ...refuse(Rcode.REFUSED, reason), about: aboutSet(set, field) };
}

/** Turns an RCODE of `evaluateUpdate` into a refusal that names the wrong field. */
function explainRcode(rcode: number, records: readonly ResourceRecord[]): Applied {
  const refusal = refuse(rcode, RCODE_REASONS[rcode] ?? rcodeText(rcode));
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
    "RRSIG, NSEC, NSEC3 and NSEC3PARAM cannot be changed, and a DNAME would hide records",
};

/** The steered names of a zone, and the types that their policies answer. */
interface Steering extends Pick<SteeredTypes, "typesOf"> {
  readonly names: SteeredNames;
}

function createSteering(names: SteeredNames = []): Steering {
  const typesOf = (owner: Uint8Array): readonly number[] =>
    names.length === 0 ? [] : typesOfKind(steeredKind(namesAt(names, nameToText(owner))));
  return { names, typesOf };
}

/** Returns why the records of this zone cannot be changed, or null if they can. */
function whyReadOnly(
  { isSigned, zone }: ChangeContext,
  { sets, records, pin }: ChangeRequest,
): string | null {
  if (zone.transfer.isProduced)
    return "the zone is a catalog, which is generated from the list of zones";

  // DNSKEY records alone do not count as signed: an update may have added them, and the next may remove them.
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

  const steered = [...sets, ...records].find((item) => {
    const owner = lowerName(item.owner);
    const [typesBefore, typesAfter] = [before.typesOf(owner), after.typesOf(owner)];
    const isAdded = "class" in item ? item.class === Class.IN : item.rdatas.length > 0;
    if (isAdded) return isSteeredAway(typesAfter, item.type);

    // A removal is allowed in the same change in which a policy takes the place of the records.
    const isRemoved = (type: number): boolean => item.type === Type.ANY || item.type === type;
    return typesAfter.some((type) => typesBefore.includes(type) && isRemoved(type));
  });
  if (steered === undefined) return null;

  const name = nameToText(steered.owner);
  const types = after.typesOf(lowerName(steered.owner)).map(typeText).join(", ");
  return refuseSet(steered, "name", `${name} is answered by a policy (${types})`);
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
      return refuseSet(set, "name", `${rrsetText(set)} cannot be removed: the zone needs it`);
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

    for (let cut = owner; cut.length > after.apex.length; cut = parentName(cut)!) {
      if (cut === owner && isDelegation) continue;

      const servers = after.rrset(cut, Type.NS)?.rdatas ?? [];
      if (isZone(cut)) {
        const isGlue = isAddress && servers.some((server) => equalName(lowerName(server), owner));
        if (isGlue) continue;
        const reason = `${rrsetText(set)} belongs in the zone ${nameToText(cut)} of this server`;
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

/** Returns the function by which the review reads a name. The last two arguments describe a changed version. */
function createNameReader(
  stored: StoredZone,
  { view, steering }: ZoneVersion,
  { removed, added }: ZoneDiff = { removed: [], added: [] },
  isResteered = false,
): RecordsAt {
  return (owner) => {
    const records = view.types(owner);
    const pointer = records.find(isPointer);
    return {
      records,
      steered: steering.typesOf(owner),
      target: pointer === undefined ? null : view.rrset(owner, pointer)!.rdatas[0]!,
      isDelegated: isDelegated(owner, view.apex, (name) => view.types(name)),
      dname: view.rrset(owner, Type.DNAME)?.rdatas[0] ?? null,
      hasNamesBelow() {
        const isBelow = (set: RRset): boolean => isSubdomain(set.owner, owner);
        if (added.some(isBelow)) return true;

        // The search reads the whole zone, so it runs only if the change may have removed the last name.
        if (!removed.some(isBelow) && !isResteered) return stored.hasNode(owner);
        return Iterator.from(view.below(owner)).some(
          (name) => view.types(name).length + steering.typesOf(name).length > 0,
        );
      },
    };
  };
}

/** Leaves the SOA out of a difference if only its serial has changed, which the requester has not asked for. */
function withoutSerial({ removed, added }: ZoneDiff): ZoneDiff {
  const findSoa = (sets: readonly RRset[]) => sets.find(({ type }) => type === Type.SOA) ?? null;
  if (baseOf(findSoa(removed)) !== baseOf(findSoa(added))) return { removed, added };

  const dropSoa = (sets: readonly RRset[]) => sets.filter(({ type }) => type !== Type.SOA);
  return { removed: dropSoa(removed), added: dropSoa(added) };
}

/** Hides the stored RRsets that are not served, because a policy answers them before and after the change. */
function withoutSteeredRows(view: UpdateView, before: Steering, after: Steering): UpdateView {
  if (before.names.length === 0) return view;

  const isSteered = (owner: Uint8Array, type: number): boolean =>
    [before, after].every(({ typesOf }) => isSteeredAway(typesOf(owner), type));
  return {
    apex: view.apex,
    below: view.below,
    rrset: (owner, type) => (isSteered(owner, type) ? null : view.rrset(owner, type)),
    types: (owner) => view.types(owner).filter((type) => !isSteered(owner, type)),
  };
}

/** Shows the zone as it is after a difference, without changing it. */
function withDiff(view: UpdateView, { removed, added }: ZoneDiff): UpdateView {
  /** By owner and type; null for a removed RRset. */
  const changed = new Map<string, Map<number, RRset | null>>();
  const change = ({ owner, type }: RRset, rrset: RRset | null): void => {
    const name = nameToText(owner);
    changed.set(name, (changed.get(name) ?? new Map<number, RRset | null>()).set(type, rrset));
  };
  for (const rrset of removed) change(rrset, null);
  for (const rrset of added) change(rrset, rrset);

  const rrset = (owner: Uint8Array, type: number): RRset | null => {
    const replacement = changed.get(nameToText(owner))?.get(type);
    return replacement === undefined ? view.rrset(owner, type) : replacement;
  };
  const types = (owner: Uint8Array): number[] => {
    const all = new Set([...view.types(owner), ...(changed.get(nameToText(owner))?.keys() ?? [])]);
    return [...all].filter((type) => rrset(owner, type) !== null);
  };
  return { apex: view.apex, below: view.below, rrset, types };
}

/** no-new-error: returns the error that the zone would have after the change, or null. */
function findZoneError(
  { zone, log }: ChangeContext,
  { stored, after, diff }: PendingChange,
): string | null {
  const { apex, file, strict = false } = zone;
  const { view, steering } = after;
  const owners = listChangedOwners(diff);
  const isServed = ({ owner, type }: RRset): boolean =>
    steering.typesOf(lowerName(owner)).length === 0 || view.rrset(owner, type) !== null;
  const rrsets = strict
    ? [...patchRRsets(stored.all(), diff)].filter(isServed)
    : excerptZone(view, owners);

  const value = zoneOfRRsets(view.apex, rrsets, file);
  const index = indexZone(value);
  const steered = strict ? steeredIndex(steering.names) : listSteeredNear(after, owners);
  const faults = checkRecords(value, index, { steered });

  let detail = faults.find((fault) => refusesZone(fault, strict))?.detail ?? null;
  const touchesAlias = diff.added.some((set) => concernsAlias(set, view));
  if (touchesAlias) detail ??= aliasError(value, index, steered) ?? checkAliasLimit(stored, diff);
  if (detail === null) return null;

  log.warn({ zone: apex, detail }, "an update was refused, because the zone would have an error");
  return detail;
}

/** Returns the error of a zone with too many ALIAS targets. Only a zone near the limit is read as a whole. */
function checkAliasLimit(stored: StoredZone, diff: ZoneDiff): string | null {
  const isAlias = ({ type }: RRset): boolean => type === Type.ALIAS;
  const addedCount = diff.added.filter(isAlias).length;
  if (addedCount === 0 || stored.aliasesAtMost() + addedCount <= ZONE_ALIASES_MAX) return null;

  const aliases = [...patchRRsets(stored.all(), diff)].filter(isAlias);
  const withTarget = aliases.filter(({ rdatas }) => isAliasTarget(rdatas[0]!));
  const { size } = new Set(withTarget.map(({ ttl, rdatas }) => aliasKey(ttl, rdatas[0]!)));
  return size > ZONE_ALIASES_MAX ? tooManyAliases(size) : null;
}

/**
 * Whether the rules for ALIAS records apply to an added set. They do not apply to data of type 65401 that is
 * not a name, or to addresses beside such data, because earlier releases accepted both.
 */
function concernsAlias({ owner, type }: RRset, after: UpdateView): boolean {
  if (![Type.ALIAS, Type.A, Type.AAAA, Type.NS].some((other) => other === type)) return false;

  const alias = after.rrset(owner, Type.ALIAS);
  if (alias === null || (alias.isOpaque && type !== Type.ALIAS)) return false;
  return alias.rdatas.some(isAliasTarget);
}

/** Lists the steered names at these owners, and those that a delegation or DNAME at one of them hides. */
function listSteeredNear(
  { view, steering: { names } }: ZoneVersion,
  owners: readonly Uint8Array[],
): readonly SteeredOwner[] {
  if (names.length === 0) return [];

  const hidesNames = (owner: Uint8Array): boolean =>
    view.rrset(owner, Type.DNAME) !== null ||
    (owner.length > view.apex.length && view.rrset(owner, Type.NS) !== null);
  const own = owners.map((owner) => nameToText(lowerName(owner)));
  const below = owners
    .filter(hidesNames)
    .flatMap((owner) => ownersBelow(names, nameToText(lowerName(owner))));
  return [...new Set([...own, ...below])].flatMap((name) => namesAt(names, name)).map(steeredOwner);
}

/** Lists each changed owner once. A new serial alone does not count as a change of the apex. */
function listChangedOwners(diff: ZoneDiff): Uint8Array[] {
  const { removed, added } = withoutSerial(diff);
  return [
    ...new Map([...removed, ...added].map(({ owner }) => [nameToText(owner), owner])).values(),
  ];
}

/** Yields the RRsets of these owners, and the SOA and NS of the apex, without which the check would fail. */
function* excerptZone(view: UpdateView, owners: readonly Uint8Array[]): Generator<RRset> {
  for (const owner of owners) for (const type of view.types(owner)) yield view.rrset(owner, type)!;
  if (owners.some((owner) => equalName(owner, view.apex))) return;

  for (const type of [Type.SOA, Type.NS]) {
    const rrset = view.rrset(view.apex, type);
    if (rrset !== null) yield rrset;
  }
}
