// SPDX-License-Identifier: Apache-2.0
/**
 * Turns the ALIAS records of a zone into steered names, which a policy answers
 * (docs/internals/decisions/0036-alias.md). To "follow" an ALIAS is to remove the record, and
 * answer A and AAAA at its owner with the addresses of its target. An ALIAS is "named" if its type
 * was written as ALIAS or ANAME, and "numbered" if as TYPE65401.
 *
 * Type 65401 is for private use (RFC 6895 §3.1), so it may be any data. A record that cannot be
 * followed stays in the zone as data, with a warning. It is an error only if it is named. A
 * numbered record that is followed gets a warning too.
 */
import {
  ALIAS_TYPES,
  type AliasRegions,
  aliasId,
  ZONE_ALIASES_MAX,
} from "../../base/common/alias-id.ts";
import type { Fault } from "../../base/common/faults.ts";
import { Type, typeText } from "../protocol/iana.ts";
import { lowerName, nameToText } from "../protocol/names.ts";
import { describeOcclusion } from "./check-steered.ts";
import { isAliasTarget } from "./exclusion.ts";
import { createFaultList } from "./fault-list.ts";
import { type Check, describeOwnerAndType, report, reportZone } from "./findings.ts";
import {
  filterZoneRecords,
  findRRset,
  type MakeBuffer,
  rrsetEnd,
  type ZoneIndex,
} from "./owner-index.ts";
import { recordOwner, recordRdata, recordTtl, recordType } from "./records.ts";
import { isSigned } from "./signed.ts";
import { createSteeredTypes, type Steered, type SteeredIndex, withSteered } from "./steered.ts";
import type { SteeredOwner, ZoneValue } from "./value.ts";

export interface AliasedZone {
  readonly zone: ZoneValue;
  readonly index: ZoneIndex;
  readonly steered: SteeredIndex;
}

export interface SteeredAliases extends AliasedZone {
  readonly faults: readonly Fault[];
  /** The owners whose ALIAS is not followed, but served as data. */
  readonly opaqueOwners: ReadonlySet<string>;
}

export interface AliasSpelling {
  /** Whether a record is written as ALIAS or ANAME. */
  readonly isNamed: (record: number) => boolean;
  /** Whether it is written as TYPE65401. A record of the store is neither. */
  readonly isNumbered: (record: number) => boolean;
}

export interface AliasOptions extends AliasSpelling {
  /** The regions of each ALIAS, by the text of its owner. */
  readonly regions?: Readonly<Record<string, AliasRegions>> | undefined;
  /**
   * Set by the API, which accepts an ALIAS that is not followed. That is then an error
   * only if its name is left without addresses.
   */
  readonly isLenient?: boolean;
  /** Allocates the memory of the result, for a zone that threads share. */
  readonly make?: MakeBuffer | undefined;
}

/** Finds out from a record's line how its type was written, which the parsed zone does not keep. */
export function readSpelling(readLine: (record: number) => string): AliasSpelling {
  const isNumbered = (record: number): boolean => /\sTYPE0*65401\s/i.test(readLine(record));
  const isNamed = (record: number): boolean =>
    /\s(?:ALIAS|ANAME)\s/i.test(readLine(record)) && !isNumbered(record);
  return { isNamed, isNumbered };
}

