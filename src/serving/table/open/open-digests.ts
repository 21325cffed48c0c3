// SPDX-License-Identifier: Apache-2.0
/**
 * Computes the digest of each segment that a walk has reached (open.ts), and compares it with the
 * stored one.
 */
import * as enums from "../../../base/layout/gen/enums.ts";
import * as layout from "../../../base/layout/gen/table.ts";
import {
  DIGEST_SIZE,
  equalDigests,
  innerDigest,
  leafDigest,
  type WordRun,
  ZONE_TALLY_RUN,
} from "../digest.ts";
import { SIGNING_AT } from "../find-zone.ts";
import { hasSource } from "./open-zone.ts";
import { field, half, makeSegmentFault, type Part, word } from "./part.ts";
import { recordFault, type Walk } from "./walk.ts";

export function checkDigests(walk: Walk): void {
  const { digest } = walk.options;
  if (digest === undefined) return;
  for (const part of walk.parts) {
    const octets = part.views.u8.slice(part.ref, part.ref + part.length);
    const value = isInner(part)
      ? innerDigest(octets, listMaskedRuns(part), joinChildDigests(part), digest)
      : leafDigest(octets, digest);
    if (!equalDigests(value, 0, octets, layout.SEGMENT_DIGEST)) {
      recordFault(
        walk,
        makeSegmentFault("TABLE_DIGEST", part, layout.SEGMENT_DIGEST, "the digest differs"),
      );
    }
  }
}

/**
 * Whether the segment refers to others. Its digest then covers their digests in the place of their
 * refs.
 */
function isInner(part: Part): boolean {
  const kind = word(part, layout.SEGMENT_KIND);
  return (
    kind === enums.SEGMENT_KIND_DIRECTORY ||
    kind === enums.SEGMENT_KIND_INDEX_SHARD ||
    kind === enums.SEGMENT_KIND_ZONE
  );
}

/**
 * The positions of the words that refer to the children of an inner segment, in the order of the
 * children. A run is `count` words, the first at `at`, `step` octets apart.
 */
function listRefRuns(part: Part): WordRun[] {
  const kind = word(part, layout.SEGMENT_KIND);
  if (kind === enums.SEGMENT_KIND_ZONE) {
    const count = 2 ** half(part, layout.SEGMENT_SIZE + layout.ZONE_SHARD_BITS);
    const denials = field(part, layout.ZONE_DENIAL_COUNT);
    return [
      { at: field(part, layout.ZONE_SHARDS), count, step: 4 },
      { at: field(part, layout.ZONE_DENIALS), count: denials, step: 4 },
      { at: SIGNING_AT + layout.SIGNING_SOURCE, count: hasSource(part) ? 1 : 0, step: 4 },
    ];
  }
  if (kind === enums.SEGMENT_KIND_INDEX_SHARD) {
    const at = layout.SEGMENT_SIZE + layout.INDEX_SHARD_SIZE + layout.SLOT_TARGET;
    return [{ at, count: field(part, layout.INDEX_SHARD_SLOT_COUNT), step: layout.SLOT_SIZE }];
  }
  // The directory.
  const shards = 2 ** field(part, layout.DIRECTORY_INDEX_BITS);
  return [
    { at: field(part, layout.DIRECTORY_INDEX_SHARDS), count: shards, step: 4 },
    {
      at: field(part, layout.DIRECTORY_MAPS),
      count: field(part, layout.DIRECTORY_MAP_COUNT),
      step: 4,
    },
    { at: layout.SEGMENT_SIZE + layout.DIRECTORY_STEERING, count: 1, step: 4 },
  ];
}

/**
 * The words that the digest of an inner segment takes as zeros, because they differ between
 * servers: the refs, a zone's statistics counter (its "tally"), and the directory's plan rows and
 * revision.
 */
function listMaskedRuns(part: Part): WordRun[] {
  const runs = listRefRuns(part);
  if (word(part, layout.SEGMENT_KIND) === enums.SEGMENT_KIND_ZONE) runs.push(ZONE_TALLY_RUN);
  if (word(part, layout.SEGMENT_KIND) === enums.SEGMENT_KIND_DIRECTORY) {
    const count = field(part, layout.DIRECTORY_POLICY_COUNT);
    runs.push({ at: field(part, layout.DIRECTORY_PLAN_ROWS), count, step: 4 });
    runs.push({ at: layout.SEGMENT_SIZE + layout.DIRECTORY_REVISION_LOW, count: 2, step: 4 });
  }
  return runs;
}

/**
 * The digests of the children, concatenated. A ref of 0 is an empty slot or a missing steering
 * segment.
 */
function joinChildDigests(part: Part): Uint8Array {
  const refs = listRefRuns(part)
    .flatMap((run) =>
      Array.from({ length: run.count }, (_, i) => word(part, run.at + i * run.step)),
    )
    .filter((ref) => ref !== 0);
  const out = new Uint8Array(refs.length * DIGEST_SIZE);
  refs.forEach((ref, i) => {
    const from = ref + layout.SEGMENT_DIGEST;
    out.set(part.views.u8.subarray(from, from + DIGEST_SIZE), i * DIGEST_SIZE);
  });
  return out;
}
