// SPDX-License-Identifier: Apache-2.0
/**
 * The compiler job "map". It reads the databases, lists and rules of a location map, and builds the
 * table segment for it. On the way it "folds" them into one partition: a sorted list of networks
 * that covers all addresses, each with its region. The lists are text files with latencies,
 * geofeeds (RFC 8805), and the places of the users of resolvers.
 */

import { existsSync } from "node:fs";
import { basename } from "node:path";
import { type Fault, fault, type Place } from "../../base/common/faults.ts";
import { sha256 } from "../../base/system/digest.ts";
import { readFileStamp } from "../../base/system/file-stamp.ts";
import { freeBuffers } from "../../base/system/garbage.ts";
import { type BuiltMap, buildMap } from "../../serving/table/build/build-map.ts";
import { type FileBounds } from "../../state/config/file-bounds.ts";
import { foldMap } from "../../steering/geo/build.ts";
import {
  FEED_SIZE_MAX,
  findFeedProblem,
  type Geofeed,
  readGeofeed,
} from "../../steering/geo/geofeed.ts";
import { type Latency, readLatencies, SAMPLES_MIN } from "../../steering/geo/latency.ts";
import {
  findResolverListProblem,
  findResolverListWarning,
  type ResolverList,
  readResolvers,
} from "../../steering/geo/resolvers.ts";
import { addRegionSizes } from "../../steering/geo/sizes.ts";
import type { FoldedMap, Region, WalkedDatabase } from "../../steering/geo/types.ts";
import { readMmdb } from "../../steering/mmdb/mmdb.ts";
import type { GeoMap, Pop } from "../../steering/resource/types.ts";
import { chooseBuiltinDatabase, downloadedFile } from "./builtin-map.ts";
import { canUsePackagedFolding, readFolded } from "./folded-file.ts";
import {
  type ListKind,
  type ListName,
  type MapFindings,
  readList,
  type SavedList,
  savedListFile,
} from "./lists.ts";
import type { FileStamp } from "./stamps.ts";
import { createStateCodeLookup } from "./state-codes.ts";

export interface MapJob {
  readonly map: GeoMap;
  readonly pops: readonly Pop[];
  /** The position of the map in the configuration, if that is known. */
  readonly place?: Place;
  /** Whether to save the last good version of lists. True for a server, false for commands. */
  readonly keeps?: boolean;
  /** Lines of lists outside these bounds are not quoted in faults. */
  readonly bounds?: FileBounds | undefined;
}

export interface MapResult {
  readonly id: string;
  readonly built: BuiltMap | null;
  readonly regions: readonly Region[];
  readonly faults: readonly Fault[];
  readonly files: readonly FileStamp[];
  readonly latencies: readonly Latency[];
  /** Networks of the partition, both families. */
  readonly networkCount: number;
}

/** After an error in a file, the result has faults and `built` is null. */
export function compileMap(job: MapJob): MapResult {
  const { map } = job;
  const files: FileStamp[] = [];
  const faults: Fault[] = [];
  const findings = { files, faults, bounds: job.bounds };
  const folded = foldSources(job, findings);
  if (folded === null)
    return { id: map.id, built: null, regions: [], latencies: [], faults, files, networkCount: 0 };

  const latencies = readLatencyList(job, folded, findings);
  const result: MapResult = {
    id: map.id,
    latencies: latencies?.rows ?? [],
    built: buildMap(map.id, folded, sha256),
    // `isRouted` means that distances follow the cables instead of the great circle.
    regions: addRegionSizes(folded).map((region) =>
      map.isRouted ? { ...region, isRouted: true } : region,
    ),
    faults,
    files,
    networkCount: folded.v4Starts.length + folded.v6High.length,
  };

  freeBuffers(folded.v4Starts, folded.v4Leaves, folded.v6High, folded.v6Low, folded.v6Leaves);
  return result;
}

