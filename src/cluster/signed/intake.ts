// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the signed zones of a server without keys up to date: reads the offers of another server, has them
 * fetched (fetches.ts), and knows how far its zones have come.
 *
 * Invariants
 *   T1  A zone that the core has asked for counts as compiled when a server has offered it that had the
 *       revision and the store of that moment.
 *   T2  If that takes too long, or no server can be asked, the zone gets a fault, so that others need not wait.
 *       Steering that lacks its signatures is then refused, so that the server reports it.
 *   T3  A server that fails, lacks a key or stays behind this one is left for another. That happens ever more rarely,
 *       since all may be equally busy.
 *   T4  A zone without keys that such a server has not offered is unsigned there, and is compiled here.
 */
import { setTimeout as pause } from "node:timers/promises";
import { type Fault, fault } from "../../base/faults.ts";
import { listText } from "../../base/list-text.ts";
import { reasonOf } from "../../base/reason.ts";
import { sameValue } from "../../base/same-value.ts";
import type { Supplier } from "../../job-loop/received-zones.ts";
import { uncoveredZones } from "../../reconcile/signed-zones.ts";
import { NOT_ARRIVED } from "../../runtime-config/unserved-text.ts";
import { PIECES_FORMAT } from "../../table/zone-pieces.ts";
import type { Log } from "../../telemetry/log.ts";
import { createFetches, type Fetches, type FetchesOptions } from "./fetches.ts";
import { type Cursor, FIRST_CURSOR, type OfferPage, type Stamp } from "./messages.ts";

export interface Intake extends Supplier {
  /** All zones are as of the revision that this server has loaded. */
  isCurrent(): boolean;
  /** Why no new versions come; "" if they do. */
  trouble(): string;
  /** The same for operators, with the zones that are not served at all. */
  warning(): string;
  tick(): void;
  close(): void;
}

export interface IntakeOptions extends Omit<FetchesOptions, "isAwaited" | "onFailure" | "onDone"> {
  readonly log: Pick<Log, "info" | "warn">;
  /** For tests. */
  readonly pause?: (ms: number) => Promise<void>;
}

/** Milliseconds. */
const TIMES = {
  /** Before a question that has failed is asked again. */
  again: 300,
  /** A follower finds another server within this time. */
  failing: 5000,
  /** T2 */
  awaited: 10_000,
  /** To sign millions of records takes some tens of seconds. */
  behind: 60_000,
  /** T3 */
  turnMin: 10_000,
  turnMax: 300_000,
  /** Pages wait so long for the pieces of the one before, and then have all that has changed meanwhile. */
  fetching: 250,
};

interface State extends IntakeOptions {
  readonly pause: (ms: number) => Promise<void>;
  readonly fetches: Fetches;
  cursor: Cursor;
  /** T1 */
  readonly awaited: Map<string, Awaited>;
  /** What all zones should reach next. */
  goal: Goal;
  readonly failures: Map<"offers" | "pieces", Failure>;
  /** That of the server that is asked, and the revision that it had then. */
  itsTrouble: string;
  itsRevision: number;
  turn: { readonly at: number; readonly waitMs: number } | null;
  readonly basesAsked: Map<string, number>;
  /** T2: the zone by which the steering is refused. */
  refusal: { readonly apex: string; readonly fault: Fault } | null;
  logged: string;
  isClosed: boolean;
}

interface Failure {
  /** "" if the server answers again, but has sent nothing new yet. */
  reason: string;
  readonly since: number;
}

interface Goal extends Stamp {
  readonly since: number;
}

interface Awaited extends Goal {
  /** The core does not wait for a zone of the saved table, but it must be offered too. */
  readonly isSaved: boolean;
  reachedAt?: number;
  /** That of its fault; "" for none. */
  reason: string;
}

const reaches = (stamp: Stamp, goal: Stamp): boolean =>
  stamp.revision >= goal.revision && stamp.version >= goal.version;

