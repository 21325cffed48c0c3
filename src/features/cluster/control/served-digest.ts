// SPDX-License-Identifier: Apache-2.0
/**
 * Computes the digests by which `azimuth fleet` checks that all servers serve the same data
 * (src/state/revision/served.ts). Zones and maps are read from the table that answers queries, so
 * the digests show what clients get, whatever the files contain. The table consists of segments,
 * each with a digest of its own. Its index of zones is split into shards, and so are the records of
 * each zone.
 *
 * Left out is what may differ between sound servers:
 *   - the records of secondary zones, which each server transfers at its own time
 *   - serials, which a server may raise before the cluster has agreed on them
 *   - signatures, which each signer renews by its own clock, and which are random without the addon
 *   - maps with learned resolvers, paths of files, and the place of the server
 */
import { createHash, hash } from "node:crypto";
import { SEGMENT_DIGEST, SEGMENT_SIZE } from "../../../base/layout/gen/table.ts";
import { nameToText } from "../../../dns/protocol/names.ts";
import type { CoreView, MapRecord } from "../../../reconciler/core/state.ts";
import type { PlacedSegment } from "../../../serving/table/build/build-directory.ts";
import { DIGEST_SIZE, digestText } from "../../../serving/table/digest.ts";
import { apexAt, listHeadersInShard } from "../../../serving/table/find-zone.ts";
import { segmentLength } from "../../../serving/table/reader.ts";
import {
  readZoneHeader,
  sourceOf,
  type TableImage,
  type ZoneEntry,
  zoneEntry,
} from "../../../serving/table/table-image.ts";
import { apexShard, zoneSoa } from "../../../serving/table/zone-records.ts";
import type { ServedPart } from "../../../state/revision/served.ts";
import { subjectText } from "../../../steering/planning/forced.ts";
import { servingConfiguration } from "../../../steering/planning/state.ts";
import { diffZones, findZoneByApex } from "../../../steering/resource/changes.ts";
import { isSecondary } from "../../../steering/resource/roles.ts";
import type { DesiredState } from "../../../steering/resource/types.ts";

/**
 * One call reads zones for at most this long, because probes and plans need this thread too.
 * Milliseconds.
 */
const SLICE_MS = 20;
/** The serial and the four times at the end of an SOA (RFC 1035 §3.3.13). Bytes. */
const SOA_NUMBERS_SIZE = 20;
const SERIAL_SIZE = 4;
/** The keys of the configuration whose value can be the path of a file. */
const PATH_KEY = /^(file|ca|certificate|key)$|(File|Folder)$/;

/**
 * Returns one digest for each served part, or null if the time is up; the next call then continues
 * with the remaining zones. `loaded` is the configuration as it was read, without the members of
 * catalogs. `strategies` has the versions of the strategies in use, which are files on each
 * machine.
 */
export type ServedDigester = (
  loaded: DesiredState,
  strategies: string,
) => Record<ServedPart, string> | null;

/** Creates a digester that caches its results, so that a call reads only what has changed. */
export function createServedDigester(core: CoreView, image: () => TableImage): ServedDigester {
  // The settings of all zones, and their digest (`rows`).
  let zoneSettings = { zones: [] as DesiredState["zones"], rows: "" };
  /**
   * The cached digest of each shard of the zone index, by position. A change of a zone replaces its
   * shard.
   */
  let shards: (ShardDigest | undefined)[] = [];
  // The digest of the steering, and the state that it was made `of`.
  let steering = { of: null as DesiredState | null, digest: "" };
  // What the last call saw, to notice when the cached `shards` are invalid.
  let lastDesired = core.desired;
  let policyIds: readonly string[] | undefined;

  return ({ zones }, strategies) => {
    const { index, steering: tableSteering } = image();
    if (
      hasSecondaryRoleChanged(lastDesired, core.desired) ||
      policyIds !== tableSteering?.policyIds
    )
      shards = [];
    [lastDesired, policyIds] = [core.desired, tableSteering?.policyIds];

    if (zoneSettings.zones !== zones) {
      zoneSettings = { zones, rows: digestWithoutPaths([...zones]) };
      // Visit each shard again, but keep the digests of its zones for reuse.
      shards = shards.map((cached) => cached && { ...cached, of: null });
    }

    const until = performance.now() + SLICE_MS;
    let recordsDigest = 0n;
    for (const [i, shard] of index.entries()) {
      if (shards[i]?.of !== shard) {
        if (performance.now() > until) return null;
        shards[i] = digestShard(core, image(), shard, shards[i]);
      }
      recordsDigest ^= shards[i]!.all;
    }

    const { desired } = servingConfiguration(core);
    if (steering.of !== desired) steering = { of: desired, digest: digestSteering(desired) };
    return {
      zones: digestWithoutPaths([zoneSettings.rows, recordsDigest.toString(16)]),
      steering: digestWithoutPaths([steering.digest, strategies]),
      maps: digestMaps(core, desired, image()),
      drains: digestDrains(core),
    };
  };
}

/** The API can turn a zone into a secondary, or back, without changing its data. */
function hasSecondaryRoleChanged(before: DesiredState, after: DesiredState): boolean {
  return diffZones(before, after).put.some(
    (zone) => isSecondary(findZoneByApex(before, zone.apex) ?? zone) !== isSecondary(zone),
  );
}

interface ShardDigest {
  /**
   * The shard that was digested. Null if the digest must be checked again, because its zones may
   * have other roles.
   */
  readonly of: PlacedSegment | null;
  /**
   * The XOR of `digests`. It depends neither on the order of zones nor on how the index divides
   * them.
   */
  readonly all: bigint;
  /**
   * Parallel arrays with an entry for each zone that is not a secondary: the first 8 bytes of the
   * digest in its header, and the digest computed here.
   */
  readonly headers: BigUint64Array;
  readonly digests: BigUint64Array;
}