/** The zone without the ALIAS records that are followed, and with their owners steered. */
export function steerAliases(
  input: AliasedZone,
  { regions = {}, isNamed, isNumbered, isLenient = false, make }: AliasOptions,
): SteeredAliases {
  const check = createCheck(input.zone, input.index, input.steered);
  const { zone } = check;

  // Owners that have regions configured. Any that remains at the end has no ALIAS, and is reported.
  const unusedRegionOwners = new Set(Object.keys(regions));
  const rows: SteeredOwner[] = [];
  const followed = new Set<number>();
  const opaqueOwners = new Set<string>();

  const aliases = [...listAliases(check)];
  const followable = aliases.flatMap(({ record, obstacle }) => (obstacle === null ? record : []));
  const { count, excess } = findExcessAliases(zone, followable, isNamed);
  // Above the limit a named ALIAS is an error, and then no ALIAS is followed. Others just stay as
  // data.
  const namedExcess = excess.values().find(isNamed);
  if (namedExcess !== undefined) {
    report(check, "ZONE_ALIAS_LIMIT", namedExcess, tooManyAliases(count));
    return { ...input, faults: check.faults, opaqueOwners };
  }

  for (const { record, obstacle, isAmbiguous, isToRoot } of aliases) {
    const owner = recordOwner(zone, record);
    const name = nameToText(owner);
    unusedRegionOwners.delete(name);
    if (obstacle !== null) {
      // Only a named ALIAS can be an error. If lenient, it is one only when several targets are its
      // sole obstacle. Otherwise every obstacle is one, except `ALIAS .` (see `isRoot`).
      const isError = isNamed(record) && (isLenient ? isAmbiguous : !isToRoot);
      const key = isError ? "ZONE_ALIAS_UNFIT" : "ZONE_ALIAS_OPAQUE";
      report(check, key, record, `${describeOwnerAndType(check, record)} ${obstacle}`);
      if (!isError) opaqueOwners.add(name);
      continue;
    }

    if (excess.has(record)) {
      report(
        check,
        "ZONE_ALIAS_OPAQUE",
        record,
        `${describeOwnerAndType(check, record)}: ${tooManyAliases(count)}`,
      );
      opaqueOwners.add(name);
      continue;
    }

    followed.add(record);
    const target = nameToText(lowerName(recordRdata(zone, record)));
    if (isNumbered(record)) {
      const detail = `${name} TYPE${Type.ALIAS} is not served as data, but as an ALIAS of ${target}`;
      report(check, "ZONE_ALIAS_NUMBER", record, detail);
    }

    const alias = { ttlSecs: recordTtl(zone, record), target, by: regions[name] };
    // One steered row each for A and AAAA. The id of its policy encodes target, TTL and regions.
    for (const type of ALIAS_TYPES) {
      rows.push({ owner, types: [Type[type]], policy: aliasId({ ...alias, type }) });
    }
  }

  for (const name of unusedRegionOwners)
    reportZone(check, "ZONE_ALIAS_MISSING", `${name} has no ALIAS record`);
  if (followed.size === 0) return { ...input, faults: check.faults, opaqueOwners };

  // Filter by owner and type, because duplicates of a record are not in the index and must go too.
  const owners = new Set(rows.map(({ owner }) => nameToText(owner)));
  const isKept = (record: number): boolean =>
    recordType(zone, record) !== Type.ALIAS || !owners.has(nameToText(recordOwner(zone, record)));
  const steered = withSteered(input.steered, rows, make);
  return { ...filterZoneRecords(zone, isKept, make), steered, faults: check.faults, opaqueOwners };
}

/** A secondary follows no ALIAS. Warns of each one whose name is left without addresses. */
export function checkReceivedAliases({ zone, index, steered }: AliasedZone): readonly Fault[] {
  let check: Check | undefined;
  for (let record = 0; record < zone.recordCount; record += 1) {
    if (recordType(zone, record) !== Type.ALIAS) continue;
    const target = recordRdata(zone, record);
    if (!isAliasTarget(target) || isRoot(target)) continue;

    check ??= createCheck(zone, index, steered);
    const name = recordOwner(zone, record);
    const owner = index.find(name, 0, name.length);
    const steeredTypes = check.steered.typesOf(name);
    const isAnswered = (type: number): boolean =>
      steeredTypes.includes(type) || findRRset(zone, index, owner, type) >= 0;
    if (CONFLICTING_TYPES.some(isAnswered)) continue;

    const advice = "let the primary send addresses, or steer the name here";
    const detail = `${describeOwnerAndType(check, record)} gives no addresses on a secondary: ${advice}`;
    report(check, "ZONE_ALIAS_OPAQUE", record, detail);
  }
  return check?.faults ?? [];
}

/** ALIAS records with the same key count once towards the limit of a zone. */
export function aliasKey(ttlSecs: number, target: Uint8Array): string {
  return `${ttlSecs} ${String.fromCharCode(...lowerName(target))}`;
}

export function tooManyAliases(count: number): string {
  return `the zone has ${count} ALIAS records that differ in target or TTL, but the maximum is ${ZONE_ALIASES_MAX}`;
}

