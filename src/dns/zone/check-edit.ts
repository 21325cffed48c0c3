// SPDX-License-Identifier: Apache-2.0
/**
 * Finds out whether an edit changes the findings of a zone, with work that depends on the edit alone.
 *
 * The checks of check.ts run twice on an excerpt of the zone, before and after the edit. It has the
 * changed owners, the names in the zone that their records point at, and all names above these. What
 * the excerpt lacks gives the same findings both times. So no rule is written a second time, but for
 * that of the chain.
 *
 * Invariants
 *   E1  An edit that brings an error into a zone changes the findings of the excerpt.
 *   E2  So does one that brings or ends a warning, unless the warning is about the target of a record
 *       outside of the excerpt. The next check of the whole zone finds such a warning.
 */
import { compareOctets, sameOctets } from "../../base/common/octets.ts";
import { SHA1_SIZE } from "../../base/common/sha1.ts";
import { hashOfLabel } from "../protocol/hash-label.ts";
import { Type } from "../protocol/iana.ts";
import { compareNames, isSubdomain, lowerName, nameSize } from "../protocol/names.ts";
import { rdataNames } from "../protocol/rdata.ts";
import { checkZone } from "./check.ts";
import { hashOfName } from "./check-signed.ts";
import type { ZoneDiff } from "./diff.ts";
import { FAULTS_MAX } from "./fault-list.ts";
import { fitZone } from "./fit.ts";
import { linesOf } from "./master.ts";
import { indexZone } from "./owner-index.ts";
import type { RRset } from "./records.ts";
import { scanZone } from "./scan.ts";
import type { DenialForm } from "./signed.ts";
import type { Steered } from "./steered.ts";

/** All records of an owner, before and after an edit. */
export interface OwnerChange {
  readonly owner: Uint8Array;
  readonly before: readonly RRset[];
  readonly after: readonly RRset[];
}

/** The zone before an edit. */
export interface EditedZone {
  readonly apex: Uint8Array;
  readonly steered: Steered;
  rrsetsAt(owner: Uint8Array): readonly RRset[];
}

/** The names in these need not exist. */
const WITHOUT_TARGET: ReadonlySet<number> = new Set([Type.SOA, Type.RRSIG, Type.NSEC]);

/** False also if that cannot be told. */
export function keepsFindings(zone: EditedZone, changes: readonly OwnerChange[]): boolean {
  const around = textOf(surroundings(zone, changes));
  const before = findingsOf(zone, around + textOf(changes.flatMap((one) => one.before)));
  const after = findingsOf(zone, around + textOf(changes.flatMap((one) => one.after)));
  return before !== null && before === after;
}

function textOf(rrsets: readonly RRset[]): string {
  return rrsets.map(linesOf).join("");
}

/** The records of the unchanged owners of the excerpt. */
function surroundings(zone: EditedZone, changes: readonly OwnerChange[]): RRset[] {
  const { apex } = zone;
  const keyOf = (name: Uint8Array): string => String.fromCharCode(...name);
  const known = new Set(changes.map(({ owner }) => keyOf(owner)));
  const found: RRset[] = [];
  const take = (name: Uint8Array): void => {
    for (let at = name; at.length >= apex.length; at = at.subarray(1 + at[0]!)) {
      if (known.has(keyOf(at))) continue;
      known.add(keyOf(at));
      found.push(...zone.rrsetsAt(at));
    }
  };
  for (const { owner, before, after } of changes) {
    take(owner);
    for (const target of [...before, ...after].flatMap(targetsOf)) {
      if (isSubdomain(target, apex)) take(target);
    }
  }
  return found;
}

function targetsOf({ type, rdatas }: RRset): Uint8Array[] {
  if (WITHOUT_TARGET.has(type)) return [];
  return rdatas.flatMap((rdata) =>
    rdataNames(type, rdata).map(({ at, size }) => lowerName(rdata.subarray(at, at + size))),
  );
}

/** From text, because the scanner has findings too. Null if the list is cut, or records do not fit. */
function findingsOf({ apex, steered }: EditedZone, text: string): string | null {
  const { value, faults } = scanZone(new TextEncoder().encode(text), { apex, file: "" });
  const index = indexZone(value);
  if (fitZone(value, index, steered).faults.length > 0) return null;
  const all = [...faults, ...checkZone(value, index, steered, true)];
  if (all.length >= FAULTS_MAX) return null;
  return all
    .map(({ key, detail }) => `${key} ${detail}`)
    .sort()
    .join("\n");
}

/** From one name or hash of a chain to the next. */
interface Link {
  readonly from: Uint8Array;
  readonly to: Uint8Array;
}

/**
 * Whether a chain without a gap has none after a difference, and still has the apex.
 *
 * In such a chain one link leaves each key and one arrives, and exactly one link does not ascend. The
 * converse holds too, so it is enough that the difference keeps these numbers.
 */
export function keepsChain(apex: Uint8Array, form: DenialForm, diff: ZoneDiff): boolean {
  const isHashed = form.kind === "nsec3";
  const compare = isHashed
    ? (a: Uint8Array, b: Uint8Array) => compareOctets(a, 0, a.length, b, 0, b.length)
    : compareNames;
  const first = isHashed ? hashOfName(apex, form) : apex;
  const sums = new Map<string | symbol, number>();
  const add = (key: string | symbol, by: number) => sums.set(key, (sums.get(key) ?? 0) + by);
  const count = (rrsets: readonly RRset[], sign: number): boolean =>
    rrsets.every((rrset) => {
      if (rrset.type !== (isHashed ? Type.NSEC3 : Type.NSEC)) return true;
      const link = linkOf(rrset);
      if (link === null) return false;
      add(String.fromCharCode(...link.from), sign);
      add(String.fromCharCode(...link.to), -sign);
      if (compare(link.from, link.to) >= 0) add(DESCENTS, sign);
      if (sameOctets(link.from, first)) add(FROM_APEX, sign);
      return true;
    });
  const areLinks = count(diff.removed, -1) && count(diff.added, 1);
  return areLinks && [...sums.values()].every((sum) => sum === 0);
}

const DESCENTS = Symbol("descents");
const FROM_APEX = Symbol("from the apex");

/** Null if the RRset is not one link. */
function linkOf({ owner, type, rdatas }: RRset): Link | null {
  if (rdatas.length !== 1) return null;
  const rdata = rdatas[0]!;
  if (type === Type.NSEC) {
    return { from: owner, to: lowerName(rdata.subarray(0, nameSize(rdata, 0, rdata.length))) };
  }
  const from = hashOfLabel(owner, 0);
  const at = 5 + rdata[4]!;
  if (from === null || rdata[at] !== SHA1_SIZE) return null;
  return { from, to: rdata.subarray(at + 1, at + 1 + SHA1_SIZE) };
}
