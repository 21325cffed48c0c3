// SPDX-License-Identifier: Apache-2.0
/**
 * Schedules the work on the DNSSEC keys of all zones. One signer of a cluster, the "stepper", takes
 * the automatic steps of rollovers. If that is this one, it runs the checks (look.ts) of the zones
 * that are due, many at a time. Every signer runs operators' requests (requests.ts). Each zone has
 * one piece of work at a time. The roster (roster.ts) records in the store the followers, which may
 * serve old signatures while they are absent, and the dismissals: the operator's statements that a
 * server is gone.
 */
import { reasonOf } from "../../../base/common/reason.ts";
import { sameValue } from "../../../base/common/same-value.ts";
import type { KeyPair } from "../../../runtime/keys/key-pair.ts";
import type { Rollover } from "../../../serving/sign/key-rollovers.ts";
import { isKeyState, type KeyState } from "../../../serving/sign/key-state.ts";
import type { KeyImport } from "../import/adopt.ts";
import {
  type Confirmation,
  type Outcome,
  readChangeBase,
  type Shared,
  submitKeyWrites,
} from "./context.ts";
import { advanceKeyState } from "./look.ts";
import { raiseAboveServed } from "./new-keys.ts";
import { maintainDelegations } from "./own-ns.ts";
import {
  type Change,
  changeKeyState,
  createAbortChange,
  createAdoptChange,
  createConfirmChange,
  createForgetChange,
  createRollChange,
  dismissServer,
} from "./requests.ts";
import {
  askFleet,
  chooseStepper,
  planRosterWrites,
  type RosterEntry,
  readRoster,
} from "./roster.ts";
import { createTools, type Tools } from "./tools.ts";

export interface Runner {
  /**
   * Starts the checks that are due. The call is cheap; the work begins in a later turn of the event
   * loop.
   */
  run(): void;
  /** The rows of absent servers may have changed. */
  onRoster(): void;
  roll(apex: string, kind: Rollover): Promise<Outcome>;
  abort(apex: string): Promise<Outcome>;
  forget(apex: string, isForced: boolean): Promise<Outcome>;
  confirm(apex: string, confirmation: Confirmation): Promise<Outcome>;
  adopt(apex: string, state: KeyState, keys: readonly KeyPair[]): Promise<Outcome>;
  importKeys(apex: string, request: KeyImport): Promise<Outcome>;
  /**
   * Stores a serial above the served one. It does nothing if the key state is no longer at `step`.
   * A failure does no lasting harm, because the next renewal of signatures makes the serials equal.
   */
  raiseSerial(apex: string, step: number): Promise<Outcome>;
  close(): void;
}

/** The most checks under way. Their transactions share writes to disk. */
const RUNNING_MAX = 512;
/** The most checks that begin in one turn of the event loop. */
const TURN_MAX = 32;
/**
 * How often the cluster is asked for its servers, while zones are due and otherwise. Milliseconds.
 */
const FLEET_MS = { busy: 1000, idle: 30_000 } as const;
const RETRY_SECS = 2;
/**
 * The least time that the roster keeps an absent follower. It is longer than the cluster itself
 * lists one.
 */
const ROSTER_SECS_MIN = 2 * 86_400;

interface RunnerState {
  readonly tools: Tools;
  /** By apex: a promise that resolves when the zone's last queued work has ended. */
  readonly running: Map<string, Promise<unknown>>;
  isStepper: boolean;
  isRosterDue: boolean;
  /** When the cluster was last asked for its servers (the "fleet"), by `host.now`. */
  fleetAt: number;
  /** A batch of checks is scheduled or being started. */
  isTurning: boolean;
  /** The last failure that was logged. */
  trouble: string;
}

