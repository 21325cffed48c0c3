// SPDX-License-Identifier: Apache-2.0
/**
 * Evaluates one change of a zone, from an UPDATE or the API: what it makes of the zone, or why it is
 * refused.
 *
 * Invariant
 *   D1  A change after which the zone would have an error is refused and changes nothing. Errors
 *       always concern one owner, so only the changed owners are checked. A strict zone is checked
 *       as a whole, since warnings may concern others.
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
import { isDelegated, isPointer, NEEDS_FORCE, reviewRecords } from "../../../review/records.ts";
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
  /** What must be so (RFC 2136 §2.4). */
  readonly prerequisites: readonly ResourceRecord[];
  /** What an UPDATE passes over in silence, such as an address beside a CNAME, refuses the change. */
  readonly isStrict: boolean;
  /** The requester, for the log. */
  readonly by: Readonly<Record<string, string | null>>;
  /** Why the requester may not make this change of the zone; null if it may. */
  readonly guard?: (view: UpdateView) => string | null;
}

export interface Applied extends ChangeResult {
  readonly rcode: number;
  /** It has changed the zone, and so its serial. */
  readonly isChange: boolean;
}

/** What a change depends on beside the records. */
export interface Setting {
  readonly zone: WantedZone;
  readonly isSigned: boolean;
  readonly children: Children;
  readonly served: Zones;
  readonly log: Log;
}

/** Unless it is refused or a dry run, `stored` has the change afterwards. */
export function evaluateChange(
  stored: StoredZone,
  setting: Setting,
  request: ChangeRequest,
): Applied {
  const before = steeringOf(setting.zone.steeredNames);
  const steering = request.steered === undefined ? before : steeringOf(request.steered);
  const view = withoutResting(stored, before, steering);
  const closed = request.guard?.(view) ?? whyClosed(setting, request);
  if (closed !== null) return refuse(Rcode.REFUSED, closed);
  const steered = findSteered(request, before, steering);
  if (steered !== null) return steered;
  const serial = stored.serial();
  if (dependsOnSerial(request)) stored.readSerial();
  if (request.serial !== null && request.serial !== serial) {
    return refuse(Rcode.NXRRSET, `the serial is ${serial}, not ${request.serial}`, "conflict");
  }
  const other = request.expected?.find(
    (one) => baseOf(view.rrset(one.owner, one.type)) !== one.tag,
  );
  if (other !== undefined) {
    const reason = `${rrsetText(other)} has changed since you read it`;
    return { ...refuse(Rcode.NXRRSET, reason, "conflict"), about: aboutSet(other, "ifTag") };
  }
  const sets = setsOf(view, request);
  const twice = findTwice(sets);
  if (twice !== null) return refuse(Rcode.REFUSED, `${rrsetText(twice)} is given twice`);
  const taken =
    request.onlyNew && sets.find(({ owner, type }) => view.rrset(lowerName(owner), type));
  if (taken) return refuse(Rcode.YXRRSET, `${rrsetText(taken)} exists already`, "conflict");
  const records = [...recordsOfSets(view, sets), ...request.records];
  const { rcode, diff } = evaluateUpdate(view, request.prerequisites, records, request.isStrict);
  if (rcode !== Rcode.NOERROR) return refusalOfUpdate(rcode, records);
  const after = withDiff(view, diff);
  const undone = request.isStrict ? findUndone(after, records) : null;
  if (undone !== null) return undone;
  const { children } = setting;
  const given = request.isStrict ? sets : diff.added.filter(({ owner }) => children.has(owner));
  const hidden = findHidden(after, given, children.isZone);
  if (hidden !== null && request.isStrict && !request.allowsHidden) return hidden;
  const soa = diff.added.find(({ type }) => type === Type.SOA);
  const changed = withoutSerial(diff);
  const typesAfter = (owner: Uint8Array) => [...after.types(owner), ...steering.typesOf(owner)];
  // Without a node there is nothing below, and the zone need not be searched.
  const below = (cut: Uint8Array) =>
    children.isZone(cut) || !stored.hasNode(cut) ? null : view.below(cut);
  const versions = [
    withZone(setting.served, view.apex, recordsIn(stored, view, before)),
    withZone(
      setting.served,
      view.apex,
      recordsIn(stored, after, steering, diff, steering !== before),
    ),
  ] as const;
  const resteered = Array.from(changedNames(before.names, steering.names), ([owner]) => owner);
  const review =
    request.author && (resteered.length > 0 || !isPlain(changed))
      ? reviewRecords(changed, resteered, {
          apex: view.apex,
          typesAfter,
          versions,
          below,
          children,
        })
      : null;
  const harms = review?.harms ?? [];
  const repointed = review?.repointed.filter(({ ends }) => !("unknown" in ends[1])) ?? [];
  const ending = {
    ...(review !== null && review.aliases.ended.size > 0 && { aliases: review.aliases }),
    ...(repointed.length > 0 && { repointed }),
  };
  const mayHarm = harms.length > 0 || (repointed.length > 0 && !request.allowsRepointed);
  if (mayHarm && request.refusesHarm && !request.dryRun)
    return { ...refuse(Rcode.REFUSED, NEEDS_FORCE), warnings: harms, ...ending };
  const isChecked = request.author && !isPlain(changed);
  const near = (owners: readonly Uint8Array[]) => steeredNear(steering, owners, after);
  const findings = isChecked ? newFindings([view, after], touchedOwners(diff), near) : [];
  // `hidden` says already that its RRset is not served.
  const others = findings.filter(
    (text) => !hidden || !text.startsWith(`${rrsetText(hidden.about!.set!)} `),
  );
  const warnings = [...(hidden ? [hidden.reason] : []), ...harms, ...others];
  const warned = warnings.length > 0 && { warnings };
  const done = {
    rcode,
    outcome: "done",
    reason: "",
    diff: changed,
    ...warned,
    ...ending,
  } as const;
  if (soa === undefined) return { ...done, serial, isChange: false };
  const wrong = findError(setting, { stored, after, diff, steering });
  if (wrong !== null) return { ...refuse(Rcode.SERVFAIL, wrong), about: { field: "data" } };
  if (!request.dryRun) stored.apply(diff);
  return { ...done, serial: soaSerial(soa.rdatas[0]!), isChange: !request.dryRun };
}

