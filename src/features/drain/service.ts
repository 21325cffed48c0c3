// SPDX-License-Identifier: Apache-2.0
/**
 * Forces the state of endpoints by command, saves these states, and ends them in time.
 *
 * The clock. A state ends at a UNIX time, which survives a restart. But that clock can be set, and
 * "for two hours" means two hours. So each tick compares it with the monotonic clock. If they have
 * diverged, the clock was set, and the ends of all states are moved. A suspended machine looks the
 * same: its states last longer. While the server is stopped, the UNIX time counts.
 *
 * Invariants
 *   D1  A command takes effect at once, and is saved before it is confirmed. If the disk refuses
 *       it, it stays in effect, since traffic must be controllable with a full disk too. The reply
 *       reports it, and saving is tried again.
 *   D2  Without `force` no command takes the last endpoint in service from clients, nor the last
 *       one that still serves them for lack of a better one.
 */

import { firstLines } from "../../base/common/list-text.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { sameValue } from "../../base/common/same-value.ts";
import type { CoreView } from "../../reconciler/core/state.ts";
import type { Loop } from "../../reconciler/jobs/loop.ts";
import { forcedStatuses } from "../../reconciler/service-host/forced-statuses.ts";
import { defineService, type Host, type Service } from "../../reconciler/service-host/service.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { TransitionRing } from "../../runtime/telemetry/transitions.ts";
import type { ControlData, ControlReport } from "../../runtime/threads/messages.ts";
import type { ForcedReply, ForcedStatus } from "../../state/documents/documents.ts";
import { FORCED_FILE_NAME, readForced, writeForced } from "../../state/files/forced-file.ts";
import { logProblem } from "../../state/files/state-file.ts";
import type { ForcedState } from "../../steering/health/verdict.ts";
import { resumeEndpoints, waitingOf } from "../../steering/planning/delays.ts";
import {
  configuredDrains,
  expireForced,
  forcedFor,
  forcedTable,
  forcedText,
  resumeForced,
  shiftForced,
  subjectText,
} from "../../steering/planning/forced.ts";
import type { ForcedRequest } from "../../steering/planning/forced-order.ts";
import {
  decideForced,
  type ForcedDecision,
  type ForcedRefusal,
  listSubjects,
  nameDecided,
} from "../../steering/planning/forced-order.ts";
import { warnOfOtherEndpoints, warnOfOtherFamily } from "../../steering/planning/machines.ts";
import { type Preview, previewForced } from "../../steering/planning/preview.ts";
import { served } from "../../steering/planning/state.ts";
import { completeDryRun, listEndpointsUnder } from "./dry-run.ts";
import { warnOfSecondaries } from "./secondaries.ts";
import { forcedSymptoms } from "./symptoms.ts";

export interface ForcedService {
  /** Ends what is over, follows a clock that was set, saves what could not be saved. */
  tick(): void;
  order(change: ForcedRequest): ForcedReply;
  /** What `order` would do; nothing changes. `complete` adds states that apply afterwards too. */
  plan(change: ForcedRequest, complete?: (states: States) => States): ForcedPlan | Refused;
  /** D2 for a server with other states than this one; null if the change is allowed there. */
  guard(subject: string, before: States, after: States, server: string): Refused | null;
  /** Puts this list in force and on the disk; `why` is the reason for states that end. */
  replace(states: readonly ForcedState[], why: string): void;
}

type States = readonly ForcedState[];
type Refused = Extract<ForcedReply, { readonly refusal: string }>;

export interface ForcedPlan {
  /** As in a result; `all` for all states. */
  readonly subject: string;
  /** Those whose states it sets or ends: `subject`, or the endpoints of an address. */
  readonly subjects: readonly string[];
  /** The whole list afterwards; the same one if nothing changes. */
  readonly states: States;
  /** To be called when they are in force. */
  reply(): ForcedReply;
}

