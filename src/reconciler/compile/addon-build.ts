// SPDX-License-Identifier: Apache-2.0
/**
 * Builds an ordinary zone of any size with the addon, from its text or from the wire form of a
 * secondary. On one thread the addon is several times as fast as the steps of zone.ts on two.
 *
 * Invariant
 *   same-result  The result equals that of those steps, which then have no finding (Z1 of
 *                native/src/zones/small_zone.hh).
 */
import { SEGMENT_ALIGN } from "../../base/layout/limits.ts";
import { estimateTextBuild, estimateWireBuild } from "../../base/system/budget/estimates.ts";
import { explainShortage } from "../../base/system/budget/room.ts";
import type { BuiltZone } from "../../serving/table/build/build-zone.ts";
import { DIGEST_SIZE, equalDigests } from "../../serving/table/digest.ts";
import { builtZoneFromTable } from "../../serving/table/kept-zone.ts";
import { segmentLength, viewsOf } from "../../serving/table/reader.ts";
import { readZoneHeader } from "../../serving/table/table-image.ts";
import { type Form, loadNativeZones } from "./native-zones.ts";
import type { ZoneJob } from "./zone-job.ts";
import type { TextFacts } from "./zone-source.ts";

interface AddonBuild {
  readonly built: BuiltZone;
  /** Null for the wire form. The caller must add the checkpoint at offset 0 of the text. */
  readonly facts: TextFacts | null;
}

/** Returns null if the zone needs the steps of zone.ts. */
export function buildWithAddon(job: ZoneJob, input: Uint8Array, form: Form): AddonBuild | null {
  const { apex, steered, aliases, verifiesZonemd, tableOctets, nowSecs, known } = job;
  // The addon cannot steer, follow an ALIAS, verify a ZONEMD, or check signatures at `nowSecs`.
  const isPlain = steered.length === 0 && !aliases && !verifiesZonemd && nowSecs === undefined;
  if (!isPlain || tableOctets === undefined) return null;
  // The addon cannot be stopped, so the most that it may need has to be free.
  const estimate = form === "text" ? estimateTextBuild : estimateWireBuild;
  if (explainShortage(estimate(input.length)) !== null) return null;

  const packed = loadNativeZones()?.packLarge(apex, input, form, tableOctets) ?? null;
  if (packed === null) return null;

  const { octets: pack, facts } = packed;
  const views = viewsOf(pack);
  const header = readZoneHeader(views, SEGMENT_ALIGN);
  const { shardRefs, shardDigests: digests } = header;
  // The result leaves out the shards that the table already has (their digests are `known`). The
  // others are moved up to close the gaps: shard i then lies from `at[i]` to `at[i + 1]`, or is empty.
  const start = shardRefs[0]!;
  const at = new Uint32Array(shardRefs.length + 1);
  for (const [i, ref] of shardRefs.entries()) {
    const isKnown =
      known?.length === digests.length &&
      equalDigests(known, i * DIGEST_SIZE, digests, i * DIGEST_SIZE);
    const size = isKnown ? 0 : segmentLength(views, ref);
    pack.copyWithin(start + at[i]!, ref, ref + size);
    at[i + 1] = at[i]! + size;
  }

  const parts = [pack.subarray(start, start + at.at(-1)!)];
  const zone = builtZoneFromTable({ views, header, policies: [] });
  return { built: { ...zone, shards: { parts, at, digests, verified: true } }, facts };
}
