// SPDX-License-Identifier: Apache-2.0
/**
 * The service behind `azimuth drain` and `azimuth force`. A forced state (draining, down or up)
 * overrides the probes for a subject: a POP, a pool, an endpoint, or this server's anycast routes.
 * The service checks each order (orders.ts), applies it, saves it to disk, and ends states when
 * they expire.
 *
 * A state expires at a UNIX time, which survives a restart. But the system clock can be set, and
 * "for two hours" means two hours. So each tick compares it with the monotonic clock. If they have
 * diverged, the clock was set, and all expiry times are shifted. A suspended machine looks the
 * same, so its states last longer. While the server is stopped, UNIX time counts.
 *
 * Invariants
 *   D1  A command takes effect at once, and is saved before it is confirmed. If the disk refuses
 *       it, it stays in effect, since traffic must be controllable with a full disk too. The reply
 *       reports it, and saving is tried again.
 *   D2  Without `force`, no command takes away the last endpoint in service from any clients, nor
 *       the last one that still serves them for lack of a better one.
 */

import { reasonOf } from "../../base/common/reason.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { listForcedStatuses } from "../../reconciler/service-host/forced-statuses.ts";
import { defineService, type Host, type Service } from "../../reconciler/service-host/service.ts";
import type { ControlData, ControlReport } from "../../runtime/threads/messages.ts";
import type { ForcedReply, ForcedStatus } from "../../state/documents/documents.ts";
import { FORCED_FILE_NAME, readForced, writeForced } from "../../state/files/forced-file.ts";
import { logReadProblem } from "../../state/files/state-file.ts";
import type { ForcedState } from "../../steering/health/verdict.ts";
import { expireForced, resumeForced, shiftForced } from "../../steering/planning/forced.ts";
import type { ForcedRequest } from "../../steering/planning/forced-order.ts";
import { previewForced } from "../../steering/planning/preview.ts";
import { completeDryRun } from "./dry-run.ts";
import type { States } from "./order-warnings.ts";
import {
  type ForcedPlan,
  type ForcedServiceOptions,
  orderResume,
  planOrder,
  type Refused,
  refuseLastEndpoint,
} from "./orders.ts";
import { warnOfSecondaries } from "./secondaries.ts";
import { listForcedSymptoms } from "./symptoms.ts";

export interface ForcedService {
  /** Ends expired states, adjusts to a change of the system clock, and retries a failed save. */
  tick(): void;
  /** Carries out a request on this server, or refuses it. */
  order(change: ForcedRequest): ForcedReply;
  /**
   * Computes what `order` would do, without doing it. `complete` may add states that will also
   * apply afterwards.
   */
  plan(change: ForcedRequest, complete?: (states: States) => States): ForcedPlan | Refused;
  /**
   * Checks that a change leaves the clients an endpoint (D2) on another server, whose states differ
   * from ours. Null if it does.
   */
  guard(subject: string, before: States, after: States, server: string): Refused | null;
  /** Applies and saves this list of states. `why` is recorded as the reason for those that end. */
  replace(states: readonly ForcedState[], why: string): void;
  /** False while the disk refuses the states. */
  isSaved(): boolean;
}

/**
 * If the two clocks diverge by this much, the system clock counts as having been set. Milliseconds.
 */
const CLOCK_STEP_MS = 2000;
/** Time between attempts to save. Milliseconds. */
const RETRY_MS = 10_000;

type Force = (request: ForcedRequest) => ForcedReply | Promise<ForcedReply>;

export interface DrainService extends Service {
  /** The states of this server alone. */
  readonly local: ForcedService;
  /** The states that commands and the configuration force. */
  forced(): readonly ForcedStatus[];
  /** Forces a state or ends it; a refused request changes nothing. */
  readonly force: Force;
  /**
   * Routes all later calls of `force` to this function. A cluster uses it to apply a request to all
   * its servers.
   */
  delegate(force: Force): void;
}

export const service = defineService("drain", (host): DrainService => {
  const { data, loop, post } = host;
  const local = createRestartableService(
    { ...host, hasAnycast: Boolean(data.node.anycast) },
    data.forced,
    (report) => {
      post(report);
      // States also change without a command that waits for the save: they expire, or arrive late.
      host.hurrySave();
    },
  );
  let force: Force = local.order;
  // Sources of discovery drain endpoints by the hundred, so those are left to `azimuth endpoints`.
  const listStatuses = () =>
    listForcedStatuses(loop.core).filter(({ source }) => source !== "discovery");

  return {
    tick: local.tick,
    stopping: local.close,
    statusPart: () => ({ forced: listStatuses() }),
    symptoms: () => listForcedSymptoms(host, listStatuses(), Date.now()),
    local,
    forced: listStatuses,
    async force(request) {
      const reply = addSecondaryWarnings(host, await force(request));
      if (request.dryRun)
        return completeDryRun(host, request, reply, listForcedStatuses(loop.core));

      await host.awaitSaved();
      return reply;
    },
    delegate(other) {
      force = other;
    },
  };
});

function addSecondaryWarnings(host: Host, reply: ForcedReply): ForcedReply {
  if ("refusal" in reply) return reply;

  const warnings = [...reply.result.warnings, ...warnOfSecondaries(host, reply.result)];
  return { result: { ...reply.result, warnings } };
}

