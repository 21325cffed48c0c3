// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the signed zones of a server without keys up to date. It reads the offers of another server, the source,
 * has the zones fetched (fetches.ts), and tracks how current they are.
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
import { uncoveredZones } from "../../reconciler/core/signed-zones.ts";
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
  /** T2: a zone that the core waits for gets a fault after this time. */
  awaited: 10_000,
  /** A source that lags is reported after this time. Signing millions of records takes tens of seconds. */
  behind: 60_000,
  /** T3: the shortest and the longest pause between switches. */
  switchMin: 10_000,
  switchMax: 300_000,
  /** The next page of offers waits this long for the downloads of the last, so that it gathers more changes. */
  fetching: 250,
};

interface State extends IntakeOptions {
  readonly pause: (ms: number) => Promise<void>;
  readonly fetches: Fetches;
  cursor: Cursor;
  /** T1: the zones that the core has asked for, by apex. */
  readonly awaited: Map<string, Awaited>;
  /** The stamp that all zones should reach next. */
  goal: Goal;
  readonly failures: Map<"offers" | "pieces", Failure>;
  /** The trouble that the source has reported of itself, and the revision that it had then. */
  sourceTrouble: string;
  sourceRevision: number;
  /** T3: the earliest time of the next switch to another source, and the pause that has led to it. */
  nextSwitch: { readonly at: number; readonly waitMs: number } | null;
  /** By apex: the earliest time at which the basis of the zone is requested again. */
  readonly basesAsked: Map<string, number>;
  /** T2: the zone whose fault makes the core refuse the new steering. */
  refusal: { readonly apex: string; readonly fault: Fault } | null;
  loggedTrouble: string;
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
  /** When the source first reached the stamp of this goal. */
  reachedAt?: number;
  /** The reason of the fault that the zone has got; "" for none. */
  reason: string;
  /** That reason names a cause, and does not only say that the zone is late. */
  hasCause: boolean;
}

const reaches = (stamp: Stamp, goal: Stamp): boolean =>
  stamp.revision >= goal.revision && stamp.version >= goal.version;