/** Other addresses or texts for names that have some, which is most of all changes, bring no finding. */
function isPlain({ removed, added }: ZoneDiff): boolean {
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

function refusalOfUpdate(rcode: number, records: readonly ResourceRecord[]): Applied {
  const refusal = refuse(rcode, REASONS[rcode] ?? rcodeText(rcode));
  const odd = records.find(
    ({ type, class: cls }) => cls === Class.IN && (SIGNER_TYPES.has(type) || isMetaType(type)),
  );
  const field = rcode === Rcode.FORMERR ? "data" : "name";
  return { ...refusal, about: odd === undefined ? { field } : aboutSet(odd, "type") };
}

/** The RCODEs of `evaluateUpdate` in words, for clients of the API. */
const REASONS: Readonly<Record<number, string>> = {
  [Rcode.NOTZONE]: "a name is not in the zone",
  [Rcode.FORMERR]: "the data of a record is not valid for its type",
  [Rcode.REFUSED]:
    "RRSIG, NSEC, NSEC3 and NSEC3PARAM cannot be changed, and a DNAME would hide records",
};

interface Steering extends Pick<SteeredTypes, "typesOf"> {
  readonly names: SteeredNames;
}

function steeringOf(names: SteeredNames = []): Steering {
  const typesOf = (owner: Uint8Array): readonly number[] =>
    names.length === 0 ? [] : typesOfKind(steeredKind(namesAt(names, nameToText(owner))));
  return { names, typesOf };
}

/** Why it may not be made; null if it may. */
function whyClosed(
  { isSigned, zone }: Setting,
  { sets, records, pin }: ChangeRequest,
): string | null {
  if (zone.transfer.isProduced) return "the zone is a catalog, which is generated from the list of zones";
  // Keys alone sign nothing, and an update may have brought them: the next one may remove them.
  if (isSigned && !(pin && sets.length + records.length === 0)) {
    return "the zone is signed elsewhere, and the change would invalidate its signatures";
  }
  return null;
}

/** The refusal of a change of what a policy answers. `before`, `after`: the steering that goes with it. */
function findSteered(
  { sets, records }: ChangeRequest,
  before: Steering,
  after: Steering,
): Applied | null {
  if (after.names.length === 0) return null;
  const steered = [...sets, ...records].find((one) => {
    const [was, is] = [before.typesOf(lowerName(one.owner)), after.typesOf(lowerName(one.owner))];
    const isAdded = "class" in one ? one.class === Class.IN : one.rdatas.length > 0;
    if (isAdded) return isSteeredAway(is, one.type);
    // Records go in the same change in which a policy takes their place.
    return is.some((type) => was.includes(type) && (one.type === Type.ANY || one.type === type));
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

/** The sets of a request, with the SOA that `anySerial` and `serialAbove` ask for. */
function setsOf(
  view: UpdateView,
  { sets, anySerial, serialAbove }: ChangeRequest,
): readonly RRset[] {
  if (!anySerial && serialAbove === undefined) return sets;
  const present = view.rrset(view.apex, Type.SOA)!;
  const serial = soaSerial(present.rdatas[0]!);
  const isSoa = ({ owner, type, rdatas }: RRset): boolean =>
    type === Type.SOA && rdatas.length === 1 && equalName(lowerName(owner), view.apex);
  const soa = sets.find(isSoa) ?? present;
  const others = sets.filter((one) => one !== soa);
  const isTooLow = serialAbove !== undefined && !serialNewer(serial, serialAbove);
  const floor = isTooLow ? serialAbove : serial;
  if (serialNewer(soaSerial(soa.rdatas[0]!), floor)) return sets;
  if (!isTooLow && baseOf(soa) === baseOf(present)) return others;
  return [...others, { ...soa, rdatas: [soaWithSerial(soa.rdatas[0]!, nextCount(floor))] }];
}

function findTwice(sets: readonly RRset[]): RRset | null {
  const seen = new Set<string>();
  for (const set of sets) {
    const key = rrsetKey({ owner: lowerName(set.owner), type: set.type });
    if (seen.has(key)) return set;
    seen.add(key);
  }
  return null;
}

/**
 * Whole RRsets as an update section: what goes as a whole comes first, since a CNAME may take its
 * place. Old records go after new ones have come, so that the apex keeps an NS.
 */
function recordsOfSets(view: UpdateView, sets: readonly RRset[]): readonly ResourceRecord[] {
  const gone = sets.filter(({ rdatas }) => rdatas.length === 0);
  const removals = gone.map(({ owner, type }) => {
    return { owner, type, class: Class.ANY, ttl: 0, rdata: new Uint8Array(0) };
  });
  const changes = sets.flatMap(({ owner, type, ttl, rdatas }) => {
    const old = view.rrset(lowerName(owner), type)?.rdatas ?? [];
    const stale = old.filter((one) => !rdatas.some((other) => equalRdata(type, one, other)));
    return [
      ...rdatas.map((rdata) => ({ owner, type, class: Class.IN, ttl, rdata })),
      ...(rdatas.length === 0
        ? []
        : stale.map((rdata) => ({ owner, type, class: Class.NONE, ttl: 0, rdata }))),
    ];
  });
  return [...removals, ...changes];
}

/** The refusal of a change that was asked for and not made; null if all were. */
function findUndone(after: UpdateView, records: readonly ResourceRecord[]): Applied | null {
  for (const { owner, type, class: cls, rdata } of records) {
    const now = after.rrset(lowerName(owner), type)?.rdatas ?? [];
    const set = { owner, type };
    const text = rrsetText(set);
    const has = now.some((one) => equalRdata(type, one, rdata));
    if (cls === Class.IN && !has) {
      return type === Type.SOA
        ? refuseSet(
            set,
            "data",
            "the new SOA needs a newer serial, and is allowed at the apex only",
          )
        : refuseSet(
            set,
            "name",
            `${text} cannot be added beside a CNAME, nor a CNAME beside other records`,
          );
    }
    const isGone = cls === Class.ANY ? now.length === 0 : !has;
    if (cls !== Class.IN && !isGone)
      return refuseSet(set, "name", `${text} cannot be removed: the zone needs it`);
  }
  return null;
}

/**
 * The refusal of a set that no query would get; null if there is none. At and below a zone cut a zone
 * serves only the delegation and the addresses of name servers (RFC 1034 §4.2.1).
 */
function findHidden(
  after: UpdateView,
  sets: readonly RRset[],
  isZone: (name: Uint8Array) => boolean,
): Applied | null {
  for (const set of sets.filter(({ rdatas }) => rdatas.length > 0)) {
    const { owner, type } = set;
    const isAddress = type === Type.A || type === Type.AAAA;
    for (let cut = owner; cut.length > after.apex.length; cut = parentName(cut)!) {
      if (cut === owner && (type === Type.NS || type === Type.DS)) continue;
      const servers = after.rrset(cut, Type.NS)?.rdatas ?? [];
      if (isZone(cut)) {
        if (isAddress && servers.some((one) => equalName(lowerName(one), owner))) continue;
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

function recordsIn(
  stored: StoredZone,
  view: UpdateView,
  steering: Steering,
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
        // The search reads the whole zone, so only a change that may have removed the last name pays for it.
        if (!removed.some(isBelow) && !isResteered) return stored.hasNode(owner);
        return Iterator.from(view.below(owner)).some(
          (name) => view.types(name).length + steering.typesOf(name).length > 0,
        );
      },
    };
  };
}

/** For the requester, who has not asked for the next serial. */
function withoutSerial({ removed, added }: ZoneDiff): ZoneDiff {
  const soaOf = (list: readonly RRset[]) => list.find(({ type }) => type === Type.SOA) ?? null;
  if (baseOf(soaOf(removed)) !== baseOf(soaOf(added))) return { removed, added };
  const others = (list: readonly RRset[]) => list.filter(({ type }) => type !== Type.SOA);
  return { removed: others(removed), added: others(added) };
}

/** Without the rows of types that policies answer, which are not served. */
function withoutResting(view: UpdateView, before: Steering, after: Steering): UpdateView {
  if (before.names.length === 0) return view;
  const rests = (owner: Uint8Array, type: number): boolean =>
    [before, after].every(({ typesOf }) => isSteeredAway(typesOf(owner), type));
  return {
    apex: view.apex,
    below: view.below,
    rrset: (owner, type) => (rests(owner, type) ? null : view.rrset(owner, type)),
    types: (owner) => view.types(owner).filter((type) => !rests(owner, type)),
  };
}

function withDiff(view: UpdateView, { removed, added }: ZoneDiff): UpdateView {
  /** By owner and type; null for those that went. */
  const changed = new Map<string, Map<number, RRset | null>>();
  const change = ({ owner, type }: RRset, rrset: RRset | null): void => {
    const name = nameToText(owner);
    changed.set(name, (changed.get(name) ?? new Map<number, RRset | null>()).set(type, rrset));
  };
  for (const rrset of removed) change(rrset, null);
  for (const rrset of added) change(rrset, rrset);
  const rrset = (owner: Uint8Array, type: number): RRset | null => {
    const over = changed.get(nameToText(owner))?.get(type);
    return over === undefined ? view.rrset(owner, type) : over;
  };
  const types = (owner: Uint8Array): number[] => {
    const all = new Set([...view.types(owner), ...(changed.get(nameToText(owner))?.keys() ?? [])]);
    return [...all].filter((type) => rrset(owner, type) !== null);
  };
  return { apex: view.apex, below: view.below, rrset, types };
}

interface Changed {
  readonly stored: StoredZone;
  readonly after: UpdateView;
  readonly diff: ZoneDiff;
  readonly steering: Steering;
}

/** D1. What would be wrong with the zone after the difference; null if nothing would. */
function findError(
  { zone, log }: Setting,
  { stored, after, diff, steering }: Changed,
): string | null {
  const { apex, file, strict = false } = zone;
  const owners = touchedOwners(diff);
  const isServed = ({ owner, type }: RRset): boolean =>
    steering.typesOf(lowerName(owner)).length === 0 || after.rrset(owner, type) !== null;
  const rrsets = strict
    ? [...patchRRsets(stored.all(), diff)].filter(isServed)
    : rrsetsAt(after, owners);
  const value = zoneOfRRsets(after.apex, rrsets, file);
  const index = indexZone(value);
  const steered = strict ? steeredIndex(steering.names) : steeredNear(steering, owners, after);
  const faults = checkRecords(value, index, { steered });
  const wrong = faults.find((one) => refusesZone(one, strict));
  const isOfAlias = diff.added.some((one) => concernsAlias(one, after));
  const detail =
    wrong?.detail ??
    (isOfAlias ? (aliasError(value, index, steered) ?? aliasExcess(stored, diff)) : null);
  if (detail === null) return null;
  log.warn({ zone: apex, detail }, "an update was refused, because the zone would have an error");
  return detail;
}

/** Only a zone near the limit is read as a whole. */
function aliasExcess(stored: StoredZone, diff: ZoneDiff): string | null {
  const isAlias = ({ type }: RRset): boolean => type === Type.ALIAS;
  const added = diff.added.filter(isAlias).length;
  if (added === 0 || stored.aliasesAtMost() + added <= ZONE_ALIASES_MAX) return null;
  const all = [...patchRRsets(stored.all(), diff)].filter(isAlias);
  const names = all.filter(({ rdatas: [one] }) => isAliasTarget(one!));
  const { size } = new Set(names.map(({ ttl, rdatas }) => aliasKey(ttl, rdatas[0]!)));
  return size > ZONE_ALIASES_MAX ? tooManyAliases(size) : null;
}

/** Data of type 65401 that is no name, and addresses beside such data, are accepted as they always were. */
function concernsAlias({ owner, type }: RRset, after: UpdateView): boolean {
  if (![Type.ALIAS, Type.A, Type.AAAA, Type.NS].some((one) => one === type)) return false;
  const alias = after.rrset(owner, Type.ALIAS);
  if (alias === null || (alias.isOpaque && type !== Type.ALIAS)) return false;
  return alias.rdatas.some(isAliasTarget);
}

/** The steered names at these owners, and below those of them that hide other names. */
function steeredNear(
  { names }: Steering,
  owners: readonly Uint8Array[],
  after: UpdateView,
): readonly SteeredOwner[] {
  if (names.length === 0) return [];
  const hides = (owner: Uint8Array): boolean =>
    after.rrset(owner, Type.DNAME) !== null ||
    (owner.length > after.apex.length && after.rrset(owner, Type.NS) !== null);
  const texts = new Set(owners.map((owner) => nameToText(lowerName(owner))));
  const below = owners
    .filter(hides)
    .flatMap((one) => ownersBelow(names, nameToText(lowerName(one))));
  return [...new Set([...texts, ...below])].flatMap((one) => namesAt(names, one)).map(steeredOwner);
}

/** Each once. The next serial alone does not touch the apex. */
function touchedOwners(diff: ZoneDiff): Uint8Array[] {
  const { removed, added } = withoutSerial(diff);
  return [
    ...new Map([...removed, ...added].map(({ owner }) => [nameToText(owner), owner])).values(),
  ];
}

/** All records of these owners, and those without which there is no zone. */
function* rrsetsAt(view: UpdateView, owners: readonly Uint8Array[]): Generator<RRset> {
  for (const owner of owners) for (const type of view.types(owner)) yield view.rrset(owner, type)!;
  if (owners.some((owner) => equalName(owner, view.apex))) return;
  for (const type of [Type.SOA, Type.NS]) {
    const rrset = view.rrset(view.apex, type);
    if (rrset !== null) yield rrset;
  }
}
