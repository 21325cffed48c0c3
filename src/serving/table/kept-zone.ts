// SPDX-License-Identifier: Apache-2.0
/**
 * Converts a zone in the table back into a `BuiltZone`, the form that compilers produce, so that it
 * can be signed or published again.
 */
import type { BuiltZone } from "./build/build-zone.ts";
import { DIGEST_SIZE } from "./digest.ts";
import { segmentLength, type TableViews } from "./reader.ts";
import type { ZoneHeader } from "./table-image.ts";

export interface ZoneInTable {
  readonly views: TableViews;
  readonly header: ZoneHeader;
  /** Ids of its policies, in its own order. */
  readonly policies: readonly string[];
}

const NO_OCTETS = new Uint8Array(0);

/**
 * The result has no octets, and so relies on the segments in the table. The source of a signed zone
 * is left out.
 */
export function builtZoneFromTable(zone: ZoneInTable): BuiltZone {
  return toBuiltZone(zone, () => NO_OCTETS);
}

/** Like `builtZoneFromTable`, but with copies of all segments. */
export function copyBuiltZoneFromTable(zone: ZoneInTable): BuiltZone {
  const { views } = zone;
  return toBuiltZone(zone, (ref) => views.u8.slice(ref, ref + segmentLength(views, ref)));
}

function toBuiltZone(zone: ZoneInTable, octetsAt: (ref: number) => Uint8Array): BuiltZone {
  const { header, policies } = zone;
  const { apex, serial, ownerCount, shardBits, negativeSoa, signed, hinted } = header;
  const parts = Array.from(header.shardRefs, octetsAt);
  const at = new Uint32Array(parts.length + 1);
  for (const [i, part] of parts.entries()) at[i + 1] = at[i]! + part.length;

  const segments = Array.from(header.denialRefs, (ref, i) => ({
    octets: octetsAt(ref),
    digest: header.denialDigests.slice(i * DIGEST_SIZE, (i + 1) * DIGEST_SIZE),
  }));
  return {
    apex,
    serial,
    ownerCount,
    shardBits,
    shards: {
      parts: at.at(-1) === 0 ? [NO_OCTETS] : parts,
      at,
      digests: header.shardDigests,
      verified: false,
    },
    negativeSoa,
    signed,
    hinted,
    denial: { flag: header.denialFlag, segments, ...header.nsec3 },
    policies,
  };
}
