// SPDX-License-Identifier: Apache-2.0
/**
 * Gathers the facts about this server that the rows of release-changes.ts test (a `Setting`), from
 * its table, its files and its machine. They decide which changes of behaviour are reported after
 * an upgrade.
 */
import { networkInterfaces } from "node:os";
import { SEGMENT_LENGTH } from "../../base/layout/gen/table.ts";
import { findLedger } from "../../base/system/budget/ledger.ts";
import { measureReserve, measureResident } from "../../base/system/budget/room.ts";
import { listAmbientCapabilities } from "../../base/system/capabilities.ts";
import { readFileStart } from "../../base/system/file.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { nameFromText, nameToText, parentName } from "../../dns/protocol/names.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { isKeyState } from "../../serving/sign/key-state.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import { describeShortage, measureRoom } from "../../serving/table/room.ts";
import { readZoneRRsets, sourceZone, zoneNode } from "../../serving/table/zone-records.ts";
import { KEY_SCOPES, readKeyRow } from "../../state/store/key-rows.ts";
import {
  type Header,
  parseLatencyHeader,
  parseLatencyLine,
} from "../../steering/geo/latency-lines.ts";
import { servingConfiguration } from "../../steering/planning/state.ts";
import { findZoneByApex } from "../../steering/resource/changes.ts";
import { isPrimary } from "../../steering/resource/roles.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import type { Setting } from "./release-changes.ts";

export function readSetting(host: Host): Setting {
  const { core, publisher } = host.loop;
  const state = servingConfiguration(core).desired;
  // Asks whether even the smallest change would be refused for lack of room.
  const anyGrowth = { growth: 1, copies: 0 };

  return {
    state,
    node: host.data.node,
    hasIpv6: hasIpv6Address(),
    isService: Boolean(process.env["NOTIFY_SOCKET"]),
    hasKeyFiles: Boolean(process.env["CREDENTIALS_DIRECTORY"]),
    capabilities: listAmbientCapabilities(),
    isTableNearlyFull: describeShortage(measureRoom(publisher.image), anyGrowth) !== null,
    isMemoryNearlyFull: isMemoryNearlyFull(),
    listRegions: (map) => core.maps.get(map)?.regions ?? [],
    signedChildren: listSignedChildren(host),
    sourcesWithPlugin: listSourcesWithPlugin(state),
    mapsWithOtherLatencies: listMapsWithOtherLatencies(state),
    listReflectOwners: () => [...listReflectOwners(host)],
  };
}

/**
 * The memory that work may need besides the reserve on an ordinary server: about as much as a city
 * database. Bytes.
 */
const USUAL_WORK_SIZE = 128 * 1024 * 1024;

/**
 * Whether the memory limit leaves too little besides the reserve. It uses this process's own size.
 * Free memory would mislead, since the previous server may still be running.
 */
function isMemoryNearlyFull(): boolean {
  // The ledger has the figures of the memory budget.
  const ledger = findLedger();
  if (ledger === null) return false;

  const unused = ledger.readFigure("limit") - (measureResident() ?? 0);
  return unused < measureReserve(ledger) + USUAL_WORK_SIZE;
}

/**
 * How much of a file is read. Its start shows its form, and reading all would block the control
 * thread. Bytes.
 */
const SAMPLE_SIZE = 256 * 1024;

/** The start of a file as text, up to the first zero byte. */
function readSample(file: string): string {
  const [text = ""] = readFileStart(file, SAMPLE_SIZE).toString().split("\0", 1);
  return text;
}

