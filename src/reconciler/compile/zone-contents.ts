// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the records and steered names that a zone is to serve. It scans the text (zone-scan.ts),
 * verifies its ZONEMD, adds the run-time changes (zone-changes.ts), and resolves conflicts between
 * records and steered names.
 */

import { createHash } from "node:crypto";
import { type Fault, fault, hasError } from "../../base/common/faults.ts";
import { estimateBuild } from "../../base/system/budget/estimates.ts";
import { requireRoom } from "../../base/system/budget/room.ts";
import type { SteeredIndex } from "../../dns/zone/steered.ts";
import { measureScanned } from "../../dns/zone/volume.ts";
import { verifyZonemd } from "../../dns/zone/zonemd.ts";
import type { ZoneBasis } from "../../runtime/dataplane/zone-change.ts";
import { readZoneExportLine } from "../../state/merge/records/export-line.ts";
import { STORE_FILE } from "../../state/store/database.ts";
import { NO_FILE } from "../../state/store/zone-rows.ts";
import { dropCoveredRecords } from "./covered-records.ts";
import { isFault } from "./job-faults.ts";
import { dropConflictingApiNames } from "./left-out.ts";
import type { WorkLink } from "./shared-work.ts";
import { buildIndexOfSteeredNames } from "./steered-owners.ts";
import { applyChanges, type Changes } from "./zone-changes.ts";
import { digestOfFiles } from "./zone-digest.ts";
import type { ZoneJob } from "./zone-job.ts";
import type { Reading } from "./zone-reading.ts";
import { type Scanned, scanText, sharedBuffer } from "./zone-scan.ts";

/** How a zone relates to its rows in the store. */
export interface StoreFacts {
  /** The file and the version of the store that it was made from. Missing for a zone that has no rows and is not `updatable`. */
  readonly basis?: ZoneBasis;
  /** The RRsets that were changed at run time and that a changed file overrides, as "name TYPE". */
  readonly overridden?: readonly string[];
}

interface ChangedScan extends Scanned {
  readonly storeFacts?: StoreFacts;
}

export interface ZoneContents extends ChangedScan {
  readonly steered: SteeredIndex;
  /** Steered names have replaced records of a secondary (covered-records.ts). */
  readonly hasCovered: boolean;
}

export function scanWithChanges(
  reading: Reading,
  changes: Changes,
  link: WorkLink | null,
  onSlow: () => void,
): ZoneContents | Fault {
  const isShared = reading.text.buffer instanceof SharedArrayBuffer;
  const allSteered = buildIndexOfSteeredNames(
    reading.job.steered,
    isShared ? sharedBuffer : undefined,
  );
  const scannedFile = scanText(reading, link);
  const mismatch = reading.job.verifiesZonemd ? findZonemdFault(scannedFile, reading.job) : null;
  if (mismatch !== null) return mismatch;

  const scanned = addRunTimeChanges(scannedFile, reading, changes, allSteered, onSlow);
  if (isFault(scanned)) return scanned;

  // In a secondary, steered names replace ("cover") the records that they conflict with. Then the
  // names steered by API that still conflict are left out, each with a warning.
  const dropCovered = (names: SteeredIndex) =>
    reading.job.isSecondary ? dropCoveredRecords(scanned, names) : scanned;
  const uncovered = dropCovered(allSteered);
  const { steered, faults } = dropConflictingApiNames(uncovered, allSteered);
  // A name that was left out covers nothing, so the covered records are found again without it.
  const { zone, index } = faults.length === 0 ? uncovered : dropCovered(steered);

  const hasCovered = zone !== scanned.zone;
  return { ...scanned, zone, index, steered, hasCovered, faults: [...scanned.faults, ...faults] };
}

/** A text with errors is not verified, because those errors are the more useful report. */
function findZonemdFault({ zone, faults }: Scanned, { file }: ZoneJob): Fault | null {
  if (hasError(faults)) return null;

  requireRoom(2 * estimateBuild(measureScanned(zone)));
  const reason = verifyZonemd(zone, createHash);
  return reason === null ? null : fault("ZONEMD_MISMATCH", { file, line: 0, column: 0 }, reason);
}

/** A zone that has errors, or that neither has nor may get rows, is returned as it is. */
function addRunTimeChanges(
  scanned: Scanned,
  { job, digests, text }: Reading,
  changes: Changes,
  steered: SteeredIndex,
  onSlow: () => void,
): ChangedScan | Fault {
  if (!changes.needsDigest || hasError(scanned.faults)) return scanned;

  const digest = job.isFromStore ? NO_FILE : digestOfFiles(digests);
  const file = { apex: job.apex, value: scanned.zone, index: scanned.index, digest, steered };
  const exported = readZoneExportLine(text);
  const changed = applyChanges(job, changes, { ...file, exported }, onSlow);
  if (isFault(changed)) return changed;

  const { value, index, warnings = [], ...storeFacts } = changed;
  const place = { file: job.file || STORE_FILE, line: 1, column: 1 };
  const mergeFaults = warnings.map(([key, detail]) => fault(key, place, detail));
  const faults = [...scanned.faults, ...mergeFaults];
  return { ...scanned, zone: value, index, faults, storeFacts };
}
