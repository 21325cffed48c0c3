// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the harms of a change of records: names that disappear, address families, services and
 * protections that are lost, and DNSSEC chains of trust that break. Each harm is a line of warning
 * for the operator. `RecordReview` has the rules. `reviewRecords` applies them to a change by API or
 * UPDATE, and versions.ts to an edited file.
 */

import type { AliasEffects } from "../../base/common/alias-id.ts";
import type { ChainEnd, Repointed } from "../../base/common/chain-end.ts";
import { Type } from "../../dns/protocol/iana.ts";
import {
  isSubdomain,
  lowerName,
  nameFromText,
  nameToText,
  parentName,
} from "../../dns/protocol/names.ts";
import type { ZoneDiff } from "../../dns/zone/diff.ts";
import { isAliasTarget } from "../../dns/zone/exclusion.ts";
import { rrsetKey } from "../../dns/zone/records.ts";
import { createAliasEffects } from "./aliases.ts";
import type { Children } from "./children.ts";
import { findChainEnd, type NameRecords, wildcardBelow, type Zones } from "./pointers.ts";

/** The most names that one line lists. */
const NAMED_MAX = 3;
const UNDERSCORE = 0x5f;

/** A CNAME or ALIAS. If its target cannot be followed (pointers.ts), it is taken to have addresses. */
export const isPointer = (type: number): boolean => type === Type.CNAME || type === Type.ALIAS;

/** The types of the records and policies of a name, which must be in lower case. */
export type TypesAt = (owner: Uint8Array) => readonly number[];

const HIDDEN = "hidden by a new delegation";
export const DANGLING = "all clients get no address, because the new target does not exist";

export interface RecordHarms {
  /** Sorted, so they do not depend on the order in which the names were reviewed. */
  readonly harms: readonly string[];
  /** The effects on ALIAS records of any zone, which aliases.ts evaluates. */
  readonly aliases: AliasEffects;
  /**
   * The names with a new target whose harm cannot be decided from the records alone.
   * `reviewRepointed` decides it.
   */
  readonly repointed: readonly Repointed[];
}

/** The alphabetically first names that share a harm, and the number of all such names. */
interface NameTally {
  readonly owners: readonly string[];
  readonly count: number;
}

const addName = (tally: NameTally | undefined, owner: Uint8Array) => ({
  owners: [...(tally?.owners ?? []), nameToText(owner)].sort().slice(0, NAMED_MAX),
  count: (tally?.count ?? 0) + 1,
});

/**
 * Whether the first label begins with an underscore. Names such as `_acme-challenge` come and go
 * all the time, so their removal is no harm.
 */
const isServiceName = (owner: Uint8Array): boolean => owner[1] === UNDERSCORE;

/** The service names and types that are meant to stay. */
const isLastingService = (owner: Uint8Array, type: number): boolean =>
  HARM_BY_TYPE.has(type) || /^_(dmarc|mta-sts)\./.test(nameToText(owner));

/** What is lost with the last record of a type. `describeRemoval` has the addresses. */
const HARM_BY_TYPE: ReadonlyMap<number, string> = new Map([
  [Type.MX, "mail no longer reaches its servers without an MX"],
  [Type.SRV, "clients no longer find the service without an SRV"],
  [Type.NAPTR, "clients no longer find the service without a NAPTR"],
  [Type.PTR, "the address has no name without a PTR"],
  [Type.NS, "the delegation ends without its NS"],
  [Type.DNAME, "the names below it are no longer redirected without its DNAME"],
  [Type.CAA, "its CAA no longer limits who may issue certificates"],
  [Type.TLSA, "clients can no longer check the certificate without a TLSA"],
  [Type.DS, "the zone stops validating without its DS"],
  [Type.DNSKEY, "validators reject the zone while its parent has a DS"],
]);

/** Whether one of these TXT records begins with `v=spf1`, after its length octet (RFC 7208 §4.5). */
export const hasSpf = (rdatas: readonly Uint8Array[] = []): boolean =>
  rdatas.some((rdata) => /^v=spf1$/i.test(String.fromCharCode(...rdata.subarray(1, 7))));

export interface ChangedZone {
  readonly apex: Uint8Array;
  readonly typesAfter: TypesAt;
  /** All zones, including this one. */
  readonly versions: readonly [before: Zones, after: Zones];
  readonly children: Children;
  /** Lists the names below a new zone cut. Returns null if they already belong to another zone. */
  below(cut: Uint8Array): Iterable<Uint8Array> | null;
}

