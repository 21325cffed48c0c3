// SPDX-License-Identifier: Apache-2.0
/**
 * Runs a command about a forced state for all servers: checks it against the guards of each one,
 * and proposes it to the cluster. The invariants are listed in shared-forced.ts.
 */

import { describeUnreachable } from "../../../base/common/absent-text.ts";
import { attempts } from "../../../base/system/attempts.ts";
import type { ForcedReply } from "../../../state/documents/documents.ts";
import type { ClusterAnswers, ClusterQuestion } from "../../../state/revision/documents.ts";
import type { ForcedState } from "../../../steering/health/verdict.ts";
import type { LocalForced } from "../../../steering/planning/forced.ts";
import { subjectText } from "../../../steering/planning/forced.ts";
import type { ForcedRequest } from "../../../steering/planning/forced-order.ts";
import { parseSubject } from "../../../steering/planning/forced-subjects.ts";
import type { ForcedPlan } from "../../drain/orders.ts";
import {
  isAboutSubjects,
  isEnd,
  orderAlone,
  refuse,
  type Subjects,
  withoutSubjects,
  withScope,
} from "./forced-alone.ts";
import { type Context, overlayStates, type States } from "./forced-list.ts";

/** An attempt is repeated only if another change has succeeded in the meantime. */
const TRIES_MAX = 50;

export interface Ordered {
  readonly reply: ForcedReply;
  /** Only if the cluster has agreed on a change: the servers that are known to be disconnected. */
  readonly unreachable?: readonly string[];
}

/**
 * Checks the command against the confirmed list and proposes it. Starts again if the cluster has
 * changed the list in the meantime (F5).
 */
export async function orderForAll(context: Context, request: ForcedRequest): Promise<Ordered> {
  const { core, forced, ask, common } = context;
  for await (const _ of attempts({ count: TRIES_MAX })) {
    const listReply = await ask({ kind: "forced-list" });
    if (listReply.kind !== "answer")
      return { reply: orderAlone(context, request, listReply.detail) };
    // `others` has the local states of the other servers.
    const { others, ...list } = listReply.value as ClusterAnswers["forced-list"];
    common.confirmed(list);

    // The plan has the subjects that the command concerns, and all states of this server after it.
    const plan = forced.plan(request);
    if ("refusal" in plan) return { reply: plan };
    const { subjects } = plan;

    const newStates = isEnd(request)
      ? []
      : plan.states.filter((entry) => isAboutSubjects(entry, subjects));
    // Ending a state does not end the local states that other servers have for its subject.
    const leftoverWarnings = isEnd(request) ? describeRemainingStates(others, subjects) : [];

    if (isEnd(request) && !common.states().some((entry) => isAboutSubjects(entry, subjects))) {
      const reply = forced.order(request);
      // With leftovers, the reply says that the command did not apply to all servers (`false`).
      return {
        reply: leftoverWarnings.length === 0 ? reply : withScope(reply, false, leftoverWarnings),
      };
    }

    const refusal = request.force ? null : findRefusalElsewhere(context, others, plan, newStates);
    if (refusal !== null) return { reply: refusal };

    const changes = listStateChanges(context, request, subjects, newStates);
    common.author = isEnd(request) ? request.author : "";
    try {
      const changeReply = await ask(buildForcedQuestion(plan, changes, list.index));
      if (changeReply.kind !== "answer")
        return { reply: orderAlone(context, request, changeReply.detail) };

      const outcome = changeReply.value as ClusterAnswers["forced"];
      if (outcome.kind === "conflict") continue;

      // The command also replaces this server's local states for its subjects.
      common.confirmed(outcome, withoutSubjects(core.forced, subjects));
      const { unreachable = [] } = outcome;
      const warnings = [...leftoverWarnings, ...describeUnreachable(unreachable)];
      return {
        reply: withScope(plan.reply(), leftoverWarnings.length === 0, warnings),
        unreachable,
      };
    } finally {
      common.author = "";
    }
  }
  const reply = refuse(
    "nothing was changed, because it conflicted with other changes in the cluster: try again",
  );
  return { reply };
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