/**
 * Digests one shard of the zone index. The digests of unchanged zones are reused from its
 * predecessor `before`.
 */
function digestShard(
  core: CoreView,
  image: TableImage,
  shard: PlacedSegment,
  before?: ShardDigest,
): ShardDigest {
  const { views } = image;
  const table = new DataView(views.u8.buffer, views.u8.byteOffset, views.u8.length);
  const digestsByHeader = new Map(
    Array.from(before?.headers ?? [], (header, i) => [header, before!.digests[i]!]),
  );

  const isPrimary = (ref: number): boolean => {
    const zone = core.zones.get(nameToText(apexAt(views, ref)))?.zone;
    return zone === undefined || zone.transfer.primaries.length === 0;
  };

  // A ref is the offset of a segment in the table, here of a zone's header.
  const refs = listHeadersInShard(views, shard.ref).filter(isPrimary);
  const headers = BigUint64Array.from(refs, (ref) => table.getBigUint64(ref + SEGMENT_DIGEST));
  const digests = headers.map(
    (header, i) => digestsByHeader.get(header) ?? digestZone(image, zoneEntry(image, refs[i]!)),
  );
  return { of: shard, all: digests.reduce((all, digest) => all ^ digest, 0n), headers, digests };
}

/** Digests the content of a zone without its serial and signatures. */
function digestZone({ views }: TableImage, { apex, policies, header: place }: ZoneEntry): bigint {
  const servedHeader = readZoneHeader(views, place.ref);
  // For a zone that Azimuth signs, `sourceOf` gives the header of its unsigned version.
  const header = sourceOf(servedHeader);
  const digest = createHash("sha256").update(apex).update(policies.join());
  // Of the signing, only the fact that the zone is signed counts.
  if (servedHeader.signing?.facts.windows.length) digest.update("signed");

  // A header without an SOA is a placeholder, with no records to digest. The shards here divide the
  // records of this zone, not the zone index.
  if (header.negativeSoa.length > 0) {
    const shard = apexShard(header);
    const ref = header.shardRefs[shard]!;
    // The digest in a segment's header depends on the serial. So the shard with the SOA is copied,
    // and hashed with the serial set to zero.
    const content = Buffer.from(
      views.u8.subarray(ref + SEGMENT_SIZE, ref + segmentLength(views, ref)),
    );
    // `numbers` is the last 20 bytes of the SOA, which begin with the serial. The copy is searched
    // for these bytes, and the serial is zeroed wherever they occur.
    const numbers = zoneSoa(views, header).rdatas[0]!.subarray(-SOA_NUMBERS_SIZE);
    for (
      let offset = content.indexOf(numbers);
      offset >= 0;
      offset = content.indexOf(numbers, offset + 1)
    ) {
      content.fill(0, offset, offset + SERIAL_SIZE);
    }

    // The other shards count by their stored digests. That of the SOA's shard is replaced by
    // `content`.
    header.shardDigests.fill(0, shard * DIGEST_SIZE, (shard + 1) * DIGEST_SIZE);
    digest.update(content).update(header.shardDigests).update(header.denialDigests);
  }
  return digest.digest().readBigUInt64BE();
}

/** Leaves out what belongs to each machine: its site, and the paths of lists and feeds. */
function digestSteering({ pops, pools, probes, loads = [], maps, policies }: DesiredState): string {
  const siteless = policies.map(({ site: _site, ...policy }) => policy);
  const pathless = maps.map(({ listFolder: _folder, feedFiles: _files, ...map }) => map);
  return digestWithoutPaths([pops, pools, probes, loads, pathless, siteless]);
}

/** Leaves out the maps that learn resolvers, because each server may have learned others. */
function digestMaps(core: CoreView, { maps }: DesiredState, image: TableImage): string {
  const learned = new Set(maps.filter((map) => map.learnsResolvers).map(({ id }) => id));
  const compiled = image.maps.filter(({ id }) => !learned.has(id));
  const lines = compiled.map(({ id, digest }) => `${id} ${digestText(digest)}`);
  for (const [id, { latencies }] of core.maps) {
    if (latencies.size > 0 && !learned.has(id)) lines.push(`${id} ${digestLatencies(latencies)}`);
  }
  return digestWithoutPaths(lines.sort());
}

/**
 * Caches the digests of latency lists. A list may be long, and changes only when its map is
 * compiled.
 */
const listDigests = new WeakMap<MapRecord["latencies"], string>();

/** The list of latencies of a map is a file of each machine, and is not in the table. */
function digestLatencies(latencies: MapRecord["latencies"]): string {
  if (!listDigests.has(latencies)) {
    const lines = [...latencies].map(([pair, ms]) => `${pair} ${ms}`);
    listDigests.set(latencies, hash("sha256", lines.sort().join()));
  }
  return listDigests.get(latencies)!;
}

function digestDrains({ forced }: CoreView): string {
  const shared = forced.filter((entry) => entry.shared === true);
  return digestWithoutPaths(shared.map((entry) => `${subjectText(entry)} ${entry.state}`).sort());
}

/**
 * Hashes a value as JSON, ignoring absolute paths of files. 16 hexadecimal digits are enough
 * against accidents, and short enough to read.
 */
function digestWithoutPaths(value: unknown): string {
  const withoutPaths = (key: string, field: unknown): unknown =>
    typeof field === "string" && field.startsWith("/") && PATH_KEY.test(key) ? "/" : field;
  return hash("sha256", JSON.stringify(value, withoutPaths)).slice(0, 16);
}
