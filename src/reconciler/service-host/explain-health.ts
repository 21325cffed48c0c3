// SPDX-License-Identifier: Apache-2.0
/**
 * Describes the health of an endpoint for `azimuth explain`, as text and as fields.
 */

import type { ExplainDocument } from "../../state/documents/documents.ts";
import type { EndpointTargets } from "../../steering/health/targets.ts";
import { forcedText } from "../../steering/planning/forced.ts";
import { servingConfiguration } from "../../steering/planning/state.ts";
import type { CoreView } from "../core/state.ts";

/**
 * Describes an endpoint's health. A probed endpoint also gets the number of probes that it needs
 * or, if its state is forced, the status that its probes alone would give.
 */
export function describeHealth(core: CoreView, id: string): string {
  const { endpoints, verdicts } = core.planned;
  // `verdicts` has the final health of each endpoint, and `byProbes` that by its probes alone. Each
  // has its own numbering of the endpoints, which `at` gives.
  const { byProbes, endpoints: probedIndex, targets: probeTargets } = servingConfiguration(core);
  const verdict = verdicts[endpoints.at.get(id) ?? -1];
  if (verdict === undefined) return "unknown";

  const text = verdict.reason === "" ? verdict.status : `${verdict.status}: ${verdict.reason}`;
  const endpointTargets = probeTargets.endpoints.get(id);
  // A probe with `observe` only reports its results, and decides nothing.
  if (!isProbed(endpointTargets))
    return `${text}, ${endpointTargets?.observed ? "only observed" : "not probed"}`;

  const probeVerdict = byProbes[probedIndex.at.get(id) ?? -1];
  if (verdict.forced !== null && probeVerdict !== undefined)
    return `${text}; according to its probes ${probeVerdict.status}`;
  if (endpointTargets?.upMin === undefined) return text;
  return `${text}; needs ${endpointTargets.upMin} of its probes`;
}

type DroppedEndpoint = NonNullable<ExplainDocument["steering"]>["dropped"][number];

type HealthFacts = Pick<DroppedEndpoint, "status" | "reason" | "decidedBy">;

/** A forced state decides the health: it is an operator's order. */
const BY_FORCED_STATE = "order";

/** Returns the main facts of `describeHealth` as fields, for programs. */
export function findHealthFacts(core: CoreView, id: string): HealthFacts {
  const { endpoints, verdicts } = core.planned;
  const verdict = verdicts[endpoints.at.get(id) ?? -1];
  if (verdict === undefined) return {};

  const { status, reason, forced } = verdict;
  // A drain does not decide if the endpoint is down because its discovery source reports it as failing.
  if (forced?.state === status)
    return { status, reason: forcedText(forced), decidedBy: BY_FORCED_STATE };
  const isByProbes =
    forced === null && isProbed(servingConfiguration(core).targets.endpoints.get(id));
  return isByProbes ? { status, reason, decidedBy: "probes" } : { status, reason };
}

function isProbed(endpointTargets: EndpointTargets | undefined): boolean {
  const deciding = [endpointTargets?.v4, endpointTargets?.v6, endpointTargets?.whole];
  return deciding.flatMap((keys) => keys ?? []).length > 0;
}
