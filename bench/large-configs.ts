// SPDX-License-Identifier: Apache-2.0
/** Configurations with many zones, policies or networks, each with one row that differs by `version`. */
import { mkdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** Its name `www` has an address that ends with the serial. */
export function zoneText(serial: number): string {
  return `$TTL 300\n@ SOA ns1 hostmaster ${serial} 7200 1800 259200 120\n@ NS ns1\nns1 A 192.0.2.53\nwww A 192.0.2.${serial}\n`;
}

/** Writes beside the file and renames, as tools for deployment do. */
export function replaceFile(file: string, text: string): void {
  writeFileSync(`${file}.tmp`, text);
  renameSync(`${file}.tmp`, file);
}

/** Writes z0.example and so on into the folder `zones`; gives their rows. */
export function writeZones(folder: string, count: number): readonly string[] {
  mkdirSync(join(folder, "zones"));
  return Array.from({ length: count }, (_, i) => {
    writeFileSync(join(folder, `zones/z${i}.example.zone`), zoneText(1));
    return zoneRow(`z${i}.example`);
  });
}

export function zoneRow(apex: string): string {
  return `  ${apex}: { file: zones/${apex}.zone }\n`;
}

const POPS = `pops:
  fra: { latitude: 50.1, longitude: 8.7, country: DE }
  nyc: { latitude: 40.7, longitude: -74, country: US }
pools:
  eu: { endpoints: { one: { pop: fra, v4: 192.0.2.1 } } }
  us: { endpoints: { two: { pop: nyc, v4: 192.0.2.2 } } }
`;

export const ONE_REGION = "  world: { default: EU }\n";
export const COUNTRIES = "  world: { country: default, default: EU }\n";
export const FIRST_TTL_SECS = 30;

/**
 * Policies p0 and so on, each for its own name in s.example, whose file is `s.zone`. The TTL of the first
 * one grows with `version`. The text ends in the section `zones`.
 */
export function policiesText(count: number, map: string, version = 0): string {
  const ids = Array.from({ length: count }, (_, i) => `p${i}`);
  const rows = ids.map((id, i) => {
    const ttl = FIRST_TTL_SECS + (i === 0 ? version : 0);
    return `  ${id}: { map: world, ttlSecs: ${ttl}, match: { EU: [eu, us], default: [us, eu] } }\n`;
  });
  const steered = ids.map((id) => `      ${id}: ${id}\n`).join("");
  return `${POPS}maps:\n${map}policies:\n${rows.join("")}zones:\n  s.example:\n    file: s.zone\n    steer:\n${steered}`;
}

/** Each name is a region, and a map has fewer of them than it can have prefixes. */
const PREFIXES_PER_NAME = 100;

/** A map with as many networks of the operator's own; the first ones move with `version`. */
export function networksMap(count: number, version = 0): string {
  const prefixOf = (n: number): string => `${11 + (n >> 16)}.${(n >> 8) & 255}.${n & 255}.0/24`;
  const rows = Array.from({ length: Math.ceil(count / PREFIXES_PER_NAME) }, (_, i) => {
    const length = PREFIXES_PER_NAME;
    const prefixes = Array.from({ length }, (_, k) => prefixOf(i * length + k));
    const location = (i + (i === 0 ? version : 0)) % 2 === 0 ? "EU/DE" : "NA/US";
    return `      n${i}: { prefixes: [${prefixes.join(", ")}], location: ${location} }\n`;
  });
  return `  world:\n    default: EU\n    networks:\n${rows.join("")}`;
}
