// SPDX-License-Identifier: Apache-2.0
/**
 * Runs the checks of `azimuth check` on maps and steering. A reload compares the findings from
 * before and after its edits, and reports the new ones.
 */
import type { Fault } from "../../base/common/faults.ts";
import type { PlaceOf } from "../../steering/resource/place.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import type { CoreView, MapRecord } from "../core/state.ts";
import { listAdvice } from "../jobs/advice.ts";

/**
 * With more policies, computing advice (warnings such as a missing failover) would delay the reply.
 * It still appears in the log a little later.
 */
const POLICIES_MAX = 1000;

export interface Steering {
  readonly state: DesiredState;
  readonly maps: ReadonlyMap<string, Pick<MapRecord, "regions" | "faults">>;
}

export function snapshotSteering({ desired, maps }: CoreView): Steering {
  const mapEntries = [...maps].map(
    ([id, { regions, faults }]) => [id, { regions, faults }] as const,
  );
  return { state: desired, maps: new Map(mapEntries) };
}

/** Returns the findings before and after. Both have advice or neither, since old advice would otherwise look new. */
export function listSteeringFindings(sides: readonly [Steering, Steering], placeOf: PlaceOf) {
  const hasAdvice = sides.every(({ state }) => state.policies.length <= POLICIES_MAX);
  const listFindings = ({ state, maps }: Steering): Fault[] => {
    // A map that has never been compiled has no regions.
    const compiled = new Map([...maps].filter(([, { regions }]) => regions.length > 0));
    const advice = hasAdvice ? listAdvice(state, compiled, placeOf) : [];
    return [...[...maps.values()].flatMap(({ faults }) => faults), ...advice];
  };
  return [listFindings(sides[0]), listFindings(sides[1])] as const;
}
