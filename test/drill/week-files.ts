// SPDX-License-Identifier: Apache-2.0
/** The operator's checkout in an ordinary week, and the answers that it is meant to give at first. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { stringify } from "yaml";
import { PRODUCED_CATALOG } from "./files.ts";
import { OUTSIDE } from "./network.ts";
import { SOURCE_PORT } from "./outside.ts";
import { hasKnot, KNOT, SIGNED } from "./week-peers.ts";
import type { World } from "./world.ts";

/** By "name TYPE". */
export type Answers = Record<string, string>;

/** What steps edit. */
export const FIRST_FILES = {
  ttl: 300,
  www: "198.51.100.1",
  mail: "192.0.2.101",
  news: "192.0.2.102",
  dnssec: "brisk",
  /** Sections that `azimuth import` has printed. */
  imported: {} as { zones?: object; remotes?: object },
};
export type Files = typeof FIRST_FILES;

/** A name whose machines come from Consul. `far` is in their pool at another POP, and `spare` in the next pool. */
export const EDGE = {
  name: "www.edge.example",
  port: 8080,
  first: ["198.51.100.130", "198.51.100.131"],
  far: "198.51.100.120",
  spare: "198.51.100.121",
};

export const FIRST: Answers = {
  [`${EDGE.name} A`]: EDGE.first.join(", "),
  "www.cdn.example A": FIRST_FILES.www,
  "www.cdn.example AAAA": "2001:db8:e::1",
  "img.cdn.example A": "198.51.100.11",
  "mail.cdn.example A": FIRST_FILES.mail,
  "news.cdn.example A": FIRST_FILES.news,
  "old.cdn.example A": "192.0.2.103",
  "app.cdn.example A": "NXDOMAIN",
  "www.shops.example A": "192.0.2.104",
  "www.shops.example AAAA": "2001:db8::104",
  "static.shops.example CNAME": "NXDOMAIN",
  "shops.example AXFR": "sent",
  [`www.${SIGNED} A`]: "192.0.2.105",
  "www.customer.example A": "REFUSED",
  "www.urgent.example A": "REFUSED",
  "www.imported.example A": "REFUSED",
  "www.imported.example AAAA": "REFUSED",
  "www.brought.example A": "REFUSED",
};

export const zoneText = (ttl: number, serial: number, ...lines: string[]): string =>
  `$TTL ${ttl}\n@ SOA ns.invalid. admin.invalid. ${serial} 3600 600 86400 ${Math.min(ttl, 60)}\n@ NS ns.invalid.\n${lines.join("\n")}\n`;

/** Gives the path of the last file. */
export function writeTexts(folder: string, texts: Record<string, string>): string {
  mkdirSync(folder, { recursive: true });
  for (const [name, text] of Object.entries(texts)) writeFileSync(join(folder, name), text);
  return join(folder, Object.keys(texts).at(-1)!);
}

/** Writes the operator's zone files and configuration into the checkout folder. */
export function writeCheckout(world: World, files: Files, serial: number): string {
  const zone = (...lines: string[]) => zoneText(files.ttl, serial, ...lines);
  const pool = (addresses: object) => ({ endpoints: { f1: { pop: "fra", ...addresses } } });
  const records = [`mail A ${files.mail}`, `news A ${files.news}`, "old A 192.0.2.103"];
  return writeTexts(join(world.folder, "checkout"), {
    "cdn.zone": zone(...records, "pay 1 NS ns.invalid."),
    "shops.zone": zone("www A 192.0.2.104", "www AAAA 2001:db8::104"),
    "edge.zone": zone(),
    // The DS is ready after the largest TTL.
    "pay.zone": zoneText(1, 1, "www A 192.0.2.105"),
    "azimuth.yaml": stringify({
      pops: { fra: { latitude: 50, longitude: 8 }, iad: { latitude: 39, longitude: -77 } },
      probes: {
        edge: { kind: "tcp", port: EDGE.port, intervalMs: 1000, timeoutMs: 1000, fall: 5 },
      },
      sources: {
        edge: {
          consul: { address: `http://${OUTSIDE}:${SOURCE_PORT}`, service: "web" },
          pop: "fra",
        },
      },
      maps: { world: { default: "EU" } },
      pools: {
        web: pool({ v4: files.www, v6: "2001:db8:e::1" }),
        img: pool({ v4: "198.51.100.11" }),
        four: pool({ v4: "198.51.100.250" }),
        both: pool({ v4: "198.51.100.250", v6: "2001:db8::104" }),
        edge: {
          ...pool({ pop: "iad", v4: EDGE.far }),
          discover: "edge",
          probes: ["edge"],
          minUpRatio: 0.6,
        },
        spare: pool({ pop: "iad", v4: EDGE.spare }),
      },
      policies: {
        edge: { pools: ["edge", "spare"], order: "nearest", picker: "all", answers: 8 },
        web: { pool: "web" },
        img: { pool: "img", picker: "all", slowStartSecs: 0 },
        four: { pool: "four" },
        both: { pool: "both" },
      },
      signing: { brisk: { dnskeyTtlSecs: 1, marginSecs: 0, parentCheckSecs: 1 } },
      remotes: { knot: { addresses: [KNOT] }, ...files.imported.remotes },
      zoneDefaults: { allowTransfer: ["192.0.2.0/24"], notify: hasKnot ? ["knot"] : [] },
      catalogs: { [PRODUCED_CATALOG]: {} },
      zones: {
        "cdn.example": {
          file: "cdn.zone",
          steer: { www: "web", img: "img" },
          transferSteered: "flatten",
        },
        "edge.example": { file: "edge.zone", steer: { www: "edge" }, transferSteered: "flatten" },
        "shops.example": { file: "shops.zone" },
        [SIGNED]: { file: "pay.zone", dnssec: files.dnssec },
        ...files.imported.zones,
      },
    }),
  });
}
