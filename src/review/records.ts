// SPDX-License-Identifier: Apache-2.0
/** The harms of a change of records: names, address families and chains of trust that end. */

import type { AliasEffects } from "../base/alias-id.ts";
import type { ChainEnd, Repointed } from "../base/chain-end.ts";
import { Type } from "../dns/iana.ts";
import { isSubdomain, lowerName, nameFromText, nameToText, parentName } from "../dns/names.ts";
import type { ZoneDiff } from "../zone/diff.ts";
import { isAliasTarget } from "../zone/exclusion.ts";
import { type RRset, rrsetKey } from "../zone/records.ts";
import { noEffects } from "./aliases.ts";
import type { Children } from "./children.ts";
import { chainEnd, type NameRecords, wildcardBelow, type Zones } from "./pointers.ts";

/** Names in one line. */
const NAMED_MAX = 3;
const UNDERSCORE = 0x5f;

/** A target that cannot be followed (pointers.ts) is taken to have addresses. */
export const isPointer = (type: number): boolean => type === Type.CNAME || type === Type.ALIAS;

/** Of the records and policies of a name in lower case. */
export type TypesAt = (owner: Uint8Array) => readonly number[];

export const HIDDEN = "hidden by a new delegation";
export const DANGLING = "all clients get no address, because the new target does not exist";

export interface RecordHarms {
  /** The same in whatever order the names came. */
  readonly harms: readonly string[];
  readonly aliases: AliasEffects;
  /** Those that the records alone do not decide, for `reviewRepointed`. */
  readonly repointed: readonly Repointed[];
}

export interface RecordReview {
  /** `gone`: types that the name has no more. `left`: those of its records and policies afterwards. */
  add(owner: Uint8Array, gone: readonly number[], left: readonly number[]): void;
  note(owner: Uint8Array, harm: string): void;
  /** The DS records of a name. */
  compareDs(owner: Uint8Array, before: readonly Uint8Array[], after: readonly Uint8Array[]): void;
  /** The name had an address, and is now a CNAME or ALIAS with another target. */
  point(owner: Uint8Array, type: number, target: Uint8Array): void;
  /** A CNAME, ALIAS or policy of the name has come, gone or changed, or it is new and a wildcard may have answered it. */
  follow(owner: Uint8Array): void;
  result(): RecordHarms;
}

/** Names such as `_acme-challenge` come and go all the time, so their end is no harm. */
export function createRecordReview({
  apex,
  typesAfter,
  children,
  versions,
}: Omit<ChangedZone, "below">): RecordReview {
  const aliases = noEffects();
  const found = new Map<string, { first: string[]; count: number }>();
  const repointed = new Map<string, Repointed>();
  const note = (owner: Uint8Array, harm: string): void => {
    const { first = [], count = 0 } = found.get(harm) ?? {};
    found.set(harm, { first: firstWith(first, owner), count: count + 1 });
  };
  // A wildcard may answer for a name without records.
  const isEnded = (owner: Uint8Array, left: readonly number[]): boolean =>
    left.length === 0 ? isMissing(owner, apex, typesAfter) : !left.some(givesAddress);
  const isDangling = (target: Uint8Array): boolean =>
    isAliasTarget(target) &&
    !isInChild(lowerName(target), apex, versions[1]) &&
    isMissing(target, apex, typesAfter);
  const compareEnds = (owner: Uint8Array, isSilent: boolean): void => {
    const had = chainEnd(owner, versions[0]);
    if ("unknown" in had || isDeadEnd(had)) return;
    const has = chainEnd(owner, versions[1]);
    if (isDeadEnd(has)) aliases.ended.add(nameToText(owner));
    if (isSilent) return;
    if ("unknown" in has || had.steered || has.steered) {
      const ends = [had, has] as const;
      const key = JSON.stringify(ends);
      const { owners = [], count = 0 } = repointed.get(key) ?? {};
      repointed.set(key, { ends, owners: firstWith(owners, owner), count: count + 1 });
    } else for (const type of had.types) if (!has.types.includes(type)) note(owner, lossOf(type));
  };
  const parents = new Set<string>();
  /** A new name makes them exist, and so ends the wildcard for them too (RFC 4592 §2.2.2). Each is given once. */
  function* emptyParents(owner: Uint8Array): Generator<Uint8Array> {
    for (let name = parentName(owner); name && name.length > apex.length; name = parentName(name)) {
      const above = name;
      if (
        parents.has(nameToText(above)) ||
        versions.some((zones) => allOf(zones(apex)!(above)).length > 0)
      )
        return;
      parents.add(nameToText(above));
      yield above;
    }
  }
  return {
    note(owner, harm) {
      if (!children.has(owner)) note(owner, harm);
    },
    compareDs(owner, before, after) {
      if (children.isBogus(owner, after) && !children.isBogus(owner, before))
        note(owner, "validators reject the zone, because no DS matches its keys");
    },
    add(owner, types, left) {
      const gone = children.has(owner) ? types.filter((type) => !isAnswer(type)) : types;
      if (gone.includes(Type.ALIAS)) aliases.targets.set(nameToText(owner), null);
      if (gone.some(givesAddress) && isEnded(owner, left)) aliases.ended.add(nameToText(owner));
      if (owner[1] === UNDERSCORE && !gone.includes(Type.DS)) return;
      for (const harm of new Set(gone.flatMap((type) => harmOf(type, left) ?? [])))
        note(owner, harm);
    },
    point(owner, type, target) {
      if (children.has(owner) || !isAliasTarget(target)) return;
      const dangles = isDangling(target);
      if (dangles) note(owner, DANGLING);
      if (type === Type.ALIAS)
        aliases.targets.set(nameToText(owner), dangles ? null : nameToText(lowerName(target)));
    },
    follow(owner) {
      const [was, is] = [versions[0](apex)!(owner), versions[1](apex)!(owner)];
      // `add` names the records that end without a replacement.
      const goesOn =
        allOf(was).some(givesAddress) && [...was.steered, ...allOf(is)].some(givesAddress);
      if (children.has(owner)) return;
      // `point` names a missing target.
      if (goesOn)
        compareEnds(
          owner,
          owner[1] === UNDERSCORE || (is.target !== null && isDangling(is.target)),
        );
      if (allOf(was).length === 0)
        for (const name of [owner, ...emptyParents(owner)])
          if (name[1] !== UNDERSCORE) compareEnds(name, false);
    },
    result() {
      const harms = Array.from(found, ([harm, { first, count }]) => {
        const more = count > NAMED_MAX ? ` and ${count - NAMED_MAX} more` : "";
        return `${first.join(", ")}${more}: ${harm}`;
      });
      return { harms: harms.sort(), aliases, repointed: [...repointed.values()] };
    },
  };
}

