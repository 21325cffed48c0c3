// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the signed zones of a server without private keys up to date. It reads the offers of
 * another server, the source, passes them to fetches.ts for download, and tracks how current the
 * zones are. "The core" is the reconciler's, which decides which zones this server needs. Three
 * words describe problems. A *failure* is a request that fails, or a problem that the source
 * reports of itself. A *trouble* is a lasting failure, or a source that stays behind. A *fault* is
 * what a single zone gets as a result.
 *
 * Progress is measured in stamps: a revision and a version of the store. Example: this server loads revision 8 while
 * its store has version 120, and the core asks for example.org. That zone is settled when the source has offered it
 * with at least revision 8 and version 120.
 *
 * Invariants
 *   T1  A zone that the core has asked for counts as compiled when a source has offered it with at least the
 *       stamp that this server had at that moment.
 *   T2  If that takes too long, or no source can be asked, the zone gets a fault, so that other zones need not wait.
 *       Steering that lacks its signatures is then refused, so that the server reports it.
 *   T3  This server switches to another source if its source fails, lacks a key or stays behind. The pauses between
 *       switches double, since all sources may be equally busy.
 *   T4  A zone without keys that an up-to-date source has not offered is unsigned there, and is compiled here.
 */
import { setTimeout as pause } from "node:timers/promises";
import { type Fault, fault } from "../../base/common/faults.ts";
import { listText } from "../../base/common/list-text.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { listUncoveredZones } from "../../reconciler/core/signed-zones.ts";
import { NOT_ARRIVED } from "../../reconciler/desired/unserved-text.ts";
import type { Supplier } from "../../reconciler/jobs/received-zones.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import { PIECES_FORMAT } from "../../serving/table/zone-pieces.ts";
import { createFetches, type Fetches, type FetchesOptions } from "./fetches.ts";
import { type Cursor, FIRST_CURSOR, type OfferPage, type Stamp } from "./messages.ts";

export interface Intake extends Supplier {
  /** True if all received zones are from the revision that this server has loaded, or a later one. */
  isCurrent(): boolean;
  /** Why no new versions come; "" if they do. */
  trouble(): string;
  /** `trouble` as a warning for operators, which also names the zones that are not served at all. */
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
  /** The pause before a failed request is repeated. */
  again: 300,
  /** A failure is reported after this time. A follower finds another server sooner. */
  failing: 5000,
  /** A zone that the core waits for gets a fault after this time (T2). */
  awaited: 10_000,
  /** A source that lags is reported after this time. Signing millions of records takes tens of seconds. */
  behind: 60_000,
  /** The shortest and the longest pause between switches of the source (T3). */
  switchMin: 10_000,
  switchMax: 300_000,
  /** The next page of offers waits this long for the downloads of the last, so that it gathers more changes. */
  fetching: 250,
};

interface IntakeState extends IntakeOptions {
  readonly pause: (ms: number) => Promise<void>;
  readonly fetches: Fetches;
  /** The position in the source's list of changes, after which offers are requested. */
  cursor: Cursor;
  /** The zones that the core has asked for, by apex (T1). */
  readonly awaited: Map<string, Awaited>;
  /** The stamp that all zones should reach next. */
  goal: Goal;
  /** The current failure of each of the two kinds of request. */
  readonly failures: Map<"offers" | "pieces", Failure>;
  /** The trouble that the source has reported of itself, and the revision that it had then. */
  sourceTrouble: string;
  sourceRevision: number;
  /** The earliest time of the next switch to another source, and the pause before it (T3). */
  nextSwitch: { readonly at: number; readonly waitMs: number } | null;
  /**
   * By apex: the earliest time at which the basis of the zone is requested again. The basis is the
   * data against which changes of the zone are prepared.
   */
  readonly basesAsked: Map<string, number>;
  /** The zone whose fault makes the core refuse the new steering (T2). */
  refusal: { readonly apex: string; readonly fault: Fault } | null;
  /** The trouble at the last tick, so that only its start and its end are logged. */
  loggedTrouble: string;
  /** Set by `close`. It ends the loop of `readOffers`. */
  isClosed: boolean;
}

interface Failure {
  /** "" if the server answers again, but has sent nothing new yet. */
  reason: string;
  readonly since: number;
}

/** A stamp to reach, and when it was set. */
interface Goal extends Stamp {
  readonly since: number;
}

interface Awaited extends Goal {
  /**
   * True for a zone of the table that was saved by the last run. The core does not wait for it, but
   * it must be offered too.
   */
  readonly isSaved: boolean;
  /** When the source first reached the stamp of this goal. */
  reachedAt?: number;
  /** The reason of the fault that the zone was given; "" for none. */
  reason: string;
  /** True if that reason names a cause, instead of only stating that the zone is late. */
  hasCause: boolean;
}

