// SPDX-License-Identifier: Apache-2.0
/** What a review reads from the table. */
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
import { type RecordTypes, steeredTypes } from "./addresses.ts";
import { chainEnd, type RecordsAt, type Zones } from "./pointers.ts";
import { typesInTable } from "./versions.ts";

export interface ServedNames {
  /** What another zone answers at or below this name, and a zone of this name would hide; null for nothing. */
  hiddenBy(apex: string): { readonly parent: string; readonly sets: readonly Target[] } | null;
  /** By records of its own, not by a policy, CNAME or ALIAS. */
  hasAddress(owner: string, family: "A" | "AAAA"): boolean;
  readonly recordTypes: RecordTypes;
  endOf(owner: string, steeringOf?: SteeringOf): ChainEnd;
  /** Of a name that is to become a zone: its types in the signed zone above it; null without one. */
  inSignedParent(apex: string): readonly number[] | null;
  /** With keys of Azimuth. */
  isSigned(apex: string): boolean;
}

interface Table {
  readonly table: TableViews;
  readonly control: Parameters<typeof currentRoot>[0];
}

/** For this turn only. */
export function servedNames({ table, control }: Table): ServedNames {
  return namesAtRoot(table, currentRoot(control));
}

/** For as long as the table of `root` stays. */
export function zonesInTable(table: TableViews, root: number): Zones {
  const opened = new Map<number, RecordsAt | null>();
  return (apex) => {
    const ref = root === 0 ? 0 : findZoneHeader(table, root, apex);
    if (ref !== 0 && !opened.has(ref)) {
      const zone = sourceZone(table, root, apex);
      opened.set(ref, zone && ((owner) => typesInTable(table, zone, owner)));
    }
    return opened.get(ref);
  };
}

/** The steered names that a zone is to have; undefined if it keeps its own. */
export type SteeringOf = (apex: string) => Pick<Zone, "steered"> | undefined;

export function resteered(zones: Zones, steeringOf: SteeringOf): Zones {
  return (apex) => {
    const recordsAt = zones(apex);
    const zone = recordsAt && steeringOf(nameToText(apex));
    if (!zone) return recordsAt;
    return (owner) => ({ ...recordsAt(owner), steered: steeredTypes(zone, nameToText(owner)) });
  };
}

export function namesAtRoot(table: TableViews, root: number): ServedNames {
  const zones = zonesInTable(table, root);
  const zoneOf = (name: Uint8Array | null): ZonePlace | null => {
    if (name === null || root === 0) return null;
    const isApex = findZoneHeader(table, root, name) !== 0;
    return isApex ? sourceZone(table, root, name) : zoneOf(parentName(name));
  };
  return {
    hiddenBy(apex) {
      const top = nameFromText(apex)!;
      const parent = zoneOf(top);
      if (parent === null || parent.apex.length === top.length) return null;
      // Empty non-terminals are nodes, so without one there is nothing below either.
      if (zoneNode(table, parent, top) === null || isDelegated(table, parent, top)) return null;
      return { parent: nameToText(parent.apex), sets: [...setsFrom(table, parent, top)] };
    },
    hasAddress(text, family) {
      const owner = nameFromText(text)!;
      const zone = zoneOf(owner);
      const node = zone && zoneNode(table, zone, owner);
      return node?.rrsets.has(Type[family]) === true;
    },
    recordTypes(text) {
      const owner = nameFromText(text);
      const zone = zoneOf(owner);
      if (owner === null || zone === null) return null;
      return typesInTable(table, zone, owner).records;
    },
    endOf: (text, steeringOf) =>
      chainEnd(nameFromText(text)!, steeringOf ? resteered(zones, steeringOf) : zones),
    inSignedParent(apex) {
      const top = nameFromText(apex)!;
      const parent = zoneOf(parentName(top));
      if (parent === null || !servedZone(table, root, parent.apex)?.signed) return null;
      const { records, isDelegated } = typesInTable(table, parent, top);
      return isDelegated && !records.includes(Type.NS) ? null : records;
    },
    isSigned(apex) {
      const zone = root === 0 ? null : servedZone(table, root, nameFromText(apex)!);
      return (zone?.signing?.facts.windows.length ?? 0) > 0;
    },
  };
}

function isDelegated(table: TableViews, zone: ZonePlace, name: Uint8Array): boolean {
  for (let cut = name; cut.length > zone.apex.length; cut = parentName(cut)!)
    if (zoneNode(table, zone, cut)?.rrsets.has(Type.NS)) return true;
  return false;
}

function* setsFrom(table: TableViews, zone: ZonePlace, top: Uint8Array): Generator<Target> {
  const ending = top.subarray(0, top.length - zone.apex.length);
  for (const ref of zone.shardRefs) {
    for (const labels of readNames(table, ref)) {
      const at = labels.length - ending.length;
      if (!ending.every((octet, i) => labels[at + i] === octet)) continue;
      const owner = new Uint8Array([...labels, ...zone.apex]);
      const node = isSubdomain(owner, top) ? zoneNode(table, zone, owner) : null;
      for (const { type } of node ? [...node.rrsets.values(), ...node.steered] : [])
        yield { owner, type };
    }
  }
}
