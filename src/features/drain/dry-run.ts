// SPDX-License-Identifier: Apache-2.0
/**
 * Completes the reply to a dry run of `drain` or `force`. It adds the forced states that already
 * apply to the subject (the POP, pool or endpoint), and the predicted effect on the traffic.
 */

import type { CoreView } from "../../reconciler/core/state.ts";
import { impactService } from "../../reconciler/impact/service.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import type { ForcedReply, ForcedStatus } from "../../state/documents/documents.ts";
import { listWaitingEndpoints, resumeEndpoints } from "../../steering/planning/delays.ts";
import { buildForcedTable, findForcedState, subjectText } from "../../steering/planning/forced.ts";
import type { ForcedRequest } from "../../steering/planning/forced-order.ts";
import {
  decideForced,
  type ForcedDecision,
  listSubjects,
} from "../../steering/planning/forced-order.ts";
import { servingConfiguration } from "../../steering/planning/state.ts";
import type { EndpointIndex, IndexedEndpoint } from "../../steering/rules/endpoints.ts";

const PRESENT_MAX = 5;

/** `statuses` are all forced states in force. */
export async function completeDryRun(
  { loop: { core }, services, now }: Host,
  request: ForcedRequest,
  reply: ForcedReply,
  statuses: readonly ForcedStatus[],
): Promise<ForcedReply> {
  const servedCore = servingConfiguration(core);
  const decided = decideForced(servedCore.desired, core.forced, request, Date.now(), core.drains);
  if ("refusal" in reply || "refusal" in decided) return reply;

  const { subject, states: forced } = decided;
  // The server itself is drained by withdrawing its anycast routes. Routers decide where its
  // clients go, so nothing can be predicted.
  if (subject?.scope === "server") return reply;

  const waiting = listSubjects(decided).flatMap((target) =>
    listWaitingEndpoints(servedCore, target),
  );
  const governing = findGoverningSubjects(core, decided);
  const present = statuses.filter((status) => governing.has(status.subject)).slice(0, PRESENT_MAX);

  const resumed = request.action === "resume" ? waiting : [];
  const delays = resumeEndpoints(servedCore.delays, resumed, now());
  const predicted = await services.get(impactService).predict({ forced, delays }, request.scope);
  const warnings = [...reply.result.warnings, ...predicted.warnings];
  return { result: { ...reply.result, ...predicted, warnings, present, waiting: waiting.length } };
}

/**
 * Returns the subjects whose forced states currently govern the endpoints that the order covers.
 */
function findGoverningSubjects(core: CoreView, decided: ForcedDecision): ReadonlySet<string> {
  const { desired, endpoints, drains } = servingConfiguration(core);
  const table = buildForcedTable(desired, core.forced, drains);
  const covered = listEndpointsUnder(endpoints, decided);
  return new Set(
    covered.flatMap((endpoint) => findForcedState(table, endpoint) ?? []).map(subjectText),
  );
}

/**
 * Lists the endpoints that an order covers. For an IP address, this includes those that the order
 * skips.
 */
export function listEndpointsUnder(
  { endpoints }: EndpointIndex,
  decided: ForcedDecision,
): readonly IndexedEndpoint[] {
  const { subject, machine } = decided;
  if (subject === null) return endpoints;

  const ids = new Set([...listSubjects(decided), ...(machine?.skipped ?? [])].map(({ id }) => id));
  return endpoints.filter(({ id, pool, pop }) =>
    ids.has({ endpoint: id, pool, pop: pop.id, server: "" }[subject.scope]),
  );
}
