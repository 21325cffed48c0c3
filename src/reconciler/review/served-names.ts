// SPDX-License-Identifier: Apache-2.0
/**
 * Lets the review of a change look up names in the served table: their record types, the ends of
 * their CNAME chains, and the signing state of their zones.
 */
import type { ChainEnd } from "../../base/common/chain-end.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { isSubdomain, nameFromText, nameToText, parentName } from "../../dns/protocol/names.ts";
import { findZoneHeader } from "../../serving/table/find-zone.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import type { TableViews } from "../../serving/table/reader.ts";
import { readNames } from "../../serving/table/shard-nodes.ts";
import {
  servedZone,
  sourceZone,
  type ZonePlace,
  zoneNode,
} from "../../serving/table/zone-records.ts";
import type { Target } from "../../steering/resource/rights.ts";
import type { Zone } from "../../steering/resource/types.ts";
import { listSteeredTypesAt, type RecordTypes } from "./addresses.ts";
import { readTypesInTable } from "./name-types.ts";
import { findChainEnd, type RecordsAt, type Zones } from "./pointers.ts";

export interface ServedNames {
  /**
   * Returns the RRsets of another zone that a new zone at `apex` would hide, or null if there are
   * none.
   */
  hiddenBy(apex: string): { readonly parent: string; readonly sets: readonly Target[] } | null;
  /** Whether the name has an A or AAAA record. Policies, CNAME and ALIAS do not count. */
  hasAddress(owner: string, family: "A" | "AAAA"): boolean;
  readonly recordTypes: RecordTypes;
  /** Follows a name to the end of its chain. `steeringOf` replaces the steered names of zones. */
  endOf(owner: string, steeringOf?: SteeringOf): ChainEnd;
  /**
   * For the apex of a future zone: its record types in the signed parent zone, or null without such
   * a parent.
   */
  inSignedParent(apex: string): readonly number[] | null;
  /** Whether Azimuth signs the zone with its own keys. */
  isSigned(apex: string): boolean;
}

interface Table {
  readonly table: TableViews;
  /** The shared memory that names the root of the table in force. */
  readonly control: Parameters<typeof currentRoot>[0];
}

/** Reads the table in force. The result is valid only in this turn of the event loop. */
export function readServedNames({ table, control }: Table): ServedNames {
  return namesAtRoot(table, currentRoot(control));
}

/** The result is valid as long as the table of `root` is kept. A `root` of 0 means that there is no table. */
export function zonesInTable(table: TableViews, root: number): Zones {
  const opened = new Map<number, RecordsAt | null>();
  return (apex) => {
    const ref = root === 0 ? 0 : findZoneHeader(table, root, apex);
    if (ref === 0) return undefined;

    if (!opened.has(ref)) {
      const zone = sourceZone(table, root, apex);
      opened.set(ref, zone && ((owner) => readTypesInTable(table, zone, owner)));
    }
    return opened.get(ref);
  };
}

/** Returns the steered names that a zone is to have, or undefined if they do not change. */
export type SteeringOf = (apex: string) => Pick<Zone, "steered"> | undefined;

/** Returns `zones` with the steered names that `steeringOf` gives. */
export function withReplacedSteering(zones: Zones, steeringOf: SteeringOf): Zones {
  return (apex) => {
    const recordsAt = zones(apex);
    const zone = recordsAt && steeringOf(nameToText(apex));
    if (!zone) return recordsAt;
    return (owner) => ({
      ...recordsAt(owner),
      steered: listSteeredTypesAt(zone, nameToText(owner)),
    });
  };
}

export function namesAtRoot(table: TableViews, root: number): ServedNames {
  const zones = zonesInTable(table, root);
  // Returns the closest zone at or above the name. Null if there is none, or if it has no data.
  const findEnclosingZone = (name: Uint8Array | null): ZonePlace | null => {
    if (name === null || root === 0) return null;
    const isApex = findZoneHeader(table, root, name) !== 0;
    return isApex ? sourceZone(table, root, name) : findEnclosingZone(parentName(name));
  };

  return {
    hiddenBy(apex) {
      const apexName = nameFromText(apex)!;
      const parent = findEnclosingZone(apexName);
      // No zone lies above the name, or the name is an apex already.
      if (parent === null || parent.apex.length === apexName.length) return null;

      // Empty non-terminals have nodes too, so if the name has no node, nothing exists below it.
      // Nothing is hidden either if the parent has delegated the name already.
      if (zoneNode(table, parent, apexName) === null || isDelegated(table, parent, apexName))
        return null;
      return {
        parent: nameToText(parent.apex),
        sets: [...listRRsetsAtOrBelow(table, parent, apexName)],
      };
    },
    hasAddress(text, family) {
      const owner = nameFromText(text)!;
      const zone = findEnclosingZone(owner);
      const node = zone && zoneNode(table, zone, owner);
      return node?.rrsets.has(Type[family]) === true;
    },
    recordTypes(text) {
      const owner = nameFromText(text);
      const zone = findEnclosingZone(owner);
      if (owner === null || zone === null) return null;
      return readTypesInTable(table, zone, owner).records;
    },
    endOf: (text, steeringOf) =>
      findChainEnd(
        nameFromText(text)!,
        steeringOf ? withReplacedSteering(zones, steeringOf) : zones,
      ),
    inSignedParent(apex) {
      const apexName = nameFromText(apex)!;
      const parent = findEnclosingZone(parentName(apexName));
      // `sourceZone` reads a zone as it was before Azimuth signed it, and `servedZone` as it is
      // served.
      if (parent === null || !servedZone(table, root, parent.apex)?.signed) return null;
      const { records, isDelegated } = readTypesInTable(table, parent, apexName);
      // Below a higher delegation, the parent has no authority over this name.
      return isDelegated && !records.includes(Type.NS) ? null : records;
    },
    isSigned(apex) {
      const zone = root === 0 ? null : servedZone(table, root, nameFromText(apex)!);
      // Only a zone that this server has signed has windows of signature validity.
      return (zone?.signing?.facts.windows.length ?? 0) > 0;
    },
  };
}

function isDelegated(table: TableViews, zone: ZonePlace, name: Uint8Array): boolean {
  for (let cut = name; cut.length > zone.apex.length; cut = parentName(cut)!)
    if (zoneNode(table, zone, cut)?.rrsets.has(Type.NS)) return true;
  return false;
}

function* listRRsetsAtOrBelow(
  table: TableViews,
  zone: ZonePlace,
  top: Uint8Array,
): Generator<Target> {
  // Shards store names without the apex. A comparison of the last octets rejects most names
  // cheaply. `isSubdomain` then checks the boundaries of labels.
  const suffix = top.subarray(0, top.length - zone.apex.length);
  for (const ref of zone.shardRefs) {
    for (const labels of readNames(table, ref)) {
      const suffixOffset = labels.length - suffix.length;
      if (!suffix.every((octet, i) => labels[suffixOffset + i] === octet)) continue;
      const owner = new Uint8Array([...labels, ...zone.apex]);
      const node = isSubdomain(owner, top) ? zoneNode(table, zone, owner) : null;
      if (!node) continue;
      for (const { type } of [...node.rrsets.values(), ...node.steered]) yield { owner, type };
    }
  }
}
