// SPDX-License-Identifier: Apache-2.0
/**
 * Shares forced states (drains, and `force up` or `force down`) in a cluster. A command on one
 * server is agreed on by a majority, and every server then gets the complete list. A state in that
 * list is called common, and has the field `shared`; a server can also have local states of its
 * own. The subject of a state is an endpoint, a pool, a POP, or the server itself. Guards are the
 * checks that refuse a command which would leave clients without an endpoint.
 *
 * Invariants
 *   F1  Without a majority a command applies to this server only, and the reply reports that. If it
 *       is repeated later, it applies to all servers.
 *   F2  Only a majority can end a common state, or confirm that there is none. A minority of a
 *       split network may take endpoints out of service, but must not bring back what the others
 *       keep out. `force up` does that for one server.
 *   F3  If a subject has both a local and a common state, the later one applies.
 *   F4  A server that only follows a cluster decides for itself alone, as in F1 and F2. Its reply
 *       names the servers that decide for all.
 *   F5  A command is checked against the list that a majority has confirmed, and counts only if the
 *       cluster has changed nothing since. Otherwise it is checked again. So two commands on
 *       different servers cannot together drain what the guards would refuse.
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
import { parseSubject } from "../../../steering/planning/forced-subjects.ts";
import type { ForcedPlan, ForcedService } from "../../drain/service.ts";

export interface SharedForcedService {
  /** Carries out a command, or its dry run. In this file, "to order" means that. */
  order(request: ForcedRequest): ForcedReply | Promise<ForcedReply>;
  /** Applies the list that the cluster has agreed on. */
  agreed(list: AgreedForced): void;
  /** Sets how far the clock of the cluster is ahead of this server's. */
  setClock(offsetMs: number): void;
  clockOffsetMs(): number;
}

export interface SharedForcedOptions {
  readonly core: Pick<CoreView, "forced">;
  /** The service for this server alone. `plan` computes what its `order` would do. */
  readonly forced: Omit<ForcedService, "tick">;
  /** Null without a cluster. */
  readonly ask: Ask | null;
  /** The name of this server. */
  readonly name: string;
  /** The servers that this one follows. Empty if it is a member of the cluster itself. */
  readonly follows?: readonly string[];
  readonly unixNow?: () => number;
}

type Ask = (question: ClusterQuestion) => Promise<ClusterReply>;
type States = readonly ForcedState[];
type Subjects = ForcedPlan["subjects"];

/** An attempt is repeated only if another change has succeeded in the meantime. */
const TRIES_MAX = 50;

export function createSharedForced(options: SharedForcedOptions): SharedForcedService {
  const { forced, ask, follows = [] } = options;
  const common = createCommonList(options);
  // Runs the commands of this server one at a time.
  const inTurn = createTurns();

  const orderShared = async (context: Context, request: ForcedRequest): Promise<ForcedReply> => {
    if (follows.length > 0) return orderOnFollower(context, request);
    // Without a majority each command waits for seconds. So ask once before queueing, or these
    // waits would add up.
    const listReply = await context.ask({ kind: "forced-list" });
    if (listReply.kind !== "answer") return orderAlone(context, request, listReply.detail);
    return inTurn(() => orderForAll(context, request));
  };

  return {
    /**
     * Four cases stay on this server, in this order: `resume`, a dry run on a follower, a server
     * without a cluster, and a drain of the server itself (the subject `SERVER`). Any other command
     * goes to the cluster.
     */
    order(request) {
      if (request.action === "resume" && ask !== null)
        return orderResume({ ...options, ask, common }, request);

      if (request.dryRun && follows.length > 0 && request.subject !== SERVER.id) {
        const warning = `this would apply to ${options.name} alone, which only follows the cluster`;
        return withWarnings(forced.order(request), [warning]);
      }

      if (ask === null) return forced.order(request);
      // A drain of the server itself is never shared: its anycast address is withdrawn here, and
      // stays announced elsewhere.
      if (request.subject === SERVER.id && isAboutServer(forced.plan(request)))
        return forced.order(request);

      return (request.dryRun ? dryRunShared : orderShared)({ ...options, ask, common }, request);
    },
    agreed: common.announced,
    setClock: common.setClock,
    clockOffsetMs: common.offsetMs,
  };
}

/**
 * `resume` puts recovered endpoints back into service, which wait for that after a failure. Each
 * server keeps these waits for itself. The reply only warns of that: `shared: false` would report
 * the command as failed.
 */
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

  const fleetReply = await ask({ kind: "fleet" });
  if (fleetReply.kind !== "answer") return false;
  // `subscribers` are the followers.
  const { members, subscribers = [], absentSubscribers = [] } = fleetReply.value as ClusterDocument;
  return members.length + subscribers.length + absentSubscribers.length <= 1;
}