export function createIntake(options: IntakeOptions): Intake {
  const { own, now } = options;
  const goalNow = (): Goal => ({ ...own(), since: now() });
  const fetches = createFetches({
    ...options,
    isAwaited: (apex) => s.awaited.get(apex)?.isSaved === false,
    onFailure: (error) => fail(s, "pieces", error),
    onDone(hasFailed) {
      if (!hasFailed) s.failures.delete("pieces");
      settleAwaited(s);
    },
  });
  const s: State = {
    pause: (ms) => pause(ms, undefined, { ref: false }),
    ...options,
    fetches,
    cursor: FIRST_CURSOR,
    awaited: new Map(),
    goal: goalNow(),
    failures: new Map(),
    itsTrouble: "",
    itsRevision: 0,
    turn: null,
    basesAsked: new Map(),
    refusal: null,
    logged: "",
    isClosed: false,
  };
  void readOffers(s);
  return {
    want(apex, isAwaited) {
      s.awaited.set(apex, { ...goalNow(), isSaved: !isAwaited, reason: "" });
      if (!fetches.want(apex)) s.cursor = FIRST_CURSOR;
    },
    lagOf(apex, version) {
      const trouble = troubleOfRows(s, apex);
      if (trouble !== "") return { reason: notReceived(trouble), isOfDisk: true };
      const { lag } = fetches.statusOf(apex);
      return lag !== undefined && fetches.stampOf(apex).version >= version ? { reason: lag } : null;
    },
    obstacleOf: (...question) => obstacleOf(s, ...question),
    isCurrent: () => fetches.stampOf().revision >= own().revision,
    trouble: () => troubleOf(s),
    warning: () => warningOf(s),
    tick() {
      fetches.tick();
      if (isGoalOver(s) || !reaches(own(), s.goal)) s.goal = goalNow();
      settleAwaited(s);
      refuseSteering(s);
      if (s.itsTrouble !== "" || behindMs(s) > TIMES.turnMin || lacksKey(s)) turn(s);
      else if (s.failures.size === 0 && behindMs(s) === 0 && now() > (s.turn?.at ?? 0))
        s.turn = null;
      logTrouble(s);
    },
    close() {
      s.isClosed = true;
      fetches.close();
    },
  };
}

async function readOffers(s: State): Promise<void> {
  while (!s.isClosed) {
    try {
      const { cursor } = s;
      const failure = s.failures.get("offers");
      // A question from one step before is answered at once, which shows that the failure is over.
      const after = failure?.reason ? { ...cursor, sequence: cursor.sequence - 1 } : cursor;
      const page = checked((await s.ask({ kind: "zone-offers", after })) as OfferPage, after);
      if (s.isClosed) return;
      // Otherwise all offers are wanted again.
      if (s.cursor === cursor) s.cursor = page.next;
      if (!sameValue(page.next, cursor)) s.failures.delete("offers");
      else if (failure !== undefined) failure.reason = "";
      s.itsTrouble = page.trouble;
      s.itsRevision = page.revision;
      const fetched = s.fetches.take(page);
      await Promise.race([fetched, s.pause(TIMES.fetching)]);
    } catch (error) {
      await fail(s, "offers", error);
    }
  }
}

function checked(page: OfferPage, after: Cursor): OfferPage {
  if (page.format > PIECES_FORMAT) throw new Error("they have a later format: upgrade this server");
  if (!sameValue(page.after, after))
    throw new Error("the other server sent a different list of signed zones than was requested");
  return page;
}

/** Resolves when it may be tried again. */
function fail(s: State, what: "offers" | "pieces", error: unknown): Promise<void> {
  const { since = s.now() } = s.failures.get(what) ?? {};
  s.failures.set(what, { reason: reasonOf(error), since });
  if (!s.isClosed && s.now() - since > TIMES.failing / 2) turn(s);
  return s.pause(TIMES.again);
}

/** T3 */
function turn(s: State): void {
  if (s.turn !== null && s.now() < s.turn.at) return;
  const waitMs = Math.min(s.turn === null ? TIMES.turnMin : 2 * s.turn.waitMs, TIMES.turnMax);
  s.turn = { at: s.now() + waitMs, waitMs };
  s.ask({ kind: "turn" }).catch(() => {});
}

/** T3. That signer renews the zone no more, but another one may have the key. */
function lacksKey({ loop }: State): boolean {
  const isOfKey = ({ key }: Fault): boolean => key.startsWith("DNSSEC_KEY_");
  return loop.core.signingFaults.values().some(isOfKey);
}

/** A large zone may take any time, as long as its pieces keep coming. */
function behindMs(s: State): number {
  const { goal, fetches, now } = s;
  return isGoalOver(s) ? 0 : now() - Math.max(goal.since, fetches.busyAt());
}

/** A later revision may be the repair, so it gets its own time. */
function isGoalOver({ goal, fetches, own }: State): boolean {
  return reaches(fetches.stampOf(), goal) || own().revision > goal.revision;
}

function failureOf(s: State): string {
  for (const { reason, since } of s.failures.values())
    if (reason !== "" && s.now() - since > TIMES.failing) return reason;
  return s.itsRevision >= s.own().revision ? s.itsTrouble : "";
}

function troubleOf(s: State): string {
  return failureOf(s) || (behindMs(s) > TIMES.behind ? s.fetches.obstacle() : "");
}

/** A signer that is late with a revision, as with one large zone, still sends the changes of the others. */
function troubleOfRows(s: State, apex: string): string {
  const isFollowed = !s.awaited.has(apex) && s.fetches.stampOf(apex).version >= s.goal.version;
  return isFollowed ? failureOf(s) : troubleOf(s);
}

