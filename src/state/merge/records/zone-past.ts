// SPDX-License-Identifier: Apache-2.0
/**
 * Reads all that the merge of a zone with its next file needs beside the rows: the past (../past.ts), and the RRsets that
 * requests have changed while that file was on its way, that is after its export or during its rollout. A change during a
 * rollout wins over the file, so the request notes it in a row of its own:
 *
 *   staged r <owner> <type>    "<digest of the staged file> <digest of the RRset before the change> <its TTL>"
 */

import type { FaultKey } from "../../../base/common/faults.ts";
import type { RRset } from "../../../dns/zone/records.ts";
import { rrsetFromFormerSet } from "../../store/history-rows.ts";
import type { StoreReader } from "../../store/reader.ts";
import { type Put, putText } from "../../store/transaction.ts";
import {
  apexOfScope,
  type Base,
  NO_FILE,
  RRSET_KEYS,
  readInPages,
  readZoneHead,
  type ZoneHead,
} from "../../store/zone-rows.ts";
import {
  hasLostLine,
  isStaleExport,
  lostLineText,
  NO_PAST,
  type Past,
  readKnownFiles,
  readPast,
  type StoredFiles,
  staleExportText,
} from "../past.ts";
import { shortDigest, type ZoneExport } from "./export-line.ts";

export const STAGED_KEYS = "staged ";

export interface ChangedFile {
  /** The digest of the file's text; NO_FILE if the zone has no file any more. */
  readonly digest: string;
  /** Its export line, if it has one. */
  readonly exported?: ZoneExport | undefined;
  /** A cluster has had this file before. */
  readonly isRollback?: boolean | undefined;
  /** Whether an export leaves this RRset out. */
  readonly isUnexported?: (rrset: RRset) => boolean;
}

export interface ZonePast extends Past {
  /** By key: the RRsets that were changed during the rollout of the file, as they were before that. */
  readonly beforeRollout: ReadonlyMap<string, Base>;
  /** By key: the RRsets that were changed after a new export, as it had them. Null if the history does not show that. */
  readonly atExport: ReadonlyMap<string, RRset | null>;
  /** The keys of the rows that requests have deleted since the last merge. */
  readonly deletedKeys: ReadonlySet<string>;
  readonly isUnexported: (rrset: RRset) => boolean;
  /** The zone is going to be served from the store alone, so its changes cannot lose a conflict. */
  readonly losesFile: boolean;
  /** Set if it is not certain which changes the file has seen. */
  readonly warning?: readonly [key: FaultKey, detail: string] | undefined;
}

export const NO_ZONE_PAST: ZonePast = {
  ...NO_PAST,
  beforeRollout: new Map(),
  atExport: new Map(),
  deletedKeys: new Set(),
  isUnexported: () => false,
  losesFile: false,
};

/** Throws if a row is damaged. `onMany` is called when there is much to read. */
export function readZonePast(
  reader: StoreReader,
  scope: string,
  { digest, exported, isRollback = false, isUnexported = () => false }: ChangedFile,
  onMany?: () => void,
): ZonePast {
  const head = readZoneHead(reader, scope);
  const known = addFileInForce(readKnownFiles(reader, scope), head);
  // A zone without a file has seen no change, like the oldest file, so this counts as a rollback.
  const losesFile = digest === NO_FILE;
  const file = {
    digest: shortDigest(digest),
    point: exported?.point,
    isRollback: isRollback || losesFile,
  };
  // An export line names the files that it was made from. If none is known, it comes from another store.
  const mayBeOwn = known.files.some((knownFile) => exported?.sources.includes(knownFile.digest));
  const past = readPast(reader, scope, file, { known, mayBeOwn, onMany });

  const deletedKeys = new Set(reader.deletedAfter(scope, RRSET_KEYS, head.fileVersion));
  const atExport = findRRsetsAtExport(reader, scope, past);
  const beforeRollout = readStagedRows(reader, scope, digest, onMany);

  const apex = apexOfScope(scope)!;
  const isStale = atExport.size > 0 && isStaleExport(past, (change) => change.apex === apex);
  let warning: ZonePast["warning"];
  if (isStale) warning = ["ZONE_EXPORT_STALE", staleExportText(`this export of ${apex}`)];
  else if (hasLostLine(known, past, file))
    warning = ["ZONE_EXPORT_LINE", lostLineText(`the file of ${apex}`)];

  return { ...past, beforeRollout, atExport, deletedKeys, isUnexported, losesFile, warning };
}

/**
 * Only a merge writes the list of known files, so it lacks the file that a zone had at its first change. The zone's head
 * names that file. It was recorded at `fileVersion`, and counts as having seen all versions before that.
 */
function addFileInForce(stored: StoredFiles, { file, fileVersion }: ZoneHead): StoredFiles {
  const known = { ...stored, mergedAt: fileVersion };
  if (file === null) return known;

  const digest = shortDigest(file.digest);
  if (known.files[0]?.digest === digest) return known;

  const others = known.files.filter((other) => other.digest !== digest);
  return { ...known, files: [{ digest, upTo: fileVersion - 1, marks: [] }, ...others] };
}

function findRRsetsAtExport(reader: StoreReader, scope: string, past: Past): ZonePast["atExport"] {
  const { step, sinceExport: history, mergedAt } = past;
  const atExport = new Map<string, RRset | null>();
  if (step.exportedAt === undefined) return atExport;

  // Some changes have no entry in the history, so a row that was written after the export counts as changed. But a merge
  // writes rows too. So the rows up to the last merge count only if the history has a gap.
  const since = history === null ? step.exportedAt : Math.max(step.exportedAt, mergedAt);
  for (const key of reader.keysBetween(scope, RRSET_KEYS, since)) atExport.set(key, null);
  if (history === null) return atExport;

  // The export had what the first later change of an RRset has replaced.
  for (const { apex, sets = [] } of history) {
    if (apex !== apexOfScope(scope)) continue;
    for (const replaced of sets) {
      const key = replaced[0];
      if (!atExport.get(key)) atExport.set(key, rrsetFromFormerSet(replaced));
    }
  }
  return atExport;
}

function readStagedRows(reader: StoreReader, scope: string, digest: string, onMany?: () => void) {
  const bases = new Map<string, Base>();
  for (const { key, value } of readInPages(reader, scope, STAGED_KEYS, onMany)) {
    const [fileDigest, base = "", ttl] = Buffer.from(value).toString().split(" ");
    if (fileDigest !== digest) continue;
    bases.set(key.slice(STAGED_KEYS.length), { base, baseTtl: ttl ? Number(ttl) : undefined });
  }
  return bases;
}

/** Returns the write that notes a change during the rollout of the file with this digest. Only the first is noted. */
export function putStaged(
  reader: StoreReader,
  { scope, key }: Put,
  digest: string,
  before: Base,
): Put[] {
  const earlier = reader.get({ scope, key: STAGED_KEYS + key })?.value;
  if (earlier && Buffer.from(earlier).includes(digest)) return [];
  return [putText(scope, STAGED_KEYS + key, [digest, before.base, before.baseTtl].join(" "))];
}
