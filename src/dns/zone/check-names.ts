// SPDX-License-Identifier: Apache-2.0
/**
 * Warns of names that are probably mistakes: those without their final dot, such as `@ MX 10
 * mail.example.org` in the zone example.org, and those with characters that no client queries, such
 * as `büro` or a no-break space.
 *
 * A zone value has no text, so a forgotten dot is recognised by its result: an owner or a name of
 * the SOA that ends in the zone's name twice, or a target of several labels in the zone that does
 * not exist. Names that may be intended are not reported: a single label, a name below a cut, a
 * name that a wildcard or a policy answers for.
 *
 * RFC 1035 §5.1 relative names; RFC 5890 §2.3.2.1 A-labels; RFC 6763 §4.1.1 instances in UTF-8.
 */
import { Type } from "../protocol/iana.ts";
import { isSubdomainAt, labelCount, lowerName, nameSize, nameToText } from "../protocol/names.ts";
import { describeOcclusion } from "./check-steered.ts";
import { type Check, describeOwnerAndType, findCoveringWildcard, report } from "./findings.ts";
import { recordOwnerAt, recordRdataAt, recordRdataSize, recordType } from "./records.ts";

/** The offset of the target name in the RDATA of each type. */
export const TARGET_AT: ReadonlyMap<number, number> = new Map([
  [Type.NS, 0],
  [Type.CNAME, 0],
  [Type.DNAME, 0],
  [Type.PTR, 0],
  [Type.MX, 2],
  [Type.SVCB, 2],
  [Type.HTTPS, 2],
  [Type.SRV, 6],
]);

/**
 * The label `_acme-challenge` with its length octet. The target of a CNAME at such a name exists
 * only while a certificate is renewed (RFC 8555 §8.4).
 */
const CHALLENGE = lowerName(new TextEncoder().encode("\x0f_acme-challenge"));

/**
 * Checks each owner, and the names in its records. Owners and records are numbers. `index.order`
 * lists the records by owner and type, and `index.start[owner]` is where those of an owner begin in
 * it. So an RRset is a range `[from, to)` of `index.order`. `index.find` and `findRRset` return -1
 * if there is none.
 */
export function checkNames(check: Check): void {
  const { zone, index } = check;
  // DNAMEs whose target has no records. They are judged at the end, since there may be names below
  // the target.
  const dnames: DanglingName[] = [];
  for (let owner = 0; owner < index.ownerCount; owner += 1) {
    const first = index.start[owner]!;
    if (isDoubled(zone.apex, zone.octets, index.ownerAt[owner]!, index.ownerSize[owner]!)) {
      const record = index.order[first]!;
      reportMissingDot(
        check,
        record,
        `${describeOwnerAndType(check, record)} contains the zone name twice`,
      );
    }
    checkNonAscii(check, index.order[first]!, zone.octets, index.ownerAt[owner]!);
    if (isRemark(zone.octets, index.ownerAt[owner]!)) {
      const record = index.order[first]!;
      const detail = `${describeOwnerAndType(check, record)} is served as a record: a comment begins with ";", not with "#"`;
      report(check, "ZONE_NAME_REMARK", record, detail);
    }

    for (let i = first; i < index.start[owner + 1]!; i += 1) {
      const record = index.order[i]!;
      const type = recordType(zone, record);
      if (type === Type.SOA) checkSoa(check, record);
      const targetOffset = TARGET_AT.get(type);
      if (targetOffset === undefined) continue;
      const at = recordRdataAt(zone, record) + targetOffset;
      checkNonAscii(check, record, zone.octets, at);
      // A missing dot in an NS target is found by the glue check in check-place.ts.
      if (type === Type.NS) continue;

      const name = findDanglingTarget(check, record, at);
      if (name === null) continue;
      if (type === Type.DNAME) dnames.push({ record, name });
      else if (type !== Type.CNAME || !isChallenge(check, record))
        reportTarget(check, { record, name });
    }
  }
  if (dnames.length > 0) checkDnames(check, dnames);
}

/**
 * Warns of UTF-8 in a name, because a client queries `büro` as xn--bro-hoa. Exempt are service
 * instances such as `Büro._ipp`, which use UTF-8, and octets that are not UTF-8, which are probably
 * intended.
 */
function checkNonAscii(check: Check, record: number, octets: Uint8Array, at: number): void {
  for (let from = at; octets[from]! > 0; ) {
    const next = from + 1 + octets[from]!;
    for (let i = from + 1; i < next; i += 1) {
      if (!beginsUtf8Sequence(octets, i, next)) continue;
      // The next label begins with `_`, so this label is a service instance.
      if (octets[next]! > 0 && octets[next + 1] === 0x5f) break;
      const isSpace = octets[i] === 0xc2 && octets[i + 1] === 0xa0;
      const what = isSpace ? "a no-break space" : "characters that are not ASCII";
      const detail = `${describeOwnerAndType(check, record)} has ${what} in the name ${nameToText(octets, at)}`;
      report(check, "ZONE_NAME_LETTERS", record, detail);
      return;
    }
    from = next;
  }
}

