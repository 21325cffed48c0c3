// SPDX-License-Identifier: Apache-2.0
/**
 * The warnings in the reply to an order: what it replaces, and why endpoints stay in or out of
 * service in spite of it.
 */
import { firstLines } from "../../base/common/list-text.ts";
import type { CoreView } from "../../reconciler/core/state.ts";
import type { ForcedState } from "../../steering/health/verdict.ts";
import { listWaitingEndpoints } from "../../steering/planning/delays.ts";
import {
  buildForcedTable,
  type ForcedTable,
  findForcedState,
  forcedText,
  listConfiguredDrains,
  subjectText,
} from "../../steering/planning/forced.ts";
import type { ForcedRequest } from "../../steering/planning/forced-order.ts";
import {
  type ForcedDecision,
  listSubjects,
  nameDecided,
} from "../../steering/planning/forced-order.ts";
import { warnOfOtherEndpoints, warnOfOtherFamily } from "../../steering/planning/machines.ts";
import { servingConfiguration } from "../../steering/planning/state.ts";
import type { IndexedEndpoint } from "../../steering/rules/endpoints.ts";
import { listEndpointsUnder } from "./dry-run.ts";

export type States = readonly ForcedState[];

/**
 * Lists the subject's endpoints that have recovered, but are still kept out of service by a delay.
 */
export function listWaiting(core: CoreView, decision: ForcedDecision): readonly string[] {
  return listSubjects(decision).flatMap((subject) =>
    listWaitingEndpoints(servingConfiguration(core), subject),
  );
}

export function endpointsText(count: number): string {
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

/**
 * Lists the warnings about an order that results in `states`. `otherStateLines` describe the states
 * of other subjects that apply too.
 */
export function listOrderWarnings(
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
  // A pool is no hardware: its machines are meant to stay in other pools.
  const { scope = "pool" } = decision.subject ?? {};
  if (scope === "pool" || (action !== "drain" && action !== "down")) return [];

  const { desired, endpoints, drains } = servingConfiguration(core);
  const ids = new Set(listEndpointsUnder(endpoints, decision).map(({ id }) => id));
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
export function describeOtherStates(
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