/**
 * Returns the harms of a change of some RRsets. `resteered` are the names whose steering changes
 * along with the records.
 */
export function reviewRecords(
  { removed, added }: ZoneDiff,
  resteered: readonly string[],
  zone: ChangedZone,
): RecordHarms {
  const { apex, typesAfter, versions } = zone;
  const readBefore = (owner: Uint8Array) => versions[0](apex)!(owner);
  const formerRdatas = new Map(removed.map((rrset) => [rrsetKey(rrset), rrset.rdatas]));
  const review = new RecordReview(zone);

  // A changed RRset is in both lists of the difference.
  const newRdatas = new Map(added.map((rrset) => [rrsetKey(rrset), rrset.rdatas]));
  const deleted = removed.filter((rrset) => !newRdatas.has(rrsetKey(rrset)));
  for (const rrsets of Map.groupBy(deleted, ({ owner }) => nameToText(owner)).values()) {
    const { owner } = rrsets[0]!;
    const types = rrsets.map(({ type }) => type);
    review.noteRemovedTypes(owner, types, typesAfter(owner));
  }

  for (const rrset of removed.filter(({ type }) => type === Type.TXT))
    review.compareTexts(rrset.owner, rrset.rdatas, newRdatas.get(rrsetKey(rrset)));

  for (const { owner, type, rdatas } of added) {
    if (isPointer(type) && listTypes(readBefore(owner)).some(givesAddress))
      review.noteNewTarget(owner, type, rdatas[0]!);
    if (type === Type.DS)
      review.compareDs(owner, formerRdatas.get(rrsetKey({ owner, type })) ?? [], rdatas);

    const isNewDelegation =
      type === Type.NS &&
      !formerRdatas.has(rrsetKey({ owner, type })) &&
      owner.length > apex.length;
    if (isNewDelegation) noteNamesHiddenByCut(review, zone, owner);
  }

  const changedPointers = [...removed, ...added].filter(({ type }) => isPointer(type));
  const atNewNames = added.filter(({ owner }) => readBefore(owner).records.length === 0);
  const toFollow = [...changedPointers, ...atNewNames];
  for (const owner of new Set([...resteered, ...toFollow.map(({ owner }) => nameToText(owner))]))
    review.follow(nameFromText(owner)!);
  return review.result();
}

function noteNamesHiddenByCut(review: RecordReview, zone: ChangedZone, cut: Uint8Array): void {
  const { typesAfter } = zone;
  const below = zone.below(cut);
  if (!below) return;
  for (const name of [cut, ...below]) if (typesAfter(name).some(isAnswer)) review.noteHidden(name);
}

/**
 * Collects the harms in one zone. The caller reports how each name has changed. Names that a child
 * zone answers are left out.
 */
export class RecordReview {
  readonly #apex: Uint8Array;
  readonly #typesAfter: TypesAt;
  readonly #children: Children;
  /** All zones before the change. `#before(apex)(owner)` returns the records of a name. */
  readonly #before: Zones;
  readonly #after: Zones;

  /** By the text of the harm. */
  readonly #harms = new Map<string, NameTally>();
  readonly #aliases = createAliasEffects();
  /** By the two ends of their chains. */
  readonly #repointed = new Map<string, Repointed>();
  /** The empty non-terminals that `#listEmptyParents` has yielded. */
  readonly #reviewedParents = new Set<string>();

