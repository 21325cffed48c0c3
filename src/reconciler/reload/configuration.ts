// SPDX-License-Identifier: Apache-2.0
/**
 * Holds the configuration in force, and replaces it at a reload. The previous one stays in force if:
 * - the new one has an error, or would do harm (config-refusals.ts). A truncated file, for example,
 *   looks like the removal of most zones, so an operator must confirm that;
 * - the new one is a revision of a cluster that this server is still joining;
 * - the cluster's revision has vanished from the disk.
 */

import { type Fault, severityOf } from "../../base/common/faults.ts";
import { awaitCollection } from "../../base/system/budget/admission.ts";
import { lacksMemory } from "../../base/system/budget/room.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { LastGood } from "../../runtime/threads/messages.ts";
import { findUndecidedCatalogs } from "../../steering/resource/catalog-membership.ts";
import { applyPeriods } from "../../steering/resource/periods.ts";
import type { PlaceOf } from "../../steering/resource/place.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import { faultLine } from "../desired/unserved-text.ts";
import { listCredentialFaults } from "./certificates.ts";
import { chooseFirst, createFirstState, unpackLastGood } from "./config-at-start.ts";
import { AS_SERVED, type ConfigReader, createConfigReader } from "./config-reader.ts";
import { findRefusal } from "./config-refusals.ts";
import {
  type ConfigurationOptions,
  type ConfigurationState,
  createUnreadState,
  findPlaces,
  holdForJoining,
} from "./config-state.ts";
import { createTransitionRecorder } from "./config-transitions.ts";
import type { Members } from "./folder-events.ts";
import { createLastGoodSaver, type SaveLastGood } from "./last-good-packer.ts";
import { listChangesNeedingRestart } from "./needs-restart.ts";

export interface Configuration {
  readonly state: ConfigurationState;
  /** The files, plus all that the API, catalogs and lookups add, as scheduled for the present time. */
  desired(): DesiredState;
  readonly placeOf: PlaceOf;
  /** The first reading of the file. It does nothing if the file has been read already. */
  readFirst(): void;
  /** Logs the faults of the first reading, and applies the configuration that it has chosen. */
  begin(): void;
  /**
   * Reads the file and applies it. Returns false if it was refused; one that waits for the cluster
   * is not. With `isConfirmed` it may remove most zones. Without `members`, zone folders are listed.
   */
  reload(isConfirmed: boolean, members?: Members): boolean;
  /** Reads certificates and secrets of the configuration in force again, and not its file. */
  refresh(): void;
  /** Applies the configuration again if the scheduled period of a POP, pool or endpoint has begun or ended. */
  checkPeriods(): void;
  /** Applies the configuration in force again, because the store, a catalog or a lookup has changed. */
  apply(): void;
}

export const NEEDS_RESTART = "changes of section node take effect at the next start";

/** Throws if there is nothing at all that could be served. */
export function openConfiguration(options: ConfigurationOptions): Configuration {
  const keeper = new ConfigurationKeeper(options);
  const { state } = keeper;
  // Large folders take seconds to read, and failover must work for the saved table meanwhile.
  const callerReadsLater = keeper.passedLastGood === null && options.servesSaved;
  if (!callerReadsLater) keeper.readFirst();

  return {
    state,
    desired: () => keeper.desired(),
    placeOf: (path, part) => findPlaces(state.loaded, options.data.configFile)(path, part),
    readFirst: () => keeper.readFirst(),
    begin: () => keeper.begin(),
    reload: (isConfirmed, members) => keeper.reload(isConfirmed, members),
    refresh: () => keeper.refresh(),
    checkPeriods: () => keeper.checkPeriods(),
    apply: () => keeper.apply(),
  };
}

/** A reload cannot wait for memory. If it was refused for that, this repeats it once after a collection. */
export async function reloadAfterShortage(
  { state, reload }: Pick<Configuration, "state" | "reload">,
  isConfirmed: boolean,
): Promise<boolean> {
  if (!state.faults.some(lacksMemory)) return false;
  await awaitCollection();
  return reload(isConfirmed);
}

class ConfigurationKeeper {
  readonly state: ReturnType<typeof createUnreadState>;
  /** The configuration that the main thread has passed to this one, if any. */
  readonly passedLastGood: LastGood | null;
  readonly #options: ConfigurationOptions;
  readonly #read: ConfigReader;
  readonly #recorder: ReturnType<typeof createTransitionRecorder>;
  #saveLastGood: SaveLastGood;
  #startRefusal: Fault | null = null;
  /** When the next scheduled period begins or ends. Milliseconds of UNIX time. */
  #nextBoundaryAt = Number.POSITIVE_INFINITY;

  constructor(options: ConfigurationOptions) {
    this.#options = options;
    this.passedLastGood = unpackLastGood(options.data);
    this.#read = createConfigReader(options.data.configFile, AS_SERVED, this.passedLastGood);
    this.state = createUnreadState(options.data);
    this.#saveLastGood = createLastGoodSaver(options, null);
    this.#recorder = createTransitionRecorder(options);
  }

