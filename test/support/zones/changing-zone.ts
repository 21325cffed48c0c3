// SPDX-License-Identifier: Apache-2.0
/**
 * Versions of example.org as a primary would send them: unsigned, or with a whole chain and
 * signatures that have the form of real ones. A secondary verifies none.
 */
import { createHash } from "node:crypto";
import { Class, typeNumber, typeText } from "../../../src/dns/protocol/iana.ts";
import type { ResourceRecord } from "../../../src/dns/protocol/message.ts";
import { compareNames, nameFromText, nameToText } from "../../../src/dns/protocol/names.ts";
import { hashOfName } from "../../../src/dns/zone/check-signed.ts";
import { recordOwner, recordRdata, recordTtl, recordType } from "../../../src/dns/zone/records.ts";
import { ownerOfHash } from "../../../src/dns/zone/signed.ts";
import type { TransferStep } from "../../../src/serving/transfer/receive.ts";
import { zoneValue } from "../table/tables.ts";
import { APEX } from "./transfers.ts";

export const SIGNINGS = ["unsigned", "nsec", "nsec3"] as const;
export type Signing = (typeof SIGNINGS)[number];

/** By relative owner: its records, as `A 192.0.2.1`. */
export type Owners = ReadonlyMap<string, readonly string[]>;

const FORM = { kind: "nsec3", iterations: 0, salt: new Uint8Array(0) } as const;

export function hostsOf(count: number): Map<string, readonly string[]> {
  const address = (i: number): string => `A 10.${i >> 16}.${(i >> 8) & 255}.${i & 255}`;
  return new Map(Array.from({ length: count }, (_, i) => [`h${i}`, [address(i)]]));
}

/** Complete lines, the SOA first. */
export function versionLines(serial: number, owners: Owners, signing: Signing): string[] {
  const top = [`SOA ns.invalid. host.invalid. ${serial} 3600 600 86400 300`, "NS ns.invalid."];
  if (signing !== "unsigned") top.push("DNSKEY 257 3 13 AAAA");
  if (signing === "nsec3") top.push("NSEC3PARAM 1 0 0 -");
  const all: Owners = new Map([["@", top], ...owners]);
  const lines = [...all].flatMap(([owner, own]) => own.map((one) => `${owner} 300 ${one}`));
  if (signing === "unsigned") return lines;
  const links: { key: Uint8Array; types: string[] }[] = [];
  for (const [owner, own] of all) {
    if (isBelowCut(owner, owners)) continue;
    const types = [...new Set(own.map(typeOf))];
    const isCut = owner !== "@" && types.includes("NS");
    for (const type of types.filter((one) => !isCut || one === "DS")) {
      const records = own.filter((one) => typeOf(one) === type);
      lines.push(signature(owner, type, records.join()));
    }
    const name = owner === "@" ? APEX : nameFromText(owner, APEX)!;
    const key = signing === "nsec" ? name : ownerOfHash(hashOfName(name, FORM), 0, APEX);
    links.push({ key, types: [...types, "RRSIG", ...(signing === "nsec" ? ["NSEC"] : [])] });
  }
  links.sort((a, b) => compareNames(a.key, b.key));
  for (const [i, { key, types }] of links.entries()) {
    const next = nameToText(links[(i + 1) % links.length]!.key);
    const list = types
      .map(typeNumber)
      .sort((a, b) => a - b)
      .map(typeText)
      .join(" ");
    const link = signing === "nsec" ? `NSEC ${next}` : `NSEC3 1 0 0 - ${next.split(".")[0]}`;
    const owner = nameToText(key);
    lines.push(`${owner} 300 ${link} ${list}`, signature(owner, typeOf(link), link + list));
  }
  return lines;
}

const typeOf = (record: string): string => record.slice(0, record.indexOf(" "));

function isBelowCut(owner: string, owners: Owners): boolean {
  const dot = owner.indexOf(".");
  if (dot < 0) return false;
  const parent = owner.slice(dot + 1);
  return owners.get(parent)?.some((one) => typeOf(one) === "NS") || isBelowCut(parent, owners);
}

function signature(owner: string, type: string, signed: string): string {
  const value = createHash("sha512").update(`${owner} ${signed}`).digest("base64");
  return `${owner} 300 RRSIG ${type} 13 3 300 20900101000000 20200101000000 1 @ ${value}`;
}

export function recordsOfLines(lines: readonly string[]): ResourceRecord[] {
  const zone = zoneValue("example.org.", `${lines.join("\n")}\n`);
  return Array.from({ length: zone.recordCount }, (_, i) => ({
    owner: recordOwner(zone, i),
    type: recordType(zone, i),
    class: Class.IN,
    ttl: recordTtl(zone, i),
    rdata: recordRdata(zone, i),
  }));
}

/** From one version to another. */
export function stepOfLines(before: readonly string[], after: readonly string[]): TransferStep {
  const only = (a: readonly string[], b: ReadonlySet<string>) =>
    recordsOfLines(a.filter((line) => !b.has(line)));
  const removed = only(before, new Set(after));
  const added = only(after, new Set(before));
  const isSoa = ({ type }: ResourceRecord) => type === typeNumber("SOA");
  return {
    from: removed.find(isSoa)!,
    to: added.find(isSoa)!,
    removed: removed.filter((record) => !isSoa(record)),
    added: added.filter((record) => !isSoa(record)),
  };
}
