// SPDX-License-Identifier: Apache-2.0
/** Gives a reload the findings of `check` about maps and steering that the edits before it have brought. */
import type { Fault } from "../../base/common/faults.ts";
import type { PlaceOf } from "../../steering/resource/place.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import type { CoreView, MapRecord } from "../core/state.ts";
import { adviceOn } from "../jobs/advice.ts";

/** With more, advice would hold up the reply. The log has it a little later. */
const POLICIES_MAX = 1000;

export interface Steering {
  readonly state: DesiredState;
  readonly maps: ReadonlyMap<string, Pick<MapRecord, "regions" | "faults">>;
}

export function steeringOf({ desired, maps }: CoreView): Steering {
  const kept = [...maps].map(([id, { regions, faults }]) => [id, { regions, faults }] as const);
  return { state: desired, maps: new Map(kept) };
}

export function findingsOf({ state, maps }: Steering, placeOf: PlaceOf): Fault[] {
  // A map that has never been compiled has no regions.
  const compiled = new Map([...maps].filter(([, { regions }]) => regions.length > 0));
  const advice = state.policies.length > POLICIES_MAX ? [] : adviceOn(state, compiled, placeOf);
  return [...[...maps.values()].flatMap(({ faults }) => faults), ...advice];
}
