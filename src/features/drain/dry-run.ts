// SPDX-License-Identifier: Apache-2.0
/** Adds the effect on the present traffic to the reply of a dry run. */
import { resumeEndpoints, waitingOf } from "../../control/delays.ts";
import type { ForcedReply, ForcedRequest } from "../../control/documents.ts";
import { decideForced } from "../../control/forced-order.ts";
import { served } from "../../control/state.ts";
import type { Host } from "../../reload/service.ts";
import { service as impact } from "../impact/service.ts";

export async function withImpact(
  { loop: { core }, services, now }: Host,
  request: ForcedRequest,
  reply: ForcedReply,
): Promise<ForcedReply> {
  const present = served(core);
  const decided = decideForced(present.desired, core.forced, request, Date.now(), core.drains);
  // Where the clients of an anycast address go is decided by routers.
  if ("refusal" in reply || "refusal" in decided || decided.subject?.scope === "server")
    return reply;
  const delays =
    request.action === "resume"
      ? resumeEndpoints(present.delays, waitingOf(present, decided.subject!), now())
      : present.delays;
  const predicted = await services.get(impact).predict({ forced: decided.states, delays });
  const warnings = [...reply.result.warnings, ...predicted.warnings];
  return { result: { ...reply.result, ...predicted, warnings } };
}