/**
 * A dry run, which warns if the command would apply to this server only (F1). It uses this server's
 * view of the cluster, because asking a missing majority takes seconds.
 */
async function dryRunShared(context: Context, request: ForcedRequest): Promise<ForcedReply> {
  const fleetReply = await context.ask({ kind: "fleet" });
  // Why the cluster does not work; "" if it does.
  const trouble =
    fleetReply.kind === "answer"
      ? (fleetReply.value as ClusterDocument).trouble
      : fleetReply.detail;
  const reply = context.forced.order(request);
  if (trouble === "") return reply;
  return withWarnings(reply, [`this would apply only to ${context.name}, because ${trouble}`]);
}

/**
 * Whether the subject really is the server, since a POP or pool may have the same name. A refusal
 * counts too, because it needs no cluster.
 */
function isAboutServer(plan: ReturnType<ForcedService["plan"]>): boolean {
  return "refusal" in plan || plan.subject === SERVER.id;
}

interface Context extends SharedForcedOptions {
  readonly ask: Ask;
  readonly common: ReturnType<typeof createCommonList>;
}

/**
 * Keeps the cluster's list in force on this server. The list arrives in two ways, either of which
 * may be late: announced by the cluster thread, or confirmed in the reply to a request.
 */
function createCommonList({ core, forced, name, unixNow = Date.now }: SharedForcedOptions) {
  // Null until a list has arrived. `index` orders the lists: a higher one is newer.
  let latest: AgreedForced | null = null;
  // The highest index that a reply has confirmed. An announcement below it is outdated.
  let confirmedIndex = 0;
  let offsetMs = 0;

  // The common states that have not expired, by this server's clock. Before the first list, these
  // are the ones that the server has kept.
  const states = (): States => {
    if (latest === null) return core.forced.filter((entry) => entry.shared === true);
    const rows = latest.list.map(({ state }) => ({
      ...(state as ForcedState),
      shared: true as const,
    }));
    return expireForced(shiftForced(rows, -offsetMs), unixNow());
  };

  const common = {
    states,
    /**
     * The author of the command on this server that is ending states right now, or "".
     * `orderForAll` sets it, so that `put` can name the author even if the announcement arrives
     * before the reply.
     */
    author: "",
    /** Puts the common states in force, merged with the local ones among `localStates`. */
    put(localStates: States = core.forced): void {
      const next = mergeForced(localStates, states());
      if (JSON.stringify(next) === JSON.stringify(core.forced)) return;
      const by = common.author === "" ? `on another server than ${name}` : `by ${common.author}`;
      // The text is the reason that is logged for states that end.
      forced.replace(next, `ended ${by}`);
    },
    /** Takes a list that the cluster thread has sent on its own. */
    announced(list: AgreedForced): void {
      if (list.index < confirmedIndex) return;
      latest = list;
      common.put();
    },
    /** Takes a list from the reply to a request of this server. */
    confirmed(list: AgreedForced, localStates?: States): void {
      confirmedIndex = Math.max(confirmedIndex, list.index);
      if (list.index >= (latest?.index ?? 0)) latest = list;
      common.put(localStates);
    },
    setClock(next: number): void {
      offsetMs = next;
      common.put();
    },
    offsetMs: () => offsetMs,
    /** Converts the times of a state to the clock of the cluster (F7). */
    toCluster: (state: ForcedState): ForcedState => shiftForced([state], offsetMs)[0]!,
  };
  return common;
}

/**
 * Merges the local states in `before` with the common ones. For the same subject the later one
 * applies (F3).
 */
function mergeForced(before: States, agreed: States): States {
  const shared = new Map(agreed.map((entry) => [subjectText(entry), entry]));
  const newerLocal = before.filter((entry) => {
    const commonState = shared.get(subjectText(entry));
    return (
      entry.shared !== true &&
      (commonState === undefined || (commonState.since ?? 0) < (entry.since ?? 0))
    );
  });
  return overlayStates(newerLocal, agreed);
}

/** Joins two lists. For a subject that is in both, `first` wins. */
function overlayStates(first: States, second: States): States {
  const taken = new Set(first.map(subjectText));
  return [...first, ...second.filter((entry) => !taken.has(subjectText(entry)))];
}

/**
 * Checks the command against the confirmed list and proposes it. Starts again if the cluster has
 * changed the list in the meantime (F5).
 */
