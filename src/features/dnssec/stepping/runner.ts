// SPDX-License-Identifier: Apache-2.0
/** Gives the zones that are due their looks, many at a time, if this signer is the one that steps. */
import { reasonOf } from "../../../base/common/reason.ts";
import { sameValue } from "../../../base/common/same-value.ts";
import type { KeyPair } from "../../../runtime/keys/key-pair.ts";
import type { Rollover } from "../../../serving/sign/key-rollovers.ts";
import { isKeyState, type KeyState } from "../../../serving/sign/key-state.ts";
import type { KeyImport } from "../import/adopt.ts";
import { baseOf, type Confirmation, type Outcome, type Shared, submit } from "./context.ts";
import { advanceKeyState } from "./look.ts";
import { beyondServed } from "./new-keys.ts";
import {
  aborting,
  adopting,
  type Change,
  changeState,
  confirming,
  dismiss,
  forgetting,
  rolling,
} from "./requests.ts";
import { askFleet, type RosterEntry, readRoster, rosterChanges, stepperOf } from "./roster.ts";
import { createTools, type Tools } from "./tools.ts";

export interface Runner {
  /** Cheap; the work begins in a later turn. */
  run(): void;
  /** The rows of absent servers may have changed. */
  onRoster(): void;
  roll(apex: string, kind: Rollover): Promise<Outcome>;
  abort(apex: string): Promise<Outcome>;
  forget(apex: string, isForced: boolean): Promise<Outcome>;
  confirm(apex: string, confirmation: Confirmation): Promise<Outcome>;
  adopt(apex: string, state: KeyState, keys: readonly KeyPair[]): Promise<Outcome>;
  importKeys(apex: string, request: KeyImport): Promise<Outcome>;
  /** Unless the state has left `step`. If it fails, the next renewal makes the serials equal. */
  raiseSerial(apex: string, step: number): Promise<Outcome>;
  close(): void;
}

/** Looks under way. Their transactions share writes to disk. */
const RUNNING_MAX = 512;
/** Begun in one turn of the thread. */
const TURN_MAX = 32;
/** The cluster is asked so often while zones are due, and otherwise. Milliseconds. */
const FLEET_MS = { busy: 1000, idle: 30_000 } as const;
const RETRY_SECS = 2;
/** Longer than a cluster names an absent follower. */
const ROSTER_SECS_MIN = 2 * 86_400;

interface State {
  readonly t: Tools;
  readonly running: Map<string, Promise<unknown>>;
  isStepper: boolean;
  isRosterDue: boolean;
  /** By `host.now`. */
  fleetAt: number;
  isTurning: boolean;
  /** The last failure that was logged. */
  trouble: string;
}

export function createRunner(s: Shared): Runner {
  const t = createTools(s);
  const flags = { isStepper: false, isRosterDue: true, isTurning: false };
  const r: State = { t, running: new Map(), fleetAt: -FLEET_MS.idle, trouble: "", ...flags };
  const request = (apex: string, change: Change): Promise<Outcome> =>
    guarded(s, () => inTurn(r, apex, () => changeState(t, apex, change)));
  return {
    run: () => run(r),
    onRoster() {
      r.isRosterDue = true;
    },
    roll: (apex, kind) => request(apex, rolling(t, apex, kind)),
    abort: (apex) => request(apex, aborting(t, apex)),
    forget: (apex, isForced) => request(apex, forgetting(t, apex, isForced)),
    confirm: (apex, said) =>
      said.kind === "dismiss"
        ? guarded(s, () => dismiss(t, said.server))
        : request(apex, confirming(t, apex, said)),
    adopt: (apex, state, keys) => request(apex, adopting(t, apex, state, keys)),
    importKeys: async (apex, given) =>
      request(apex, (await import("../import/adopt.ts")).importing(t, apex, given)),
    raiseSerial: (apex, step) =>
      request(apex, async (state) =>
        state?.step === step ? beyondServed(t, apex, state) : (state ?? "it has no keys"),
      ),
    close: t.close,
  };
}

/** Why this server can change no key state now; "" if it can. */
function hindranceOf({ host, keyring, clock, book, isClosed }: Shared): string {
  if (isClosed) return "the server is stopping";
  if (!keyring.isSigner())
    return "this server has no keys: send the request to a server that signs";
  if (!clock.isTrusted()) return "the clock of this server has jumped, so key rollovers are paused";
  if (host.joining.isHolding()) return "this server is joining its cluster";
  return book.trouble()?.detail ?? host.store.trouble();
}

