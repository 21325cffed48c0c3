// SPDX-License-Identifier: Apache-2.0
/** Tells the exports of version 0.3.0, which have no mark, from edits. In doubt a revision is an edit. */

import { serialNewer } from "../../../dns/zone/serial.ts";
import { ZONES_SCOPE } from "../../../reconciler/desired/stored-zone-rows.ts";
import { exportMarkOf, isSameExport } from "../../../state/config/export-mark.ts";
import { EXPORTED_FOLDER, zoneExportOf } from "../../../state/merge/records/export-line.ts";
import { SHARED_CONFIG_NAME, treeChanges } from "../../../state/revision/revision.ts";
import type { StoreReader } from "../../../state/store/reader.ts";
import {
  hasRRsetRows,
  RRSET_KEYS,
  readZoneHead,
  zoneScope,
} from "../../../state/store/zone-rows.ts";
import { EXPORTED_REMOTES } from "../../../steering/resource/address-remote.ts";
import { resourceOf } from "../../../steering/resource/changes.ts";
import { type Ancestor, firstWith } from "./ancestry.ts";

const FIRST_LINE = /^(?:;[^\n]*\n|\r?\n)*(\S*\.) \d+ IN SOA \S*\. \S*\. (\d+)(?: \d+){4}\r?\n/;
const FIRST_LINE_SIZE_MAX = 4096;

/** Null unless a zone file begins as version 0.3.0 writes it. Comments may have been added. */
export function writtenSoa(octets: Buffer): { apex: string; serial: number } | null {
  const found = FIRST_LINE.exec(octets.toString("latin1", 0, FIRST_LINE_SIZE_MAX));
  return found && { apex: found[1]!.toLowerCase(), serial: Number(found[2]) };
}

/** An export rewrites the zones that the API has changed. It has a serial that was served, and is served with the next one. */
export function mayBeWritten(reader: StoreReader, octets: Buffer): boolean {
  const soa = writtenSoa(octets);
  if (soa === null || zoneExportOf(octets)) return false;
  const scope = zoneScope(soa.apex);
  const wasChanged = reader.hasDeleted(scope, RRSET_KEYS, 0) || hasRRsetRows(reader, soa.apex);
  return wasChanged && serialNewer(readZoneHead(reader, scope).serial, soa.serial);
}

function wasOfApi(reader: StoreReader, octets: Buffer): boolean {
  const soa = writtenSoa(octets);
  return soa !== null && reader.get({ scope: ZONES_SCOPE, key: soa.apex }) !== null;
}

function wasEverWritten(last: Ancestor | null, path: string): boolean {
  if (!last?.tree.has(path)) return false;
  return (
    writtenSoa(last.octetsOf(path)) !== null || wasEverWritten(firstWith(last, path).parent(), path)
  );
}

export const isExportedPath = (path: string): boolean => path.startsWith(`${EXPORTED_FOLDER}/`);

/** Of a numbered export that this revision brings. */
export function newExportPoint(one: Ancestor): string | undefined {
  const [before, after] = [one.parent(), one].map((at) =>
    at ? exportMarkOf(at.octetsOf(SHARED_CONFIG_NAME)) : {},
  );
  return isSameExport(before!, after!) ? undefined : after!.exportPoint;
}

/** Each zone asks, and the answer takes a look at all files. */
const verdicts = new WeakMap<Ancestor, Promise<boolean>>();

/** Whether a revision brings something that only an export of version 0.3.0 writes. */
export function isEarlierExport(reader: StoreReader, one: Ancestor): Promise<boolean> {
  if (!verdicts.has(one)) verdicts.set(one, hasExportTraits(reader, one));
  return verdicts.get(one)!;
}

async function hasExportTraits(reader: StoreReader, one: Ancestor): Promise<boolean> {
  if (newExportPoint(one) !== undefined) return false;
  const parent = one.parent();
  const isRewritten = (path: string): boolean =>
    parent?.tree.has(path)
      ? mayBeWritten(reader, one.octetsOf(path)) && !wasEverWritten(parent, path)
      : isExportedPath(path) && wasOfApi(reader, one.octetsOf(path));
  if (
    treeChanges(parent?.tree ?? new Map(), one.tree)
      .keys()
      .some(isRewritten)
  )
    return true;
  if (!one.octetsOf(SHARED_CONFIG_NAME).includes(EXPORTED_REMOTES)) return false;
  const [before, after] = [(await parent?.config())?.state, (await one.config())?.state];
  if (!after) return false;
  return after.remotes.some(
    ({ id }) => id.startsWith(EXPORTED_REMOTES) && !resourceOf(before?.remotes ?? [], id),
  );
}