/**
 * Counts the distinct aliases, and picks the records above the limit. Named ones get the places
 * first, since the others may stay as opaque data. Keys are sorted, since the order of records may
 * differ between servers.
 */
function findExcessAliases(
  zone: ZoneValue,
  records: readonly number[],
  isNamed: AliasOptions["isNamed"],
): { readonly count: number; readonly excess: ReadonlySet<number> } {
  const keyOf = (record: number) => aliasKey(recordTtl(zone, record), recordRdata(zone, record));
  const recordsByKey = Map.groupBy(records, keyOf);
  const keys = recordsByKey.size > ZONE_ALIASES_MAX ? [...recordsByKey.keys()].sort() : [];
  const { named = [], data = [] } = Object.groupBy(keys, (key) =>
    recordsByKey.get(key)!.some(isNamed) ? "named" : "data",
  );
  const excess = [...named, ...data]
    .slice(ZONE_ALIASES_MAX)
    .flatMap((key) => recordsByKey.get(key)!);
  return { count: recordsByKey.size, excess: new Set(excess) };
}

/** Why one of the ALIAS records of a zone cannot be followed; null if all can. */
export function findAliasError(zone: ZoneValue, index: ZoneIndex, steered: Steered): string | null {
  const check = createCheck(zone, index, steered);
  const found = listAliases(check).find(({ obstacle, isToRoot }) => obstacle !== null && !isToRoot);
  return found === undefined
    ? null
    : `${describeOwnerAndType(check, found.record)} ${found.obstacle}`;
}

function createCheck(zone: ZoneValue, index: ZoneIndex, steered: Steered): Check {
  const apex = index.find(zone.apex, 0, zone.apex.length);
  return { zone, index, apex, steered: createSteeredTypes(steered), ...createFaultList() };
}

interface FoundAlias {
  readonly record: number;
  /** Why the record cannot be followed; null if it can. */
  readonly obstacle: string | null;
  /** It has several targets, and would be followed if it had one. */
  readonly isAmbiguous: boolean;
  /** Its only target is the root. */
  readonly isToRoot: boolean;
}

/** The first ALIAS record of each owner. */
function* listAliases(check: Check): Generator<FoundAlias> {
  const { zone, index } = check;
  for (let record = 0; record < zone.recordCount; record += 1) {
    if (recordType(zone, record) !== Type.ALIAS) continue;
    const name = recordOwner(zone, record);
    const owner = index.find(name, 0, name.length);
    // The position of the owner's ALIAS RRset in `index.order`, which lists the records by owner
    // and type.
    const first = findRRset(zone, index, owner, Type.ALIAS);
    if (index.order[first] !== record) continue;

    const isAlone = rrsetEnd(zone, index, owner, first) === first + 1;
    const obstacle = findObstacle(check, record, owner);
    const isToRoot = isAlone && isRoot(recordRdata(zone, record));
    const isAmbiguous = !isAlone && obstacle === null;
    yield { record, obstacle: isAlone ? obstacle : "has several targets", isAmbiguous, isToRoot };
  }
}

/** A single zero octet is likelier to be private data than the root, which has no addresses. */
const isRoot = (rdata: Uint8Array): boolean => rdata.length === 1 && isAliasTarget(rdata);

/** The types that answer address queries, and so cannot be at the owner of a followed ALIAS. */
const CONFLICTING_TYPES = [Type.A, Type.AAAA, Type.CNAME];

/** Why an ALIAS cannot be followed, as the rest of a sentence about it; null if it can. */
function findObstacle(check: Check, record: number, owner: number): string | null {
  const { zone, index } = check;
  const [name, rdata] = [recordOwner(zone, record), recordRdata(zone, record)];
  if (!isAliasTarget(rdata)) return "has a target that is not a domain name";
  if (isRoot(rdata)) return "has the root as its target";

  for (const type of CONFLICTING_TYPES) {
    if (findRRset(zone, index, owner, type) >= 0) return `conflicts with ${typeText(type)}`;
    if (check.steered.typesOf(name).includes(type))
      return `conflicts with a steered ${typeText(type)}`;
  }

  if (isSigned(zone, index)) return "is in a zone that was signed elsewhere";
  // The delegation or DNAME that hides the name, or null.
  const cover = describeOcclusion(check, name);
  return cover && `is ${cover}`;
}
