// SPDX-License-Identifier: Apache-2.0
/** What the zone files of a next revision would end, and which RRsets of the store would give way to them. */

import { hash } from "node:crypto";
import { join, sep } from "node:path";
import type { AliasEffects } from "../base/alias-id.ts";
import { append } from "../base/append.ts";
import type { ChainEnd, Repointed } from "../base/chain-end.ts";
import type { Fault } from "../base/faults.ts";
import { rdataToText } from "../dns/rdata.ts";
import { judgeRows, overrideText, rrsetText } from "../merge/records/judge.ts";
import { isOverride } from "../merge/records/judge-rrset.ts";
import { readZonePast } from "../merge/records/past.ts";
import { isSecondary } from "../resource/roles.ts";
import type { Zone } from "../resource/types.ts";
import { addEffects, noEffects } from "../review/aliases.ts";
import type { SignedZone } from "../review/signed-zones.ts";
import { servedSource, signingFindings } from "../review/signing.ts";
import type { FileDigest, TreeChanges } from "../revision/revision.ts";
import { openSource, type Source } from "../sign/source.ts";
import { openStoreReader, type StoreReader } from "../store/reader.ts";
import { type RRsetRow, readRRsetRows, readZoneHead, zoneScope } from "../store/zone-rows.ts";
import { readRegular } from "../system/file.ts";
import { refusesZone } from "../zone/strict.ts";
import {
  addEnds,
  type ChangedZones,
  type NextZoneJob,
  reviewNextZone,
  type ServedTable,
  zonesAfter,
} from "./next-zone.ts";
import { fetchZone, nextRevision } from "./revision-files.ts";
import { steeredIndex } from "./steered-owners.ts";
import { unexportedIn } from "./stored-rows.ts";
import { compileZone, type FileStamp, readZone, stampOf, type ZoneJob } from "./zone.ts";

export interface NextZone extends Pick<NextZoneJob, "apex" | "steered" | "aliases" | "children"> {
  readonly strict: boolean | undefined;
  /** Only its settings change. */
  readonly keepsFile: boolean;
  /** Of its file in that revision; "" if it returns to the API. */
  readonly path: string;
  /** What it is served from. */
  readonly files: readonly FileStamp[];
  /** Names whose types are wanted. */
  readonly owners: readonly string[];
}

export interface NextSignedZone extends SignedZone {
  /** Of its file in that revision; "" without one. */
  readonly path: string;
  /** The file in force, if the zone gets other steered names: then the table does not show its hints. */
  readonly resteered: string | null;
}

export interface RevisionZonesJob extends ChangedZones {
  readonly stateFolder: string;
  readonly changes: TreeChanges;
  readonly zones: readonly NextZone[];
  /** Names in any zone whose `ends` are wanted. */
  readonly owners: readonly string[];
  readonly signed: readonly NextSignedZone[];
}

export interface RevisionZones {
  readonly overridden: string[];
  readonly harms: string[];
  /** One line for each zone that servers would not load. */
  readonly rejected: string[];
  readonly aliases: AliasEffects;
  readonly faults: Fault[];
  readonly types: Map<string, readonly number[]>;
  readonly ends: Map<string, ChainEnd>;
  readonly repointed: Repointed[];
  /** The zones that get other records. */
  readonly edited: Set<string>;
  /** Files that the server needs first. */
  readonly missing: FileDigest[];
}

export const noZones = (): RevisionZones => {
  return {
    overridden: [],
    harms: [],
    rejected: [],
    aliases: noEffects(),
    faults: [],
    types: new Map(),
    ends: new Map(),
    repointed: [],
    edited: new Set(),
    missing: [],
  };
};

/** Characters of the records in one line. */
const DATA_MAX = 120;
const FAULTS_MAX = 1000;