/** Whether a name begins with `#`, which suggests an attempt to comment out its record. */
export function isRemark(octets: Uint8Array, at: number): boolean {
  return octets[at]! > 0 && octets[at + 1] === 0x23;
}

/** Whether a multi-octet UTF-8 character begins at `at`. */
function beginsUtf8Sequence(octets: Uint8Array, at: number, end: number): boolean {
  const first = octets[at]!;
  // A lead octet, and then a continuation octet (10xxxxxx).
  return first >= 0xc2 && first <= 0xf4 && at + 1 < end && (octets[at + 1]! & 0xc0) === 0x80;
}

/**
 * Whether a name ends in the apex twice. An apex of one label is exempt: com.com is a normal name
 * in the zone `com`.
 */
export function isDoubled(apex: Uint8Array, octets: Uint8Array, at: number, size: number): boolean {
  if (size < 2 * apex.length - 1 || labelCount(apex) < 2) return false;
  if (!isSubdomainAt(octets, at, size, apex)) return false;
  // The name with its first apex cut off. The last octet stays zero, as the root label.
  const rest = new Uint8Array(size - apex.length + 1);
  rest.set(octets.subarray(at, at + rest.length - 1));
  return isSubdomainAt(rest, 0, rest.length, apex);
}

/** Reports a finding, and suggests that a final dot is missing. */
export function reportMissingDot(check: Check, record: number, detail: string): void {
  report(check, "ZONE_DOT_MISSING", record, `${detail}: is its final dot missing?`);
}

/** A target in the zone for which nothing answers, and the record that points at it. */
interface DanglingName {
  readonly record: number;
  readonly name: Uint8Array;
}

function reportTarget(check: Check, { record, name }: DanglingName): void {
  reportMissingDot(
    check,
    record,
    `${describeOwnerAndType(check, record)} points at ${nameToText(name)}, which does not exist`,
  );
}

/**
 * The two names of an SOA need not exist in the zone, so only a doubled apex shows a missing dot.
 */
function checkSoa(check: Check, record: number): void {
  const { octets } = check.zone;
  let at = recordRdataAt(check.zone, record);
  const end = at + recordRdataSize(check.zone, record);
  // The first name is the primary server, and the second the mailbox.
  for (let i = 0; i < 2; i += 1) {
    const size = nameSize(octets, at, end);
    if (isDoubled(check.zone.apex, octets, at, size)) {
      reportMissingDot(
        check,
        record,
        `${describeOwnerAndType(check, record)} has ${nameToText(octets, at)}`,
      );
    }
    if (i === 1) checkMailbox(check, record, at);
    at += size;
  }
}

/** The first dot of a mailbox stands for its @ (RFC 1035 §8). */
function checkMailbox(check: Check, record: number, at: number): void {
  const { octets } = check.zone;
  const firstLabel = octets.subarray(at + 1, at + 1 + octets[at]!);
  // 0x40 is `@`.
  if (!firstLabel.includes(0x40)) return;
  const suggestion = nameToText(octets, at).replace(/\\?@/, ".");
  const detail = `${describeOwnerAndType(check, record)} has an @ in its mailbox: write ${suggestion}`;
  report(check, "ZONE_SOA_MAILBOX", record, detail);
}

/**
 * Returns the name at `at` in lower case if it is at least two labels below the apex and nothing
 * answers for it; else null.
 */
function findDanglingTarget(check: Check, record: number, at: number): Uint8Array | null {
  const { octets, apex } = check.zone;
  const end = recordRdataAt(check.zone, record) + recordRdataSize(check.zone, record);
  const size = nameSize(octets, at, end);
  if (size <= apex.length || !isSubdomainAt(octets, at, size, apex)) return null;
  if (labelCount(octets, at) < labelCount(apex) + 2) return null;

  const name = lowerName(octets.subarray(at, at + size));
  if (check.index.find(name, 0, size) >= 0 || check.steered.typesOf(name).length > 0) return null;
  // A name below a cut or a DNAME, or one that a wildcard covers, may be intended.
  return describeOcclusion(check, name) !== null || findCoveringWildcard(check, name) !== null
    ? null
    : name;
}

function isChallenge(check: Check, record: number): boolean {
  const at = recordOwnerAt(check.zone, record);
  return CHALLENGE.every((octet, i) => check.zone.octets[at + i] === octet);
}

/** A DNAME may point at a name without data, if there are names below it. */
function checkDnames(check: Check, dnames: readonly DanglingName[]): void {
  const { zone, index } = check;
  // Every name in the zone that has an owner below it.
  const parents = new Set<string>();
  for (let owner = 0; owner < index.ownerCount; owner += 1) {
    const end = index.ownerAt[owner]! + index.ownerSize[owner]!;
    for (let at = index.ownerAt[owner]!; end - at > zone.apex.length; ) {
      at += 1 + zone.octets[at]!;
      const text = nameToText(zone.octets, at);
      // The ancestors of a known name were added with it.
      if (parents.has(text)) break;
      parents.add(text);
    }
  }

  for (const row of dnames) if (!parents.has(nameToText(row.name))) reportTarget(check, row);
}
