// SPDX-License-Identifier: Apache-2.0
/**
 * Reports to the operator what this version treats differently from the release that ran before: in
 * the log, in the status of the upgrade, and in the list of troubles.
 *
 * The new server finds this out itself, because an upgrade by restart involves no command, and only
 * a running server knows the zones and endpoints of the API, the cluster and discovery. The list is
 * made once, since names that are added later never had the old behaviour.
 */
import { reasonOf } from "../../base/common/reason.ts";
import { version } from "../../base/system/version.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import type { UpgradeStatus } from "../../state/documents/documents.ts";
import type { Symptom } from "../../state/documents/symptom.ts";
import { logReadProblem } from "../../state/files/state-file.ts";
import { describeDifference } from "./difference-text.ts";
import { findDifferences } from "./differences.ts";
import { type SavedUpgrade, UPGRADE_FILE_NAME, upgradeFile, writeUpgrade } from "./file.ts";
import { findPreviousRelease, isEarlierRelease } from "./previous-release.ts";

/** How long the notice is among the troubles. An unattended upgrade may be noticed days later. */
const SHOWN_MS = 7 * 86_400_000;
/**
 * How long to wait for zones that are being compiled. On a busy server there always are some, so
 * afterwards their versions in the table are used.
 */
const ZONES_WAIT_MS = 30_000;

export class UpgradeNotice {
  readonly #host: Host;
  #saved: SavedUpgrade | null;

  constructor(host: Host) {
    const { value, ...status } = upgradeFile.read(host.stateFolder);
    logReadProblem(host.log, UPGRADE_FILE_NAME, status);
    this.#host = host;
    this.#saved = value;

    const previous = findPreviousRelease(host.stateFolder);
    if (previous !== null) this.#begin(previous);
  }

  /**
   * Notes that a running server of version `from` has handed over. This overrides the traces in the
   * state folder, which a failed attempt overwrites.
   */
  noteHandover(from: string): void {
    // Release 0.2.0 calls itself 0.1.0, which cannot hand over.
    this.#begin(from === "0.1.0" ? "0.2.0" : from);
  }

  tick(): void {
    const { loop, log } = this.#host;
    if (this.#saved?.differences !== null) return;

    const { isConfigured, hasStarted, zones, maps } = loop.core;
    if (!isConfigured || !hasStarted || maps.values().some(({ compiling }) => compiling)) return;
    if (zones.compiling.size > 0 && Date.now() < this.#saved.atMs + ZONES_WAIT_MS) return;

    const differences = findDifferences(this.#host, this.#saved);
    for (const difference of differences) log.warn(`upgrade: ${describeDifference(difference)}`);
    this.#save({ ...this.#saved, differences });
  }

  /** Returns the notice's fields for the status of an upgrade. */
  describe(): Pick<UpgradeStatus, "differences" | "isComparing"> {
    const { differences = [] } = this.#saved ?? {};
    if (differences === null) return { isComparing: true };
    return differences.length > 0 ? { differences } : {};
  }

  listSymptoms(): readonly Symptom[] {
    const { differences, atMs = 0 } = this.#saved ?? {};
    if (!differences?.length || Date.now() > atMs + SHOWN_MS) return [];
    const details = differences.map(describeDifference);
    return [{ kind: "upgraded", subject: "", details, sinceMs: atMs }];
  }

  #begin(from: string): void {
    const isNoted = this.#saved?.from === from && this.#saved.atMs >= this.#host.data.startedAtMs;
    if (isNoted || !isEarlierRelease(from, version)) return;

    // After a failed attempt, the file is about this upgrade already.
    const earlierFrom = this.#saved?.from === from ? this.#saved.earlierFrom : this.#saved?.from;
    this.#save({ from, earlierFrom, atMs: Date.now(), differences: null });
  }

  #save(saved: SavedUpgrade): void {
    this.#saved = saved;
    try {
      writeUpgrade(this.#host.stateFolder, saved);
    } catch (error) {
      this.#host.log.warn({ reason: reasonOf(error) }, `${UPGRADE_FILE_NAME} could not be saved`);
    }
  }
}
