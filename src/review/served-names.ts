// SPDX-License-Identifier: Apache-2.0
/** What a review reads from the table. */
import { Type } from "../dns/iana.ts";
import { isSubdomain, nameFromText, nameToText, parentName } from "../dns/names.ts";
import type { Target } from "../resource/rights.ts";
import { findZoneHeader } from "../table/find-zone.ts";
import { currentRoot } from "../table/publish.ts";
import type { TableViews } from "../table/reader.ts";
import { readNames } from "../table/shard-nodes.ts";
import { servedZone, sourceZone, type ZonePlace, zoneNode } from "../table/zone-records.ts";
import type { RecordTypes } from "./addresses.ts";
import { reachedTypes } from "./pointers.ts";
import { typesInTable } from "./versions.ts";

export interface ServedNames {
  /** What another zone answers at or below this name, and a zone of this name would hide; null for nothing. */
  hiddenBy(apex: string): { readonly parent: string; readonly sets: readonly Target[] } | null;
  /** By records of its own, not by a policy, CNAME or ALIAS. */
  hasAddress(owner: string, family: "A" | "AAAA"): boolean;
  readonly recordTypes: RecordTypes;
  /** The same, but at the end of a CNAME or ALIAS that can be followed. */
  readonly reachedTypes: RecordTypes;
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

export function namesAtRoot(table: TableViews, root: number): ServedNames {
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
    reachedTypes(text) {
      const owner = nameFromText(text);
      const zone = zoneOf(owner);
      if (owner === null || zone === null) return null;
      const recordsAt = (name: Uint8Array) => typesInTable(table, zone, name);
      const isInChild = (name: Uint8Array) => zoneOf(name)?.apex.length !== zone.apex.length;
      const { records, target } = recordsAt(owner);
      return (target && reachedTypes(owner, zone.apex, recordsAt, isInChild)) ?? records;
    },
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
