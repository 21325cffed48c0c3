// SPDX-License-Identifier: Apache-2.0
/**
 * The service behind `azimuth drain` and `azimuth force`. A forced state (draining, down or up)
 * overrides the probes for a subject: a POP, a pool, an endpoint, or this server's anycast routes.
 * The service checks each order, applies it, saves it to disk, and ends states when they expire.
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

import { firstLines } from "../../base/common/list-text.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { sameValue } from "../../base/common/same-value.ts";
import type { CoreView } from "../../reconciler/core/state.ts";
import type { Loop } from "../../reconciler/jobs/loop.ts";
import { listForcedStatuses } from "../../reconciler/service-host/forced-statuses.ts";
import { defineService, type Host, type Service } from "../../reconciler/service-host/service.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { TransitionRing } from "../../runtime/telemetry/transitions.ts";
import type { ControlData, ControlReport } from "../../runtime/threads/messages.ts";
import type { ForcedReply, ForcedStatus } from "../../state/documents/documents.ts";
import { FORCED_FILE_NAME, readForced, writeForced } from "../../state/files/forced-file.ts";
import { logReadProblem } from "../../state/files/state-file.ts";
import type { ForcedState } from "../../steering/health/verdict.ts";
import { listWaitingEndpoints, resumeEndpoints } from "../../steering/planning/delays.ts";
import {
  buildForcedTable,
  expireForced,
  type ForcedTable,
  findForcedState,
  forcedText,
  listConfiguredDrains,
  resumeForced,
  shiftForced,
  subjectText,
} from "../../steering/planning/forced.ts";
import type { ForcedRequest } from "../../steering/planning/forced-order.ts";
import {
  decideForced,
  type ForcedDecision,
  listSubjects,
  nameDecided,
} from "../../steering/planning/forced-order.ts";
import type { ForcedRefusal } from "../../steering/planning/forced-subjects.ts";
import { warnOfOtherEndpoints, warnOfOtherFamily } from "../../steering/planning/machines.ts";
import { previewForced } from "../../steering/planning/preview.ts";
import type { Preview } from "../../steering/planning/preview-sides.ts";
import { servingConfiguration } from "../../steering/planning/state.ts";
import type { IndexedEndpoint } from "../../steering/rules/endpoints.ts";
import { completeDryRun, listEndpointsUnder } from "./dry-run.ts";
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
}

type States = readonly ForcedState[];
type Refused = Extract<ForcedReply, { readonly refusal: string }>;

export interface ForcedPlan {
  /** The subject as the result names it; `all` for all states. */
  readonly subject: string;
  /**
   * The subjects whose states are set or ended: `subject` itself, or the endpoints of an IP
   * address.
   */
  readonly subjects: readonly string[];
  /** The whole list afterwards; the same object if nothing changes. */
  readonly states: States;
  /** Builds the reply. To be called once the states are in force. */
  reply(): ForcedReply;
}

export interface ForcedServiceOptions {
  readonly loop: Pick<Loop, "core" | "feed">;
  readonly stateFolder: string;
  readonly log: Log;
  readonly transitions: TransitionRing;
  /** Whether the server has anycast prefixes. Only then can the server itself be a subject. */
  readonly hasAnycast?: boolean;
  /** Milliseconds of the monotonic clock, which the loop uses. */
  readonly now: () => number;
  /** UNIX time in milliseconds. */
  readonly unixNow?: () => number;
}

/**
 * If the two clocks diverge by this much, the system clock counts as having been set. Milliseconds.
 */
const CLOCK_STEP_MS = 2000;
/** Time between attempts to save. Milliseconds. */
const RETRY_MS = 10_000;

