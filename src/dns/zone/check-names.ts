// SPDX-License-Identifier: Apache-2.0
/**
 * Finds names that are probably mistakes: without their final dot, as `@ MX 10 mail.example.org` in
 * the zone example.org, or with characters that no client queries, as `büro` or a no-break space.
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
import { coverOf } from "./check-steered.ts";
import { type Check, describe, report, wildcardOf } from "./findings.ts";
import { recordOwnerAt, recordRdataAt, recordRdataSize, recordType } from "./records.ts";

/** What is in front of the target in the RDATA of a type. */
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

/** Its target is there only while a certificate is renewed (RFC 8555 §8.4). */
const CHALLENGE = lowerName(new TextEncoder().encode("\x0f_acme-challenge"));

export function checkNames(c: Check): void {
  const { zone, index } = c;
  const dnames: DanglingName[] = [];
  for (let owner = 0; owner < index.ownerCount; owner += 1) {
    const first = index.start[owner]!;
    if (isDoubled(zone.apex, zone.octets, index.ownerAt[owner]!, index.ownerSize[owner]!)) {
      const record = index.order[first]!;
      reportDot(c, record, `${describe(c, record)} contains the zone name twice`);
    }
    checkLetters(c, index.order[first]!, zone.octets, index.ownerAt[owner]!);
    if (isRemark(zone.octets, index.ownerAt[owner]!)) {
      const record = index.order[first]!;
      const detail = `${describe(c, record)} is served as a record: a comment begins with ";", not with "#"`;
      report(c, "ZONE_NAME_REMARK", record, detail);
    }
    for (let i = first; i < index.start[owner + 1]!; i += 1) {
      const record = index.order[i]!;
      const type = recordType(zone, record);
      if (type === Type.SOA) checkSoa(c, record);
      const skip = TARGET_AT.get(type);
      if (skip === undefined) continue;
      const at = recordRdataAt(zone, record) + skip;
      checkLetters(c, record, zone.octets, at);
      // The dots of name servers are judged with their glue.
      if (type === Type.NS) continue;
      const name = danglingTarget(c, record, at);
      if (name === null) continue;
      if (type === Type.DNAME) dnames.push({ record, name });
      else if (type !== Type.CNAME || !isChallenge(c, record)) reportTarget(c, { record, name });
    }
  }
  if (dnames.length > 0) checkDnames(c, dnames);
}

/**
 * Whoever asks for `büro` sends xn--bro-hoa. Only instances of a service, as `Büro._ipp`, are UTF-8.
 * Octets that are no text were meant as octets.
 */
function checkLetters(c: Check, record: number, octets: Uint8Array, at: number): void {
  for (let from = at; octets[from]! > 0; ) {
    const next = from + 1 + octets[from]!;
    for (let i = from + 1; i < next; i += 1) {
      if (!beginsLetter(octets, i, next)) continue;
      if (octets[next]! > 0 && octets[next + 1] === 0x5f) break;
      const isSpace = octets[i] === 0xc2 && octets[i + 1] === 0xa0;
      const what = isSpace ? "a no-break space" : "characters that are not ASCII";
      const detail = `${describe(c, record)} has ${what} in the name ${nameToText(octets, at)}`;
      report(c, "ZONE_NAME_LETTERS", record, detail);
      return;
    }
    from = next;
  }
}

/** Whether a name begins with `#`, as if its record were to be left out. */
export function isRemark(octets: Uint8Array, at: number): boolean {
  return octets[at]! > 0 && octets[at + 1] === 0x23;
}

/** Whether a letter outside of ASCII begins at `at`, as UTF-8 has it. */
function beginsLetter(octets: Uint8Array, at: number, end: number): boolean {
  const first = octets[at]!;
  return first >= 0xc2 && first <= 0xf4 && at + 1 < end && (octets[at + 1]! & 0xc0) === 0x80;
}