export async function reviewRevisionZones(job: RevisionZonesJob): Promise<RevisionZones> {
  const { stateFolder, changes, served } = job;
  const missing = new Set<FileDigest>();
  const source = nextRevision(stateFolder, changes, missing);
  const reader = openStoreReader(stateFolder);
  const found = noZones();
  try {
    const zones = job.zones.filter(
      (zone) => zone.keepsFile || !isServedFrom(zone, source.tree.get(zone.path)),
    );
    for (const { path } of zones) if (path !== "") await fetchZone(source, path);
    if (missing.size > 0) return { ...found, missing: [...missing] };
    const storeOf = (apex: string) =>
      readZoneHead(reader, zoneScope(apex)).version === 0 ? undefined : { stateFolder };
    const jobs = new Map<string, NextZoneJob>();
    for (const { path, owners, strict, keepsFile, ...zone } of zones) {
      const file = path === "" ? "" : await fetchZone(source, path);
      const store = storeOf(zone.apex);
      jobs.set(zone.apex, { ...zone, file, store, ...(file === "" && { isFromStore: true }) });
    }
    const others = zonesAfter(job, jobs);
    const files = new Map<string, string>();
    for (const { apex, owners, strict, keepsFile } of zones) {
      const zone = jobs.get(apex)!;
      const { file } = zone;
      const { harms, aliases, types, overrides, ...review } = reviewNextZone(
        served,
        zone,
        owners,
        others,
      );
      for (const [owner, end] of review.ends) found.ends.set(owner, end);
      const faults = review.faults.map((one) =>
        inRevision(one, source.scratch.pathOf(source.name)),
      );
      // The store of this server says nothing about the others.
      const error = faults.find(
        (one) => refusesZone(one, strict) && one.key !== "ZONE_STORE_UNREADABLE",
      );
      if (error) found.rejected.push(`servers will reject ${zone.apex}: ${error.detail}`);
      if (keepsFile) continue;
      files.set(zone.apex, file);
      found.harms.push(...harms);
      addEffects(found.aliases, aliases);
      found.edited.add(zone.apex);
      for (const [owner, own] of types) found.types.set(owner, own);
      append(found.repointed, review.repointed);
      for (const one of found.faults.length < FAULTS_MAX ? faults : []) found.faults.push(one);
      if (overrides && file !== "")
        for (const line of overriddenBy(reader, zone.apex, file)) found.overridden.push(line);
    }
    addEnds(found.ends, job.owners, others);
    for (const signed of job.signed) {
      const { apex } = signed.zone;
      const records = nextSource(
        served,
        signed.zone,
        files.get(apex) ?? signed.resteered,
        storeOf(apex),
      );
      const place = { file: signed.path, line: 0, column: 0 };
      found.faults.push(...signingFindings(signed, records, place).slice(0, FAULTS_MAX));
    }
    return found;
  } finally {
    reader.close();
    source.scratch.remove();
  }
}

/** With the paths that the operator knows, instead of those of the copy in `folder`. */
function inRevision({ place, detail, ...rest }: Fault, folder: string): Fault {
  const short = (text: string): string => text.replaceAll(join(folder, sep), "");
  return { ...rest, detail: short(detail), place: { ...place, file: short(place.file) } };
}

/** Without `file` the zone stays as it is served. Null if it has errors, or no records. */
function nextSource(
  { views, root }: ServedTable,
  zone: Zone,
  file: string | null,
  store: ZoneJob["store"],
): Source | null {
  if (file === null) return servedSource(views, root, zone.apex);
  const { built } = compileZone({
    ...zone,
    file,
    store,
    known: null,
    isSecondary: isSecondary(zone),
  });
  return built && openSource(built, null);
}

/** The first revision mostly has the files that a server has already. They need not be sent. */
function isServedFrom(
  { files: [own, included] }: NextZone,
  digest: FileDigest | undefined,
): boolean {
  if (own === undefined || included !== undefined || stampOf(own.file) !== own.stamp) return false;
  const octets = readRegular(own.file);
  return typeof octets !== "string" && hash("sha256", octets) === digest;
}

function* overriddenBy(reader: StoreReader, apex: string, file: string): Generator<string> {
  const { zone, ...changed } = readZone({ apex, file, steered: [] });
  // A file with errors is not loaded, and so overrides nothing.
  if (zone === null) return;
  const scope = zoneScope(apex);
  const isUnexported = unexportedIn(steeredIndex([]));
  const [rows, past] = [
    readRRsetRows(reader, scope),
    readZonePast(reader, scope, { ...changed, isUnexported }),
  ];
  for (const verdict of judgeRows(zone, rows, past)) {
    if (verdict.fate === "overridden") yield lineOf(verdict.row);
    else if (isOverride(verdict)) yield overrideText(verdict);
  }
}

function lineOf(row: RRsetRow): string {
  const data = row.rdatas.map((rdata) => rdataToText(row.type, rdata)).join(", ") || "deleted";
  return `${rrsetText(row)} (${data.length > DATA_MAX ? `${data.slice(0, DATA_MAX)} …` : data})`;
}