async function orderForAll(context: Context, request: ForcedRequest): Promise<ForcedReply> {
  const { core, forced, ask, common } = context;
  for (let tries = 0; tries < TRIES_MAX; tries += 1) {
    const listReply = await ask({ kind: "forced-list" });
    if (listReply.kind !== "answer") return orderAlone(context, request, listReply.detail);
    // `others` has the local states of the other servers.
    const { others, ...list } = listReply.value as ClusterAnswers["forced-list"];
    common.confirmed(list);

    // The plan has the subjects that the command concerns, and all states of this server after it.
    const plan = forced.plan(request);
    if ("refusal" in plan) return plan;
    const { subjects } = plan;

    const newStates = isEnd(request)
      ? []
      : plan.states.filter((entry) => isAboutSubjects(entry, subjects));
    // Ending a state does not end the local states that other servers have for its subject.
    const leftoverWarnings = isEnd(request) ? describeRemainingStates(others, subjects) : [];

    // There is no common state to end, so the command concerns local states only.
    if (isEnd(request) && !common.states().some((entry) => isAboutSubjects(entry, subjects))) {
      const reply = forced.order(request);
      // With leftovers, the reply says that the command did not apply to all servers (`false`).
      return leftoverWarnings.length === 0 ? reply : withScope(reply, false, leftoverWarnings);
    }

    const refusal = request.force ? null : findRefusalElsewhere(context, others, plan, newStates);
    if (refusal !== null) return refusal;

    const changes = listStateChanges(context, request, subjects, newStates);
    common.author = isEnd(request) ? request.author : "";
    try {
      const changeReply = await ask(buildForcedQuestion(plan, changes, list.index));
      if (changeReply.kind !== "answer") return orderAlone(context, request, changeReply.detail);

      const outcome = changeReply.value as ClusterAnswers["forced"];
      // Another command has changed the list since `list.index`: start again.
      if (outcome.kind === "conflict") continue;

      // The command also replaces this server's local states for its subjects.
      common.confirmed(outcome, withoutSubjects(core.forced, subjects));
      const warnings = [...leftoverWarnings, ...describeUnreachable(outcome.unreachable)];
      return withScope(plan.reply(), leftoverWarnings.length === 0, warnings);
    } finally {
      common.author = "";
    }
  }
  return refuse(
    "nothing was changed, because it conflicted with other changes in the cluster: try again",
  );
}

/** A null `state` ends the state of the subject. */
interface StateChange {
  readonly subject: string;
  readonly state: ForcedState | null;
}

function listStateChanges(
  { common }: Context,
  request: ForcedRequest,
  subjects: Subjects,
  newStates: States,
): StateChange[] {
  if (isEnd(request)) return subjects.map((subject) => ({ subject, state: null }));
  return newStates.map((state) => ({
    subject: subjectText(state),
    state: common.toCluster(state),
  }));
}

/**
 * `base` is the index of the list against which the changes were checked. The first change is in
 * the question itself, and the others are in `more`. The subject null stands for all subjects.
 */
function buildForcedQuestion(
  { subject }: ForcedPlan,
  [first, ...more]: readonly StateChange[],
  base: number,
): ClusterQuestion {
  return {
    kind: "forced",
    subject: subject === "all" ? null : first!.subject,
    state: first!.state,
    ...(more.length > 0 && { more }),
    base,
  };
}

type Others = ClusterAnswers["forced-list"]["others"];

/**
 * Runs the guards for each other server, with its local states (F6). Returns the first refusal. If
 * `newStates` is empty, the command ends the states of its subjects.
 */
function findRefusalElsewhere(
  { core, forced, common }: Context,
  others: Others,
  { subject, subjects }: ForcedPlan,
  newStates: States,
): ForcedReply | null {
  const before = common.states();
  const after = [...withoutSubjects(before, subjects), ...newStates];

  const hasLocalStates = core.forced.some((entry) => entry.shared !== true);
  // If this server has local states, its own check did not cover servers that have none.
  const servers = [
    ...(hasLocalStates ? [{ name: "the other servers", states: [] }] : []),
    ...others,
  ];
  for (const { name, states } of servers) {
    const local = states.flatMap(expandLocalState);
    // A new common state is later than the local one of its subject, and replaces it (F3). Ending a
    // common state leaves the local ones as they are.
    const localAfter = newStates.length === 0 ? local : withoutSubjects(local, subjects);
    // The arguments are that server's states before and after the command.
    const refusal = forced.guard(
      subject,
      overlayStates(local, before),
      overlayStates(localAfter, after),
      name,
    );
    if (refusal !== null) return refusal;
  }
  return null;
}