export function listSourcesWithPlugin({ sources = [] }: DesiredState): string[] {
  // A kubeconfig runs a program if it has the key `exec`, in YAML or JSON, outside a comment.
  const hasPlugin = (file: string): boolean => /^[^#\n]*\bexec"?\s*:/m.test(readSample(file));
  return sources
    .filter(({ lookup }) => lookup.kind === "kubernetes" && hasPlugin(lookup.kubeconfig))
    .map(({ id }) => id);
}

export function listMapsWithOtherLatencies({ maps, pops }: DesiredState): string[] {
  const popIds = new Set(pops.map(({ id }) => id));
  return maps
    .filter(({ latencyFile }) => latencyFile && hasOtherLatencies(readSample(latencyFile), popIds))
    .map(({ id }) => id);
}

/**
 * Whether this release reads the file differently from 0.4.0, which ignored headers, and took the
 * last number of a line as milliseconds. It does if the header names another unit. It also does if
 * a line has several numbers, unless the header says that the latency is the last column.
 */
function hasOtherLatencies(text: string, pops: ReadonlySet<string>): boolean {
  let header: Header | null = null;
  for (const line of text.split(/[\r\n]+/)) {
    header = parseLatencyHeader(line) ?? header;
    if (header !== null && header.msPerUnit !== 1) return true;
    if (header !== null && header.time === header.width - 1) continue;

    const bare = parseLatencyLine(line, pops, null);
    if ("error" in bare && bare.error.includes("several numbers")) return true;
  }
  return false;
}

/** The bytes of the type and the class IN, which begin each REFLECT record in the table. */
const REFLECT_HEAD = Buffer.of(Type.REFLECT >> 8, Type.REFLECT & 0xff, 0, 1);

function* listReflectOwners({ loop, memory: { table, control } }: Host): Generator<string> {
  // A search of the octets is far quicker than unpacking the records, and rules out nearly all shards.
  const mayHaveReflect = (ref: number): boolean =>
    Buffer.from(table.u8.buffer, ref, table.u32[(ref + SEGMENT_LENGTH) >> 2]).includes(
      REFLECT_HEAD,
    );

  for (const { apex } of loop.core.desired.zones) {
    const zone = sourceZone(table, currentRoot(control), nameFromText(apex)!);
    if (zone === null) continue;

    // The zone with only those shards, and without its NSEC or NSEC3 records.
    const place = {
      ...zone,
      shardRefs: zone.shardRefs.filter(mayHaveReflect),
      denialRefs: new Uint32Array(),
    };
    for (const { type, owner } of readZoneRRsets(table, place)) {
      if (type === Type.REFLECT) yield nameToText(owner);
    }
  }
}

/**
 * Lists the zones with keys that a signed primary zone of this server delegates. Removed zones are
 * included, since they keep their keys and may have left a DS.
 */
function listSignedChildren({ store, loop, memory }: Host): string[] {
  if (store.trouble() !== "") return [];
  const findPolicy = (apex: string) => {
    const state = readKeyRow(store.reader, apex)?.state;
    return isKeyState(state) && state.phase !== "off" ? state.policy : null;
  };

  const apexes = store.reader.scopes(KEY_SCOPES).map((scope) => scope.slice(KEY_SCOPES.length));
  return apexes.filter((apex) => {
    const name = nameFromText(apex)!;
    const parent = findParentZone(loop.core.desired, name);
    if (parent === undefined || !isPrimary(parent) || findPolicy(parent.apex) === null)
      return false;

    const policy = findPolicy(apex);
    // Azimuth leaves the DS alone if the policy names the parent's servers, or other providers.
    if (policy === null || policy.parents.length + policy.providers.length > 0) return false;

    const zone = sourceZone(memory.table, currentRoot(memory.control), nameFromText(parent.apex)!);
    return zone !== null && zoneNode(memory.table, zone, name)?.rrsets.has(Type.NS);
  });
}

function findParentZone(state: DesiredState, name: Uint8Array): Zone | undefined {
  const above = parentName(name);
  return above === null
    ? undefined
    : (findZoneByApex(state, nameToText(above)) ?? findParentZone(state, above));
}

function hasIpv6Address(): boolean {
  try {
    const addresses = Object.values(networkInterfaces()).flatMap((list) => list ?? []);
    // A link-local address has a `scopeid`, and does not count.
    return addresses.some(
      ({ family, internal, scopeid }) => family === "IPv6" && !internal && !scopeid,
    );
  } catch {
    // A sandbox may forbid listing the interfaces. Then too many endpoints are reported, and none
    // is missed.
    return false;
  }
}