async function guarded(s: Shared, work: () => Promise<Outcome>): Promise<Outcome> {
  const reason = hindranceOf(s);
  if (reason !== "") return { kind: "unavailable", reason };
  return work().catch((error) => ({ kind: "unavailable", reason: reasonOf(error) }));
}

/** One piece of work at a time for a zone. */
function inTurn<T>(r: State, apex: string, work: () => Promise<T>): Promise<T> {
  const result = (r.running.get(apex) ?? Promise.resolve()).then(work);
  const end = (): void => {
    if (r.running.get(apex) === ended) r.running.delete(apex);
    run(r);
  };
  const ended: Promise<void> = result.then(end, end);
  r.running.set(apex, ended);
  return result;
}

function run(r: State): void {
  const { s } = r.t;
  const isFleetDue = s.host.data.node.cluster && s.host.now() - r.fleetAt >= FLEET_MS.idle;
  const hasWork = s.due.size > 0 || isFleetDue || r.isRosterDue;
  if (r.isTurning || !hasWork || hindranceOf(s) !== "") return;
  r.isTurning = true;
  setImmediate(async () => {
    const begun = await turn(r).catch((error) => failed(r, error));
    r.isTurning = false;
    if (begun === TURN_MAX) run(r);
  });
}

function failed(r: State, error: unknown): void {
  const reason = reasonOf(error);
  const { host, isClosed } = r.t.s;
  if (reason !== r.trouble && !isClosed)
    host.log.warn({ reason }, "the next step of the DNSSEC keys is postponed");
  r.trouble = reason;
}

/** Returns the number of looks that it has begun. */
async function turn(r: State): Promise<number> {
  const { s } = r.t;
  const isNew = await meetCluster(r);
  // Key files without a row are known only to the signer that has them.
  if (hindranceOf(s) !== "" || (!r.isStepper && !isNew)) return 0;
  let begun = 0;
  for (const apex of r.isStepper ? s.due : s.due.values().filter(s.isOrphan)) {
    if (begun === TURN_MAX || r.running.size >= RUNNING_MAX) break;
    if (r.running.has(apex)) continue;
    s.due.delete(apex);
    begun += 1;
    void inTurn(r, apex, () => lookAndPlan(r, apex));
  }
  return begun;
}

async function lookAndPlan(r: State, apex: string): Promise<void> {
  const { alarms } = r.t.s;
  const secs = await advanceKeyState(r.t, apex).catch((error) => failed(r, error) ?? RETRY_SECS);
  if (!Number.isFinite(secs)) return alarms.clear(apex);
  // Far alarms ring together, since each ringing visits all of them. The clock counts whole seconds.
  const unitMs = secs > 600 ? 60_000 : 1000;
  const nowMs = Date.now();
  const atMs = Math.max(secs, 1) * 1000 + nowMs;
  alarms.set(apex, (atMs - (atMs % unitMs) - nowMs) / 1000);
}

function takeRoster(t: Tools): void {
  const before = t.roster;
  t.roster = readRoster(t.s.host);
  const isNew = ([name, entry]: [string, RosterEntry]): boolean =>
    entry.isDismissed && !sameValue(entry, before.get(name));
  if (t.roster.entries().some(isNew)) for (const apex of t.awaited.keys()) t.s.due.add(apex);
}

/** Finds out whether this server steps, and notes the followers. False if the last result still counts. */
async function meetCluster(r: State): Promise<boolean> {
  const { t } = r;
  const { host, book, clock } = t.s;
  if (r.isRosterDue) takeRoster(t);
  r.isRosterDue = false;
  if (host.now() - r.fleetAt < FLEET_MS.busy) return false;
  [r.fleetAt, r.isStepper] = [host.now(), false];
  const base = baseOf(host);
  // The cluster's thread starts later than this one, and reports its own failures.
  const fleet = await askFleet(host).catch(() => undefined);
  if (fleet === undefined) return true;
  t.fleet = fleet;
  r.isStepper = t.fleet === null || stepperOf(t.fleet) === t.fleet.name;
  if (t.fleet === null || !r.isStepper) return true;
  let keptSecs = ROSTER_SECS_MIN;
  const hasAbsent = t.roster.values().some(({ absentSince }) => absentSince !== null);
  for (const state of hasAbsent ? book.states.values() : []) {
    if (isKeyState(state)) keptSecs = Math.max(keptSecs, state.staleUntil - state.since);
  }
  const writes = rosterChanges(t.roster, t.fleet, clock.nowSecs(), keptSecs);
  if (writes.length > 0) await submit(host, base, writes);
  return true;
}
