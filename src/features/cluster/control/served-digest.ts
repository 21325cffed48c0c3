// SPDX-License-Identifier: Apache-2.0
/**
 * The digests by which `azimuth fleet` compares servers (src/state/revision/served.ts). Zones and maps are read
 * from the table, so the digests show what clients get, whatever the files say.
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
import { apexAt, headersIn } from "../../../serving/table/find-zone.ts";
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
import { served } from "../../../steering/planning/state.ts";
import { zoneAt, zoneChanges } from "../../../steering/resource/changes.ts";
import { isSecondary } from "../../../steering/resource/roles.ts";
import { unpackedZones } from "../../../steering/resource/steered-names.ts";
import type { DesiredState } from "../../../steering/resource/types.ts";

/** One call reads zones for so long: probes and plans need this thread too. Milliseconds. */
const SLICE_MS = 20;
/** The serial and the four times at the end of an SOA (RFC 1035 §3.3.13). Bytes. */
const SOA_NUMBERS_SIZE = 20;
const SERIAL_SIZE = 4;
/** Keys of the configuration that can have the path of a file. */
const PATH_KEY = /^(file|ca|certificate|key)$|(File|Folder)$/;

/**
 * `strategies`: the versions of those in use, which are files of each machine.
 * Null: there are more zones to read, and the next call goes on with them.
 */
export type ServedDigester = (
  loaded: DesiredState,
  strategies: string,
) => Record<ServedPart, string> | null;

/** `loaded`: the configuration as it was read, without the members of catalogs. */
export function createServedDigester(core: CoreView, image: () => TableImage): ServedDigester {
  let known = { zones: [] as DesiredState["zones"], rows: "" };
  /** By place in the index. A change makes a new shard. */
  let shards: (ShardDigest | undefined)[] = [];
  let steering = { of: null as DesiredState | null, digest: "" };
  let wanted = core.desired;
  let policyIds: readonly string[] | undefined;
  return ({ zones }, strategies) => {
    const { index, steering: inForce } = image();
    // Zones may have other roles now, or their policies other names.
    if (hasOtherRoles(wanted, core.desired) || policyIds !== inForce?.policyIds) shards = [];
    [wanted, policyIds] = [core.desired, inForce?.policyIds];
    if (known.zones !== zones) {
      // Servers that do not pack steered names may be in the same cluster.
      known = { zones, rows: digestOf(unpackedZones([...zones]) ?? zones) };
      shards = shards.map((one) => one && { ...one, of: null });
    }
    const until = performance.now() + SLICE_MS;
    let records = 0n;
    for (const [i, shard] of index.entries()) {
      if (shards[i]?.of !== shard) {
        if (performance.now() > until) return null;
        shards[i] = shardDigest(core, image(), shard, shards[i]);
      }
      records ^= shards[i]!.all;
    }
    const { desired } = served(core);
    if (steering.of !== desired) steering = { of: desired, digest: steeringDigest(desired) };
    return {
      zones: digestOf([known.rows, records.toString(16)]),
      steering: digestOf([steering.digest, strategies]),
      maps: mapsDigest(core, desired, image()),
      drains: drainsDigest(core),
    };
  };
}

/** The API can make a secondary of a zone while its data stays. */
function hasOtherRoles(before: DesiredState, after: DesiredState): boolean {
  return zoneChanges(before, after).put.some(
    (zone) => isSecondary(zoneAt(before, zone.apex) ?? zone) !== isSecondary(zone),
  );
}

interface ShardDigest {
  /** Null: its zones may have other roles. */
  readonly of: PlacedSegment | null;
  /** Independent of the order of zones, and of how the index divides them. */
  readonly all: bigint;
  /** For each zone that counts: the start of the digest of its header, and its own digest. */
  readonly headers: BigUint64Array;
  readonly digests: BigUint64Array;
}