const firstWith = (names: readonly string[], owner: Uint8Array): string[] =>
  [...names, nameToText(owner)].sort().slice(0, NAMED_MAX);

const isDeadEnd = (end: ChainEnd): boolean =>
  "types" in end && end.types.length === 0 && !end.steered;

function isInChild(owner: Uint8Array, apex: Uint8Array, zones: Zones): boolean {
  for (let name = owner; name.length > apex.length; name = parentName(name)!)
    if (zones(name) !== undefined) return true;
  return false;
}

export const allOf = ({ records, steered }: NameRecords): readonly number[] => [
  ...records,
  ...steered,
];

export interface ChangedZone {
  readonly apex: Uint8Array;
  readonly typesAfter: TypesAt;
  /** Both have this zone. */
  readonly versions: readonly [before: Zones, after: Zones];
  readonly children: Children;
  /** The names below one that becomes a delegation; null if they are in another zone already. */
  below(cut: Uint8Array): Iterable<Uint8Array> | null;
}

/** `resteered`: the names whose steering changes with the records. */
export function reviewRecords(
  { removed, added }: ZoneDiff,
  resteered: readonly string[],
  zone: ChangedZone,
): RecordHarms {
  const { apex, typesAfter, versions } = zone;
  const old = new Map(removed.map((set) => [rrsetKey(set), set.rdatas]));
  const replaced = new Set(added.map(rrsetKey));
  const gone = removed.filter((set) => !replaced.has(rrsetKey(set)));
  const review = createRecordReview(zone);
  for (const sets of Map.groupBy(gone, ({ owner }) => nameToText(owner)).values()) {
    const { owner } = sets[0]!;
    review.add(
      owner,
      sets.map(({ type }) => type),
      typesAfter(owner),
    );
  }
  for (const { owner, type, rdatas } of added) {
    const had = (one: number): boolean => old.has(rrsetKey({ owner, type: one }));
    if (isPointer(type) && allOf(versions[0](apex)!(owner)).some(givesAddress))
      review.point(owner, type, rdatas[0]!);
    if (type === Type.DS) review.compareDs(owner, old.get(rrsetKey({ owner, type })) ?? [], rdatas);
    const below = type === Type.NS && !had(type) && owner.length > apex.length && zone.below(owner);
    for (const name of below ? [owner, ...below] : [])
      if (typesAfter(name).some(isAnswer)) review.note(name, HIDDEN);
  }
  const isNew = ({ owner }: RRset): boolean => versions[0](apex)!(owner).records.length === 0;
  const followed = [
    ...[...removed, ...added].filter(({ type }) => isPointer(type)),
    ...added.filter(isNew),
  ];
  for (const owner of new Set([...resteered, ...followed.map((set) => nameToText(set.owner))]))
    review.follow(nameFromText(owner)!);
  return review.result();
}

const WITH_ADDRESS: readonly number[] = [Type.A, Type.AAAA, Type.CNAME, Type.ALIAS];

export const givesAddress = (type: number): boolean => WITH_ADDRESS.includes(type);

/** No part of a delegation. */
export const isAnswer = (type: number): boolean =>
  ![Type.NS, Type.DS, Type.NSEC, Type.RRSIG].some((one) => one === type);

/** At or below a zone cut. */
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
  while (name.length > apex.length) {
    name = parentName(name)!;
    if (typesAt(wildcardBelow(name)).length > 0 || typesAt(name).includes(Type.DNAME)) return false;
  }
  return true;
}

const lossOf = (family: number): string =>
  `all clients get no ${family === Type.A ? "IPv4" : "IPv6"} address`;

function harmOf(gone: number, left: readonly number[]): string | null {
  if (left.length === 0) return "no records are left";
  if (left.includes(gone)) return null;
  if (gone === Type.DS) return "the zone stops validating without its DS";
  if (gone === Type.DNSKEY) return "validators reject the zone while its parent has a DS";
  if (left.some(isPointer)) return null;
  if (gone === Type.A || gone === Type.AAAA) return lossOf(gone);
  const hasAddress = left.includes(Type.A) || left.includes(Type.AAAA);
  return isPointer(gone) && !hasAddress ? "all clients get no address" : null;
}

/** For the refusal of a change with harms, under `node.requireForce`. */
export const NEEDS_FORCE = "The change would do harm. If this is intended, use force";