export function createIntake(options: IntakeOptions): Intake {
  const { own, now } = options;
  const createGoal = (): Goal => ({ ...own(), since: now() });
  const fetches = createFetches({
    ...options,
    isAwaited: (apex) => s.awaited.get(apex)?.isSaved === false,
    onFailure: (error) => noteFailure(s, "pieces", error),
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

  void readOffers(s);
  return {
    want(apex, isAwaited) {
      s.awaited.set(apex, { ...createGoal(), isSaved: !isAwaited, reason: "", hasCause: false });
      if (!fetches.want(apex)) s.cursor = FIRST_CURSOR;
    },
    lagOf(apex, version) {
      const trouble = findRowsTrouble(s, apex);
      if (trouble !== "") return { reason: notReceived(trouble), isOfDisk: true };
      const { lag } = fetches.statusOf(apex);
      return lag !== undefined && fetches.stampOf(apex).version >= version ? { reason: lag } : null;
    },
    obstacleOf: (...question) => findChangeObstacle(s, ...question),
    isCurrent: () => fetches.stampOf().revision >= own().revision,
    trouble: () => findTrouble(s),
    warning: () => describeTrouble(s),
    tick() {
      fetches.tick();
      if (isGoalOver(s) || !reaches(own(), s.goal)) s.goal = createGoal();
      settleAwaited(s);
      refuseSteering(s);
      judgeSource(s);
      logTrouble(s);
    },
    close() {
      s.isClosed = true;
      fetches.close();
    },
  };
}

/** Reads pages of offers until the intake is closed. The source holds each request until it has news. */
async function readOffers(s: State): Promise<void> {
  while (!s.isClosed) {
    try {
      const { cursor } = s;
      const failure = s.failures.get("offers");
      // After a failure, ask from one step earlier. That is answered at once, and shows that the failure is over.
      const after = failure?.reason ? { ...cursor, sequence: cursor.sequence - 1 } : cursor;
      const page = checkPage((await s.ask({ kind: "zone-offers", after })) as OfferPage, after);
      if (s.isClosed) return;

      // `want` may have reset the cursor meanwhile, to get all offers again.
      if (s.cursor === cursor) s.cursor = page.next;
      if (!sameValue(page.next, cursor)) s.failures.delete("offers");
      else if (failure !== undefined) failure.reason = "";

      s.sourceTrouble = page.trouble;
      s.sourceRevision = page.revision;

      const fetched = s.fetches.take(page);
      await Promise.race([fetched, s.pause(TIMES.fetching)]);
    } catch (error) {
      await noteFailure(s, "offers", error);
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
function noteFailure(s: State, what: "offers" | "pieces", error: unknown): Promise<void> {
  const { since = s.now() } = s.failures.get(what) ?? {};
  s.failures.set(what, { reason: reasonOf(error), since });
  if (!s.isClosed && s.now() - since > TIMES.failing / 2) switchSource(s);
  return s.pause(TIMES.again);
}

/** T3. Leaves a source that does not deliver. A healthy source resets the pause between switches. */
function judgeSource(s: State): void {
  if (s.sourceTrouble !== "" || behindMs(s) > TIMES.switchMin || lacksKey(s)) {
    switchSource(s);
    return;
  }

  const isHealthy = s.failures.size === 0 && behindMs(s) === 0;
  if (isHealthy && s.now() > (s.nextSwitch?.at ?? 0)) s.nextSwitch = null;
}

/** T3. Asks the cluster thread for another source, unless the last switch was too recent. */
function switchSource(s: State): void {
  if (s.nextSwitch !== null && s.now() < s.nextSwitch.at) return;

  const waitMs = Math.min(
    s.nextSwitch === null ? TIMES.switchMin : 2 * s.nextSwitch.waitMs,
    TIMES.switchMax,
  );
  s.nextSwitch = { at: s.now() + waitMs, waitMs };
  s.ask({ kind: "turn" }).catch(() => {});
}

/** T3. A signer without the key cannot renew the zone, but another signer may have the key. */
function lacksKey({ loop }: State): boolean {
  const isKeyFault = ({ key }: Fault): boolean => key.startsWith("DNSSEC_KEY_");
  return loop.core.signingFaults.values().some(isKeyFault);
}

/** The time without progress towards the goal. A large zone may take any time while its pieces keep coming. */
function behindMs(s: State): number {
  const { goal, fetches, now } = s;
  return isGoalOver(s) ? 0 : now() - Math.max(goal.since, fetches.busyAt());
}

/** A goal also ends with a later revision. That may repair the cause of the delay, so it gets its own time. */
function isGoalOver({ goal, fetches, own }: State): boolean {
  return reaches(fetches.stampOf(), goal) || own().revision > goal.revision;
}

/** A lasting failure of requests, or else the trouble of a source that has our revision; "" for neither. */
function findFailure(s: State): string {
  for (const { reason, since } of s.failures.values())
    if (reason !== "" && s.now() - since > TIMES.failing) return reason;
  return s.sourceRevision >= s.own().revision ? s.sourceTrouble : "";
}

/** As `findFailure`, but a source that stays behind for too long counts too. */
function findTrouble(s: State): string {
  return findFailure(s) || (behindMs(s) > TIMES.behind ? s.fetches.obstacle() : "");
}

/** Why the changed records of one zone do not arrive. A signer that is late with one large zone still sends the others. */
function findRowsTrouble(s: State, apex: string): string {
  const isFollowed = !s.awaited.has(apex) && s.fetches.stampOf(apex).version >= s.goal.version;
  return isFollowed ? findFailure(s) : findTrouble(s);
}

const notReceived = (reason: string): string => `signed zones are not received: ${reason}`;

const NAMED_MAX = 5;

function describeTrouble(s: State): string {
  const trouble = findTrouble(s);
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
  const trouble = findTrouble(s);
  if (trouble !== "" && s.loggedTrouble === "") s.log.warn(notReceived(trouble));
  else if (trouble === "" && s.loggedTrouble !== "") s.log.info("signed zones are received again");
  s.loggedTrouble = trouble;
}

/** T1, T2, T4: ends the wait for each zone that has arrived, is unsigned, or has taken too long. */
function settleAwaited(s: State): void {
  const { awaited, fetches, loop } = s;
  if (awaited.size === 0) return;

  const trouble = findTrouble(s);
  const own = s.own();
  for (const [apex, goal] of awaited) {
    const { faults } = fetches.statusOf(apex);
    // If this server's own stamp has fallen below the goal, the cluster was set up anew, and the goal is void.
    const target = reaches(own, goal) ? goal : own;
    const isReached = reaches(fetches.stampOf(apex), target);
    const hasArrived = isReached && fetches.isOffered(apex);

    // T1
    const isOver =
      !loop.received.has(apex) ||
      (hasArrived && (goal.isSaved || loop.received.settle(apex, faults)));
    if (isOver) {
      awaited.delete(apex);
      continue;
    }
    if (isReached) goal.reachedAt ??= s.now();

    // T4. Before the first revision every stamp is reached, even without a source, and that proves nothing.
    const hasRevision = Math.min(goal.revision, own.revision) > 0;
    const isNotOffered = isReached && !hasArrived && hasRevision && trouble === "";
    if (isNotOffered && s.specOf(apex) === null && !loop.received.isSigned(apex))
      loop.received.markUnsigned(apex);

    // T2. The first specific reason stays. Only the general one, NOT_ARRIVED, may be replaced.
    if (goal.hasCause) continue;
    const reason = findFaultReason(goal, trouble, s.now());
    if (reason === "" || reason === goal.reason) continue;

    goal.reason = reason;
    goal.hasCause = goal.isSaved || trouble !== "";
    const missing = fault("DNSSEC_NOT_RECEIVED", NOWHERE, `zone ${apex}: ${reason}`);
    loop.received.settle(apex, [goal.hasCause ? missing : { ...missing, isLate: true }]);
  }
}

/** T2. "" while the zone may still wait. */
function findFaultReason(
  { isSaved, since, reachedAt }: Awaited,
  trouble: string,
  now: number,
): string {
  if (isSaved) return now - (reachedAt ?? now) > TIMES.behind ? "no server has signed it" : "";
  return trouble || (now - since > TIMES.awaited ? NOT_ARRIVED : "");
}

/** T2. Refuses new steering by a fault on one zone that lacks its signatures. Its next offer replaces the fault. */
function refuseSteering(s: State): void {
  const { core, received } = s.loop;
  const trouble = findTrouble(s);

  if (s.refusal !== null) {
    const { apex, fault } = s.refusal;
    const isStillSet = core.signingFaults.get(apex) === fault;
    if (isStillSet && trouble !== "") return;
    if (isStillSet) received.put(apex, null, {});
    s.refusal = null;
  }

  const isRefused = core.steeringRefusal.length > 0;
  if (trouble === "" || !s.loop.serving.hasNewSteering() || isRefused) return;
  const apex = uncoveredZones(core).find(received.has);
  if (apex === undefined) return;

  const detail = `${apex} is not signed for the new pools and policies: ${trouble}`;
  s.refusal = { apex, fault: fault("DNSSEC_NOT_RECEIVED", NOWHERE, detail) };
  received.put(apex, null, { signingFault: s.refusal.fault });
}

const NOWHERE = { file: "", line: 0, column: 0 } as const;

/**
 * Why no change of the zone can be prepared: "" if one can, null if the caller must wait. A change that is prepared
 * against the file of an earlier revision would bring that file back, so it waits for the present one.
 */
function findChangeObstacle(
  s: State,
  apex: string,
  hasBasis: boolean,
  isSameFile: () => boolean,
): string | null {
  if (findFailure(s) !== "") return notReceived(findFailure(s));

  // The stamp rises only when all zones of a revision are signed.
  const hasFile =
    hasBasis && (s.fetches.stampOf(apex).revision >= s.own().revision || isSameFile());
  const trouble = hasFile ? findRowsTrouble(s, apex) : findTrouble(s);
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