  readFirst(): void {
    const { state } = this;
    if (state.readAt > 0) return;

    const readAt = Date.now();
    const chosen = chooseFirst(this.#options, this.passedLastGood, this.#read());
    Object.assign(state, createFirstState(this.#options, chosen, readAt));
    this.#startRefusal = chosen.refusal;
    // The configuration that takes the place of a refused file is on disk already.
    if (state.isRefused) this.#saveLastGood = createLastGoodSaver(this.#options, chosen.good);
  }

  begin(): void {
    const { state } = this;
    const { data, log } = this.#options;
    this.readFirst();

    // This warning is about a missing TSIG secret that no zone of the files needs. A zone of the API
    // may need it, and the store is open only now.
    const lacksKey = state.credentialFaults.some(({ key }) => key === "SECRET_FILE_ABSENT");
    if (lacksKey) state.credentialFaults = this.#listCredentialFaults();
    for (const fault of state.credentialFaults) logFault(log, fault);

    // A catalog that covers a private zone needs `includePrivate`, or a reload is refused. A start
    // only logs that, or a zone that was made private would stay public.
    const undecided = findUndecidedCatalogs(state.loaded.state, data.configFile);
    for (const fault of undecided) logFault(log, fault);

    // The warnings of a good configuration that came from the main thread are printed already.
    if (state.isRefused || this.passedLastGood === null) this.#logFileFaults();
    if (state.isRefused) this.#recorder.refused(state, this.#startRefusal);
    this.apply();
  }

  reload(isConfirmed: boolean, members?: Members): boolean {
    const { state } = this;
    state.readAt = Date.now();
    // The folders of a refused configuration are not watched, so any member may have changed.
    const { value: next, faults } = this.#read(state.isRefused ? null : members);

    state.isHeld = next !== null && holdForJoining(this.#options, next);
    if (state.isHeld) return true;
    if (next === null) {
      this.#refuse(faults, null);
      return false;
    }

    const inForce = { files: state.loaded.state, desired: () => this.desired() };
    const refusal = findRefusal(this.#options, inForce, { ...next, faults }, isConfirmed);
    if (refusal !== null) {
      this.#refuse([...faults, refusal], refusal);
      return false;
    }

    this.#accept(next, faults);
    return true;
  }

  #refuse(faults: readonly Fault[], refusal: Fault | null): void {
    this.state.faults = faults;
    this.#logFileFaults();
    this.state.isRefused = true;
    this.#recorder.refused(this.state, refusal);
  }

  #accept(next: LastGood, faults: readonly Fault[]): void {
    const { state } = this;
    const { data, log } = this.#options;
    state.faults = faults;
    this.#logFileFaults();
    state.isRefused = false;
    state.unapplied = listChangesNeedingRestart(next.node, data.node);
    if (state.unapplied.length > 0) log.warn({ changed: state.unapplied }, NEEDS_RESTART);

    // `awaitsRevision` means that the disk has no revision. The one in force stays until the next comes.
    const hasLostRevision = next.awaitsRevision && state.loaded.revision !== undefined;
    if (hasLostRevision) return;

    this.#recorder.loaded(state, next);
    state.loaded = next;
    this.#rereadCredentials();
    if (!next.awaitsRevision) state.isConfigured = true;
    this.apply();
  }

  refresh(): void {
    this.#rereadCredentials();
    this.apply();
  }

  apply(): void {
    const { isConfigured, loaded } = this.state;
    if (isConfigured) this.#options.onApply(loaded, () => this.#saveLastGood(loaded));
  }

  desired(): DesiredState {
    const { state, nextAt } = applyPeriods(this.#compose(), Date.now());
    // The earlier time stays, or a call just after a boundary would make `checkPeriods` miss it.
    this.#nextBoundaryAt = Math.min(this.#nextBoundaryAt, nextAt);
    return state;
  }

  checkPeriods(): void {
    if (Date.now() < this.#nextBoundaryAt) return;
    this.#nextBoundaryAt = Number.POSITIVE_INFINITY;
    this.apply();
  }

  #compose(): DesiredState {
    return this.#options.composer.extend(this.state.loaded.state);
  }

  #listCredentialFaults(): readonly Fault[] {
    return listCredentialFaults(this.state.loaded, () => this.#compose());
  }

  #rereadCredentials(): void {
    const logged = new Set(this.state.credentialFaults.map(faultLine));
    const faults = this.#listCredentialFaults();
    for (const fault of faults)
      if (!logged.has(faultLine(fault))) logFault(this.#options.log, fault);
    this.state.credentialFaults = faults;
  }

  #logFileFaults(): void {
    for (const fault of this.state.faults) this.#options.log.warn(faultLine(fault));
  }
}

function logFault(log: Log, fault: Fault): void {
  log[severityOf(fault) === "error" ? "error" : "warn"](faultLine(fault));
}