const NOBODY_LEFT = "some clients would have no endpoint in service";
const RULE_BROKEN = "too many POPs would be out of service";
const WAY_OUT = "If this is intended, use --force, or force=true in the API";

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
    post,
  );
  let force: Force = local.order;
  // Sources of discovery drain endpoints by the hundred, so those are left to `azimuth endpoints`.
  const listStatuses = () =>
    listForcedStatuses(loop.core).filter(({ source }) => source !== "discovery");

  return {
    tick: local.tick,
    stopping: local.close,
    statusPart: () => ({ forced: listStatuses() }),
    symptoms: () => listForcedSymptoms(host.loop.core, listStatuses(), Date.now()),
    local,
    forced: listStatuses,
    async force(request) {
      const reply = addSecondaryWarnings(host, await force(request));
      return request.dryRun
        ? completeDryRun(host, request, reply, listForcedStatuses(loop.core))
        : reply;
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

  return { tick, order, plan, guard: createGuard(options), replace };
}

function createGuard({ loop, now }: ForcedServiceOptions): ForcedService["guard"] {
  return (subject, before, after, server) => {
    const preview = previewForced({ ...loop.core, forced: before }, after, now());
    return preview.lastLiving.length === 0
      ? null
      : refuseLastEndpoint(subject, preview, ` on ${server}`);
  };
}

function orderResume(
  options: ForcedServiceOptions,
  change: ForcedRequest,
  unixMs: number,
): ForcedReply {
  const decision = decideOrder(options, change, unixMs);
  if ("refusal" in decision) return { ...decision, reasons: [] };
  return resumeWaiting(options, decision, change);
}

function planOrder(
  options: ForcedServiceOptions,
  change: ForcedRequest,
  isSaved: () => boolean,
  complete = (states: States): States => states,
): ForcedPlan | Refused {
  const { loop, now, unixNow = Date.now } = options;
  const { core } = loop;
  const decision = decideOrder(options, change, unixNow());
  if ("refusal" in decision) return { ...decision, reasons: [] };

  const states = decision.states === core.forced ? core.forced : complete(decision.states);
  const name = nameDecided(decision);
  const subjects = decision.subject === null ? [name] : listSubjects(decision).map(subjectText);

  const preview = previewForced(core, states, now());
  // `lastLiving` lists the policies whose clients would lose their last endpoint in service (D2).
  if (preview.lastLiving.length > 0 && !change.force && !change.dryRun)
    return refuseLastEndpoint(name, preview);

  const otherStateLines = describeOtherStates(core, states, decision, change.dryRun);
  const warnings = [
    ...listOrderWarnings(core, states, decision, otherStateLines, change),
    ...(preview.warnings ?? []),
  ];

  const forced = findStatus(core, states, decision);
  // Whether the probes alone decide afterwards: neither the subject's own state nor another one
  // applies.
  const byProbes = forced === null && otherStateLines.length === 0;
  const result = { ...describeSubject(decision), done: !change.dryRun, forced, byProbes };
  const reply = () => ({ result: { ...result, saved: isSaved(), ...preview, warnings } });
  return { subject: name, subjects, states, reply };
}

function describeSubject(decision: ForcedDecision) {
  // `machine` is given if the order names an IP address. `ordered` are its affected endpoints.
  const endpoints = decision.machine?.ordered.map(subjectText);
  return { subject: nameDecided(decision), ...(endpoints && { endpoints }) };
}

/**
 * Returns the status of the subject's forced state. For an IP address it is that of the first
 * endpoint that has one.
 */
function findStatus(core: CoreView, states: States, decision: ForcedDecision): ForcedStatus | null {
  const names = new Set(listSubjects(decision).map(subjectText));
  return listForcedStatuses(core, states).find(({ subject }) => names.has(subject)) ?? null;
}

/**
 * Lists the subject's endpoints that have recovered, but are still kept out of service by a delay.
 */
function listWaiting(core: CoreView, decision: ForcedDecision): readonly string[] {
  return listSubjects(decision).flatMap((subject) =>
    listWaitingEndpoints(servingConfiguration(core), subject),
  );
}

/**
 * Shifts the expiry of local states. Those shared by a cluster keep theirs, since the other servers
 * use the same time.
 */
function shiftLocalStates(states: readonly ForcedState[], byMs: number): readonly ForcedState[] {
  return states.map((state) => (state.shared === true ? state : shiftForced([state], byMs)[0]!));
}

/** Resolves the subject of an order, and computes the new list of states, or a refusal. */
function decideOrder(
  options: ForcedServiceOptions,
  change: ForcedRequest,
  unixMs: number,
): ForcedDecision | ForcedRefusal {
  const { core } = options.loop;
  const decision = decideForced(
    servingConfiguration(core).desired,
    core.forced,
    change,
    unixMs,
    core.drains,
  );
  if ("refusal" in decision || decision.subject?.scope !== "server") return decision;
  const refusal = findServerRefusal(options, change);
  return refusal === null ? decision : { refusal, unknown: false };
}

/** Why an order about the server itself would have no effect; null if it has one. */
function findServerRefusal(
  { hasAnycast = false }: ForcedServiceOptions,
  { action, leaveMs }: ForcedRequest,
): string | null {
  if (action === "undrain" || action === "auto") return null;
  if (!hasAnycast) return "the server has no anycast prefixes (node.anycast) to withdraw";
  if (action === "resume") return "resume applies only to endpoints; use undrain for the server";
  return leaveMs === undefined
    ? null
    : "a rate applies only to endpoints; the server withdraws its routes at once";
}

/**
 * Returns the subject's recovered endpoints to service without further delay. Forced states stay as
 * they are.
 */
function resumeWaiting(
  { loop, transitions, now, unixNow = Date.now }: ForcedServiceOptions,
  decision: ForcedDecision,
  { author, dryRun }: ForcedRequest,
): ForcedReply {
  const { core } = loop;
  const name = nameDecided(decision);

  // All delays are replaced below, so a tick first catches up with what the failover thread has
  // seen.
  loop.feed({ kind: "tick", now: now() });
  const waiting = listWaiting(core, decision);
  const delays = resumeEndpoints(servingConfiguration(core).delays, waiting, now());
  const preview = previewForced(core, core.forced, now(), delays);

  if (waiting.length > 0 && !dryRun) {
    const about = { kind: "forced", subject: name, from: "waiting", to: "resumed" } as const;
    transitions.record({ atMs: unixNow(), ...about, reason: `by ${author}` });
    loop.feed({ kind: "delays", now: now(), delays });
  }

  const otherStateLines = describeOtherStates(core, core.forced, decision, dryRun);
  const forced = findStatus(core, core.forced, decision);
  const verbForCount = waiting.length === 1 ? "gets" : "get";
  const verb = dryRun ? "would get" : verbForCount;
  const summary =
    waiting.length === 0
      ? `there is nothing to resume: no endpoint of ${name} is being kept out of service after a recovery`
      : `${endpointsText(waiting.length)} of ${name} ${verb} clients again`;

  const byProbes = forced === null && otherStateLines.length === 0;
  const result = { ...describeSubject(decision), done: !dryRun, forced, byProbes, saved: true };
  return { result: { ...result, ...preview, warnings: [...otherStateLines, summary] } };
}

function endpointsText(count: number): string {
  return count === 1 ? "1 endpoint" : `${count} endpoints`;
}

/**
 * Warns that endpoints stay out of service because of a delay, though the operator ends their
 * drain.
 */
function warnOfWaiting(
  core: CoreView,
  decision: ForcedDecision,
  { action }: ForcedRequest,
): readonly string[] {
  if (action !== "undrain" && action !== "auto") return [];
  const { length } = listWaiting(core, decision);
  if (length === 0) return [];
  const name = nameDecided(decision);
  const verb = length === 1 ? "is" : "are";
  return [
    `${endpointsText(length)} of ${name} ${verb} healthy again, but kept out of service by manualResume or failbackDelaySecs; \`azimuth resume ${name}\` ends that`,
  ];
}

/** Moves that a refusal lists; a dry run has all of them. */
const MOVES_MAX = 5;

/** Builds the refusal of an order that would leave clients without an endpoint (D2). */
function refuseLastEndpoint(subject: string, { lastLiving, moves }: Preview, where = ""): Refused {
  const unchangedText =
    subject === "all" ? "no forced state was ended" : `${subject} was not changed`;
  const reasons = lastLiving.map(({ policy, why }) => `policy ${policy}: ${why}`);

  const affectedPolicies = new Set(lastLiving.map(({ policy }) => policy));
  const affectedMoves = moves.filter(({ policy }) => affectedPolicies.has(policy));
  reasons.push(...affectedMoves.slice(0, MOVES_MAX).map(describeMove));
  const more = affectedMoves.length - MOVES_MAX;
  if (more > 0) reasons.push(`and ${more} more moves, which a dry run shows`);

  // `isRule`: no client would get worse endpoints, but `popsOutMax` forbids the change.
  const why = lastLiving.every(({ isRule }) => isRule === true) ? RULE_BROKEN : NOBODY_LEFT;
  return { refusal: `${unchangedText}: ${why}${where}. ${WAY_OUT}`, reasons, unknown: false };
}

function describeMove({ policy, regions, ...move }: Preview["moves"][number]): string {
  // If the POPs stay the same, the pools are named instead.
  const isSame = move.from.join() === move.to.join();
  const [from, to] = isSame ? [move.fromPools, move.toPools] : [move.from, move.to];
  const place = (names: readonly string[]): string => names.join(", ") || "nobody";
  const count = `${regions.length} ${regions.length === 1 ? "region" : "regions"}`;
  return `policy ${policy}: clients of ${count} would move from ${place(from)} to ${place(to)}`;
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

/**
 * Lists the warnings about an order that results in `states`. `otherStateLines` describe the states
 * of other subjects that apply too.
 */
function listOrderWarnings(
  core: CoreView,
  states: readonly ForcedState[],
  decision: ForcedDecision,
  otherStateLines: readonly string[],
  change: ForcedRequest,
): readonly string[] {
  const warnings = [...otherStateLines];
  // The same object means that the order changes nothing. A null subject stands for all states.
  if (states === core.forced) {
    if (decision.subject === null)
      warnings.unshift("no drain or forced state had been set by a command");
    // This would be misleading next to a line about another state that does apply.
    else if (otherStateLines.length === 0)
      warnings.push(`${nameDecided(decision)} had no forced state`);
  }

  const replaced = listSubjects(decision).flatMap((subject) =>
    warnOfReplacedState(core, states, subjectText(subject)),
  );
  warnings.push(
    ...warnOfWaiting(core, decision, change),
    ...firstLines([...new Set(replaced)], OTHERS_MAX),
    ...warnOfStillServing(core, states, decision, change),
  );

  if (core.policies.size < core.desired.policies.length) {
    warnings.push(
      "the server is still preparing its policies, so the effect on clients is not known",
    );
  }
  return warnings;
}

/**
 * Warns if the machine still serves clients as another endpoint, since the operator may switch it
 * off next.
 */
function warnOfStillServing(
  core: CoreView,
  states: States,
  decision: ForcedDecision,
  { action }: ForcedRequest,
): readonly string[] {
  if (decision.subject?.scope !== "endpoint" || (action !== "drain" && action !== "down"))
    return [];

  const { desired, endpoints, drains } = servingConfiguration(core);
  const ids = new Set(listSubjects(decision).map(({ id }) => id));
  const verb = action === "drain" ? "drain" : "force down";
  const table = buildForcedTable(desired, states, drains);
  const isByAddress = decision.machine !== undefined;
  return [
    ...warnOfOtherEndpoints(endpoints, table, ids, verb),
    ...(isByAddress ? warnOfOtherFamily(endpoints, table, ids, verb) : []),
  ];
}

/** Warns that the expiry and the reason of a state are lost because another state replaces it. */
function warnOfReplacedState(
  core: CoreView,
  states: readonly ForcedState[],
  name: string,
): readonly string[] {
  const [old, next] = [core.forced, states].map((list) =>
    list.find((state) => subjectText(state) === name),
  );
  if (old === undefined || next === undefined || old.state === next.state) return [];
  if (old.until === null && old.reason === "") return [];
  return [`this replaces the earlier forced state ${old.state} (${forcedText(old)})`];
}

/** The most lines or names in one kind of warning. */
const OTHERS_MAX = 5;

/**
 * Describes the forced states of other subjects that govern endpoints of this one, such as the
 * drain of their POP. Each gets one line. For an order on all states, it lists the drains that no
 * command can end.
 */
function describeOtherStates(
  core: CoreView,
  states: readonly ForcedState[],
  decision: ForcedDecision,
  dryRun: boolean,
): readonly string[] {
  const { subject, machine } = decision;
  if (subject === null) return describeConfiguredDrains(core);

  const { desired, endpoints, drains } = servingConfiguration(core);
  const table = buildForcedTable(desired, states, drains);
  const covered = listEndpointsUnder(endpoints, decision);
  const name = nameDecided(decision);
  const ordered = new Set(listSubjects(decision).map(subjectText));
  const orderedState = states.find((state) => ordered.has(subjectText(state)))?.state;

  const counts = countGoverningStates(table, covered, ordered);
  const isSingle = subject.scope === "endpoint" && machine === undefined;
  const lines = [...counts].map(([governing, count]) => {
    const affected = isSingle ? name : `${count} of ${covered.length} endpoints of ${name}`;
    const verbForCount = count === 1 ? "is" : "are";
    const verb = dryRun ? "would be" : verbForCount;
    return `${affected} ${verb} ${describeGoverningState(governing, orderedState)}`;
  });

  const more = lines.length - OTHERS_MAX;
  return more > 0 ? [...lines.slice(0, OTHERS_MAX), `and ${more} more such states`] : lines;
}

/** Counts the endpoints that each state governs, except for the states of the `ordered` subjects. */
function countGoverningStates(
  table: ForcedTable,
  covered: readonly IndexedEndpoint[],
  ordered: ReadonlySet<string>,
): Map<ForcedState, number> {
  const counts = new Map<ForcedState, number>();
  for (const endpoint of covered) {
    const governing = findForcedState(table, endpoint);
    if (governing === null || ordered.has(subjectText(governing))) continue;
    counts.set(governing, (counts.get(governing) ?? 0) + 1);
  }
  return counts;
}

function describeGoverningState(
  governing: ForcedState,
  orderedState: ForcedState["state"] | undefined,
): string {
  const cause = governing.state === "draining" ? "drain" : "forced state";
  // "1 of 4 endpoints is draining" would suggest that the other three are not.
  if (governing.state === orderedState)
    return `also under the ${cause} of ${subjectText(governing)}`;
  return `${governing.state}, because of the ${cause} of ${subjectText(governing)}`;
}

/** Names, in one line, the drains in the configuration, which no command can end. */
function describeConfiguredDrains(core: CoreView): string[] {
  const names = listConfiguredDrains(servingConfiguration(core).desired)
    .filter(({ source }) => source === "configuration")
    .map(subjectText);
  if (names.length === 0) return [];
  const more = names.length > OTHERS_MAX ? ` and ${names.length - OTHERS_MAX} more` : "";
  return [`still drained by the configuration: ${names.slice(0, OTHERS_MAX).join(", ")}${more}`];
}