/** A new shard of the index has the zones of the one `before`, but for those that have changed. */
function shardDigest(
  core: CoreView,
  image: TableImage,
  of: PlacedSegment,
  before?: ShardDigest,
): ShardDigest {
  const { views } = image;
  const table = new DataView(views.u8.buffer, views.u8.byteOffset, views.u8.length);
  const known = new Map(
    Array.from(before?.headers ?? [], (header, i) => [header, before!.digests[i]!]),
  );
  const isOwn = (ref: number): boolean => {
    const zone = core.zones.get(nameToText(apexAt(views, ref)))?.zone;
    return zone === undefined || zone.transfer.primaries.length === 0;
  };
  const refs = headersIn(views, of.ref).filter(isOwn);
  const headers = BigUint64Array.from(refs, (ref) => table.getBigUint64(ref + SEGMENT_DIGEST));
  const digests = headers.map(
    (header, i) => known.get(header) ?? zoneDigest(image, zoneEntry(image, refs[i]!)),
  );
  return { of, all: digests.reduce((all, one) => all ^ one, 0n), headers, digests };
}

function zoneDigest({ views }: TableImage, { apex, policies, header: place }: ZoneEntry): bigint {
  const inForce = readZoneHeader(views, place.ref);
  const header = sourceOf(inForce);
  const digest = createHash("sha256").update(apex).update(policies.join());
  if (inForce.signing?.facts.windows.length) digest.update("signed");
  if (header.negativeSoa.length > 0) {
    const shard = apexShard(header);
    const ref = header.shardRefs[shard]!;
    // The head of a segment has the digest of its content, and so depends on the serial.
    const content = Buffer.from(
      views.u8.subarray(ref + SEGMENT_SIZE, ref + segmentLength(views, ref)),
    );
    const numbers = zoneSoa(views, header).rdatas[0]!.subarray(-SOA_NUMBERS_SIZE);
    for (let at = content.indexOf(numbers); at >= 0; at = content.indexOf(numbers, at + 1)) {
      content.fill(0, at, at + SERIAL_SIZE);
    }
    header.shardDigests.fill(0, shard * DIGEST_SIZE, (shard + 1) * DIGEST_SIZE);
    digest.update(content).update(header.shardDigests).update(header.denialDigests);
  }
  return digest.digest().readBigUInt64BE();
}

function steeringDigest({ pops, pools, probes, loads = [], maps, policies }: DesiredState): string {
  const anywhere = policies.map(({ site: _site, ...policy }) => policy);
  const pathless = maps.map(({ listFolder: _folder, feedFiles: _files, ...map }) => map);
  return digestOf([pops, pools, probes, loads, pathless, anywhere]);
}

function mapsDigest(core: CoreView, { maps }: DesiredState, image: TableImage): string {
  const learned = new Set(maps.filter((map) => map.learnsResolvers).map(({ id }) => id));
  const compiled = image.maps.filter(({ id }) => !learned.has(id));
  const lines = compiled.map(({ id, digest }) => `${id} ${digestText(digest)}`);
  for (const [id, { latencies }] of core.maps) {
    if (latencies.size > 0 && !learned.has(id)) lines.push(`${id} ${latenciesDigest(latencies)}`);
  }
  return digestOf(lines.sort());
}

/** A list may be long, and changes only when its map is compiled. */
const listDigests = new WeakMap<MapRecord["latencies"], string>();

/** The list of latencies of a map is a file of each machine, and is not in the table. */
function latenciesDigest(latencies: MapRecord["latencies"]): string {
  if (!listDigests.has(latencies)) {
    const lines = [...latencies].map(([pair, ms]) => `${pair} ${ms}`);
    listDigests.set(latencies, hash("sha256", lines.sort().join()));
  }
  return listDigests.get(latencies)!;
}

function drainsDigest({ forced }: CoreView): string {
  const shared = forced.filter((one) => one.shared === true);
  return digestOf(shared.map((one) => `${subjectText(one)} ${one.state}`).sort());
}

/** 16 hexadecimal digits: enough against accidents, and short enough to read. */
function digestOf(value: unknown): string {
  const withoutPaths = (key: string, one: unknown): unknown =>
    typeof one === "string" && one.startsWith("/") && PATH_KEY.test(key) ? "/" : one;
  return hash("sha256", JSON.stringify(value, withoutPaths)).slice(0, 16);
}
