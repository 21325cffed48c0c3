// SPDX-License-Identifier: Apache-2.0
/**
 * Holds the configuration in force, and the result of the last reading. `reload` reads the file,
 * checks it together with the changes of the API and of catalogs, and passes it to `onApply`. The
 * "last good" configuration is the one that was last in force, which is kept on disk
 * (last-good.ts). The "saved table" holds the answers of the last run, and can serve without any
 * configuration.
 *
 * The previous configuration stays in force in three cases:
 * - The new one has an error, or its plans do not fit into memory.
 * - It removes most of the zones, or all of a folder, and no operator has confirmed that. A
 *   truncated file, or a folder that is not mounted, looks the same.
 * - A server of a cluster has lost its revisions. It serves what it has until it gets a revision again.
 */

import { type Fault, severityOf } from "../../base/common/faults.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { awaitCollection } from "../../base/system/budget/admission.ts";
import { lacksMemory } from "../../base/system/budget/room.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { LastGood, Packed } from "../../runtime/threads/messages.ts";
import { findUndecidedCatalogs } from "../../steering/resource/catalog-membership.ts";
import { applyPeriods } from "../../steering/resource/periods.ts";
import type { PlaceOf } from "../../steering/resource/place.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import { faultLine } from "../desired/unserved-text.ts";
import { listCredentialFaults } from "./certificates.ts";
import { chooseFirst, createFirstState, unpackLastGood } from "./config-at-start.ts";
import { AS_SERVED, createConfigReader } from "./config-reader.ts";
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
import { createLastGoodWriter, createPacker } from "./last-good-packer.ts";
import { listChangesNeedingRestart } from "./needs-restart.ts";

export interface Configuration {
  readonly state: ConfigurationState;
  /**
   * The configuration with all that the API, catalogs and lookups add, and with the active periods
   * applied. A POP, pool or endpoint counts as drained outside its scheduled period.
   */
  desired(): DesiredState;
  readonly placeOf: PlaceOf;
  /** Reads the file, unless that was done when it was opened. */
  readFirst(): void;
  /** Applies what was read first, if that was good. */
  begin(): void;
  /**
   * Reads the file and applies it. Returns false if it was refused, and true also if it only waits
   * for the cluster. With `isConfirmed` it may remove most zones. `members` are the
   * files of zone folders that may have changed; without them the folders are listed.
   */
  reload(isConfirmed: boolean, members?: Members): boolean;
  /** Reads certificates and secrets of the configuration in force again, and not its file. */
  refresh(): void;
  /** Applies the configuration again if one of its periods has begun or ended. Called at each tick. */
  checkPeriods(): void;
  /** Applies the configuration in force again, because the store, a catalog or a lookup has changed. */
  apply(): void;
}

/** From a failure to save the last good configuration to the next attempt. Milliseconds. */
const RETRY_MS = 10_000;

export const NEEDS_RESTART = "changes of section node take effect at the next start";