export function createRunner(shared: Shared): Runner {
  const tools = createTools(shared);
  const flags = { isStepper: false, isRosterDue: true, isTurning: false };
  const runner: RunnerState = {
    tools,
    running: new Map(),
    fleetAt: -FLEET_MS.idle,
    trouble: "",
    ...flags,
  };

  const request = (apex: string, change: Change): Promise<Outcome> =>
    runIfAble(shared, () => queueForZone(runner, apex, () => changeKeyState(tools, apex, change)));

  return {
    run: () => scheduleChecks(runner),
    onRoster() {
      runner.isRosterDue = true;
    },
    roll: (apex, kind) => request(apex, createRollChange(tools, apex, kind)),
    abort: (apex) => request(apex, createAbortChange(tools, apex)),
    forget: (apex, isForced) => request(apex, createForgetChange(tools, apex, isForced)),
    confirm: (apex, confirmation) =>
      confirmation.kind === "dismiss"
        ? runIfAble(shared, () => dismissServer(tools, confirmation.server))
        : request(apex, createConfirmChange(tools, apex, confirmation)),
    adopt: (apex, state, keys) => request(apex, createAdoptChange(tools, apex, state, keys)),
    importKeys: async (apex, keyImport) =>
      request(
        apex,
        (await import("../import/adopt.ts")).createImportChange(tools, apex, keyImport),
      ),
    raiseSerial: (apex, step) =>
      request(apex, async (state) =>
        state?.step === step ? raiseAboveServed(tools, apex, state) : (state ?? "it has no keys"),
      ),
    close: tools.close,
  };
}

/** Returns why this server cannot change a key state now, or "". */
function findHindrance({ host, keyring, clock, book, isClosed }: Shared): string {
  if (isClosed) return "the server is stopping";
  if (!keyring.isSigner())
    return "this server has no keys: send the request to a server that signs";
  if (!clock.isTrusted()) return "the clock of this server has jumped, so key rollovers are paused";
  if (host.joining.isHolding()) return "this server is joining its cluster";
  return book.trouble()?.detail ?? host.store.trouble();
}

async function runIfAble(shared: Shared, work: () => Promise<Outcome>): Promise<Outcome> {
  const reason = findHindrance(shared);
  if (reason !== "") return { kind: "unavailable", reason };
  return work().catch((error) => ({ kind: "unavailable", reason: reasonOf(error) }));
}

function queueForZone<T>(runner: RunnerState, apex: string, work: () => Promise<T>): Promise<T> {
  const result = (runner.running.get(apex) ?? Promise.resolve()).then(work);
  // Forget the zone unless more work was queued behind this one. A free place may let another check
  // begin.
  const end = (): void => {
    if (runner.running.get(apex) === ended) runner.running.delete(apex);
    scheduleChecks(runner);
  };
  const ended: Promise<void> = result.then(end, end);
  runner.running.set(apex, ended);
  return result;
}

function scheduleChecks(runner: RunnerState): void {
  const { shared } = runner.tools;
  const isFleetDue =
    shared.host.data.node.cluster && shared.host.now() - runner.fleetAt >= FLEET_MS.idle;
  const hasWork = shared.due.size > 0 || isFleetDue || runner.isRosterDue;
  if (runner.isTurning || !hasWork || findHindrance(shared) !== "") return;

  runner.isTurning = true;
  setImmediate(async () => {
    const begun = await startChecks(runner).catch((error) => logFailure(runner, error));
    runner.isTurning = false;
    // A full batch suggests that more zones are due.
    if (begun === TURN_MAX) scheduleChecks(runner);
  });
}

function logFailure(runner: RunnerState, error: unknown): void {
  const reason = reasonOf(error);
  const { host, isClosed } = runner.tools.shared;
  if (reason !== runner.trouble && !isClosed)
    host.log.warn({ reason }, "the next step of the DNSSEC keys is postponed");
  runner.trouble = reason;
}