/** Whether a name ends in the apex twice. In the zone `com` the name com.com is as good as any. */
export function isDoubled(apex: Uint8Array, octets: Uint8Array, at: number, size: number): boolean {
  if (size < 2 * apex.length - 1 || labelCount(apex) < 2) return false;
  if (!isSubdomainAt(octets, at, size, apex)) return false;
  const rest = new Uint8Array(size - apex.length + 1);
  rest.set(octets.subarray(at, at + rest.length - 1));
  return isSubdomainAt(rest, 0, rest.length, apex);
}

/** Adds the finding, with what to do about it. */
export function reportDot(c: Check, record: number, detail: string): void {
  report(c, "ZONE_DOT_MISSING", record, `${detail}: is its final dot missing?`);
}

interface DanglingName {
  readonly record: number;
  readonly name: Uint8Array;
}

function reportTarget(c: Check, { record, name }: DanglingName): void {
  reportDot(
    c,
    record,
    `${describe(c, record)} points at ${nameToText(name)}, which does not exist`,
  );
}

/** The name servers and mailboxes of an SOA need not exist here, so only a doubled name is one. */
function checkSoa(c: Check, record: number): void {
  const { octets } = c.zone;
  let at = recordRdataAt(c.zone, record);
  const end = at + recordRdataSize(c.zone, record);
  for (let i = 0; i < 2; i += 1) {
    const size = nameSize(octets, at, end);
    if (isDoubled(c.zone.apex, octets, at, size)) {
      reportDot(c, record, `${describe(c, record)} has ${nameToText(octets, at)}`);
    }
    if (i === 1) checkMailbox(c, record, at);
    at += size;
  }
}

/** The first dot of a mailbox stands for its @ (RFC 1035 §8). */
function checkMailbox(c: Check, record: number, at: number): void {
  const { octets } = c.zone;
  const first = octets.subarray(at + 1, at + 1 + octets[at]!);
  if (!first.includes(0x40)) return;
  const meant = nameToText(octets, at).replace(/\\?@/, ".");
  const detail = `${describe(c, record)} has an @ in its mailbox: write ${meant}`;
  report(c, "ZONE_SOA_MAILBOX", record, detail);
}

/** The name at `at`, lower case, if it has several labels in the zone and nothing answers for it. */
function danglingTarget(c: Check, record: number, at: number): Uint8Array | null {
  const { octets, apex } = c.zone;
  const end = recordRdataAt(c.zone, record) + recordRdataSize(c.zone, record);
  const size = nameSize(octets, at, end);
  if (size <= apex.length || !isSubdomainAt(octets, at, size, apex)) return null;
  if (labelCount(octets, at) < labelCount(apex) + 2) return null;
  const name = lowerName(octets.subarray(at, at + size));
  if (c.index.find(name, 0, size) >= 0 || c.steered.typesOf(name).length > 0) return null;
  return coverOf(c, name) !== null || wildcardOf(c, name) !== null ? null : name;
}

function isChallenge(c: Check, record: number): boolean {
  const at = recordOwnerAt(c.zone, record);
  return CHALLENGE.every((octet, i) => c.zone.octets[at + i] === octet);
}

/** A DNAME may point at a name without data, if there are names below it. */
function checkDnames(c: Check, dnames: readonly DanglingName[]): void {
  const { zone, index } = c;
  const parents = new Set<string>();
  for (let owner = 0; owner < index.ownerCount; owner += 1) {
    const end = index.ownerAt[owner]! + index.ownerSize[owner]!;
    for (let at = index.ownerAt[owner]!; end - at > zone.apex.length; ) {
      at += 1 + zone.octets[at]!;
      const text = nameToText(zone.octets, at);
      // Whoever is above a known name is known.
      if (parents.has(text)) break;
      parents.add(text);
    }
  }
  for (const row of dnames) if (!parents.has(nameToText(row.name))) reportTarget(c, row);
}