/** Throws if there is nothing at all that could be served. */
export function openConfiguration(options: ConfigurationOptions): Configuration {
  const { data, composer, log } = options;
  const passedLastGood = unpackLastGood(data);
  const read = createConfigReader(data.configFile, AS_SERVED, passedLastGood);
  const state = createUnreadState(data);
  let saveLastGood = createLastGoodSaver(options, null);
  let startRefusal: Fault | null = null;

  const readFirst = (): void => {
    if (state.readAt > 0) return;
    const readAt = Date.now();
    const chosen = chooseFirst(options, passedLastGood, read());
    Object.assign(state, createFirstState(options, chosen, readAt));
    startRefusal = chosen.refusal;
    // The configuration that takes the place of a refused file is on disk already.
    if (state.isRefused) saveLastGood = createLastGoodSaver(options, chosen.good);
  };
  // Large folders take seconds to read, and the saved table is to follow health meanwhile.
  const callerReadsLater = passedLastGood === null && options.servesSaved;
  if (!callerReadsLater) readFirst();

  const recorder = createTransitionRecorder(options);
  const wanted = (): DesiredState => composer.extend(state.loaded.state);
  const { desired, check } = createPeriods(wanted, () => apply());
  const apply = (): void => {
    if (state.isConfigured) options.onApply(state.loaded, saveLastGood.bind(null, state.loaded));
  };

  return {
    state,
    desired,
    apply,
    checkPeriods: check,
    refresh() {
      state.credentialFaults = readCredentials(state, wanted, log);
      apply();
    },
    placeOf: (path, part) => findPlaces(state.loaded, data.configFile)(path, part),
    readFirst,
    begin() {
      readFirst();
      // A zone of the API may need a key that the files do not, and the store is open only now.
      const lacksKey = state.credentialFaults.some(({ key }) => key === "SECRET_FILE_ABSENT");
      if (lacksKey) state.credentialFaults = listCredentialFaults(state.loaded, wanted);
      for (const fault of state.credentialFaults) logFault(log, fault);
      // A start is not refused for this, since a zone that was made private would stay public.
      for (const fault of findUndecidedCatalogs(state.loaded.state, data.configFile))
        logFault(log, fault);
      // The findings are logged here if the file was refused, or if no other thread has read all of
      // it and printed its warnings, as with large folders.
      const isUnreported = state.isRefused || passedLastGood === null;
      if (isUnreported) for (const fault of state.faults) log.warn(faultLine(fault));
      if (state.isRefused) recorder.refused(state, startRefusal);
      apply();
    },
    reload(isConfirmed, members) {
      state.readAt = Date.now();
      // The folders of a refused configuration are not watched, so they are listed in full (null).
      const next = read(state.isRefused ? null : members);
      state.isHeld = next.value !== null && holdForJoining(options, next.value);
      if (state.isHeld) return true;

      const inForce = { files: state.loaded.state, desired };
      const refusal =
        next.value &&
        findRefusal(options, inForce, { ...next.value, faults: next.faults }, isConfirmed);
      state.faults = refusal === null ? next.faults : [...next.faults, refusal];
      for (const fault of state.faults) log.warn(faultLine(fault));
      state.isRefused = next.value === null || refusal !== null;
      if (next.value === null || refusal !== null) {
        recorder.refused(state, refusal);
        return false;
      }

      state.unapplied = listChangesNeedingRestart(next.value.node, data.node);
      if (state.unapplied.length > 0) log.warn({ changed: state.unapplied }, NEEDS_RESTART);
      // `awaitsRevision` means that the cluster's shared part of the configuration is missing. If
      // it was removed from the disk while the server runs, it stays in force until the next
      // revision comes.
      if (next.value.awaitsRevision && state.loaded.revision !== undefined) return true;

      recorder.loaded(state, next.value);
      state.loaded = next.value;
      state.credentialFaults = readCredentials(state, wanted, log);
      state.isConfigured ||= !state.loaded.awaitsRevision;
      apply();
      return true;
    },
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

function readCredentials(
  { loaded, credentialFaults }: ConfigurationState,
  wanted: () => DesiredState,
  log: Log,
): readonly Fault[] {
  const known = new Set(credentialFaults.map(faultLine));
  const faults = listCredentialFaults(loaded, wanted);
  for (const fault of faults) if (!known.has(faultLine(fault))) logFault(log, fault);
  return faults;
}

function logFault(log: Log, fault: Fault): void {
  log[severityOf(fault) === "error" ? "error" : "warn"](faultLine(fault));
}

/**
 * Returns a function that saves a configuration as the last good one, for a later start while the
 * file has errors. It returns the serialized form, which a restart of this thread needs, or null if
 * this configuration was the last one saved. `onDisk` is one that counts as saved already.
 */
function createLastGoodSaver(
  { data, log }: ConfigurationOptions,
  onDisk: LastGood | null,
): (loaded: LastGood) => Packed | null {
  const pack = createPacker(data.configFile);
  const write = createLastGoodWriter(data.node.stateFolder);
  let last = onDisk;
  let retry: NodeJS.Timeout | undefined;

  const save = (pieces: Packed, isRetry: boolean): void => {
    clearTimeout(retry);
    try {
      write(pieces);
    } catch (error) {
      const reason = reasonOf(error);
      if (!isRetry) log.error({ reason }, "the last good configuration could not be saved");
      retry = setTimeout(() => save(pieces, true), RETRY_MS).unref();
    }
  };

  return (loaded) => {
    if (last === loaded) return null;
    last = loaded;
    const pieces = pack(loaded);
    save(pieces, false);
    return pieces;
  };
}

/**
 * A period is a scheduled time of a POP, pool or endpoint. `desired` applies those that are active
 * now. `check` calls `onChange` once one has begun or ended.
 */
function createPeriods(wanted: () => DesiredState, onChange: () => void) {
  // The UNIX time at which the next period begins or ends.
  let nextBoundaryAt = Number.POSITIVE_INFINITY;
  return {
    desired(): DesiredState {
      const applied = applyPeriods(wanted(), Date.now());
      // The earlier time stays, or a call just after the end of a period would make `check` miss that end.
      nextBoundaryAt = Math.min(nextBoundaryAt, applied.nextAt);
      return applied.state;
    },
    check(): void {
      if (Date.now() < nextBoundaryAt) return;
      nextBoundaryAt = Number.POSITIVE_INFINITY;
      onChange();
    },
  };
}