async function startChecks(runner: RunnerState): Promise<number> {
  const { shared } = runner.tools;
  const wasRefreshed = await refreshClusterView(runner);
  // A signer that is not the stepper still checks its orphans, once after each refresh. An orphan
  // is a zone with key files but no row in the store, which only the signer with those files knows
  // of.
  if (findHindrance(shared) !== "" || (!runner.isStepper && !wasRefreshed)) return 0;

  let begun = 0;
  for (const apex of runner.isStepper ? shared.due : shared.due.values().filter(shared.isOrphan)) {
    if (begun === TURN_MAX || runner.running.size >= RUNNING_MAX) break;
    if (runner.running.has(apex)) continue;
    shared.due.delete(apex);
    begun += 1;
    void queueForZone(runner, apex, () => checkAndSetAlarm(runner, apex));
  }
  return begun;
}

/** Checks a zone, and sets the timer ("alarm") that makes it due again. */
async function checkAndSetAlarm(runner: RunnerState, apex: string): Promise<void> {
  const { shared } = runner.tools;
  const { alarms } = shared;
  // `logFailure` returns nothing, so a failure gives `RETRY_SECS`.
  const retry = (error: unknown): number => logFailure(runner, error) ?? RETRY_SECS;
  const secs = Math.min(
    await maintainDelegations(shared, apex).catch(retry),
    await advanceKeyState(runner.tools, apex).catch(retry),
  );
  if (!Number.isFinite(secs)) return alarms.clear(apex);
  // Alarms more than ten minutes away are rounded down to minutes so that they fire together, since
  // each firing visits all alarms. Others are rounded to seconds, which the clock counts.
  const unitMs = secs > 600 ? 60_000 : 1000;

  const nowMs = Date.now();
  const atMs = Math.max(secs, 1) * 1000 + nowMs;
  alarms.set(apex, (atMs - (atMs % unitMs) - nowMs) / 1000);
}

/**
 * Reads the roster again. After a new dismissal, all zones that wait for servers are checked again.
 */
function reloadRoster(tools: Tools): void {
  const before = tools.roster;
  tools.roster = readRoster(tools.shared.host);
  const isNewDismissal = ([name, entry]: [string, RosterEntry]): boolean =>
    entry.isDismissed && !sameValue(entry, before.get(name));
  if (tools.roster.entries().some(isNewDismissal))
    for (const apex of tools.awaited.keys()) tools.shared.due.add(apex);
}

/**
 * Asks the cluster whether this server makes the steps, and if so updates the roster. Returns false
 * if the last answer is still fresh.
 */
async function refreshClusterView(runner: RunnerState): Promise<boolean> {
  const { tools } = runner;
  const { host, book, clock } = tools.shared;
  if (runner.isRosterDue) reloadRoster(tools);
  runner.isRosterDue = false;
  if (host.now() - runner.fleetAt < FLEET_MS.busy) return false;

  [runner.fleetAt, runner.isStepper] = [host.now(), false];
  const base = readChangeBase(host);
  // A failure gives undefined, and is not logged: the cluster's thread starts later than this one,
  // and reports its own failures.
  const fleet = await askFleet(host).catch(() => undefined);
  if (fleet === undefined) return true;
  tools.fleet = fleet;

  runner.isStepper = tools.fleet === null || chooseStepper(tools.fleet) === tools.fleet.name;
  if (tools.fleet === null || !runner.isStepper) return true;

  // The roster keeps an absent server for as long as signatures of a phase that it missed can be
  // valid (`staleUntil`).
  let keptSecs = ROSTER_SECS_MIN;
  const hasAbsent = tools.roster.values().some(({ absentSince }) => absentSince !== null);
  for (const state of hasAbsent ? book.states.values() : []) {
    if (isKeyState(state)) keptSecs = Math.max(keptSecs, state.staleUntil - state.since);
  }
  const writes = planRosterWrites(tools.roster, tools.fleet, clock.nowSecs(), keptSecs);
  if (writes.length > 0) await submitKeyWrites(host, base, writes);
  return true;
}