const notReceived = (reason: string): string => `signed zones are not received: ${reason}`;

const NAMED_MAX = 5;

function warningOf(s: State): string {
  const trouble = troubleOf(s);
  if (trouble === "") return "";
  const { core, received } = s.loop;
  const unserved = core.zones.unsettled
    .values()
    .filter(({ zone, inForce }) => !inForce && received.has(zone.apex))
    .map(({ zone }) => zone.apex)
    .toArray();
  const named = unserved.length === 0 ? "" : ` (not served: ${listText(unserved, NAMED_MAX)})`;
  return `${notReceived(trouble)}${named}`;
}

function logTrouble(s: State): void {
  const trouble = troubleOf(s);
  if (trouble !== "" && s.logged === "") s.log.warn(notReceived(trouble));
  else if (trouble === "" && s.logged !== "") s.log.info("signed zones are received again");
  s.logged = trouble;
}

/** T1, T2 */
function settleAwaited(s: State): void {
  const { awaited, fetches, loop } = s;
  if (awaited.size === 0) return;
  const trouble = troubleOf(s);
  const own = s.own();
  for (const [apex, goal] of awaited) {
    const { faults } = fetches.statusOf(apex);
    // The cluster was set up anew if this server has gone back.
    const isReached = reaches(fetches.stampOf(apex), reaches(own, goal) ? goal : own);
    const isDone = isReached && fetches.isOffered(apex);
    if (
      !loop.received.has(apex) ||
      (isDone && (goal.isSaved || loop.received.settle(apex, faults)))
    ) {
      awaited.delete(apex);
      continue;
    }
    if (isReached) goal.reachedAt ??= s.now();
    // T4. Before the first revision every stamp is reached, also that of no server at all.
    const isWithheld = isReached && !isDone && Math.min(goal.revision, own.revision) > 0;
    if (isWithheld && trouble === "" && s.specOf(apex) === null && !loop.received.isSigned(apex))
      loop.received.markUnsigned(apex);
    if (goal.reason !== "" && goal.reason !== NOT_ARRIVED) continue;
    const reason = faultOf(goal, trouble, s.now());
    if (reason === "" || reason === goal.reason) continue;
    goal.reason = reason;
    const detail = `zone ${apex}: ${reason}`;
    loop.received.settle(apex, [fault("DNSSEC_NOT_RECEIVED", NOWHERE, detail)]);
  }
}

function faultOf({ isSaved, since, reachedAt }: Awaited, trouble: string, now: number): string {
  if (isSaved) return now - (reachedAt ?? now) > TIMES.behind ? "no server has signed it" : "";
  return trouble || (now - since > TIMES.awaited ? NOT_ARRIVED : "");
}

/** T2. One zone is enough, and its next offer replaces the fault. */
function refuseSteering(s: State): void {
  const { core, received } = s.loop;
  const trouble = troubleOf(s);
  if (s.refusal !== null) {
    const { apex, fault } = s.refusal;
    const stands = core.signingFaults.get(apex) === fault;
    if (stands && trouble !== "") return;
    if (stands) received.put(apex, null, {});
    s.refusal = null;
  }
  if (trouble === "" || !s.loop.serving.hasNewSteering() || core.refusal.length > 0) return;
  const apex = uncoveredZones(core).find(received.has);
  if (apex === undefined) return;
  const detail = `${apex} is not signed for the new pools and policies: ${trouble}`;
  s.refusal = { apex, fault: fault("DNSSEC_NOT_RECEIVED", NOWHERE, detail) };
  received.put(apex, null, { signingFault: s.refusal.fault });
}

const NOWHERE = { file: "", line: 0, column: 0 } as const;

/** A change that is prepared against the file of an earlier revision would bring that file back. */
function obstacleOf(
  s: State,
  apex: string,
  hasBasis: boolean,
  isSameFile: () => boolean,
): string | null {
  if (failureOf(s) !== "") return notReceived(failureOf(s));
  // The stamp rises only when all zones of a revision are signed.
  const hasFile =
    hasBasis && (s.fetches.stampOf(apex).revision >= s.own().revision || isSameFile());
  const trouble = hasFile ? troubleOfRows(s, apex) : troubleOf(s);
  if (trouble !== "") return notReceived(trouble);
  if (hasBasis) {
    s.basesAsked.delete(apex);
    return hasFile ? "" : null;
  }
  if (s.now() >= (s.basesAsked.get(apex) ?? 0)) {
    s.basesAsked.set(apex, s.now() + TIMES.failing);
    s.ask({ kind: "zone-basis", apex }).catch(() => {});
  }
  return null;
}
