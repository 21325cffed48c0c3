// SPDX-License-Identifier: Apache-2.0
/** The types of zone in a named.conf, and the check of whether a zone can be converted. */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { nameFromText } from "../../../dns/protocol/names.ts";
import { type Draft, normalizeImportedName, note } from "../draft.ts";
import { findQueryObstacle } from "./clients.ts";
import type { BindLists } from "./lists.ts";
import { blockOf, findStatement, type Statement, wordOf } from "./text.ts";

export const NATIVE = "native";
export const PRIMARY = new Set(["primary", "master", NATIVE]);
export const SECONDARY = new Set(["secondary", "slave"]);
export const readZoneType = (zoneBlock: readonly Statement[]): string =>
  wordOf(findStatement([zoneBlock], "type")?.parts[1]).toLowerCase();

/** Returns the reason why Azimuth cannot serve a zone as BIND did, or null if it can. */
export function findZoneObstacle(
  { parts }: Statement,
  scopes: readonly (readonly Statement[])[],
  lists: BindLists,
): string | null {
  const zoneBlock = scopes[0]!;
  const type = readZoneType(zoneBlock);
  const dnsClass = wordOf(parts[2]).toLowerCase();

  if (dnsClass !== "" && dnsClass !== "in") return `class ${dnsClass}`;
  if (nameFromText(normalizeImportedName(wordOf(parts[1]))) === null) return "not a domain name";
  if (!PRIMARY.has(type) && !SECONDARY.has(type)) return `type ${type || "is not written"}`;
  if (findStatement([zoneBlock], "template") !== null)
    return "it uses a template, and templates are not supported";
  return findQueryObstacle(scopes, lists);
}

export const locateFile = (base: string, zone: Statement): string =>
  resolve(base, wordOf(findStatement([blockOf(zone)], "file")?.parts[1]));

/** Warns if the zone has a journal. `title` names the zone, and `base` is the working folder of BIND. */
export function noteJournal(
  draft: Draft,
  base: string,
  zone: Statement,
  apex: string,
  ofView = "",
): void {
  const journal = wordOf(findStatement([blockOf(zone)], "journal")?.parts[1]);
  if (!existsSync(resolve(base, journal || `${locateFile(base, zone)}.jnl`))) return;

  const text = "its file may lack updates that the journal has: run rndc sync -clean first";
  note(draft, { ...zone.at, zone: apex }, `zone ${apex}${ofView}: ${text}`);
}
