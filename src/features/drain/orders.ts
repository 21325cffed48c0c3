// SPDX-License-Identifier: Apache-2.0
/**
 * Checks an order for a forced state, and plans its result or refuses it. It also carries out
 * `resume`, which ends the delay of recovered endpoints. The invariants are listed in service.ts.
 */
import type { CoreView } from "../../reconciler/core/state.ts";
import type { Loop } from "../../reconciler/jobs/loop.ts";
import { listForcedStatuses } from "../../reconciler/service-host/forced-statuses.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { TransitionRing } from "../../runtime/telemetry/transitions.ts";
import type { ForcedReply, ForcedStatus } from "../../state/documents/documents.ts";
import { resumeEndpoints } from "../../steering/planning/delays.ts";
import { subjectText } from "../../steering/planning/forced.ts";
import type { ForcedRequest } from "../../steering/planning/forced-order.ts";
import {
  decideForced,
  type ForcedDecision,
  listSubjects,
  nameDecided,
} from "../../steering/planning/forced-order.ts";
import { type ForcedRefusal } from "../../steering/planning/forced-subjects.ts";
import { previewForced } from "../../steering/planning/preview.ts";
import { type Preview } from "../../steering/planning/preview-moves.ts";
import { servingConfiguration } from "../../steering/planning/state.ts";
import {
  describeOtherStates,
  endpointsText,
  listOrderWarnings,
  listWaiting,
  type States,
} from "./order-warnings.ts";

export type Refused = Extract<ForcedReply, { readonly refusal: string }>;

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

const NOBODY_LEFT = "some clients would have no endpoint in service";
const RULE_BROKEN = "too many POPs would be out of service";
const WAY_OUT = "If this is intended, use --force, or force=true in the API";

export function orderResume(
  options: ForcedServiceOptions,
  change: ForcedRequest,
  unixMs: number,
): ForcedReply {
  const decision = decideOrder(options, change, unixMs);
  if ("refusal" in decision) return { ...decision, reasons: [] };
  return resumeWaiting(options, decision, change);
}

export function planOrder(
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

/** Moves that a refusal lists; a dry run has all of them. */
const MOVES_MAX = 5;

/** Builds the refusal of an order that would leave clients without an endpoint (D2). */
export function refuseLastEndpoint(
  subject: string,
  { lastLiving, moves }: Preview,
  where = "",
): Refused {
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