/**
 * Converts the short report of another server's state, with empty fields for what it lacks. An
 * unreadable subject gives no state.
 */
function expandLocalState({ subject, state }: LocalForced): States {
  const { scope = null, id = "" } = parseSubject(subject) ?? {};
  if (scope === null) return [];
  return [{ scope, id, state, source: "verb", author: "", reason: "", since: null, until: null }];
}

/** Warns of the local states that remain on other servers when common states end. */
function describeRemainingStates(others: Others, subjects: Subjects): readonly string[] {
  return others.flatMap(({ name, states }) => {
    const remaining = states.filter(
      (entry) => subjects[0] === "all" || subjects.includes(entry.subject),
    );
    const list = remaining.map((entry) => `${entry.subject} ${entry.state}`).join(", ");
    return list === ""
      ? []
      : [`${name} still has forced states of its own: ${list}. Run the command on ${name} too`];
  });
}

/** Runs a command on a follower, for this server only (F4). */
async function orderOnFollower(context: Context, request: ForcedRequest): Promise<ForcedReply> {
  const voters = context.follows!.join(" or ");
  if (!isEnd(request)) {
    const why = `it only follows the cluster. For all servers run the command on ${voters}`;
    return markAsLocal(context, context.forced.order(request), why);
  }

  const fleetReply = await context.ask({ kind: "fleet" });
  const trouble =
    fleetReply.kind === "answer"
      ? (fleetReply.value as ClusterDocument).trouble
      : fleetReply.detail;
  return endAlone(context, request, trouble, `end it on ${voters}`);
}

/**
 * Runs a command without a majority. It applies to this server only (F1), and cannot end a common
 * state (F2).
 */
function orderAlone(context: Context, request: ForcedRequest, trouble: string): ForcedReply {
  if (isEnd(request))
    return endAlone(context, request, trouble, `they cannot agree to end it: ${trouble}`);
  const why = `${trouble}. Repeat the command later for all servers`;
  return markAsLocal(context, context.forced.order(request), why);
}

/**
 * Ends local states, and refuses to end common ones (F2). `trouble` is why the common list may be
 * outdated, or "". `why` explains the refusal to end a common state. With trouble it also refuses
 * if there is nothing to end, since the cluster may have a state that this server has not seen.
 */
function endAlone(
  context: Context,
  request: ForcedRequest,
  trouble: string,
  why: string,
): ForcedReply {
  const { core, forced, common, name } = context;
  // A common state that was hidden by the ending local state applies again.
  const plan = forced.plan(request, (states) => overlayStates(states, common.states()));
  if ("refusal" in plan) return plan;

  const affected = core.forced.filter((entry) => isAboutSubjects(entry, plan.subjects));
  if (affected.some((entry) => entry.shared === true)) {
    return refuse(
      `this state applies to all servers of the cluster, and was not ended: ${why}. To override it on this server alone, use \`azimuth force up\``,
    );
  }
  if (affected.length === 0 && trouble !== "") {
    return refuse(
      `${name} has no such drain or forced state to end, and cannot check whether the cluster has one: ${trouble}`,
    );
  }

  if (affected.length > 0) forced.replace(plan.states, `ended by ${request.author}`);
  return trouble === "" ? plan.reply() : markAsLocal(context, plan.reply(), trouble);
}

/** Whether the command ends states, instead of setting them. */
const isEnd = ({ action }: ForcedRequest): boolean => action === "undrain" || action === "auto";

/** The list `["all"]` stands for all subjects. */
const isAboutSubjects = (state: ForcedState, subjects: Subjects): boolean =>
  subjects[0] === "all" || subjects.includes(subjectText(state));

const withoutSubjects = (states: States, subjects: Subjects): States =>
  states.filter((state) => !isAboutSubjects(state, subjects));

/** `unknown` would mean that the subject does not exist. */
const refuse = (refusal: string): ForcedReply => ({ refusal, reasons: [], unknown: false });

function markAsLocal({ name }: Context, reply: ForcedReply, why: string): ForcedReply {
  return withScope(reply, false, [`this applies to ${name} alone, because ${why}`]);
}

/** Adds to a reply whether the command applies to all servers, and further warnings. */
function withScope(reply: ForcedReply, shared: boolean, more: readonly string[]): ForcedReply {
  return withWarnings("refusal" in reply ? reply : { result: { ...reply.result, shared } }, more);
}

function withWarnings(reply: ForcedReply, more: readonly string[]): ForcedReply {
  if ("refusal" in reply) return reply;
  return { result: { ...reply.result, warnings: [...reply.result.warnings, ...more] } };
}
