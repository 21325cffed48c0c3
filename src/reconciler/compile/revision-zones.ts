// SPDX-License-Identifier: Apache-2.0
/**
 * Reviews the zone files of a revision before it is made: which names they would take from clients,
 * which RRsets of the store they would override, and which zones the servers would reject.
 * next-zone.ts reviews each zone. The operator's command sends the digests of the changed files, and
 * then those files that the server lacks.
 */

import { hash } from "node:crypto";
import { join, sep } from "node:path";
import type { AliasEffects } from "../../base/common/alias-id.ts";
import { append } from "../../base/common/append.ts";
import type { ChainEnd, Repointed } from "../../base/common/chain-end.ts";
import type { Fault } from "../../base/common/faults.ts";
import { readRegular } from "../../base/system/file.ts";
import { readFileStamp } from "../../base/system/file-stamp.ts";
import { rdataToText } from "../../dns/protocol/rdata.ts";
import type { RRset } from "../../dns/zone/records.ts";
import { refusesZone } from "../../dns/zone/strict.ts";
import { openSource, type Source } from "../../serving/sign/source.ts";
import { type FileBounds } from "../../state/config/file-bounds.ts";
import { describeOverride } from "../../state/merge/records/merge-rrset.ts";
import { mergeZoneRows } from "../../state/merge/records/merge-zone.ts";
import { rrsetText } from "../../state/merge/records/zone-file.ts";
import { readZonePast } from "../../state/merge/records/zone-past.ts";
import type { FileDigest, TreeChanges } from "../../state/revision/revision.ts";
import { openStoreReader, type StoreReader } from "../../state/store/reader.ts";
import { readRRsetRows, readZoneHead, zoneScope } from "../../state/store/zone-rows.ts";
import { isSecondary } from "../../steering/resource/roles.ts";
import type { Zone } from "../../steering/resource/types.ts";
import { createAliasEffects, mergeAliasEffects } from "../review/aliases.ts";
import type { SignedZone } from "../review/signed-zones.ts";
import { findSigningFaults, openServedSource } from "../review/signing.ts";
import {
  addChainEnds,
  type ChangedZones,
  createZonesAfterChange,
  type NextZoneJob,
  type NextZoneReview,
  reviewNextZone,
  type ServedTable,
} from "./next-zone.ts";
import { fetchZone, openNextRevision } from "./revision-files.ts";
import type { FileStamp } from "./stamps.ts";
import { buildIndexOfSteeredNames } from "./steered-owners.ts";
import { createUnexportedTest } from "./stored-rows.ts";
import { readZone } from "./unbuilt-zone.ts";
import { compileZone } from "./zone.ts";
import type { ZoneJob } from "./zone-job.ts";

export interface NextZone
  extends Pick<
    NextZoneJob,
    "apex" | "steered" | "aliases" | "children" | "verifiesZonemd" | "valid"
  > {
  readonly strict: boolean | undefined;
  /** Only the settings of the zone change, and its file stays the same. */
  readonly keepsFile: boolean;
  /** The path of its file in the next revision. Empty if the zone will be managed by API alone. */
  readonly path: string;
  /** The files that it is served from now. */
  readonly files: readonly FileStamp[];
  /** The names whose record types the caller needs. */
  readonly owners: readonly string[];
}

export interface NextSignedZone extends SignedZone {
  /** The path of its file in that revision; "" without one. */
  readonly path: string;
  /**
   * The file in force, if the zone's steered names change; otherwise null. The records in the table
   * then do not show the address hints of SVCB and HTTPS records as they will be, so the file is
   * read.
   */
  readonly resteered: string | null;
}

export interface RevisionZonesJob extends ChangedZones {
  readonly stateFolder: string;
  readonly changes: TreeChanges;
  /** The revision has the files of an earlier one. */
  readonly isRollback?: boolean;
  /** The folders that the revision in force may name files in. */
  readonly bounds: FileBounds;
  readonly zones: readonly NextZone[];
  /** The names, in any zone, for which the caller needs the end of their chain of CNAMEs. */
  readonly owners: readonly string[];
  /** The zones whose signing is to be reviewed. */
  readonly signed: readonly NextSignedZone[];
}