/** The built-in database comes already folded, which saves the work for a map that adds nothing. Null after an error. */
function foldSources(job: MapJob, findings: MapFindings): FoldedMap | null {
  const { map } = job;
  // A built-in map has a `cityFile` only while another file is tried in place of its download.
  const isBuiltin = map.isBuiltin && map.cityFile === "";
  const geoFile = isBuiltin ? chooseBuiltinDatabase(map) : map.cityFile || map.countryFile;
  // An updated copy of the built-in database may be downloaded later. Its path is watched even
  // while it is not used, so that it is noticed.
  const futureDownload = isBuiltin && geoFile !== downloadedFile(map) ? downloadedFile(map) : "";
  for (const file of [futureDownload, geoFile, map.asnFile]) {
    if (file !== "") findings.files.push({ file, stamp: readFileStamp(file) });
  }

  const packaged = canUsePackagedFolding(map) ? readFolded(map.defaultLocation) : null;
  if (packaged !== null) return packaged;

  const geoResult = geoFile === "" ? null : readMmdb(geoFile);
  const asnResult = map.asnFile === "" ? null : readMmdb(map.asnFile);
  findings.faults.push(...(geoResult?.faults ?? []), ...(asnResult?.faults ?? []));
  const hasErrors = geoResult?.value === null || asnResult?.value === null;
  if (hasErrors) return null;

  const geo = geoResult?.value ?? null;
  const asn = asnResult?.value ?? null;
  const resolvers = readResolverList(job, geo, findings);
  const folded = foldMap({
    ...job,
    geo,
    asn,
    stateCodes: createStateCodeLookup(geo),
    feeds: readFeeds(job, findings),
    ...(resolvers && { resolvers }),
  });
  findings.faults.push(...folded.faults);
  return folded.value;
}

/** Enough for ten million measurements. */
export const LATENCY_SIZE_MAX = 384 * 1024 * 1024;
/** Enough for a million networks. */
const RESOLVERS_SIZE_MAX = 32 * 1024 * 1024;

const RESOLVERS: ListKind<ResolverList> = {
  key: "MAP_RESOLVERS",
  lack: "network or location",
  sizeMax: RESOLVERS_SIZE_MAX,
  read: readResolvers,
  problem: findResolverListProblem,
};

export const GEOFEED: ListKind<Geofeed> = {
  key: "MAP_GEOFEED",
  lack: "network or country",
  sizeMax: FEED_SIZE_MAX,
  read: readGeofeed,
  problem: findFeedProblem,
  isForeign: true,
};

/** Where the last good version of a list is kept. */
function locateCopy({ map, keeps = false }: MapJob, list: ListName, name: string): SavedList {
  const { listFolder = "" } = map;
  return { file: listFolder === "" ? "" : savedListFile(listFolder, list, name), writes: keeps };
}

function readLatencyList(job: MapJob, folded: FoldedMap, findings: MapFindings) {
  const { map, pops } = job;
  const popIds = new Set(pops.map(({ id }) => id));
  const kind: ListKind<ReturnType<typeof readLatencies>> = {
    key: "MAP_LATENCY",
    lack: "address, known POP or milliseconds",
    sizeMax: LATENCY_SIZE_MAX,
    read: (text) => readLatencies(text, popIds, folded, map.isRouted),
    problem: ({ rows }) =>
      rows.length > 0
        ? null
        : `a POP needs at least ${SAMPLES_MIN} measurements from one region, and none has that many`,
  };
  return readList(map.latencyFile ?? "", kind, locateCopy(job, "latency", map.id), findings);
}

function readFeeds(job: MapJob, findings: MapFindings): Geofeed[] {
  const { id, feedFiles = [] } = job.map;
  // A copy is named after the base name, since the folder differs from one revision to the next.
  const readFeed = (file: string) =>
    readList(file, GEOFEED, locateCopy(job, "geofeed", `${id}-${basename(file)}`), findings);
  return feedFiles.map(readFeed).filter((feed) => feed !== null);
}

function readResolverList(
  job: MapJob,
  geo: WalkedDatabase | null,
  findings: MapFindings,
): ResolverList | null {
  const { id, resolverFile = "", learnsResolvers } = job.map;
  const list = learnsResolvers
    ? readLearnedResolvers(resolverFile, findings)
    : readList(resolverFile, RESOLVERS, locateCopy(job, "resolvers", id), findings);
  // Only the entries that give the addresses of a resolver's users (`uses`) need a database.
  if (list === null || list.uses.length === 0) return list;

  const place = { file: resolverFile, line: 0, column: 0 };
  const warning =
    geo === null
      ? "the user addresses in this list have no effect without a country or city database"
      : findResolverListWarning(list);
  if (warning !== null) findings.faults.push(fault("MAP_RESOLVERS", place, warning));
  return list;
}

/**
 * A list that the server learns by itself may be empty or missing, and its entries expire. So it is
 * never refused, and no last good version is kept.
 */
function readLearnedResolvers(file: string, findings: MapFindings): ResolverList | null {
  if (!existsSync(file)) return null;
  const kind = { ...RESOLVERS, problem: () => null };
  return readList(file, kind, { file: "", writes: false }, findings);
}
