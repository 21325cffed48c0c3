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
import { type ListKind, type MapFindings, readList, savedListFile } from "./lists.ts";
import type { FileStamp } from "./stamps.ts";
import { createStateCodeLookup } from "./state-codes.ts";

export interface MapJob {
  readonly map: GeoMap;
  readonly pops: readonly Pop[];
  /** The position of the map in the configuration, if that is known. */
  readonly place?: Place;
  /**
   * Whether to save the last good version of lists (lists.ts). True for a server, false for
   * commands.
   */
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
    /** `isRouted` means that distances follow the cables instead of the great circle. */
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

/**
 * Reads the databases and lists, and folds them into one partition. The packaged folding, which
 * comes ready-made with the built-in database, is used if it fits the map. Returns null after an
 * error.
 */
function foldSources(job: MapJob, findings: MapFindings): FoldedMap | null {
  const { map } = job;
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

  // An entry is null if the map has no such database. Its `value` is null if it has errors.
  const databases = [geoFile, map.asnFile].map((file) => (file === "" ? null : readMmdb(file)));
  findings.faults.push(...databases.flatMap((result) => result?.faults ?? []));
  if (databases.some((result) => result?.value === null)) return null;

  const [geo = null, asn = null] = databases.map((result) => result?.value);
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

function readLatencyList(
  { map, pops, keeps = false }: MapJob,
  folded: FoldedMap,
  findings: MapFindings,
) {
  const popIds = new Set(pops.map(({ id }) => id));
  const { id, latencyFile = "", listFolder = "" } = map;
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
  const savedFile = listFolder === "" ? "" : savedListFile(listFolder, "latency", id);
  return readList(latencyFile, kind, { file: savedFile, writes: keeps }, findings);
}

function readFeeds({ map, keeps = false }: MapJob, findings: MapFindings): Geofeed[] {
  const { id, feedFiles = [], listFolder = "" } = map;
  return feedFiles.flatMap((file) => {
    // The copy is named after the base name, since the folder differs from one revision of a
    // cluster to the next.
    const saved = listFolder && savedListFile(listFolder, "geofeed", `${id}-${basename(file)}`);
    const feed = readList(file, GEOFEED, { file: saved, writes: keeps }, findings);
    return feed ?? [];
  });
}

function readResolverList(
  { map, keeps = false }: MapJob,
  geo: WalkedDatabase | null,
  findings: MapFindings,
): ResolverList | null {
  const { id, resolverFile = "", learnsResolvers = false, listFolder = "" } = map;
  // A list that the server learns by itself may be empty or missing, and its entries expire. So it
  // is never refused, and no last good version is kept.
  const isSaved = !learnsResolvers && listFolder !== "";
  const savedFile = isSaved ? savedListFile(listFolder, "resolvers", id) : "";
  const shouldRead = !learnsResolvers || existsSync(resolverFile);
  const kind = learnsResolvers ? { ...RESOLVERS, problem: () => null } : RESOLVERS;

  const list = readList(
    shouldRead ? resolverFile : "",
    kind,
    { file: savedFile, writes: keeps },
    findings,
  );
  // `uses` has the entries that give the addresses of a resolver's users. Only they need a
  // database.
  if (list === null || list.uses.length === 0) return list;

  const place = { file: resolverFile, line: 0, column: 0 };
  const warning =
    geo === null
      ? "the user addresses in this list have no effect without a country or city database"
      : findResolverListWarning(list);
  if (warning !== null) findings.faults.push(fault("MAP_RESOLVERS", place, warning));
  return list;
}