const reaches = (stamp: Stamp, goal: Stamp): boolean =>
  stamp.revision >= goal.revision && stamp.version >= goal.version;

export function createIntake(options: IntakeOptions): Intake {
  const { own, now } = options;
  const createGoal = (): Goal => ({ ...own(), since: now() });
  const fetches = createFetches({
    ...options,
    isAwaited: (apex) => state.awaited.get(apex)?.isSaved === false,
    onFailure: (error) => noteFailure(state, "pieces", error),
    onDone(hasFailed) {
      if (!hasFailed) state.failures.delete("pieces");
      settleAwaited(state);
    },
  });

  const state: IntakeState = {
    pause: (ms) => pause(ms, undefined, { ref: false }),
    ...options,
    fetches,
    cursor: FIRST_CURSOR,
    awaited: new Map(),
    goal: createGoal(),
    failures: new Map(),
    sourceTrouble: "",
    sourceRevision: 0,
    nextSwitch: null,
    basesAsked: new Map(),
    refusal: null,
    loggedTrouble: "",
    isClosed: false,
  };

  void readOffers(state);
  return {
    /** `isAwaited` is false for a zone of the saved table, which is served meanwhile. */
    want(apex, isAwaited) {
      state.awaited.set(apex, {
        ...createGoal(),
        isSaved: !isAwaited,
        reason: "",
        hasCause: false,
      });
      // The zone was dropped after its offer, so all offers are requested again.
      if (!fetches.want(apex)) state.cursor = FIRST_CURSOR;
    },
    /**
     * Returns why the zone's changes up to `version` are not served; null if they are, or are only
     * late.
     */
    lagOf(apex, version) {
      const trouble = findRowsTrouble(state, apex);
      // `isOfDisk` puts the blame on this server rather than on the change.
      if (trouble !== "") return { reason: notReceived(trouble), isOfDisk: true };
      const { lag } = fetches.statusOf(apex);
      return lag !== undefined && fetches.stampOf(apex).version >= version ? { reason: lag } : null;
    },
    obstacleOf: (...question) => findChangeObstacle(state, ...question),
    isCurrent: () => fetches.stampOf().revision >= own().revision,
    trouble: () => findTrouble(state),
    warning: () => describeTrouble(state),
    tick() {
      fetches.tick();
      // Set a new goal if the last one is over, or if this server's own stamp has gone back, as
      // after a rebuild of the cluster.
      if (isGoalOver(state) || !reaches(own(), state.goal)) state.goal = createGoal();
      settleAwaited(state);
      refuseSteering(state);
      judgeSource(state);
      logTrouble(state);
    },
    close() {
      state.isClosed = true;
      fetches.close();
    },
  };
}

/** Reads pages of offers until the intake is closed. The source holds each request until it has news. */
async function readOffers(state: IntakeState): Promise<void> {
  while (!state.isClosed) {
    try {
      const { cursor } = state;
      const failure = state.failures.get("offers");
      // After a failure, ask from one step earlier. That is answered at once, and shows that the failure is over.
      const after = failure?.reason ? { ...cursor, sequence: cursor.sequence - 1 } : cursor;
      const page = checkPage((await state.ask({ kind: "zone-offers", after })) as OfferPage, after);
      if (state.isClosed) return;

      // `want` may have reset the cursor meanwhile, to get all offers again.
      if (state.cursor === cursor) state.cursor = page.next;
      // Only a page with news ends a failure. One without keeps its start time, in case the source
      // fails again.
      if (!sameValue(page.next, cursor)) state.failures.delete("offers");
      else if (failure !== undefined) failure.reason = "";

      state.sourceTrouble = page.trouble;
      state.sourceRevision = page.revision;

      const fetched = state.fetches.take(page);
      await Promise.race([fetched, state.pause(TIMES.fetching)]);
    } catch (error) {
      await noteFailure(state, "offers", error);
    }
  }
}

function checkPage(page: OfferPage, after: Cursor): OfferPage {
  if (page.format > PIECES_FORMAT) throw new Error("they have a later format: upgrade this server");
  if (!sameValue(page.after, after))
    throw new Error("the other server sent a different list of signed zones than was requested");
  return page;
}

/** Resolves when the request may be repeated. */
function noteFailure(
  state: IntakeState,
  request: "offers" | "pieces",
  error: unknown,
): Promise<void> {
  const { since = state.now() } = state.failures.get(request) ?? {};
  state.failures.set(request, { reason: reasonOf(error), since });
  // The source is left after half the time at which the failure would be reported.
  if (!state.isClosed && state.now() - since > TIMES.failing / 2) switchSource(state);
  return state.pause(TIMES.again);
}

/**
 * Leaves a source that does not deliver (T3). A healthy source resets the pause between switches.
 */
