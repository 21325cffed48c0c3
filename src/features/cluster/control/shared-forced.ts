// SPDX-License-Identifier: Apache-2.0
/**
 * Forced states of a cluster: a command on one server applies to all, which get the complete list.
 *
 * Invariants
 *   F1  Without a majority a command applies to this server only, and the reply reports that. If it
 *       is repeated later, it applies to all servers.
 *   F2  Only a majority can end a common state, or tell that there is none: a part of a split network
 *       may take endpoints out of service, but must not bring back what the others keep out. `force
 *       up` does that for one server.
 *   F3  If a subject has a state of this server and a common one, the later one applies.
 *   F4  A server that follows a cluster decides for itself alone, as in F1 and F2, and names the
 *       servers that decide for all.
 *   F5  A command is checked against the list that a majority has confirmed, and counts only if the
 *       cluster has changed nothing since. Otherwise it is checked again. So the guards (D2 of
 *       src/features/drain/service.ts) hold for commands on different servers too.
 *   F6  The guards hold for each server of the cluster, with the states that it alone has.
 *   F7  Times in the common list are by the clock of the cluster (src/cluster/thread/clock.ts).
 */

import { describeUnreachable } from "../../../base/common/absent-text.ts";
import { createTurns } from "../../../cluster/thread/notifier.ts";
import type { CoreView } from "../../../reconciler/core/state.ts";
import type { ForcedReply } from "../../../state/documents/documents.ts";
import type {
  AgreedForced,
  ClusterAnswers,
  ClusterDocument,
  ClusterQuestion,
  ClusterReply,
} from "../../../state/revision/documents.ts";
import type { ForcedState } from "../../../steering/health/verdict.ts";
import type { LocalForced } from "../../../steering/planning/forced.ts";
import {
  expireForced,
  SERVER,
  shiftForced,
  subjectText,
} from "../../../steering/planning/forced.ts";
import type { ForcedRequest } from "../../../steering/planning/forced-order.ts";
import { parseSubject } from "../../../steering/planning/forced-order.ts";
import type { ForcedPlan, ForcedService } from "../../drain/service.ts";

export interface SharedForcedService {
  order(request: ForcedRequest): ForcedReply | Promise<ForcedReply>;
  /** The cluster has agreed on this list. */
  agreed(list: AgreedForced): void;
  /** The clock of the cluster is so much ahead of that of this server. */
  setClock(offsetMs: number): void;
  clockOffsetMs(): number;
}

export interface SharedForcedOptions {
  readonly core: Pick<CoreView, "forced">;
  readonly forced: Omit<ForcedService, "tick">;
  /** Null without a cluster. */
  readonly ask: Ask | null;
  /** Of this server. */
  readonly name: string;
  /** Servers of the cluster that this one only follows; none if it belongs to the cluster. */
  readonly follows?: readonly string[];
  readonly unixNow?: () => number;
}

type Ask = (question: ClusterQuestion) => Promise<ClusterReply>;
type States = readonly ForcedState[];
type Subjects = ForcedPlan["subjects"];

/** Each try fails only if another change has succeeded. */
const TRIES_MAX = 50;

export function createSharedForced(options: SharedForcedOptions): SharedForcedService {
  const { forced, ask, follows = [] } = options;
  const common = createCommonList(options);
  const inTurn = createTurns();
  const orderShared = async (context: Context, request: ForcedRequest): Promise<ForcedReply> => {
    if (follows.length > 0) return orderFollowing(context, request);
    // Without a majority each command waits for seconds, and must not wait for others too.
    const given = await context.ask({ kind: "forced-list" });
    if (given.kind !== "answer") return orderAlone(context, request, given.detail);
    return inTurn(() => orderForAll(context, request));
  };
  return {
    order(request) {
      if (request.action === "resume" && ask !== null)
        return orderResume({ ...options, ask, common }, request);
      if (request.dryRun && follows.length > 0 && request.subject !== SERVER.id) {
        const warning = `this would apply to ${options.name} alone, which only follows the cluster`;
        return withWarnings(forced.order(request), [warning]);
      }
      if (ask === null) return forced.order(request);
      // Its anycast address is withdrawn here, and goes on elsewhere.
      if (request.subject === SERVER.id && isAboutServer(forced.plan(request)))
        return forced.order(request);
      return (request.dryRun ? tryShared : orderShared)({ ...options, ask, common }, request);
    },
    agreed: common.announced,
    setClock: common.setClock,
    clockOffsetMs: common.offsetMs,
  };
}

/** Waits are not shared. The reply has no `shared: false`, which would report the command as failed. */
async function orderResume(context: Context, request: ForcedRequest): Promise<ForcedReply> {
  const reply = context.forced.order(request);
  if ("refusal" in reply || (await isOnlyServer(context))) return reply;

  const verb = request.dryRun ? "would apply" : "applies";
  return withWarnings(reply, [
    `this ${verb} to ${context.name} alone, because each server keeps its own waits. Run the command on the other servers too`,
  ]);
}