export interface ForcedServiceOptions {
  readonly loop: Pick<Loop, "core" | "feed">;
  readonly stateFolder: string;
  readonly log: Log;
  readonly transitions: TransitionRing;
  /** The server has anycast prefixes, which go by a state of its own. */
  readonly hasAnycast?: boolean;
  /** Milliseconds of the monotonic clock, which the loop goes by. */
  readonly now: () => number;
  /** UNIX time in milliseconds. */
  readonly unixNow?: () => number;
}

/** The two clocks may differ by this much before one counts as set. Milliseconds. */
const CLOCK_STEP_MS = 2000;
/** From one try to save to the next. Milliseconds. */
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
  /** From now on `force` calls this function: a cluster applies a request to all its servers. */
  delegate(force: Force): void;
}

export const service = defineService("drain", (host): DrainService => {
  const { data, loop, post } = host;
  const local = openForced({ ...host, hasAnycast: Boolean(data.node.anycast) }, data.forced, post);
  let force: Force = local.order;
  // Sources drain endpoints by the hundred; `azimuth endpoints` shows these.
  const listed = () => forcedStatuses(loop.core).filter(({ source }) => source !== "discovery");
  return {
    tick: local.tick,
    stopping: local.close,
    statusPart: () => ({ forced: listed() }),
    symptoms: () => forcedSymptoms(host.loop.core, listed(), Date.now()),
    local,
    forced: listed,
    async force(request) {
      const reply = withSecondaries(host, await force(request));
      return request.dryRun
        ? completeDryRun(host, request, reply, forcedStatuses(loop.core))
        : reply;
    },
    delegate(other) {
      force = other;
    },
  };
});

function withSecondaries(host: Host, reply: ForcedReply): ForcedReply {
  if ("refusal" in reply) return reply;

  const warnings = [...reply.result.warnings, ...warnOfSecondaries(host, reply.result)];
  return { result: { ...reply.result, warnings } };
}

/**
 * Keeps forced states over a restart of this thread, also if the disk refuses them: the main thread
 * gets each new list, and gives the last one to the next control thread as `earlier`.
 */