function judgeSource(state: IntakeState): void {
  // The source does not deliver if it reports a trouble, has made no progress for long, or lacks a
  // key.
  if (state.sourceTrouble !== "" || behindMs(state) > TIMES.switchMin || lacksKey(state)) {
    switchSource(state);
    return;
  }

  const isHealthy = state.failures.size === 0 && behindMs(state) === 0;
  if (isHealthy && state.now() > (state.nextSwitch?.at ?? 0)) state.nextSwitch = null;
}

/** Asks the cluster thread for another source, unless the last switch was too recent (T3). */
function switchSource(state: IntakeState): void {
  if (state.nextSwitch !== null && state.now() < state.nextSwitch.at) return;

  const waitMs = Math.min(
    state.nextSwitch === null ? TIMES.switchMin : 2 * state.nextSwitch.waitMs,
    TIMES.switchMax,
  );
  state.nextSwitch = { at: state.now() + waitMs, waitMs };
  // "turn" asks for the next source.
  state.ask({ kind: "turn" }).catch(() => {});
}

/** A signer without the key cannot renew the zone, but another signer may have the key (T3). */
function lacksKey({ loop }: IntakeState): boolean {
  const isKeyFault = ({ key }: Fault): boolean => key.startsWith("DNSSEC_KEY_");
  return loop.core.signingFaults.values().some(isKeyFault);
}

/** The time without progress towards the goal. A large zone may take any time while its pieces keep coming. */
function behindMs(state: IntakeState): number {
  const { goal, fetches, now } = state;
  return isGoalOver(state) ? 0 : now() - Math.max(goal.since, fetches.busyAt());
}

/** A goal also ends with a later revision. That may repair the cause of the delay, so it gets its own time. */
function isGoalOver({ goal, fetches, own }: IntakeState): boolean {
  return reaches(fetches.stampOf(), goal) || own().revision > goal.revision;
}

/** A lasting failure of requests, or else the trouble of a source that has our revision; "" for neither. */
function findFailure(state: IntakeState): string {
  for (const { reason, since } of state.failures.values())
    if (reason !== "" && state.now() - since > TIMES.failing) return reason;
  return state.sourceRevision >= state.own().revision ? state.sourceTrouble : "";
}

/** As `findFailure`, but a source that stays behind for too long counts too. */
function findTrouble(state: IntakeState): string {
  return findFailure(state) || (behindMs(state) > TIMES.behind ? state.fetches.obstacle() : "");
}

/** Why the changed records of one zone do not arrive. A signer that is late with one large zone still sends the others. */
function findRowsTrouble(state: IntakeState, apex: string): string {
  const isUpToDate =
    !state.awaited.has(apex) && state.fetches.stampOf(apex).version >= state.goal.version;
  return isUpToDate ? findFailure(state) : findTrouble(state);
}

const notReceived = (reason: string): string => `signed zones are not received: ${reason}`;

/** The most zones that a warning names. */
const NAMED_MAX = 5;

function describeTrouble(state: IntakeState): string {
  const trouble = findTrouble(state);
  if (trouble === "") return "";

  const { core, received } = state.loop;
  const unserved = core.zones.unsettled
    .values()
    .filter(({ zone, inForce }) => !inForce && received.has(zone.apex))
    .map(({ zone }) => zone.apex)
    .toArray();
  const named = unserved.length === 0 ? "" : ` (not served: ${listText(unserved, NAMED_MAX)})`;
  return `${notReceived(trouble)}${named}`;
}

function logTrouble(state: IntakeState): void {
  const trouble = findTrouble(state);
  if (trouble !== "" && state.loggedTrouble === "") state.log.warn(notReceived(trouble));
  else if (trouble === "" && state.loggedTrouble !== "")
    state.log.info("signed zones are received again");
  state.loggedTrouble = trouble;
}

/**
 * Ends the wait for each zone that has arrived (T1), has taken too long (T2), or is unsigned (T4).
 */
function settleAwaited(state: IntakeState): void {
  const { awaited, fetches, loop } = state;
  if (awaited.size === 0) return;

  const trouble = findTrouble(state);
  const ownStamp = state.own();
  for (const [apex, goal] of awaited) {
    const { faults } = fetches.statusOf(apex);
    // If this server's own stamp has fallen below the goal, the cluster was set up anew, and the goal is void.
    const target = reaches(ownStamp, goal) ? goal : ownStamp;
    const isReached = reaches(fetches.stampOf(apex), target);
    const hasArrived = isReached && fetches.isOffered(apex);

    // The wait is over if the zone is no longer wanted, or has arrived with the stamp of its goal
    // (T1). For a zone that the core waits for, `settle` reports the result to the loop; if it
    // returns false, the wait goes on.
    const isOver =
      !loop.received.has(apex) ||
      (hasArrived && (goal.isSaved || loop.received.settle(apex, faults)));
    if (isOver) {
      awaited.delete(apex);
      continue;
    }
    if (isReached) goal.reachedAt ??= state.now();

    // A zone that the source has not offered is unsigned (T4). Before the first revision every
    // stamp is reached, even without a source, and that proves nothing.
    const hasRevision = Math.min(goal.revision, ownStamp.revision) > 0;
    const isNotOffered = isReached && !hasArrived && hasRevision && trouble === "";
    // `specOf` is null if the store has no keys for the zone.
    if (isNotOffered && state.specOf(apex) === null && !loop.received.isSigned(apex))
      loop.received.markUnsigned(apex);

    faultIfOverdue(state, apex, goal, trouble);
  }
}