async function isOnlyServer({ ask, follows = [] }: Context): Promise<boolean> {
  if (follows.length > 0) return false;

  const given = await ask({ kind: "fleet" });
  if (given.kind !== "answer") return false;
  const { members, subscribers = [], absentSubscribers = [] } = given.value as ClusterDocument;
  return members.length + subscribers.length + absentSubscribers.length <= 1;
}

/** F1 for a dry run. It takes what this server knows, since a majority that is gone costs seconds. */
async function tryShared(context: Context, request: ForcedRequest): Promise<ForcedReply> {
  const given = await context.ask({ kind: "fleet" });
  const trouble = given.kind === "answer" ? (given.value as ClusterDocument).trouble : given.detail;
  const reply = context.forced.order(request);
  if (trouble === "") return reply;
  return withWarnings(reply, [`this would apply only to ${context.name}, because ${trouble}`]);
}

/** A POP or pool may have the same name. */
function isAboutServer(plan: ReturnType<ForcedService["plan"]>): boolean {
  return "refusal" in plan || plan.subject === SERVER.id;
}

interface Context extends SharedForcedOptions {
  readonly ask: Ask;
  readonly common: ReturnType<typeof createCommonList>;
}

/** Keeps the list of the cluster in force. It comes by two ways, either of which may be late. */
function createCommonList({ core, forced, name, unixNow = Date.now }: SharedForcedOptions) {
  let latest: AgreedForced | null = null;
  let confirmedIndex = 0;
  let offsetMs = 0;
  const states = (): States => {
    if (latest === null) return core.forced.filter((one) => one.shared === true);
    const rows = latest.list.map(({ state }) => ({
      ...(state as ForcedState),
      shared: true as const,
    }));
    return expireForced(shiftForced(rows, -offsetMs), unixNow());
  };
  const common = {
    states,
    /** The author of the request that is ending states; "" if there is none on this server. */
    author: "",
    /** `own`: the states of this server from now on. */
    put(own: States = core.forced): void {
      const next = mergeForced(own, states());
      if (JSON.stringify(next) === JSON.stringify(core.forced)) return;
      const by = common.author === "" ? `on another server than ${name}` : `by ${common.author}`;
      forced.replace(next, `ended ${by}`);
    },
    announced(list: AgreedForced): void {
      if (list.index < confirmedIndex) return;
      latest = list;
      common.put();
    },
    confirmed(list: AgreedForced, own?: States): void {
      confirmedIndex = Math.max(confirmedIndex, list.index);
      if (list.index >= (latest?.index ?? 0)) latest = list;
      common.put(own);
    },
    setClock(next: number): void {
      offsetMs = next;
      common.put();
    },
    offsetMs: () => offsetMs,
    /** F7. */
    toCluster: (state: ForcedState): ForcedState => shiftForced([state], offsetMs)[0]!,
  };
  return common;
}

/** F3: what this server alone has, beside what all have. */
function mergeForced(before: States, agreed: States): States {
  const shared = new Map(agreed.map((one) => [subjectText(one), one]));
  const own = before.filter((one) => {
    const other = shared.get(subjectText(one));
    return one.shared !== true && (other === undefined || (other.since ?? 0) < (one.since ?? 0));
  });
  return overlay(own, agreed);
}

function overlay(first: States, second: States): States {
  const taken = new Set(first.map(subjectText));
  return [...first, ...second.filter((one) => !taken.has(subjectText(one)))];
}

/** F5. */
async function orderForAll(context: Context, request: ForcedRequest): Promise<ForcedReply> {
  const { core, forced, ask, common } = context;
  for (let tries = 0; tries < TRIES_MAX; tries += 1) {
    const read = await ask({ kind: "forced-list" });
    if (read.kind !== "answer") return orderAlone(context, request, read.detail);
    const { others, ...list } = read.value as ClusterAnswers["forced-list"];
    common.confirmed(list);
    const plan = forced.plan(request);
    if ("refusal" in plan) return plan;
    const { subject, subjects } = plan;
    const begun = isEnd(request) ? [] : plan.states.filter((one) => isMeant(one, subjects));
    const left = isEnd(request) ? remainingText(others, subjects) : [];
    if (isEnd(request) && !common.states().some((one) => isMeant(one, subjects))) {
      const reply = forced.order(request);
      return left.length === 0 ? reply : withScope(reply, false, left);
    }
    const refusal = request.force ? null : refusalElsewhere(context, others, plan, begun);
    if (refusal !== null) return refusal;

    const [first, ...more] = isEnd(request)
      ? subjects.map((name) => ({ subject: name, state: null }))
      : begun.map((state) => ({ subject: subjectText(state), state: common.toCluster(state) }));
    common.author = isEnd(request) ? request.author : "";
    try {
      const given = await ask({
        kind: "forced",
        subject: subject === "all" ? null : first!.subject,
        state: first!.state,
        ...(more.length > 0 && { more }),
        base: list.index,
      });
      if (given.kind !== "answer") return orderAlone(context, request, given.detail);
      const outcome = given.value as ClusterAnswers["forced"];
      if (outcome.kind === "conflict") continue;
      common.confirmed(outcome, without(core.forced, subjects));
      const warnings = [...left, ...describeUnreachable(outcome.unreachable)];
      return withScope(plan.reply(), left.length === 0, warnings);
    } finally {
      common.author = "";
    }
  }
  return refuse(
    "nothing was changed, because it conflicted with other changes in the cluster: try again",
  );
}