export interface RevisionZones {
  /** One line for each RRset of the store that a file overrides. */
  readonly overridden: string[];
  /** One line for each thing that the change would take away from clients. */
  readonly harms: string[];
  /** One line for each zone that servers would not load. */
  readonly rejected: string[];
  readonly aliases: AliasEffects;
  readonly faults: Fault[];
  /** The record types of each name in the `owners` of a zone. */
  readonly types: Map<string, readonly number[]>;
  /** For each requested name: where its chain of CNAMEs and similar pointers ends. */
  readonly ends: Map<string, ChainEnd>;
  readonly repointed: Repointed[];
  /** Files that the operator's command has to send first. If there are any, nothing was reviewed. */
  readonly missing: FileDigest[];
}

export function createEmptyRevisionZones(): RevisionZones {
  return {
    overridden: [],
    harms: [],
    rejected: [],
    aliases: createAliasEffects(),
    faults: [],
    types: new Map(),
    ends: new Map(),
    repointed: [],
    missing: [],
  };
}

/** The most characters of record data that one line shows. */
const DATA_MAX = 120;
/** Once there are so many findings, those of further zone files are left out. */
const FAULTS_MAX = 1000;

export async function reviewRevisionZones(job: RevisionZonesJob): Promise<RevisionZones> {
  const { stateFolder, changes } = job;
  const missing = new Set<FileDigest>();
  const source = openNextRevision(stateFolder, changes, missing);
  const reader = openStoreReader(stateFolder);
  // These are functions, so that the scratch folder is created only when a zone needs it.
  const folderOfCopy = () => source.scratch.pathOf(source.name);
  const boundsOfCopy = () => ({ ...job.bounds, folder: folderOfCopy() });
  const result = createEmptyRevisionZones();

  try {
    // Zones that are already served from their next file need no review. For the others, a first
    // pass finds all missing files, so that they can be sent at once.
    const zones = job.zones.filter(
      (zone) => zone.keepsFile || !isServedFrom(zone, source.tree.get(zone.path)),
    );
    for (const { path } of zones) if (path !== "") await fetchZone(source, path);
    if (missing.size > 0) return { ...result, missing: [...missing] };

    const jobs = new Map<string, NextZoneJob>();
    for (const { path, owners, strict, keepsFile, ...zone } of zones) {
      const file = path === "" ? "" : await fetchZone(source, path);
      const store = findStore(reader, job, zone.apex);
      const origin = file === "" ? { isFromStore: true } : { bounds: boundsOfCopy() };
      jobs.set(zone.apex, { ...zone, file, store, ...origin });
    }

    const context = { job, jobs, reader, result };
    const newFiles = reviewZones(context, zones, folderOfCopy);
    reviewSignedZones(context, newFiles);
    return result;
  } finally {
    reader.close();
    source.scratch.remove();
  }
}

/** Returns the `store` of a zone's job, or undefined if the store has nothing of that zone. */
function findStore(
  reader: StoreReader,
  { stateFolder, isRollback }: RevisionZonesJob,
  apex: string,
): ZoneJob["store"] {
  const isInStore = readZoneHead(reader, zoneScope(apex)).version !== 0;
  return isInStore ? { stateFolder, isRollback } : undefined;
}

interface ReviewContext {
  readonly job: RevisionZonesJob;
  readonly jobs: ReadonlyMap<string, NextZoneJob>;
  readonly reader: StoreReader;
  readonly result: RevisionZones;
}

/** Adds the review of each zone to the result, and returns the new files by apex. */
function reviewZones(
  { job, jobs, reader, result }: ReviewContext,
  zones: readonly NextZone[],
  folderOfCopy: () => string,
): ReadonlyMap<string, string> {
  const zonesAfterChange = createZonesAfterChange(job, jobs);
  const newFiles = new Map<string, string>();
  for (const zone of zones) {
    const { apex, owners, keepsFile } = zone;
    const zoneJob = jobs.get(apex)!;
    const review = reviewNextZone(job.served, zoneJob, owners, zonesAfterChange);
    const faults = review.faults.map((fault) => withRevisionPaths(fault, folderOfCopy()));
    addReview(result, zone, { ...review, faults });
    if (keepsFile) continue;

    newFiles.set(apex, zoneJob.file);
    if (review.overrides && zoneJob.file !== "")
      for (const line of listOverriddenRows(reader, zoneJob)) result.overridden.push(line);
  }
  addChainEnds(result.ends, job.owners, zonesAfterChange);
  return newFiles;
}

