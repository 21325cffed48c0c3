// SPDX-License-Identifier: Apache-2.0
/**
 * The last step of compiling a zone (zone.ts): checks its contents, and builds its segments. To
 * "fit" a zone is to remove the records that cannot be served. The denial segments hold the NSEC or
 * NSEC3 chain. Two threads share the build of a large zone (zone-parts.ts).
 */

import { type Fault, hasError } from "../../base/common/faults.ts";
import { sha256 } from "../../base/system/digest.ts";
import { checkFittedZone } from "../../dns/zone/check.ts";
import { checkDates } from "../../dns/zone/check-dates.ts";
import { fitZone } from "../../dns/zone/fit.ts";
import type { ZoneIndex } from "../../dns/zone/owner-index.ts";
import type { SteeredIndex } from "../../dns/zone/steered.ts";
import type { ZoneValue } from "../../dns/zone/value.ts";
import { buildDenial } from "../../serving/table/build/build-denial.ts";
import {
  type BuiltZone,
  buildZone,
  joinRanges,
  selectNodeRecords,
} from "../../serving/table/build/build-zone.ts";
import { applyAliasRecords } from "./aliases.ts";
import { isFault } from "./job-faults.ts";
import type { WorkLink } from "./shared-work.ts";
import type { ZoneContents } from "./zone-contents.ts";
import type { ZoneJob } from "./zone-job.ts";
import { buildRanges, examineZone } from "./zone-parts.ts";
import type { Reading } from "./zone-reading.ts";
import { sharedBuffer } from "./zone-scan.ts";

interface Indexed {
  readonly zone: ZoneValue;
  readonly index: ZoneIndex;
  readonly steered: SteeredIndex;
  /** The digests of the shards in force. Equal shards are left out of the result. */
  readonly known: Uint8Array | null;
}

interface Finished {
  /** Null if the zone has errors. */
  readonly built: BuiltZone | null;
  readonly faults: readonly Fault[];
}

export function fitAndBuild(
  job: ZoneJob,
  scanned: ZoneContents,
  reading: Reading,
  link: WorkLink | null,
) {
  // Only a large zone is in shared memory.
  const isShared = scanned.zone.octets.buffer instanceof SharedArrayBuffer;
  const allocate = isShared ? sharedBuffer : undefined;
  const { steered, ...aliased } = applyAliasRecords(scanned, reading);
  const fitting = fitZone(aliased.zone, aliased.index, steered, allocate);
  const { zone, index } = fitting;
  const scanFaults = [...scanned.faults, ...aliased.faults, ...fitting.faults];

  const checkAndBuild = isShared ? buildLargeZone : buildSmallZone;
  const input = { zone, index, steered, known: job.known };
  const { built, faults: buildFaults } = checkAndBuild(input, scanFaults, link);
  const dateFaults = job.nowSecs === undefined ? [] : checkDates(zone, index, job.nowSecs);
  const faults = [...scanFaults, ...buildFaults, ...dateFaults];

  // The ALIAS records have become policies, and still count as records.
  const recordCount = zone.recordCount + scanned.zone.recordCount - aliased.zone.recordCount;
  return { zone, index, built, faults, recordCount };
}

function buildSmallZone(
  { zone, index, steered, known }: Indexed,
  scanFaults: readonly Fault[],
): Finished {
  const faults = checkFittedZone(zone, index, steered);
  if (hasError(scanFaults) || hasError(faults)) return { built: null, faults };

  const input = { zone, index, steered, digest: sha256 };
  const { value, faults: buildFaults } = buildZone(known === null ? input : { ...input, known });
  return { built: value, faults: [...faults, ...buildFaults] };
}

/** Shares the work with the helper thread, if there is one. */
function buildLargeZone(
  input: Indexed,
  scanFaults: readonly Fault[],
  link: WorkLink | null,
): Finished {
  const { zone, index, steered, known } = input;
  const served = selectNodeRecords(zone, index, sharedBuffer);
  const { draft, faults } = examineZone(link, { zone, index }, served, steered);
  if (hasError(scanFaults) || hasError(faults)) return { built: null, faults };
  if (isFault(draft)) return { built: null, faults: [...faults, draft] };

  const ranges = buildRanges(link, served.zone, served.index, draft, known);
  if (isFault(ranges)) return { built: null, faults: [...faults, ranges] };

  const denial = buildDenial(zone, index, sha256);
  if (isFault(denial)) return { built: null, faults: [...faults, denial] };
  return { built: joinRanges(served, draft, ranges, denial), faults };
}
