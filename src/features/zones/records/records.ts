// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the records of a zone from the served table for the API: as pages of RRsets, as a master
 * file, or as a short description of their version.
 *
 * A zone may have millions of records, so only the shards of the requested page are read. The
 * records are ordered by shard, and by name within each shard. A cursor consists of the number of
 * shard bits, the shard, and the last name and type of the previous page. If a zone has grown and
 * was divided into other shards, the order changes, and an old cursor starts from the beginning.
 */

import { createHash } from "node:crypto";
import { requireRoom } from "../../../base/system/budget/room.ts";
import { typeNumber, typeText } from "../../../dns/protocol/iana.ts";
import { lowerName, nameFromText, nameToText } from "../../../dns/protocol/names.ts";
import { rdataToText } from "../../../dns/protocol/rdata.ts";
import { generateMasterFile } from "../../../dns/zone/master.ts";
import type { RRset } from "../../../dns/zone/records.ts";
import type { Memory } from "../../../runtime/dataplane/memory.ts";
import { createPageMeter } from "../../../runtime/http/paging.ts";
import { readPolicyIds, restoreAliasNode } from "../../../serving/table/alias-nodes.ts";
import { currentRoot } from "../../../serving/table/publish.ts";
import { readShard } from "../../../serving/table/shard-nodes.ts";
import { sourceOf } from "../../../serving/table/table-image.ts";
import {
  copiedRRsets,
  servedZone,
  sourceZone,
  zoneNode,
  zoneSoa,
} from "../../../serving/table/zone-records.ts";
import { measureZone } from "../../../serving/table/zone-volume.ts";
import type { RecordPart, RecordSet, RecordsQuery } from "../../../state/documents/documents.ts";
import { isSecondary } from "../../../steering/resource/roles.ts";
import { iterateSteeredNames } from "../../../steering/resource/steered-names.ts";
import type { SteeredNames, Zone } from "../../../steering/resource/types.ts";
import type { RecordState } from "../schemas.ts";

/**
 * A page that is filtered by type ends after this many names, even if few of them have that type.
 */
const FILTERED_NAMES_MAX = 10_000;

/** Returns one page of RRsets, or null if the zone has no data. */
export function readRecords(
  { table, control }: Pick<Memory, "table" | "control">,
  zone: string,
  { name, type, cursor, limit }: RecordsQuery,
): RecordPart | null {
  const header = sourceZone(table, currentRoot(control), nameFromText(zone)!);
  if (header === null) return null;

  const { serial, shardRefs, shardBits, apex } = header;
  const wantedType = type === undefined ? null : typeNumber(type);
  const isWanted = (rrset: RRset): boolean => wantedType === null || rrset.type === wantedType;
  if (name !== null) {
    const node = zoneNode(table, header, lowerName(nameFromText(name)!));
    return {
      serial,
      sets: [...(node?.rrsets.values() ?? [])].filter(isWanted).map(rrsetToRecordSet),
      next: null,
    };
  }

  // Example: the cursor "4 9 www.example.org./1" continues in shard 9 of 2^4, after the A records
  // of that name. An empty last part means the start of the shard.
  const [bits, shard, after = ""] = cursor.split(" ", 3);
  const isCursorValid = Number(bits) === shardBits && cursor !== "";
  const sets: RecordSet[] = [];
  const firstShard = isCursorValid ? Number(shard) : 0;
  const fits = createPageMeter();
  let namesRead = 0;
  for (let i = firstShard; i < shardRefs.length; i += 1) {
    if (wantedType !== null && namesRead >= FILTERED_NAMES_MAX)
      return { serial, sets, next: `${shardBits} ${i} ` };

    const nodes = [...readShard(table, shardRefs[i]!, apex).values()];
    namesRead += nodes.length;
    // The table serves an ALIAS as a hidden policy; `restoreAliasNode` turns it back into the
    // record. Only the first shard skips the keys up to the cursor.
    const keyed = nodes
      .flatMap((node) => [...restoreAliasNode(node, header.aliases).rrsets.values()])
      .filter(isWanted)
      .map((rrset) => ({ key: `${nameToText(rrset.owner)}/${rrset.type}`, rrset }))
      .filter(({ key }) => !isCursorValid || i > firstShard || key > after)
      .sort((a, b) => (a.key < b.key ? -1 : 1));
    let lastKey = "";
    for (const { key, rrset } of keyed) {
      const set = rrsetToRecordSet(rrset);
      if (!fits(set)) return { serial, sets, next: `${shardBits} ${i} ${lastKey}` };
      sets.push(set);
      lastKey = key;
      if (sets.length === limit) return { serial, sets, next: `${shardBits} ${i} ${key}` };
    }
  }
  return { serial, sets, next: null };
}

/**
 * Describes the version of a zone's records, and why they are read-only if they are. Returns null
 * if the zone has no data.
 */
export function readRecordState(
  { table, control }: Pick<Memory, "table" | "control">,
  zone: Zone,
): Omit<RecordState, "defaultTtl"> | null {
  const root = currentRoot(control);
  const served = servedZone(table, root, nameFromText(zone.apex)!);
  if (served === null) return null;

  // The source is the zone before this server signs it, so its signatures come from another signer.
  const { serial, signed: isSignedElsewhere } = sourceOf(served);
  const policies = readPolicyIds(table, root, served.policies).join();
  const digest = createHash("sha256").update(served.shardDigests).update(policies).digest("hex");
  const state = { serial, digest: digest.slice(0, 16), signed: served.signed };

  if (isSecondary(zone)) return { ...state, readOnly: "secondary" };
  if (zone.transfer.isProduced) return { ...state, readOnly: "catalog" };
  return isSignedElsewhere ? { ...state, readOnly: "signed-elsewhere" } : state;
}

/**
 * Copies the current zone, and returns it as pieces of a master file that can be read later.
 * Returns null if the zone has no data.
 */
export function dumpZoneFile(
  { table, control }: Pick<Memory, "table" | "control">,
  zone: string,
  steered: SteeredNames = [],
): Iterable<string> | null {
  const header = sourceZone(table, currentRoot(control), nameFromText(zone)!);
  if (header === null) return null;

  requireRoom(measureZone(table, header).octets);
  const rrsets = Iterator.from(copiedRRsets(table, header)).flatMap(splitIntoRecords);
  const records = generateMasterFile(zoneSoa(table, header), rrsets);
  return (function* () {
    yield* records;
    for (const { owner, types, policy } of iterateSteeredNames(steered)) {
      yield `; ${owner} ${types.join(" ")}: answered by policy ${policy}\n`;
    }
  })();
}

/** So the text of a huge RRset is not one piece. */
const splitIntoRecords = (rrset: RRset): readonly RRset[] =>
  rrset.rdatas.length === 1
    ? [rrset]
    : rrset.rdatas.map((rdata) => ({ ...rrset, rdatas: [rdata] }));

/** An octet takes up to five characters of JSON, in the document, in its text and in the socket. */
const TEXT_NEED = 15;

/** Throws a shortage unless the RRset fits as text. A zone file may have RRsets of any size. */
export function requireRoomForText({ rdatas }: RRset): void {
  requireRoom(TEXT_NEED * rdatas.reduce((sum, { length }) => sum + length, 0));
}

export function rrsetToRecordSet(rrset: RRset): RecordSet {
  requireRoomForText(rrset);
  const { owner, type, ttl, rdatas } = rrset;
  const data = rdatas.map((rdata) => rdataToText(type, rdata));
  return { name: nameToText(owner), type: typeText(type), ttl, data };
}