function reviewSignedZones(
  { job, jobs, reader, result }: ReviewContext,
  newFiles: ReadonlyMap<string, string>,
): void {
  for (const signed of job.signed) {
    const { apex } = signed.zone;
    // The records come from the new file. Without one they come from the file in force if the
    // steered names change (`resteered`), and otherwise from the table (null).
    const file = newFiles.get(apex) ?? signed.resteered;
    const bounds = newFiles.has(apex) ? jobs.get(apex)!.bounds : undefined;
    const store = findStore(reader, job, apex);
    const records = openNextSource(job.served, signed.zone, file, { store, bounds });
    const place = { file: signed.path, line: 0, column: 0 };
    result.faults.push(...findSigningFaults(signed, records, place).slice(0, FAULTS_MAX));
  }
}

/**
 * Adds the review of one zone to the result. A zone that keeps its file adds only its chain ends,
 * and whether it is rejected.
 */
function addReview(result: RevisionZones, zone: NextZone, review: NextZoneReview): void {
  const { apex, strict, keepsFile } = zone;
  for (const [owner, end] of review.ends) result.ends.set(owner, end);

  // If the store of this server cannot be read, other servers may still load the zone.
  const error = review.faults.find(
    (fault) => refusesZone(fault, strict) && fault.key !== "ZONE_STORE_UNREADABLE",
  );
  if (error) result.rejected.push(`servers will reject ${apex}: ${error.detail}`);
  if (keepsFile) return;

  result.harms.push(...review.harms);
  mergeAliasEffects(result.aliases, review.aliases);
  for (const [owner, types] of review.types) result.types.set(owner, types);
  append(result.repointed, review.repointed);
  if (result.faults.length < FAULTS_MAX) append(result.faults, review.faults);
}

/** A finding with the paths that the operator knows, instead of those of the copy in `folder`. */
function withRevisionPaths({ place, detail, ...rest }: Fault, folder: string): Fault {
  const shorten = (text: string): string => text.replaceAll(join(folder, sep), "");
  return { ...rest, detail: shorten(detail), place: { ...place, file: shorten(place.file) } };
}

/** The records that the signer would get. Without `file` they are those in the table. Null if the zone has errors, or no records. */
function openNextSource(
  { views, root }: ServedTable,
  zone: Zone,
  file: string | null,
  sources: Pick<ZoneJob, "store" | "bounds">,
): Source | null {
  if (file === null) return openServedSource(views, root, zone.apex);

  const job = { ...zone, file, ...sources, known: null, isSecondary: isSecondary(zone) };
  const { built } = compileZone(job);
  return built && openSource(built, null);
}

/**
 * Whether the zone is already served from a file with this digest, and has no includes. That is
 * usual for the first revision, and saves sending the file.
 */
function isServedFrom(
  { files: [mainFile, included] }: NextZone,
  digest: FileDigest | undefined,
): boolean {
  if (mainFile === undefined || included !== undefined) return false;
  const isChangedSinceRead = readFileStamp(mainFile.file) !== mainFile.stamp;
  if (isChangedSinceRead) return false;

  const octets = readRegular(mainFile.file);
  return typeof octets !== "string" && hash("sha256", octets) === digest;
}

function* listOverriddenRows(
  reader: StoreReader,
  { apex, file, bounds, store }: NextZoneJob,
): Generator<string> {
  const { zone, ...changed } = readZone({ apex, file, bounds, steered: [] });
  // A file with errors is not loaded, and so overrides nothing.
  if (zone === null) return;

  const scope = zoneScope(apex);
  const isUnexported = createUnexportedTest(buildIndexOfSteeredNames([]));
  const rows = readRRsetRows(reader, scope);
  const changedFile = { ...changed, isUnexported, isRollback: store?.isRollback };
  const past = readZonePast(reader, scope, changedFile);
  for (const { lost } of mergeZoneRows(zone, rows, past)) {
    if (lost) yield lost.isOnlyTtl ? describeOverride(lost) : describeRow(lost);
  }
}

function describeRow(row: RRset): string {
  const data = row.rdatas.map((rdata) => rdataToText(row.type, rdata)).join(", ") || "deleted";
  return `${rrsetText(row)} (${data.length > DATA_MAX ? `${data.slice(0, DATA_MAX)} …` : data})`;
}
