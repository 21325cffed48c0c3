// SPDX-License-Identifier: Apache-2.0
/**
 * Splits a signed zone for passing it to a server that has no keys, and joins it again there. It
 * travels as an "outline" (the fields of its headers, with the digests of its segments) and as
 * "pieces": the shards and denial segments of the zone and of its unsigned source, as the table has
 * them. The receiver needs only the pieces that it lacks.
 */
import { nameHash } from "../../base/common/hash.ts";
import { SEGMENT_KIND_DENIAL, SEGMENT_KIND_ZONE_SHARD } from "../../base/layout/gen/enums.ts";
import * as layout from "../../base/layout/gen/table.ts";
import type { BuiltZone } from "./build/build-zone.ts";
import { DIGEST_SIZE, type Digest, equalDigests, leafDigest } from "./digest.ts";
import { checkShard } from "./open/open-shard.ts";
import { viewsOf } from "./reader.ts";
import { decodeFacts, encodeFacts } from "./signed-facts.ts";
import { segmentRefs, sourceOf, type ZoneHeader } from "./table-image.ts";

/** The fields of a header that are the same on every server. */
type HeaderFields = Omit<ZoneHeader, "tally" | "shardRefs" | "denialRefs" | "policies" | "signing">;

export interface Outline {
  /** The header of the signed zone, and that of the unsigned one. */
  readonly zone: HeaderFields;
  readonly source: HeaderFields;
  /** Ids of its policies, in its own order. */
  readonly policies: readonly string[];
  /** What the zone was signed with: the encoded `SignedFacts`, as in the header. */
  readonly facts: Uint8Array;
}

export interface Piece {
  readonly digest: Uint8Array;
  /** The index of its shard; -1 for a denial segment. */
  readonly shard: number;
}

/** The octets of received pieces, by `pieceKey`. */
export type Pieces = ReadonlyMap<string, Uint8Array>;

const NO_OCTETS = new Uint8Array(0);

/** The digest at `at` as a string, for use as a key of maps. */
export function pieceKey(digests: Uint8Array, at = 0): string {
  return Reflect.apply(String.fromCharCode, null, digests.subarray(at, at + DIGEST_SIZE));
}

/** Null unless Azimuth has signed the zone. */
export function outlineSignedZone(header: ZoneHeader, policies: readonly string[]): Outline | null {
  if (header.signing === undefined) return null;
  const { source, facts } = header.signing;
  return {
    zone: pickHeaderFields(header),
    source: pickHeaderFields(source),
    policies,
    facts: encodeFacts(facts),
  };
}

function pickHeaderFields(header: ZoneHeader): HeaderFields {
  const { tally, shardRefs, denialRefs, policies, signing, ...parts } = header;
  return parts;
}

/** The refs of all pieces of a published zone; none unless Azimuth has signed it. */
export function pieceRefs(header: ZoneHeader): number[] {
  return header.signing ? [...segmentRefs(header), ...segmentRefs(header.signing.source)] : [];
}

/**
 * The pieces of `outline` that the receiver must fetch, by `pieceKey`. `published` is the zone in
 * its own table, if it has one. A piece counts as present only where a publication would reuse it
 * (patch.ts).
 */
export function listLackingPieces(
  outline: Outline,
  published: ZoneHeader | null,
): Map<string, Piece> {
  const lacking = new Map<string, Piece>();
  const add = (digests: Uint8Array, at: number, shard: number): void =>
    void lacking.set(pieceKey(digests, at), { digest: digests.slice(at, at + DIGEST_SIZE), shard });

  // A shard must be at the same index of an equal number of shards. A denial segment may be
  // anywhere in the chain.
  const compare = (
    { shardBits, shardDigests, denialDigests }: HeaderFields,
    old: HeaderFields | null,
  ): void => {
    const oldDigests = old?.shardBits === shardBits ? old.shardDigests : null;
    for (let at = 0; at < shardDigests.length; at += DIGEST_SIZE) {
      if (!oldDigests || !equalDigests(oldDigests, at, shardDigests, at))
        add(shardDigests, at, at / DIGEST_SIZE);
    }
    for (const at of findNewDigests(denialDigests, old?.denialDigests ?? NO_OCTETS))
      add(denialDigests, at, -1);
  };

  // The signed segments are compared with the published signed ones, if there are any. The unsigned
  // ones are compared with the published source, or with the zone itself if that is not signed.
  compare(outline.zone, published?.signing ? published : null);
  compare(outline.source, published && sourceOf(published));
  return lacking;
}