  constructor({ apex, typesAfter, children, versions }: Omit<ChangedZone, "below">) {
    this.#apex = apex;
    this.#typesAfter = typesAfter;
    this.#children = children;
    [this.#before, this.#after] = versions;
  }

  /** Notes that a new delegation hides the records of the name. */
  noteHidden(owner: Uint8Array): void {
    if (!this.#children.has(owner)) this.#addHarm(owner, HIDDEN);
  }

  /**
   * Notes a harm if the old DS records were valid for a child zone on this server, and the new ones
   * are not.
   */
  compareDs(owner: Uint8Array, before: readonly Uint8Array[], after: readonly Uint8Array[]): void {
    if (this.#children.isBogus(owner, after) && !this.#children.isBogus(owner, before))
      this.#addHarm(owner, "validators reject the zone, because no DS matches its keys");
  }

  /**
   * Notes that the name has lost `types`. `remaining` are the types of its records and policies
   * afterwards.
   */
  noteRemovedTypes(
    owner: Uint8Array,
    types: readonly number[],
    remaining: readonly number[],
  ): void {
    // A child zone answers for its own names, so there only the types of a delegation count.
    const removed = this.#children.has(owner) ? types.filter((type) => !isAnswer(type)) : types;
    // For aliases.ts: a target of null means that the ALIAS is gone, and `ended` that no address is left.
    if (removed.includes(Type.ALIAS)) this.#aliases.targets.set(nameToText(owner), null);
    if (removed.some(givesAddress) && this.#hasNoAddress(owner, remaining))
      this.#aliases.ended.add(nameToText(owner));
    if (isServiceName(owner) && !removed.some((type) => isLastingService(owner, type))) return;

    const harms = new Set(removed.map((type) => describeRemoval(type, remaining)));
    for (const harm of harms) if (harm !== null) this.#addHarm(owner, harm);
  }

  /** Notes a harm if the name stays, and its TXT records lose the SPF policy. */
  compareTexts(
    owner: Uint8Array,
    before: readonly Uint8Array[] | undefined,
    after: readonly Uint8Array[] | undefined,
  ): void {
    const losesSpf = hasSpf(before) && !hasSpf(after);
    if (losesSpf && !this.#children.has(owner) && this.#typesAfter(owner).length > 0)
      this.#addHarm(owner, "receivers can no longer check its mail without the SPF record");
  }

  /** Notes that a name which had an address has become a CNAME or ALIAS with a new target. */
  noteNewTarget(owner: Uint8Array, type: number, target: Uint8Array): void {
    // ALIAS has a private type number, so its RDATA need not be a domain name.
    if (this.#children.has(owner) || !isAliasTarget(target)) return;

    const isDangling = this.#isDangling(target);
    if (isDangling) this.#addHarm(owner, DANGLING);
    if (type === Type.ALIAS) {
      const toLookUp = isDangling ? null : nameToText(lowerName(target));
      this.#aliases.targets.set(nameToText(owner), toLookUp);
    }
  }

  /**
   * Compares the chain of a name before and after the change. Call it if a CNAME, ALIAS or policy
   * of the name was added, removed or changed, or if the name is new, since a wildcard may have
   * answered it.
   */
  follow(owner: Uint8Array): void {
    const before = this.#before(this.#apex)!(owner);
    const after = this.#after(this.#apex)!(owner);
    if (this.#children.has(owner)) return;

    const hadAddress = listTypes(before).some(givesAddress);
    // A name that still has an address type may now lead elsewhere. A name whose addresses were
    // steered may lose them without losing a record. In the remaining case its address records are
    // removed without a replacement, which `noteRemovedTypes` reports.
    const needsComparison = [...before.steered, ...listTypes(after)].some(givesAddress);
    if (hadAddress && needsComparison) {
      // The loss of a service name is no harm, and `noteNewTarget` reports a missing target.
      const isSilent =
        isServiceName(owner) || (after.target !== null && this.#isDangling(after.target));
      this.#compareEnds(owner, isSilent);
    }

    // A new name and its empty parents may have been answered by a wildcard before.
    const isNew = listTypes(before).length === 0;
    if (!isNew) return;
    for (const name of [owner, ...this.#listEmptyParents(owner)])
      if (!isServiceName(name)) this.#compareEnds(name, false);
  }

  result(): RecordHarms {
    const harms = Array.from(this.#harms, ([harm, { owners, count }]) => {
      const more = count > NAMED_MAX ? ` and ${count - NAMED_MAX} more` : "";
      return `${owners.join(", ")}${more}: ${harm}`;
    });
    const repointed = [...this.#repointed.values()];
    return { harms: harms.sort(), aliases: this.#aliases, repointed };
  }

  #addHarm(owner: Uint8Array, harm: string): void {
    this.#harms.set(harm, addName(this.#harms.get(harm), owner));
  }

  /** A wildcard may still answer for a name without records. */
  #hasNoAddress(owner: Uint8Array, remaining: readonly number[]): boolean {
    if (remaining.length === 0) return isMissing(owner, this.#apex, this.#typesAfter);
    return !remaining.some(givesAddress);
  }

  /** Whether a target is in this zone, and is sure not to exist there after the change. */
  #isDangling(target: Uint8Array): boolean {
    return (
      isAliasTarget(target) &&
      !isInChild(lowerName(target), this.#apex, this.#after) &&
      isMissing(target, this.#apex, this.#typesAfter)
    );
  }

  /**
   * Compares where the name gets its addresses before and after. With `isSilent`, it notes only the
   * effect on ALIAS records.
   */
  #compareEnds(owner: Uint8Array, isSilent: boolean): void {
    const oldEnd = findChainEnd(owner, this.#before);
    if ("unknown" in oldEnd || isDeadEnd(oldEnd)) return;

    const newEnd = findChainEnd(owner, this.#after);
    if (isDeadEnd(newEnd)) this.#aliases.ended.add(nameToText(owner));
    if (isSilent) return;

    // Records do not show what a policy or an unknown zone answers, so the caller judges these.
    if ("unknown" in newEnd || oldEnd.steered || newEnd.steered) {
      const ends = [oldEnd, newEnd] as const;
      const key = JSON.stringify(ends);
      this.#repointed.set(key, { ends, ...addName(this.#repointed.get(key), owner) });
      return;
    }

    for (const family of oldEnd.types)
      if (!newEnd.types.includes(family)) this.#addHarm(owner, describeLostFamily(family));
  }

  /**
   * Yields the empty non-terminals above a new name, each only once. For example, adding `a.b`
   * makes `b` exist, so the wildcard `*` no longer answers for `b` either (RFC 4592 §2.2.2).
   */
  *#listEmptyParents(owner: Uint8Array): Generator<Uint8Array> {
    const apex = this.#apex;
    const hasTypes = (zones: Zones, name: Uint8Array) => listTypes(zones(apex)!(name)).length > 0;
    for (let name = parentName(owner); name && name.length > apex.length; name = parentName(name)) {
      if (this.#reviewedParents.has(nameToText(name))) return;
      if (hasTypes(this.#before, name) || hasTypes(this.#after, name)) return;

      this.#reviewedParents.add(nameToText(name));
      yield name;
    }
  }
}

/** Whether a chain is known to end at a name without addresses and without a policy. */
const isDeadEnd = (end: ChainEnd): boolean =>
  "types" in end && end.types.length === 0 && !end.steered;

/** Whether a name belongs to another zone of this server, below `apex`. */
function isInChild(owner: Uint8Array, apex: Uint8Array, zones: Zones): boolean {
  for (let name = owner; name.length > apex.length; name = parentName(name)!)
    if (zones(name) !== undefined) return true;
  return false;
}

export const listTypes = ({ records, steered }: NameRecords): readonly number[] => [
  ...records,
  ...steered,
];

const ADDRESS_TYPES: readonly number[] = [Type.A, Type.AAAA, Type.CNAME, Type.ALIAS];
const DELEGATION_TYPES: readonly number[] = [Type.NS, Type.DS, Type.NSEC, Type.RRSIG];

export const givesAddress = (type: number): boolean => ADDRESS_TYPES.includes(type);

/** False for the types that belong to a delegation, and that the parent zone still serves at a zone cut. */
export const isAnswer = (type: number): boolean => !DELEGATION_TYPES.includes(type);

/** Whether a name is at or below a zone cut. */
export function isDelegated(owner: Uint8Array, apex: Uint8Array, typesAt: TypesAt): boolean {
  for (let name = owner; name.length > apex.length; name = parentName(name)!)
    if (typesAt(name).includes(Type.NS)) return true;
  return false;
}

/** Whether the zone is sure to have no answer for a name. */
function isMissing(target: Uint8Array, apex: Uint8Array, typesAt: TypesAt): boolean {
  let name = lowerName(target);
  if (!isSubdomain(name, apex) || typesAt(name).length > 0 || isDelegated(name, apex, typesAt))
    return false;

  // A wildcard or DNAME above it may answer.
  while (name.length > apex.length) {
    name = parentName(name)!;
    if (typesAt(wildcardBelow(name)).length > 0 || typesAt(name).includes(Type.DNAME)) return false;
  }
  return true;
}

const describeLostFamily = (family: number): string =>
  `all clients get no ${family === Type.A ? "IPv4" : "IPv6"} address`;

/**
 * Returns the harm of removing a type from a name that keeps the types `remaining`, or null if
 * there is none.
 */
function describeRemoval(removed: number, remaining: readonly number[]): string | null {
  if (remaining.length === 0) return "no records are left";
  if (remaining.includes(removed)) return null;
  if (HARM_BY_TYPE.has(removed)) return HARM_BY_TYPE.get(removed)!;

  // `follow` reviews the target of a CNAME or ALIAS that replaces it.
  if (remaining.some(isPointer)) return null;
  if (removed === Type.A || removed === Type.AAAA) return describeLostFamily(removed);
  const hasAddress = remaining.includes(Type.A) || remaining.includes(Type.AAAA);
  return isPointer(removed) && !hasAddress ? "all clients get no address" : null;
}

/** The text with which a harmful change is refused. */
export const NEEDS_FORCE =
  "The change would remove or break something that is served now. If this is intended, use --force (API: force=true)";