function openForced(
  options: ForcedServiceOptions,
  earlier: ControlData["forced"],
  post: (report: ControlReport) => void,
): ForcedService & { close(): void } {
  const { core, feed } = options.loop;
  let isOpen = false;
  let hasChanged = false;
  const report: typeof feed = (event) => {
    if (isOpen && event.kind === "forced") {
      hasChanged = true;
      post({ kind: "forced", states: event.states });
    }
    feed(event);
  };
  const forced = createForcedService({ ...options, loop: { core, feed: report } });
  isOpen = true;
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

/** Reads the states that were kept, and puts them in force at once. */
export function createForcedService(options: ForcedServiceOptions): ForcedService {
  const { loop, stateFolder, log, now, unixNow = Date.now } = options;
  const { core } = loop;
  let offsetMs = unixNow() - now();
  let unsaved = false;
  let savedAt = Number.NEGATIVE_INFINITY;

  const put = (states: readonly ForcedState[], why: string | null): void =>
    loop.feed({ kind: "forced", now: now(), unixMs: unixNow(), states, why });

  const save = (states: readonly ForcedState[]): void => {
    savedAt = now();
    try {
      writeForced(stateFolder, states);
      unsaved = false;
    } catch (error) {
      unsaved = true;
      log.error({ reason: reasonOf(error) }, "forced states could not be saved");
    }
  };

  const stored = readSavedStates(options, unixNow());
  put(stored.states, null);
  const resumed = resumeForced(stored.states, unixNow());
  unsaved = stored.isDamaged || resumed.length < stored.states.length;
  put(resumed, "it expired before the server started");

  const replace = (states: readonly ForcedState[], why: string): void => {
    put(states, why);
    save(states);
  };

  const tick = (): void => {
    const unixMs = unixNow();
    const setByMs = Math.round(unixMs - now() - offsetMs);
    if (Math.abs(setByMs) >= CLOCK_STEP_MS) {
      offsetMs += setByMs;
      if (core.forced.length > 0) {
        log.warn({ setByMs }, "the system clock changed; forced states keep their remaining time");
        put(shiftOwn(core.forced, setByMs), null);
        unsaved = true;
      }
    }
    const left = expireForced(core.forced, unixMs);
    if (left !== core.forced) replace(left, "it has expired");
    else if (unsaved && now() >= savedAt + RETRY_MS) save(left);
  };

  const plan: ForcedService["plan"] = (change, complete) => {
    tick();
    return planOrder(options, change, () => !unsaved, complete);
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
    return preview.lastLiving.length === 0 ? null : nobodyLeft(subject, preview, ` on ${server}`);
  };
}

function orderResume(
  options: ForcedServiceOptions,
  change: ForcedRequest,
  unixMs: number,
): ForcedReply {
  const decided = decide(options, change, unixMs);
  if ("refusal" in decided) return { ...decided, reasons: [] };
  return resume(options, decided, change);
}

function planOrder(
  options: ForcedServiceOptions,
  change: ForcedRequest,
  isSaved: () => boolean,
  complete = (states: States): States => states,
): ForcedPlan | Refused {
  const { loop, now, unixNow = Date.now } = options;
  const { core } = loop;
  const decided = decide(options, change, unixNow());
  if ("refusal" in decided) return { ...decided, reasons: [] };
  const states = decided.states === core.forced ? core.forced : complete(decided.states);
  const name = nameDecided(decided);
  const subjects = decided.subject === null ? [name] : listSubjects(decided).map(subjectText);
  const preview = previewForced(core, states, now());
  if (preview.lastLiving.length > 0 && !change.force && !change.dryRun)
    return nobodyLeft(name, preview);
  const others = othersFor(core, states, decided, change.dryRun);
  const warnings = [
    ...warningsOn(core, states, decided, others, change),
    ...(preview.warnings ?? []),
  ];
  const forced = findStatus(core, states, decided);
  const byProbes = forced === null && others.length === 0;
  const result = { ...describeSubject(decided), done: !change.dryRun, forced, byProbes };
  const reply = () => ({ result: { ...result, saved: isSaved(), ...preview, warnings } });
  return { subject: name, subjects, states, reply };
}

function describeSubject(decided: ForcedDecision) {
  const endpoints = decided.machine?.ordered.map(subjectText);
  return { subject: nameDecided(decided), ...(endpoints && { endpoints }) };
}

/** Of an address: that of the first of its endpoints that has one. */
function findStatus(core: CoreView, states: States, decided: ForcedDecision): ForcedStatus | null {
  const names = new Set(listSubjects(decided).map(subjectText));
  return forcedStatuses(core, states).find(({ subject }) => names.has(subject)) ?? null;
}

function listWaiting(core: CoreView, decided: ForcedDecision): readonly string[] {
  return listSubjects(decided).flatMap((subject) => waitingOf(served(core), subject));
}

/** States of all servers keep their end, which is a time that the others know. */
function shiftOwn(states: readonly ForcedState[], byMs: number): readonly ForcedState[] {
  return states.map((one) => (one.shared === true ? one : shiftForced([one], byMs)[0]!));
}

function decide(
  options: ForcedServiceOptions,
  change: ForcedRequest,
  unixMs: number,
): ForcedDecision | ForcedRefusal {
  const { core } = options.loop;
  const decided = decideForced(served(core).desired, core.forced, change, unixMs, core.drains);
  if ("refusal" in decided || decided.subject?.scope !== "server") return decided;
  const refusal = serverRefusal(options, change);
  return refusal === null ? decided : { refusal, unknown: false };
}

/** Why an order about the server itself would have no effect; null if it has one. */
function serverRefusal(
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

/** Lets endpoints of the subject return that wait after a failure. What is forced stays as it is. */
function resume(
  { loop, transitions, now, unixNow = Date.now }: ForcedServiceOptions,
  decided: ForcedDecision,
  { author, dryRun }: ForcedRequest,
): ForcedReply {
  const { core } = loop;
  const name = nameDecided(decided);
  // All delays are replaced, so this thread must have what the failover thread has seen.
  loop.feed({ kind: "tick", now: now() });
  const waiting = listWaiting(core, decided);
  const delays = resumeEndpoints(served(core).delays, waiting, now());
  const preview = previewForced(core, core.forced, now(), delays);
  if (waiting.length > 0 && !dryRun) {
    const about = { kind: "forced", subject: name, from: "waiting", to: "resumed" } as const;
    transitions.record({ atMs: unixNow(), ...about, reason: `by ${author}` });
    loop.feed({ kind: "delays", now: now(), delays });
  }
  const others = othersFor(core, core.forced, decided, dryRun);
  const forced = findStatus(core, core.forced, decided);
  const verb = dryRun ? "would get" : waiting.length === 1 ? "gets" : "get";
  const reported =
    waiting.length === 0
      ? `there is nothing to resume: no endpoint of ${name} is being kept out of service after a recovery`
      : `${endpointsText(waiting.length)} of ${name} ${verb} clients again`;
  const byProbes = forced === null && others.length === 0;
  const result = { ...describeSubject(decided), done: !dryRun, forced, byProbes, saved: true };
  return { result: { ...result, ...preview, warnings: [...others, reported] } };
}

function endpointsText(count: number): string {
  return count === 1 ? "1 endpoint" : `${count} endpoints`;
}

/** An operator who ends a drain may think that this was the reason. */
function waitingText(
  core: CoreView,
  decided: ForcedDecision,
  { action }: ForcedRequest,
): readonly string[] {
  if (action !== "undrain" && action !== "auto") return [];
  const { length } = listWaiting(core, decided);
  if (length === 0) return [];
  const name = nameDecided(decided);
  const verb = length === 1 ? "is" : "are";
  return [
    `${endpointsText(length)} of ${name} ${verb} healthy again, but kept out of service by manualResume or failbackDelaySecs; \`azimuth resume ${name}\` ends that`,
  ];
}

/** Moves that a refusal lists; a dry run has all of them. */
const MOVES_MAX = 5;

/** D2. */
function nobodyLeft(subject: string, { lastLiving, moves }: Preview, where = ""): Refused {
  const stays = subject === "all" ? "no forced state was ended" : `${subject} was not changed`;
  const reasons = lastLiving.map(({ policy, why }) => `policy ${policy}: ${why}`);
  const losers = new Set(lastLiving.map(({ policy }) => policy));
  const lost = moves.filter(({ policy }) => losers.has(policy));
  reasons.push(...lost.slice(0, MOVES_MAX).map(moveText));
  const more = lost.length - MOVES_MAX;
  if (more > 0) reasons.push(`and ${more} more moves, which a dry run shows`);
  const why = lastLiving.every(({ isRule }) => isRule === true) ? RULE_BROKEN : NOBODY_LEFT;
  return { refusal: `${stays}: ${why}${where}. ${WAY_OUT}`, reasons, unknown: false };
}

function moveText({ policy, regions, ...move }: Preview["moves"][number]): string {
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
  else logProblem(options.log, FORCED_FILE_NAME, stored);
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

/** The limits of an order that puts `states` in force; `others` decide beside it. */
function warningsOn(
  core: CoreView,
  states: readonly ForcedState[],
  decided: ForcedDecision,
  others: readonly string[],
  change: ForcedRequest,
): readonly string[] {
  const warnings = [...others];
  if (states === core.forced) {
    if (decided.subject === null)
      warnings.unshift("no drain or forced state had been set by a command");
    // Beside the state that decides instead, this would sound like the contrary.
    else if (others.length === 0) warnings.push(`${nameDecided(decided)} had no forced state`);
  }
  const replaced = listSubjects(decided).flatMap((subject) =>
    replacedText(core, states, subjectText(subject)),
  );
  warnings.push(
    ...waitingText(core, decided, change),
    ...firstLines([...new Set(replaced)], OTHERS_MAX),
    ...stillServingText(core, states, decided, change),
  );
  if (core.policies.size < core.desired.policies.length) {
    warnings.push(
      "the server is still preparing its policies, so the effect on clients is not known",
    );
  }
  return warnings;
}

/** The machine of an endpoint is switched off next, although other names may still lead to it. */
function stillServingText(
  core: CoreView,
  states: States,
  decided: ForcedDecision,
  { action }: ForcedRequest,
): readonly string[] {
  if (decided.subject?.scope !== "endpoint" || (action !== "drain" && action !== "down")) return [];

  const { desired, endpoints, drains } = served(core);
  const ids = new Set(listSubjects(decided).map(({ id }) => id));
  const verb = action === "drain" ? "drain" : "force down";
  const table = forcedTable(desired, states, drains);
  const isByAddress = decided.machine !== undefined;
  return [
    ...warnOfOtherEndpoints(endpoints, table, ids, verb),
    ...(isByAddress ? warnOfOtherFamily(endpoints, table, ids, verb) : []),
  ];
}

/** The end and the reason of a state go with it when another one takes its place. */
function replacedText(
  core: CoreView,
  states: readonly ForcedState[],
  name: string,
): readonly string[] {
  const [old, next] = [core.forced, states].map((all) =>
    all.find((one) => subjectText(one) === name),
  );
  if (old === undefined || next === undefined || old.state === next.state) return [];
  if (old.until === null && old.reason === "") return [];
  return [`this replaces the earlier forced state ${old.state} (${forcedText(old)})`];
}

/** Lines of `othersFor`. */
const OTHERS_MAX = 5;

/**
 * Endpoints of the subject that go by the state of something else, one line for each of these. Of all:
 * what no command can end.
 */
function othersFor(
  core: CoreView,
  states: readonly ForcedState[],
  decided: ForcedDecision,
  dryRun: boolean,
): readonly string[] {
  const { subject, machine } = decided;
  if (subject === null) return stillDrained(core);
  const { desired, endpoints, drains } = served(core);
  const table = forcedTable(desired, states, drains);
  const own = listEndpointsUnder(endpoints, decided);
  const name = nameDecided(decided);
  const ordered = new Set(listSubjects(decided).map(subjectText));
  const orderedState = states.find((state) => ordered.has(subjectText(state)))?.state;
  const counts = new Map<ForcedState, number>();
  for (const one of own) {
    const by = forcedFor(table, one);
    if (by === null || ordered.has(subjectText(by))) continue;
    counts.set(by, (counts.get(by) ?? 0) + 1);
  }
  const lines = [...counts].map(([by, count]) => {
    const isSingle = subject.scope === "endpoint" && machine === undefined;
    const who = isSingle ? name : `${count} of ${own.length} endpoints of ${name}`;
    const verb = dryRun ? "would be" : count === 1 ? "is" : "are";
    const cause = by.state === "draining" ? "drain" : "forced state";
    // "1 of 4 endpoints is draining" would suggest that the other three are not.
    if (by.state === orderedState)
      return `${who} ${verb} also under the ${cause} of ${subjectText(by)}`;
    return `${who} ${verb} ${by.state}, because of the ${cause} of ${subjectText(by)}`;
  });
  const more = lines.length - OTHERS_MAX;
  return more > 0 ? [...lines.slice(0, OTHERS_MAX), `and ${more} more such states`] : lines;
}

/** What no command can end, in one line. */
function stillDrained(core: CoreView): string[] {
  const names = configuredDrains(served(core).desired)
    .filter(({ source }) => source === "configuration")
    .map(subjectText);
  if (names.length === 0) return [];
  const more = names.length > OTHERS_MAX ? ` and ${names.length - OTHERS_MAX} more` : "";
  return [`still drained by the configuration: ${names.slice(0, OTHERS_MAX).join(", ")}${more}`];
}
