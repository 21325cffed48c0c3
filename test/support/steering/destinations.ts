// SPDX-License-Identifier: Apache-2.0
import {
  addDestinationTraffic,
  groupRegionsByDestination,
} from "../../../src/steering/planning/destinations.ts";
import type { SteeringCore } from "../../../src/steering/planning/state.ts";

/** The destinations of a policy without traffic; null if there is no such policy. */
export function listPolicyDestinations(core: SteeringCore, policy: string) {
  const grouped = groupRegionsByDestination(core, policy);
  return grouped && addDestinationTraffic(grouped, null);
}
