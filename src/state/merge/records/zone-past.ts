// SPDX-License-Identifier: Apache-2.0
/**
 * Reads all that the merge of a zone with its next file needs beside the rows. One more kind of row belongs to it:
 *
 *   staged r <owner> <type>    the RRset was changed while a file was being rolled out: the digest of that file, and the
 *                              base of the RRset before that
 */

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
  staleExportText,
} from "../past.ts";
import { shortDigest, type ZoneExport } from "./export-line.ts";

export const STAGED_KEYS = "staged ";

export interface ChangedFile {
  /** The digest of the file's text; NO_FILE if the zone has no file any more. */
  readonly digest: string;
  /** Its export line, if it has one. */
  readonly exported?: ZoneExport | undefined;
  /** A cluster has had it before. */
  readonly isRollback?: boolean | undefined;
  /** Whether an export leaves this RRset out. */
  readonly isUnexported?: (rrset: RRset) => boolean;
}

export interface ZonePast extends Past {
  /** By key: the RRsets that were changed while the file was being rolled out, as they were before that. */
  readonly staged: ReadonlyMap<string, Base>;
  /** By key: those that were changed after a new export, as it had them. Null if that is not known. */
  readonly atExport: ReadonlyMap<string, RRset | null>;
  /** The keys of the rows that requests have deleted since the last merge. */
  readonly deletedKeys: ReadonlySet<string>;
  readonly isUnexported: (rrset: RRset) => boolean;
  /** The zone is going to be served from the store alone, so its changes cannot lose a conflict. */
  readonly losesFile: boolean;
  /** Set if it is not certain which changes the file has seen. */
  readonly warning?: string | undefined;
}

export const NO_ZONE_PAST: ZonePast = {
  ...NO_PAST,
  staged: new Map(),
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
  const apex = apexOfScope(scope)!;
  const head = readZoneHead(reader, scope);
  const known = listKnownFiles(reader, scope, head);
  // A zone without a file has seen no change, like the oldest file, so this counts as a rollback.
  const losesFile = digest === NO_FILE;
  const file = {
    digest: shortDigest(digest),
    point: exported?.point,
    isRollback: isRollback || losesFile,
  };
  // An export line names the files that it was made from. If none is known, it comes from another store.
  const mayBeOwn = known.files.some((one) => exported?.sources.includes(one.digest));
  const past = readPast(reader, scope, file, { known, mayBeOwn, onMany });

  const deletedKeys = new Set(reader.deletedAfter(scope, RRSET_KEYS, head.fileVersion));
  const atExport = findRRsetsAtExport(reader, scope, past);
  const isStale = atExport.size > 0 && isStaleExport(past, (change) => change.apex === apex);
  const lostLine = hasLostLine(known, past, file) ? lostLineText(`the file of ${apex}`) : undefined;

  const staged = readInPages(reader, scope, STAGED_KEYS, onMany).flatMap(({ key, value }) => {
    const [stagedDigest, digestBefore = "", ttl] = Buffer.from(value).toString().split(" ");
    const base: Base = { base: digestBefore, baseTtl: ttl ? Number(ttl) : undefined };
    return stagedDigest === digest ? [[key.slice(STAGED_KEYS.length), base] as const] : [];
  });
  return {
    ...past,
    staged: new Map(staged),
    atExport,
    deletedKeys,
    isUnexported,
    losesFile,
    warning: isStale ? staleExportText(`this export of ${apex}`) : lostLine,
  };
}

/**
 * The list of versions is written only by a merge, so it lacks the file that a zone had at its first change. The row `file`
 * names that file, and it has seen all that the store had before that row.
 */
function listKnownFiles(reader: StoreReader, scope: string, { file, fileVersion }: ZoneHead) {
  const known = { ...readKnownFiles(reader, scope), mergedAt: fileVersion };
  const digest = file && shortDigest(file.digest);
  if (digest === null || known.files[0]?.digest === digest) return known;

  const others = known.files.filter((other) => other.digest !== digest);
  return { ...known, files: [{ digest, upTo: fileVersion - 1, marks: [] }, ...others] };
}

function findRRsetsAtExport(reader: StoreReader, scope: string, { step, later, mergedAt }: Past) {
  const atExport = new Map<string, RRset | null>();
  if (step.exportedAt === undefined) return atExport;

  // Rows written after the export count as changed, since some changes have no entry in the history of undo (`later`). A
  // merge writes rows too, so those up to the last merge are left to that history, unless it has a gap (null).
  const since = later === null ? step.exportedAt : Math.max(step.exportedAt, mergedAt);
  for (const key of reader.keysBetween(scope, RRSET_KEYS, since)) atExport.set(key, null);

  for (const { apex, sets = [] } of later ?? []) {
    if (apex !== apexOfScope(scope)) continue;
    for (const former of sets)
      if (!atExport.get(former[0])) atExport.set(former[0], rrsetFromFormerSet(former));
  }
  return atExport;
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
