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
 * - It removes most of the zones, and no operator has requested the reload. A truncated file looks the same.
 * - A server of a cluster has lost its revisions. It serves what it has until it gets a revision again.
 */

import { resolve } from "node:path";
import { errorsOf, type Fault, fault, severityOf } from "../../base/common/faults.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { awaitCollection } from "../../base/system/budget/admission.ts";
import { estimateZones } from "../../base/system/budget/estimates.ts";
import { explainShortage, lacksMemory } from "../../base/system/budget/room.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { TransitionRing } from "../../runtime/telemetry/transitions.ts";
import type { ControlData, LastGood, Packed } from "../../runtime/threads/messages.ts";
import { checkSignatureBudget, computeSignatureBudget } from "../../serving/sign/budget.ts";
import type { Loaded } from "../../state/config/load.ts";
import { signingOf } from "../../state/config/node/section.ts";
import type { NodeConfig } from "../../state/config/node.ts";
import { NOTHING_DESIRED } from "../../steering/planning/state.ts";
import { applyPeriods } from "../../steering/resource/periods.ts";
import { type PlaceOf, placeNowhere } from "../../steering/resource/place.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import { refuseRemoval } from "../core/removals.ts";
import type { Composer } from "../desired/compose.ts";
import type { Joining } from "../desired/joining.ts";
import { estimateSteering, explainSteeringShortage } from "../desired/steering-budget.ts";
import { faultLine, faultText } from "../desired/unserved-text.ts";
import { listCredentialFaults } from "./certificates.ts";
import { AS_SERVED, createConfigReader } from "./config-reader.ts";
import type { Members } from "./folder-events.ts";
import { createLastGoodWriter, createPacker, openLastGood, readLastGood } from "./last-good.ts";

export interface ConfigurationState {
  /** The configuration in force. Without a good one, this is an empty stand-in while the saved table is served. */
  readonly loaded: LastGood;
  /**
   * False until there is a configuration to apply. Meanwhile the saved table, if any, serves as it
   * is.
   */
  readonly isConfigured: boolean;
  /** The errors and warnings of the last configuration that was read. */
  readonly faults: readonly Fault[];
  /** The faults of the certificates and secrets that the configuration in force names, at their last reading. */
  readonly credentialFaults: readonly Fault[];
  /** The last configuration that was read is not in force. */
  readonly isRefused: boolean;
  /** The last configuration that was read waits until this server has joined its cluster. */
  readonly isHeld: boolean;
  /** Keys of section `node` that wait for the next start. */
  readonly unapplied: readonly string[];
  /** When the last reading began, in milliseconds of UNIX time; 0 before the first. */
  readonly readAt: number;
}

export interface Configuration {
  readonly state: ConfigurationState;
  /**
   * The configuration with all that the API, catalogs and lookups add, and with the active periods
   * applied. A POP, pool or endpoint counts as drained outside its scheduled period.
   */
  desired(): DesiredState;
  /** Finds the file and line of a path in the configuration in force. */
  readonly placeOf: PlaceOf;
  /** Reads the file, unless that was done when it was opened. */
  readFirst(): void;
  /** Applies what was read first, if that was good. */
  begin(): void;
  /**
   * Reads the file and applies it. Returns false if it was refused, and true also if it only waits
   * for the cluster. `asked` is true if an operator has requested the reload. `members` are the
   * files of zone folders that may have changed; without them the folders are listed.
   */
  reload(asked: boolean, members?: Members): boolean;
  /** Reads certificates and secrets of the configuration in force again, and not its file. */
  refresh(): void;
  /** Applies the configuration again if one of its periods has begun or ended. Called at each tick. */
  checkPeriods(): void;
  /** Applies the configuration in force again, because the store, a catalog or a lookup has changed. */
  apply(): void;
}

export interface ConfigurationOptions {
  readonly data: Pick<ControlData, "configFile" | "lastGood" | "node">;
  /** `extend` adds to the files what comes from the API, catalogs and lookups. */
  readonly composer: Pick<Composer, "extend">;
  readonly log: Log;
  readonly transitions: Pick<TransitionRing, "record">;
  /** A saved table is served: a start without any good configuration is possible. */
  readonly servesSaved: boolean;
  /** `holds` is true while a configuration must wait for this server to join its cluster. */
  readonly joining?: Pick<Joining, "holds">;
  /**
   * Brings `loaded` into force. `keep` saves it, and returns it packed for a restart of this thread, or null if
   * it is unchanged.
   */
  readonly onApply: (loaded: LastGood, keep: () => Packed | null) => void;
}

