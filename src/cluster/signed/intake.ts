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
import { sameValue } from "../../base/common/same-value.ts";
import type { Supplier } from "../../reconciler/jobs/received-zones.ts";
import { createFetches } from "./fetches.ts";
import { refuseSteering, settleAwaited } from "./intake-awaited.ts";
import { type Goal, type IntakeOptions, type IntakeState, reaches, TIMES } from "./intake-state.ts";
import {
  describeTrouble,
  findFailure,
  findRowsTrouble,
  findTrouble,
  isGoalOver,
  judgeSource,
  logTrouble,
  noteFailure,
  notReceived,
} from "./intake-trouble.ts";
import { type Cursor, FIRST_CURSOR, type OfferPage } from "./messages.ts";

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
  if (!sameValue(page.after, after))
    throw new Error("the other server sent a different list of signed zones than was requested");
  return page;
}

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

  if (state.now() >= (state.basesAsked.get(apex) ?? 0)) {
    state.basesAsked.set(apex, state.now() + TIMES.failing);
    state.ask({ kind: "zone-basis", apex }).catch(() => {});
  }
  return null;
}