/**
 * Creates the service so that its states survive a restart of the control thread, even if they
 * cannot be saved. Each new list is posted to the main thread, which passes the last one to the
 * next control thread as `earlier`.
 */
function createRestartableService(
  options: ForcedServiceOptions,
  earlier: ControlData["forced"],
  post: (report: ControlReport) => void,
): ForcedService & { close(): void } {
  const { core, feed } = options.loop;
  // False while the saved states are loaded, which is no change to post.
  let hasLoaded = false;
  let hasChanged = false;
  const feedAndPost: typeof feed = (event) => {
    if (hasLoaded && event.kind === "forced") {
      hasChanged = true;
      post({ kind: "forced", states: event.states });
    }
    feed(event);
  };

  const forced = createForcedService({ ...options, loop: { core, feed: feedAndPost } });
  hasLoaded = true;
  if (earlier !== undefined && !sameValue(earlier, core.forced)) {
    forced.replace(earlier, "it had ended, but that could not be saved");
  }

  return {
    ...forced,
    // Tries once more to save, for the next process.
    close() {
      if (hasChanged) forced.replace(core.forced, "");
    },
  };
}

/** Reads the saved states, and applies them at once. */
export function createForcedService(options: ForcedServiceOptions): ForcedService {
  const { loop, stateFolder, log, now, unixNow = Date.now } = options;
  const { core } = loop;
  // The difference between UNIX time and the monotonic clock. It changes when the system clock is
  // set.
  let offsetMs = unixNow() - now();
  let isUnsaved = false;
  let savedAt = Number.NEGATIVE_INFINITY;

  // `why` is recorded as the reason for the states that end; null if none ends.
  const applyStates = (states: readonly ForcedState[], why: string | null): void =>
    loop.feed({ kind: "forced", now: now(), unixMs: unixNow(), states, why });

  const save = (states: readonly ForcedState[]): void => {
    savedAt = now();
    try {
      writeForced(stateFolder, states);
      isUnsaved = false;
    } catch (error) {
      isUnsaved = true;
      log.error({ reason: reasonOf(error) }, "forced states could not be saved");
    }
  };

  const stored = readSavedStates(options, unixNow());
  // All saved states are applied first, so that those that have expired end with a reason below.
  applyStates(stored.states, null);
  const resumed = resumeForced(stored.states, unixNow());
  isUnsaved = stored.isDamaged || resumed.length < stored.states.length;
  applyStates(resumed, "it expired before the server started");

  const replace = (states: readonly ForcedState[], why: string): void => {
    applyStates(states, why);
    save(states);
  };

  const tick = (): void => {
    const unixMs = unixNow();
    const setByMs = Math.round(unixMs - now() - offsetMs);
    if (Math.abs(setByMs) >= CLOCK_STEP_MS) {
      offsetMs += setByMs;
      if (core.forced.length > 0) {
        log.warn({ setByMs }, "the system clock changed; forced states keep their remaining time");
        applyStates(shiftLocalStates(core.forced, setByMs), null);
        isUnsaved = true;
      }
    }

    const unexpired = expireForced(core.forced, unixMs);
    if (unexpired !== core.forced) replace(unexpired, "it has expired");
    else if (isUnsaved && now() >= savedAt + RETRY_MS) save(unexpired);
  };

  const plan: ForcedService["plan"] = (change, complete) => {
    tick();
    return planOrder(options, change, () => !isUnsaved, complete);
  };

  const order = (change: ForcedRequest): ForcedReply => {
    if (change.action === "resume") {
      tick();
      return orderResume(options, change, unixNow());
    }

    const planned = plan(change);
    if ("refusal" in planned) return planned;
    const { states } = planned;
    if (!change.dryRun && states !== core.forced) replace(states, `ended by ${change.author}`);
    return planned.reply();
  };

  return { tick, order, plan, guard: createGuard(options), replace, isSaved: () => !isUnsaved };
}

function createGuard({ loop, now }: ForcedServiceOptions): ForcedService["guard"] {
  return (subject, before, after, server) => {
    const preview = previewForced({ ...loop.core, forced: before }, after, now());
    return preview.lastLiving.length === 0
      ? null
      : refuseLastEndpoint(subject, preview, ` on ${server}`);
  };
}

/**
 * Shifts the expiry of local states. Those shared by a cluster keep theirs, since the other servers
 * use the same time.
 */
function shiftLocalStates(states: readonly ForcedState[], byMs: number): readonly ForcedState[] {
  return states.map((state) => (state.shared === true ? state : shiftForced([state], byMs)[0]!));
}

function readSavedStates(
  options: ForcedServiceOptions,
  unixMs: number,
): ReturnType<typeof readForced> {
  const stored = readForced(options.stateFolder);
  if (stored.isDamaged) reportDamage(options, stored.problem!, unixMs);
  else logReadProblem(options.log, FORCED_FILE_NAME, stored);
  return stored;
}

function reportDamage(
  { log, transitions }: ForcedServiceOptions,
  problem: string,
  atMs: number,
): void {
  const about = {
    kind: "forced",
    subject: FORCED_FILE_NAME,
    from: "saved",
    to: "damaged",
  } as const;
  transitions.record({ atMs, ...about, reason: problem });
  log.error({ reason: problem }, "the file of forced states is damaged");
}
