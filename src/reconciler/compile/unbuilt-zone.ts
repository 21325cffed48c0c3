// SPDX-License-Identifier: Apache-2.0
/**
 * Reads and checks a zone with the steps of zone.ts, but builds no segments. It is for reviews,
 * exports and commands that need the records themselves.
 */

import { type Fault, hasError } from "../../base/common/faults.ts";
import type { AliasedZone } from "../../dns/zone/aliases.ts";
import { checkFittedZone } from "../../dns/zone/check.ts";
import { fitZone } from "../../dns/zone/fit.ts";
import type { ZoneIndex } from "../../dns/zone/owner-index.ts";
import type { ZoneValue } from "../../dns/zone/value.ts";
import { hideOutsideZoneText } from "../../state/config/file-bounds.ts";
import { readZoneExportLine, type ZoneExport } from "../../state/merge/records/export-line.ts";
import { applyAliasRecords } from "./aliases.ts";
import { isFault } from "./job-faults.ts";
import { buildIndexOfSteeredNames } from "./steered-owners.ts";
import { findChanges } from "./zone-changes.ts";
import { type StoreFacts, scanWithChanges } from "./zone-contents.ts";
import { digestOfFiles } from "./zone-digest.ts";
import type { ZoneJob } from "./zone-job.ts";
import { openReading, type Reading } from "./zone-reading.ts";
import { scanText } from "./zone-scan.ts";

interface FileZone {
  /** Null if it has errors. */
  readonly zone: { readonly value: ZoneValue; readonly index: ZoneIndex } | null;
  readonly faults: readonly Fault[];
  /** The digest of the file and its includes, in the form that the store uses. */
  readonly digest: string;
  /** The mark of a file that `azimuth` has exported with the run-time changes in it. */
  readonly exported?: ZoneExport | undefined;
}

/** `opaqueOwners` has the owners whose ALIAS is not followed, but served as data. */
type AliasFindings = Pick<ReturnType<typeof applyAliasRecords>, "faults" | "opaqueOwners">;

type ChangedZone = Omit<FileZone, "digest"> &
  StoreFacts &
  Partial<Pick<AliasFindings, "opaqueOwners">>;

/** Reads and checks a zone file without run-time changes. */
export function readZone(job: Omit<ZoneJob, "known" | "strict">): FileZone {
  const reading = openWithDigests(job);
  if (isFault(reading)) return { zone: null, faults: [reading], digest: "" };

  const scanned = scanText(reading, null);
  const steered = buildIndexOfSteeredNames(job.steered);
  const { zone, index, faults: fitFaults } = fitZone(scanned.zone, scanned.index, steered);
  const { faults: checkFaults } = checkAsServed({ zone, index, steered }, reading);
  const faults = hideOutsideZoneText(job, [...scanned.faults, ...fitFaults, ...checkFaults]);

  const digest = digestOfFiles(reading.digests);
  const exported = readZoneExportLine(reading.text);
  return { zone: hasError(faults) ? null : { value: zone, index }, faults, digest, exported };
}

/** Reads and checks a zone with its run-time changes. */
export function readChangedZone(job: Omit<ZoneJob, "known" | "strict">): ChangedZone {
  const changes = findChanges(job, () => {});
  if (isFault(changes)) return { zone: null, faults: [changes] };
  const reading = openWithDigests(job);
  if (isFault(reading)) return { zone: null, faults: [reading] };
  const scanned = scanWithChanges(reading, changes, null, () => {});
  if (isFault(scanned)) return { zone: null, faults: [scanned] };

  const { zone, index, faults: fitFaults } = fitZone(scanned.zone, scanned.index, scanned.steered);
  const checked = checkAsServed({ zone, index, steered: scanned.steered }, reading);
  const faults = hideOutsideZoneText(job, [...scanned.faults, ...fitFaults, ...checked.faults]);
  return {
    zone: hasError(faults) ? null : { value: zone, index },
    faults,
    opaqueOwners: checked.opaqueOwners,
    ...scanned.storeFacts,
  };
}

/** `readZone` without the checks, which need the zone's settings. Null if it cannot be parsed. */
export function scanZoneFile(apex: string, file: string): FileZone["zone"] {
  const reading = openReading({ apex, file, steered: [], known: null }, [], null);
  if (isFault(reading)) return null;
  const { zone, index, faults } = scanText(reading, null);
  return hasError(faults) ? null : { value: zone, index };
}

/** Opens the text without a helper thread, and keeps no stamps. */
function openWithDigests(job: Omit<ZoneJob, "known" | "strict">): Reading | Fault {
  const needsDigests = true;
  return openReading({ ...job, known: null }, [], null, needsDigests);
}

/** Checks a zone as if its ALIAS records were policies, for a caller that keeps them as records. */
function checkAsServed(written: AliasedZone, reading: Reading): AliasFindings {
  const { zone, index, steered, faults, opaqueOwners } = applyAliasRecords(written, reading);
  return { faults: [...faults, ...checkFittedZone(zone, index, steered)], opaqueOwners };
}
