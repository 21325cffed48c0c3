// SPDX-License-Identifier: Apache-2.0
/**
 * Folders of generated zone files, which all servers read in place. A million files take minutes to
 * write, so a folder is kept in DATA for later runs.
 */
import { createHash } from "node:crypto";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { logLine } from "../support/kit.ts";
import type { ZoneFolder } from "./kinds.ts";
import { addressOf, FIRST_SERIAL, soaLine } from "./workloads.ts";

const DATA = join(tmpdir(), "azimuth-bench-data");

/**
 * Writes the zones unless an earlier run has, and leaves them in the system's cache. `sample` is a text
 * that changes when `textOf` does, so that outdated files are not used.
 */
export function keptZones(
  apexes: readonly string[],
  textOf: (i: number) => string,
  sample = textOf(0),
): ZoneFolder {
  const digest = createHash("sha256").update(sample).digest("hex").slice(0, 8);
  const path = join(DATA, `${apexes.length}-${digest}`);
  if (existsSync(path)) {
    for (const apex of apexes) readFileSync(join(path, apex));
  } else {
    logLine(`writing ${path}`);
    mkdirSync(DATA, { recursive: true });
    const draft = mkdtempSync(`${path}-draft-`);
    for (const [i, apex] of apexes.entries()) writeFileSync(join(draft, apex), textOf(i));
    renameSync(draft, path);
  }
  return { path, apexes };
}

export const smallApex = (i: number): string => `z${i}.example`;

export const smallApexes = (count: number): readonly string[] =>
  Array.from({ length: count }, (_, i) => smallApex(i));

/** A zone of twelve records, as a hosting provider has them: web, mail and certificates. */
export function smallZone(i: number, serial = FIRST_SERIAL, www = addressOf(i)): string {
  return `$TTL 300
${soaLine(serial).replace("ns1", "ns1.example.net.")}@ 3600 NS ns1.example.net.
@ 3600 NS ns2.example.net.
@ A ${addressOf(i)}
@ AAAA 2001:db8::${i >> 16}:${(i & 0xffff).toString(16)}
@ MX 10 mx.example.net.
@ TXT "v=spf1 include:spf.example.net -all"
@ TXT "site-verification=${String(i).padStart(43, "x")}"
@ CAA 0 issue "ca.example.net"
@ TYPE65 \\# 13 00010000010006026832026833
_dmarc TXT "v=DMARC1; p=reject; rua=mailto:dmarc@example.net"
www A ${www}
`;
}
