// SPDX-License-Identifier: Apache-2.0
/**
 * The key of a zone: all inputs that a version is compiled from. A version is up to date while its key equals the wanted
 * one, and otherwise work is due. A reload, a start, a change by API and each cache of results all compare by this file.
 *
 * Example: www.example.org gets another policy, so the settings differ. Files and rows are the same, so an edit of the
 * served version is enough.
 *
 * The keys of DNSSEC are no part of it. Signing is a later stage, which compares its own inputs (next-signing.ts).
 */

import { isSecondary } from "../../steering/resource/roles.ts";
import { sameNames } from "../../steering/resource/steered-names.ts";
import type { Zone } from "../../steering/resource/types.ts";

export interface ZoneKey {
  /** Only the settings that `sameSettings` compares count. */
  readonly settings: Zone;
  /** The zone's file and those that it includes, or the saved version of a secondary. */
  readonly files: readonly { readonly file: string; readonly stamp: string }[];
  /** Absent for a zone that has never had rows. */
  readonly rows?: RowsVersion | undefined;
}

export interface RowsVersion {
  /** How often the store was replaced by a copy. Versions count anew each time. */
  readonly resets: number;
  /** The version of the store that has last changed the zone; 0 if none has. */
  readonly version: number;
}

export function isUpToDate(served: ZoneKey, wanted: ZoneKey): boolean {
  return (
    sameFiles(served.files, wanted.files) &&
    includesRows(served.rows, wanted.rows) &&
    sameSettings(served.settings, wanted.settings)
  );
}

export function sameSettings(a: Zone, b: Zone): boolean {
  if (a === b) return true;
  return (
    a.file === b.file &&
    describeOptions(a) === describeOptions(b) &&
    sameNames(a.steered, b.steered)
  );
}

/** All settings that affect a compiled zone, apart from its file and its steered names. Most zones get "". */
export function describeOptions(zone: Zone): string {
  const { forward, strict, aliases, transfer } = zone;
  let text = "";
  if (isSecondary(zone)) text += " secondary";
  if (forward !== undefined) text += " forwarded";
  if (strict) text += " strict";
  if (transfer.zonemd !== undefined) text += ` zonemd ${transfer.zonemd}`;
  if (aliases !== undefined) text += ` ${JSON.stringify(aliases)}`;
  return text;
}

export function sameFiles(a: ZoneKey["files"], b: ZoneKey["files"]): boolean {
  return (
    a.length === b.length &&
    a.every(({ file, stamp }, i) => file === b[i]!.file && stamp === b[i]!.stamp)
  );
}

/** A job reads the latest rows, so the served version may be ahead of the wanted one. */
export function includesRows(served: ZoneKey["rows"], wanted: ZoneKey["rows"]): boolean {
  const { resets = 0, version = 0 } = wanted ?? {};
  if (served === undefined || served.version === 0) return version === 0;
  return served.resets >= resets && served.version >= version;
}
