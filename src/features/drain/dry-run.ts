// SPDX-License-Identifier: Apache-2.0
/** Adds to the reply of a dry run what applies to its subject now, and the effect on the traffic. */

import type { CoreView } from "../../reconciler/core/state.ts";
import { impactService } from "../../reconciler/impact/service.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import type { ForcedReply, ForcedStatus } from "../../state/documents/documents.ts";
import { resumeEndpoints, waitingOf } from "../../steering/planning/delays.ts";
import { forcedFor, forcedTable, subjectText } from "../../steering/planning/forced.ts";
import type { ForcedRequest } from "../../steering/planning/forced-order.ts";
import {
  decideForced,
  type ForcedDecision,
  listSubjects,
} from "../../steering/planning/forced-order.ts";
import { served } from "../../steering/planning/state.ts";
import type { EndpointIndex, IndexedEndpoint } from "../../steering/rules/endpoints.ts";

const PRESENT_MAX = 5;

/** `statuses`: all forced states in force. */
export async function completeDryRun(
  { loop: { core }, services, now }: Host,
  request: ForcedRequest,
  reply: ForcedReply,
  statuses: readonly ForcedStatus[],
): Promise<ForcedReply> {
  const judged = served(core);
  const decided = decideForced(judged.desired, core.forced, request, Date.now(), core.drains);
  if ("refusal" in reply || "refusal" in decided) return reply;
  const { subject, states: forced } = decided;
  // Where the clients of an anycast address go is decided by routers.
  if (subject?.scope === "server") return reply;
  const waiting = listSubjects(decided).flatMap((own) => waitingOf(judged, own));
  const deciding = decidingFor(core, decided);
  const present = statuses.filter((one) => deciding.has(one.subject)).slice(0, PRESENT_MAX);
  const resumed = request.action === "resume" ? waiting : [];
  const delays = resumeEndpoints(judged.delays, resumed, now());
  const predicted = await services.get(impactService).predict({ forced, delays }, request.scope);
  const warnings = [...reply.result.warnings, ...predicted.warnings];
  return { result: { ...reply.result, ...predicted, warnings, present, waiting: waiting.length } };
}

/** The subjects whose states its endpoints go by. */
function decidingFor(core: CoreView, decided: ForcedDecision): ReadonlySet<string> {
  const { desired, endpoints, drains } = served(core);
  const table = forcedTable(desired, core.forced, drains);
  const own = listEndpointsUnder(endpoints, decided);
  return new Set(own.flatMap((one) => forcedFor(table, one) ?? []).map(subjectText));
}

/** Of an address, also those that the order skips. */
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
