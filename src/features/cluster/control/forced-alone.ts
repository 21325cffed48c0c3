// SPDX-License-Identifier: Apache-2.0
/**
 * Runs a command about a forced state for this server only: on a follower, or without a majority.
 * The reply reports that scope. The invariants are listed in shared-forced.ts.
 */
import type { ForcedReply } from "../../../state/documents/documents.ts";
import type { ClusterDocument } from "../../../state/revision/documents.ts";
import type { ForcedState } from "../../../steering/health/verdict.ts";
import { subjectText } from "../../../steering/planning/forced.ts";
import type { ForcedRequest } from "../../../steering/planning/forced-order.ts";
import type { ForcedPlan } from "../../drain/orders.ts";
import { type Context, overlayStates, type States } from "./forced-list.ts";

export type Subjects = ForcedPlan["subjects"];

/** Runs a command on a follower, for this server only (F4). */
export async function orderOnFollower(
  context: Context,
  request: ForcedRequest,
): Promise<ForcedReply> {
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
export function orderAlone(context: Context, request: ForcedRequest, trouble: string): ForcedReply {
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

export const isEnd = ({ action }: ForcedRequest): boolean =>
  action === "undrain" || action === "auto";

/** The list `["all"]` stands for all subjects. */
export const isAboutSubjects = (state: ForcedState, subjects: Subjects): boolean =>
  subjects[0] === "all" || subjects.includes(subjectText(state));

export const withoutSubjects = (states: States, subjects: Subjects): States =>
  states.filter((state) => !isAboutSubjects(state, subjects));

/** `unknown` would mean that the subject does not exist. */
export const refuse = (refusal: string): ForcedReply => ({ refusal, reasons: [], unknown: false });

function markAsLocal({ name }: Context, reply: ForcedReply, why: string): ForcedReply {
  return withScope(reply, false, [`this applies to ${name} alone, because ${why}`]);
}

export function withScope(
  reply: ForcedReply,
  shared: boolean,
  more: readonly string[],
): ForcedReply {
  return withWarnings("refusal" in reply ? reply : { result: { ...reply.result, shared } }, more);
}

export function withWarnings(reply: ForcedReply, more: readonly string[]): ForcedReply {
  if ("refusal" in reply) return reply;
  return { result: { ...reply.result, warnings: [...reply.result.warnings, ...more] } };
}