/**
 * The offsets of the digests that `old` lacks. Most are at their old offsets, and so need no
 * lookup.
 */
function findNewDigests(digests: Uint8Array, old: Uint8Array): number[] {
  const listDiffering = (list: Uint8Array, other: Uint8Array): number[] => {
    const places: number[] = [];
    for (let at = 0; at < list.length; at += DIGEST_SIZE)
      if (!equalDigests(list, at, other, at)) places.push(at);
    return places;
  };
  // The old digests that are not at the same offset in the new list. They may only have moved.
  const displaced = new Set(listDiffering(old, digests).map((at) => pieceKey(old, at)));
  return listDiffering(digests, old).filter((at) => !displaced.has(pieceKey(digests, at)));
}

/** The size of the piece that begins with these octets; 0 if they are too few. */
export function pieceSize(first: Uint8Array): number {
  if (first.length < layout.SEGMENT_SIZE) return 0;
  return new DataView(first.buffer, first.byteOffset).getUint32(layout.SEGMENT_LENGTH, true);
}

/** Whether the octets have the piece's digest. */
export function isPiece({ digest: wanted }: Piece, octets: Uint8Array, digest: Digest): boolean {
  if (!equalDigests(octets, layout.SEGMENT_DIGEST, wanted, 0)) return false;
  return equalDigests(leafDigest(octets, digest), 0, wanted, 0);
}

/** Why the piece is not safe to answer from; "" if it is. */
export function findPieceProblem(outline: Outline, { shard }: Piece, octets: Uint8Array): string {
  const views = viewsOf(octets);
  const kind = shard < 0 ? SEGMENT_KIND_DENIAL : SEGMENT_KIND_ZONE_SHARD;
  const { length } = octets;
  const isWhole = length % 4 === 0 && length === pieceSize(octets) && length > layout.SEGMENT_SIZE;
  if (!isWhole || views.u32[layout.SEGMENT_KIND >> 2] !== kind) return "a piece is malformed";

  // The publication verifies denial segments.
  if (shard < 0) return "";
  const { apex, shardBits } = outline.zone;
  const apexHash = nameHash(apex, 0, apex.length);
  const zone = { apexHash, apexSize: apex.length, policyCount: outline.policies.length };
  return checkShard({ views, ref: 0, length }, { ...zone, shard, shardBits })?.detail ?? "";
}

/**
 * Assembles the zone for a publication. `pieces` must have passed `findPieceProblem`; all others must
 * be in the table.
 */
export function joinPieces(outline: Outline, pieces: Pieces): BuiltZone {
  // The first two octets of each received digest. They filter out most others quickly: an edit has
  // few pieces, and a key for each digest of a large zone would take milliseconds.
  const receivedPrefixes = new Set(
    pieces.keys().map((key) => key.charCodeAt(0) | (key.charCodeAt(1) << 8)),
  );
  // The octets of a received piece. Empty for any other, which tells the publication to keep the
  // segment that it has.
  const octetsOf = (digest: Uint8Array): Uint8Array =>
    (receivedPrefixes.has(digest[0]! | (digest[1]! << 8)) && pieces.get(pieceKey(digest))) ||
    NO_OCTETS;

  const join = (fields: HeaderFields): BuiltZone => {
    const { shardDigests: digests, denialDigests, denialFlag: flag, nsec3, ...rest } = fields;
    const toSegments = (list: Uint8Array) =>
      Array.from({ length: list.length / DIGEST_SIZE }, (_, i) => {
        const digest = list.subarray(i * DIGEST_SIZE, (i + 1) * DIGEST_SIZE);
        return { digest, octets: octetsOf(digest) };
      });
    const parts = toSegments(digests).map(({ octets }) => octets);
    // Each shard is a part of its own. Shard i is [at[i], at[i + 1]) of all parts together.
    const at = new Uint32Array(parts.length + 1);
    for (const [i, part] of parts.entries()) at[i + 1] = at[i]! + part.length;
    const shards = { parts, at, digests, verified: true };
    const denial = { flag, segments: toSegments(denialDigests), ...nsec3 };
    return { ...rest, shards, denial, policies: outline.policies };
  };

  const signing = { source: join(outline.source), facts: decodeFacts(outline.facts) };
  return { ...join(outline.zone), signing };
}