type Others = ClusterAnswers["forced-list"]["others"];

/** F6. Without `begun`, the states of the subjects end. */
function refusalElsewhere(
  { core, forced, common }: Context,
  others: Others,
  { subject, subjects }: ForcedPlan,
  begun: States,
): ForcedReply | null {
  const before = common.states();
  const after = [...without(before, subjects), ...begun];
  const hasOwn = core.forced.some((one) => one.shared !== true);
  const servers = [...(hasOwn ? [{ name: "the other servers", states: [] }] : []), ...others];
  for (const { name, states } of servers) {
    const own = states.flatMap(stateOf);
    const left = begun.length === 0 ? own : without(own, subjects);
    const refusal = forced.guard(subject, overlay(own, before), overlay(left, after), name);
    if (refusal !== null) return refusal;
  }
  return null;
}

function stateOf({ subject, state }: LocalForced): States {
  const { scope = null, id = "" } = parseSubject(subject) ?? {};
  if (scope === null) return [];
  return [{ scope, id, state, source: "verb", author: "", reason: "", since: null, until: null }];
}

/** What the end of common states leaves on other servers. */
function remainingText(others: Others, subjects: Subjects): readonly string[] {
  return others.flatMap(({ name, states }) => {
    const left = states.filter((one) => subjects[0] === "all" || subjects.includes(one.subject));
    const list = left.map((one) => `${one.subject} ${one.state}`).join(", ");
    return list === ""
      ? []
      : [`${name} still has forced states of its own: ${list}. Run the command on ${name} too`];
  });
}

/** F4. */
async function orderFollowing(context: Context, request: ForcedRequest): Promise<ForcedReply> {
  const there = context.follows!.join(" or ");
  if (!isEnd(request)) {
    const why = `it only follows the cluster. For all servers run the command on ${there}`;
    return countsHere(context, context.forced.order(request), why);
  }
  const given = await context.ask({ kind: "fleet" });
  const trouble = given.kind === "answer" ? (given.value as ClusterDocument).trouble : given.detail;
  return endAlone(context, request, trouble, `end it on ${there}`);
}

/** F1, F2. */
function orderAlone(context: Context, request: ForcedRequest, trouble: string): ForcedReply {
  if (isEnd(request))
    return endAlone(context, request, trouble, `they cannot agree to end it: ${trouble}`);
  const why = `${trouble}. Repeat the command later for all servers`;
  return countsHere(context, context.forced.order(request), why);
}

/** F2. `trouble`: why the common list may be outdated; "" if it is not. */
function endAlone(
  context: Context,
  request: ForcedRequest,
  trouble: string,
  why: string,
): ForcedReply {
  const { core, forced, common, name } = context;
  // A common state returns that one of this server has hidden.
  const plan = forced.plan(request, (states) => overlay(states, common.states()));
  if ("refusal" in plan) return plan;
  const meant = core.forced.filter((one) => isMeant(one, plan.subjects));
  if (meant.some((one) => one.shared === true)) {
    return refuse(
      `this state applies to all servers of the cluster, and was not ended: ${why}. To override it on this server alone, use \`azimuth force up\``,
    );
  }
  if (meant.length === 0 && trouble !== "") {
    return refuse(
      `${name} has no such drain or forced state to end, and cannot check whether the cluster has one: ${trouble}`,
    );
  }
  if (meant.length > 0) forced.replace(plan.states, `ended by ${request.author}`);
  return trouble === "" ? plan.reply() : countsHere(context, plan.reply(), trouble);
}

const isEnd = ({ action }: ForcedRequest): boolean => action === "undrain" || action === "auto";

const isMeant = (one: ForcedState, subjects: Subjects): boolean =>
  subjects[0] === "all" || subjects.includes(subjectText(one));

const without = (states: States, subjects: Subjects): States =>
  states.filter((one) => !isMeant(one, subjects));

const refuse = (refusal: string): ForcedReply => ({ refusal, reasons: [], unknown: false });

function countsHere({ name }: Context, reply: ForcedReply, why: string): ForcedReply {
  return withScope(reply, false, [`this applies to ${name} alone, because ${why}`]);
}

/** Adds whether it counts on all servers. */
function withScope(reply: ForcedReply, shared: boolean, more: readonly string[]): ForcedReply {
  return withWarnings("refusal" in reply ? reply : { result: { ...reply.result, shared } }, more);
}

function withWarnings(reply: ForcedReply, more: readonly string[]): ForcedReply {
  if ("refusal" in reply) return reply;
  return { result: { ...reply.result, warnings: [...reply.result.warnings, ...more] } };
}
