// SPDX-License-Identifier: Apache-2.0
/**
 * Finds out whether an edit changes the findings (errors and warnings) of a zone, without checking
 * the whole zone.
 *
 * The checks of check.ts run twice on an excerpt of the zone, before and after the edit. The
 * excerpt has the changed owners, the names in the zone that their records point at, and all
 * ancestors of these. Missing records cause the same findings both times. So only one rule is
 * implemented again here: that the NSEC or NSEC3 chain has no gap.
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
import { rrsetToLines } from "./master.ts";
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
  /** The names that a policy answers for. */
  readonly steered: Steered;
  rrsetsAt(owner: Uint8Array): readonly RRset[];
}

/** Types whose RDATA has names that need not exist in the zone. */
const WITHOUT_TARGET: ReadonlySet<number> = new Set([Type.SOA, Type.RRSIG, Type.NSEC]);

/**
 * Whether the findings are the same before and after the changes. Also false if that cannot be
 * decided.
 */
export function keepsFindings(zone: EditedZone, changes: readonly OwnerChange[]): boolean {
  const unchangedText = rrsetsToText(collectUnchangedRRsets(zone, changes));
  const before = summarizeFindings(
    zone,
    unchangedText + rrsetsToText(changes.flatMap((change) => change.before)),
  );
  const after = summarizeFindings(
    zone,
    unchangedText + rrsetsToText(changes.flatMap((change) => change.after)),
  );
  return before !== null && before === after;
}

function rrsetsToText(rrsets: readonly RRset[]): string {
  return rrsets.map(rrsetToLines).join("");
}

/** The records of the unchanged owners of the excerpt. */
function collectUnchangedRRsets(zone: EditedZone, changes: readonly OwnerChange[]): RRset[] {
  const { apex } = zone;
  const keyOf = (name: Uint8Array): string => String.fromCharCode(...name);
  const visited = new Set(changes.map(({ owner }) => keyOf(owner)));
  const rrsets: RRset[] = [];
  // Adds the name and its ancestors up to the apex, except for changed owners and those already
  // added.
  const addWithAncestors = (name: Uint8Array): void => {
    for (
      let ancestor = name;
      ancestor.length >= apex.length;
      ancestor = ancestor.subarray(1 + ancestor[0]!)
    ) {
      if (visited.has(keyOf(ancestor))) continue;
      visited.add(keyOf(ancestor));
      rrsets.push(...zone.rrsetsAt(ancestor));
    }
  };

  for (const { owner, before, after } of changes) {
    addWithAncestors(owner);
    for (const target of [...before, ...after].flatMap(listTargets)) {
      if (isSubdomain(target, apex)) addWithAncestors(target);
    }
  }
  return rrsets;
}

function listTargets({ type, rdatas }: RRset): Uint8Array[] {
  if (WITHOUT_TARGET.has(type)) return [];
  return rdatas.flatMap((rdata) =>
    rdataNames(type, rdata).map(({ at, size }) => lowerName(rdata.subarray(at, at + size))),
  );
}

/**
 * Returns the sorted findings as one string; null if there are too many, or records do not fit into
 * answers. It starts from text, because the scanner has findings too.
 */
function summarizeFindings({ apex, steered }: EditedZone, text: string): string | null {
  const { value, faults } = scanZone(new TextEncoder().encode(text), { apex, file: "" });
  const index = indexZone(value);
  if (fitZone(value, index, steered).faults.length > 0) return null;

  // `true` marks the zone as an excerpt, whose NSEC or NSEC3 chain is not checked.
  const findings = [...faults, ...checkZone(value, index, steered, true)];
  if (findings.length >= FAULTS_MAX) return null;
  return findings
    .map(({ key, detail }) => `${key} ${detail}`)
    .sort()
    .join("\n");
}

/** One NSEC or NSEC3 record: from its own name or hash to the next. */
interface Link {
  readonly from: Uint8Array;
  readonly to: Uint8Array;
}

/**
 * Whether a complete NSEC or NSEC3 chain is still complete after `diff`, and still contains the
 * apex.
 *
 * In a complete chain one link leaves each name or hash and one arrives, and exactly one link (the
 * last) does not ascend. The converse holds too, so it is enough that the diff leaves these counts
 * unchanged.
 */
export function keepsChain(apex: Uint8Array, form: DenialForm, diff: ZoneDiff): boolean {
  const isHashed = form.kind === "nsec3";
  const compare = isHashed
    ? (a: Uint8Array, b: Uint8Array) => compareOctets(a, 0, a.length, b, 0, b.length)
    : compareNames;
  const apexKey = isHashed ? hashOfName(apex, form) : apex;

  // For each name or hash, the change in links that leave it minus links that arrive. Two more keys
  // count the links that do not ascend, and those that leave the apex. All must end at zero.
  const countChanges = new Map<string | symbol, number>();
  const add = (key: string | symbol, by: number) =>
    countChanges.set(key, (countChanges.get(key) ?? 0) + by);
  // `sign` is -1 for removed RRsets and 1 for added ones. Returns false at an invalid link.
  const countLinks = (rrsets: readonly RRset[], sign: number): boolean =>
    rrsets.every((rrset) => {
      if (rrset.type !== (isHashed ? Type.NSEC3 : Type.NSEC)) return true;
      const link = readLink(rrset);
      if (link === null) return false;
      add(String.fromCharCode(...link.from), sign);
      add(String.fromCharCode(...link.to), -sign);
      if (compare(link.from, link.to) >= 0) add(DESCENTS, sign);
      if (sameOctets(link.from, apexKey)) add(FROM_APEX, sign);
      return true;
    });

  const areAllLinks = countLinks(diff.removed, -1) && countLinks(diff.added, 1);
  return areAllLinks && [...countChanges.values()].every((sum) => sum === 0);
}

const DESCENTS = Symbol("descents");
const FROM_APEX = Symbol("from the apex");

/** Returns null if the RRset is not exactly one valid link. */
function readLink({ owner, type, rdatas }: RRset): Link | null {
  if (rdatas.length !== 1) return null;
  const rdata = rdatas[0]!;
  if (type === Type.NSEC) {
    return { from: owner, to: lowerName(rdata.subarray(0, nameSize(rdata, 0, rdata.length))) };
  }

  const from = hashOfLabel(owner, 0);
  // The next hash has a length octet, and follows algorithm, flags, iterations and the salt, whose
  // length is at offset 4.
  const hashAt = 5 + rdata[4]!;
  if (from === null || rdata[hashAt] !== SHA1_SIZE) return null;
  return { from, to: rdata.subarray(hashAt + 1, hashAt + 1 + SHA1_SIZE) };
}