/**
 * Gives the zone a fault if it is overdue (T2). Once a fault names a cause, it stays. Only the
 * general reason NOT_ARRIVED, which is marked `isLate`, may be replaced.
 */
function faultIfOverdue(state: IntakeState, apex: string, goal: Awaited, trouble: string): void {
  if (goal.hasCause) return;
  const reason = findFaultReason(goal, trouble, state.now());
  if (reason === "" || reason === goal.reason) return;

  goal.reason = reason;
  goal.hasCause = goal.isSaved || trouble !== "";
  const missing = fault("DNSSEC_NOT_RECEIVED", NOWHERE, `zone ${apex}: ${reason}`);
  state.loop.received.settle(apex, [goal.hasCause ? missing : { ...missing, isLate: true }]);
}

/** Returns why an awaited zone gets a fault (T2); "" while it may still wait. */
function findFaultReason(
  { isSaved, since, reachedAt }: Awaited,
  trouble: string,
  now: number,
): string {
  // A saved zone is still served, so its time runs only from when the source has reached the goal
  // without offering it.
  if (isSaved) return now - (reachedAt ?? now) > TIMES.behind ? "no server has signed it" : "";
  return trouble || (now - since > TIMES.awaited ? NOT_ARRIVED : "");
}

/**
 * Makes the core refuse new steering whose signatures do not arrive (T2). The core does so if any
 * zone that lacks them has a signing fault, so one such zone is given one. `received.put` with null
 * sets a zone's status and leaves its data alone. The zone's next offer replaces the fault.
 */
function refuseSteering(state: IntakeState): void {
  const { core, received } = state.loop;
  const trouble = findTrouble(state);

  // An earlier refusal stays while the trouble lasts. Afterwards it is withdrawn, unless an offer
  // has replaced it.
  if (state.refusal !== null) {
    const { apex, fault } = state.refusal;
    const isStillSet = core.signingFaults.get(apex) === fault;
    if (isStillSet && trouble !== "") return;
    if (isStillSet) received.put(apex, null, {});
    state.refusal = null;
  }

  // A new refusal needs a trouble, and new steering that is waiting and not refused already.
  const isRefused = core.steeringRefusal.length > 0;
  if (trouble === "" || !state.loop.serving.hasNewSteering() || isRefused) return;
  const apex = listUncoveredZones(core).find(received.has);
  if (apex === undefined) return;

  const detail = `${apex} is not signed for the new pools and policies: ${trouble}`;
  state.refusal = { apex, fault: fault("DNSSEC_NOT_RECEIVED", NOWHERE, detail) };
  received.put(apex, null, { signingFault: state.refusal.fault });
}

const NOWHERE = { file: "", line: 0, column: 0 } as const;

/**
 * Returns why no change of the zone can be prepared: "" if one can, null if the caller must wait. A
 * change that is prepared against the zone file of an earlier revision would bring that file back,
 * so it waits for the current one. `hasBasis`: an offer has brought the data against which changes
 * are prepared; if not, it is requested. `isSameFile`: the zone file of that basis is still the
 * current one.
 */
function findChangeObstacle(
  state: IntakeState,
  apex: string,
  hasBasis: boolean,
  isSameFile: () => boolean,
): string | null {
  if (findFailure(state) !== "") return notReceived(findFailure(state));

  // The basis has the current zone file if the zone has reached this server's revision. Its stamp
  // rises only when all zones of a revision are signed, so an unchanged file counts too.
  const hasCurrentFile =
    hasBasis && (state.fetches.stampOf(apex).revision >= state.own().revision || isSameFile());
  const trouble = hasCurrentFile ? findRowsTrouble(state, apex) : findTrouble(state);
  if (trouble !== "") return notReceived(trouble);

  if (hasBasis) {
    state.basesAsked.delete(apex);
    return hasCurrentFile ? "" : null;
  }

  // Requests the basis, at most once in `TIMES.failing`.
  if (state.now() >= (state.basesAsked.get(apex) ?? 0)) {
    state.basesAsked.set(apex, state.now() + TIMES.failing);
    state.ask({ kind: "zone-basis", apex }).catch(() => {});
  }
  return null;
}