/** The two endings of the log line about a refused configuration. */
const LAST_GOOD = "the last good one stays in use";
const SAVED = "there is no last good one, so only the saved table is served";

/** From a failure to save the last good configuration to the next attempt. Milliseconds. */
const RETRY_MS = 10_000;

export const NEEDS_RESTART = "changes of section node take effect at the next start";

/** Throws if there is nothing at all that could be served. */
export function openConfiguration(options: ConfigurationOptions): Configuration {
  const { data, composer, log } = options;
  // The last good configuration that the main thread has passed, if any.
  const passedLastGood = unpackLastGood(data);
  // AS_SERVED has the options with which a server, unlike a command, loads its configuration.
  const read = createConfigReader(data.configFile, AS_SERVED, passedLastGood);
  const state = createUnreadState(data);
  let saveLastGood = createLastGoodSaver(options, null);
  /** Why the first reading was refused although it has no error: it removes most zones, or is too large. */
  let startRefusal: Fault | null = null;

  const readFirst = (): void => {
    if (state.readAt > 0) return;
    const readAt = Date.now();
    const chosen = chooseFirst(options, passedLastGood, read());
    Object.assign(state, createFirstState(options, chosen, readAt));
    startRefusal = chosen.unasked;
    // The configuration that takes the place of a refused file is on disk already.
    if (state.isRefused) saveLastGood = createLastGoodSaver(options, chosen.good);
  };
  // The file is read now, unless there is no last good configuration and a saved table serves. Then
  // the caller reads it later: large folders take seconds, and the saved table is to follow health
  // meanwhile.
  if (passedLastGood !== null || !options.servesSaved) readFirst();

  const recorder = createTransitionRecorder(options);
  // `wanted` is the configuration with what the API, catalogs and lookups add. `desired` also has
  // the active periods applied.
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
      // The findings are logged here if the file was refused, or if no other thread has read all of
      // it and printed its warnings, as with large folders.
      const isUnreported = state.isRefused || passedLastGood === null;
      if (isUnreported) for (const fault of state.faults) log.warn(faultLine(fault));
      if (state.isRefused) recorder.refused(state, startRefusal);
      apply();
    },
    reload(asked, members) {
      state.readAt = Date.now();
      // The folders of a refused configuration are not watched, so they are listed in full (null).
      const next = read(state.isRefused ? null : members);
      state.isHeld = next.value !== null && awaitsJoining(options, next.value);
      if (state.isHeld) return true;

      // `next.value` is null if the file has errors. `refusal` is the reason to refuse a file
      // without any.
      const refusal = next.value && findRefusal(options, desired, next.value, asked);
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

/**
 * Returns the fault for which a configuration without errors is refused, or null. The checks
 * include what catalogs and the API add to it. In this order: it removes most zones unasked, its
 * plans or its new zones do not fit into memory, or its steered answers need too many signatures.
 */
function findRefusal(
  { composer, data }: ConfigurationOptions,
  desired: () => DesiredState,
  next: LastGood,
  asked: boolean,
): Fault | null {
  const [before, after] = [desired(), composer.extend(next.state)];
  // The members of catalogs count too: removing a catalog removes them, and their saved data.
  const removal = asked ? null : refuseRemoval(before, after, data.configFile);
  const refusal =
    removal ??
    refuseSteeringGrowth(before, after, data.configFile) ??
    refuseZoneGrowth(before, after, data.configFile);
  // If nothing was added to the files, their own check has covered the signature budget.
  if (refusal !== null || after === next.state) return refusal;

  const placeOf = findPlaces(next, data.configFile);
  const [excess = null] = checkSignatureBudget(after, signingOf(next.node).variantsMax, placeOf);
  if (excess === null) return null;

  // A server that is over the budget already must accept a change that makes it no worse.
  return computeSignatureBudget(after).signatures > computeSignatureBudget(before).signatures
    ? excess
    : null;
}

/** A reload cannot wait for memory. If it was refused for that, this repeats it once after a collection. */
export async function reloadAfterShortage(
  { state, reload }: Pick<Configuration, "state" | "reload">,
  asked: boolean,
): Promise<boolean> {
  if (!state.faults.some(lacksMemory)) return false;
  await awaitCollection();
  return reload(asked);
}

/** Returns a fault if the server lacks the memory for the plans of `after`. */
function refuseSteeringGrowth(
  before: DesiredState,
  after: DesiredState,
  file: string,
): Fault | null {
  const shortage = explainSteeringShortage(before, after);
  if (shortage === null) return null;
  return fault("MEMORY_SHORT", { file, line: 0, column: 0 }, `to plan its policies, ${shortage}`);
}

/**
 * Returns a fault if the server lacks the memory for the number of new zones. Each zone's records
 * are estimated when it is built.
 */
function refuseZoneGrowth(before: DesiredState, after: DesiredState, file: string): Fault | null {
  const shortage = explainShortage(estimateZones(after.zones.length - before.zones.length));
  if (shortage === null) return null;
  return fault("MEMORY_SHORT", { file, line: 0, column: 0 }, `to serve its new zones, ${shortage}`);
}

/**
 * At a start, refuses steering that does not fit into memory, if the last good configuration needs
 * less. Returns the fault and that configuration, or null if the steering is accepted.
 */
function refuseSteeringAtStart(options: ConfigurationOptions, { state }: LastGood) {
  const { data, servesSaved } = options;
  const refusal = servesSaved
    ? refuseSteeringGrowth(NOTHING_DESIRED, state, data.configFile)
    : null;
  const last = refusal && readSaved(options);
  return last && estimateSteering(last.state).total < estimateSteering(state).total
    ? { refusal, last }
    : null;
}

/** The state before the first reading, with an empty stand-in for the configuration. */
function createUnreadState({ node, configFile }: ConfigurationOptions["data"]): {
  -readonly [K in keyof ConfigurationState]: ConfigurationState[K];
} {
  return {
    loaded: { node, state: NOTHING_DESIRED, digest: "", files: [resolve(configFile)], folders: [] },
    isConfigured: false,
    faults: [],
    credentialFaults: [],
    isRefused: false,
    isHeld: false,
    unapplied: [],
    readAt: 0,
  };
}

/** The state after the first reading. `chooseFirst` explains the second argument. */
function createFirstState(
  options: ConfigurationOptions,
  { good, first, unasked }: ReturnType<typeof chooseFirst>,
  readAt: number,
): ConfigurationState {
  const loaded = good ?? createUnreadState(options.data).loaded;
  const isHeld = good !== null && awaitsJoining(options, good);
  // A server that waits for its cluster's revision goes on serving the saved table as it is.
  const keepsSavedTable = options.servesSaved && Boolean(good?.awaitsRevision);

  return {
    loaded,
    isConfigured: good !== null && !isHeld && !keepsSavedTable,
    faults: unasked ? [...first.faults, unasked] : first.faults,
    credentialFaults: listCredentialFaults(loaded),
    isRefused: first.value === null || unasked !== null,
    isHeld,
    unapplied: [],
    readAt,
  };
}

/**
 * Whether the configuration must wait until this server has merged its store with the cluster's.
 * Despite its name, the call also begins that wait if one is needed. `holds` is told whether the
 * configuration is a revision of the cluster.
 */
const awaitsJoining = ({ joining }: ConfigurationOptions, { revision }: LastGood): boolean =>
  joining?.holds(revision !== undefined) ?? false;

/**
 * Chooses the configuration of a start: the file if it is good, else the last good one. In the
 * result, `first` is the reading of the file, and `good` the configuration to use, or null if only
 * the saved table can serve. `unasked` is the fault that refuses a file without errors: it removes
 * most zones, or is too large for the memory. Throws if there is nothing to serve.
 */
function chooseFirst(
  options: ConfigurationOptions,
  passedLastGood: LastGood | null,
  first: ReturnType<ReturnType<typeof createConfigReader>>,
) {
  const { data, servesSaved } = options;
  const tooLarge = first.value && refuseSteeringAtStart(options, first.value);
  if (tooLarge) return { good: tooLarge.last, first, unasked: tooLarge.refusal };

  // After a restart of this thread alone, no operator has asked for the present file, so it may not
  // remove most zones.
  const unasked =
    first.value &&
    passedLastGood &&
    refuseRemoval(passedLastGood.state, first.value.state, data.configFile);

  // The main thread does not read large folders, so it may have passed no last good configuration.
  const isRefused = first.value === null || unasked !== null;
  const good = isRefused ? (passedLastGood ?? readSaved(options)) : first.value;
  if (good === null && !servesSaved) throw new Error(first.faults.map(faultLine).join("\n"));
  return { good, first, unasked };
}

/** Returns the present faults of certificates and secrets, and logs the new ones. */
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

function readSaved({ data, log }: ConfigurationOptions): LastGood | null {
  return readLastGood(data.node.stateFolder, data.configFile, (problem) => log.error(problem));
}

/** The main thread passes the configuration either as an object, or as serialized pieces. */
function unpackLastGood({ lastGood, configFile }: ConfigurationOptions["data"]): LastGood | null {
  return Array.isArray(lastGood) ? openLastGood(Buffer.concat(lastGood), configFile) : lastGood;
}

/** A last good configuration that was saved has no line numbers, so its places name only the file. */
function findPlaces(loaded: LastGood & Partial<Pick<Loaded, "placeOf">>, file: string): PlaceOf {
  return loaded.placeOf ?? placeNowhere(file);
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

/** Records the transitions of the configuration: a change, a refusal, and the end of a refusal. */
function createTransitionRecorder({ log, transitions }: ConfigurationOptions) {
  /** The reason of the current refusal, if any. */
  let refusal: string | null = null;
  const record = (from: string, to: string, reason: string): void => {
    const about = { kind: "server", subject: "configuration" } as const;
    transitions.record({ atMs: Date.now(), ...about, from, to, reason });
  };
  return {
    loaded({ isConfigured, loaded: before }: ConfigurationState, next: LastGood): void {
      const isChanged = next.digest !== before.digest;
      const cause =
        next.revision === undefined ? "its files have changed" : `revision ${next.revision}`;
      // The end of a refusal is always recorded, and otherwise only a change of a configuration in
      // force.
      if (refusal !== null)
        record(
          "refused",
          "loaded",
          isChanged ? cause : "the refused edit was taken back, so the files are those in force",
        );
      else if (isConfigured && isChanged) record("changed", "loaded", cause);
      refusal = null;
    },
    /** `cause`: why a configuration without an error was refused. */
    refused({ isConfigured, faults }: ConfigurationState, cause: Fault | null): void {
      log.error(`the configuration was refused; ${isConfigured ? LAST_GOOD : SAVED}`);
      const reason = cause?.detail ?? summariseErrors(faults);
      if (reason !== refusal) record("changed", "refused", reason);
      refusal = reason;
    },
  };
}

/**
 * Names the first error by its place and key. Its detail is left out, because it may quote the
 * file, and transitions are saved and exported.
 */
function summariseErrors(faults: readonly Fault[]): string {
  const [first, ...more] = errorsOf(faults);
  if (first === undefined) return "";
  const text = faultText({ ...first, detail: first.key });
  return more.length === 0 ? text : `${text}, and ${more.length} more`;
}

/** The fields of `NodeConfig` that have another name in the file. */
const NODE_KEYS: Readonly<Record<string, string>> = {
  stateFolder: "state",
  strategiesFolder: "strategies",
  commandsFolder: "commands",
  logLevel: "log.level",
};

/** The fields of section node that take effect with a reload. */
const AT_ONCE: ReadonlySet<keyof NodeConfig> = new Set([
  "edns",
  "requireForce",
  "overload",
  "signing",
  "location",
  "apiAccess",
  "webhooks",
  "databases",
  "resolvers",
]);

/**
 * Lists the changed options of section node that need a restart, such as `node.listen`. An API port of 0 means
 * any free port, so it does not differ from the port that `running` has got.
 */
export function listChangesNeedingRestart(
  next: NodeConfig,
  running: NodeConfig,
): readonly string[] {
  const port = next.api?.port === 0 ? running.api?.port : next.api?.port;
  const wanted: NodeConfig = { ...next, api: next.api && { ...next.api, port: port ?? 0 } };
  // An optional key may be in the running configuration only.
  return (Object.keys({ ...wanted, ...running }) as (keyof NodeConfig)[])
    .filter(
      (key) => !AT_ONCE.has(key) && JSON.stringify(wanted[key]) !== JSON.stringify(running[key]),
    )
    .map((key) => `node.${NODE_KEYS[key] ?? key}`);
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
