// SPDX-License-Identifier: Apache-2.0
/**
 * The effects that the control plane can request. No effect relies on an earlier one having
 * finished: a dependent effect is requested when the event arrives that reports the end of the
 * first.
 */

import type { BuiltMap } from "../../serving/table/build/build-map.ts";
import type { ReadyZone } from "../../serving/table/packed-zone.ts";
import type { PlansChange, SteeringEffect } from "../../steering/planning/effect.ts";
import type { SteeringEvent } from "../../steering/planning/event.ts";
import type { DesiredState, GeoMap, Pop, Zone } from "../../steering/resource/types.ts";

/** Steering that is to be in force: all maps, and all policies with their plans. */
export interface SteeringChange extends PlansChange {
  readonly state: Pick<DesiredState, "pops" | "pools" | "policies">;
  readonly maps: readonly BuiltMap[];
}

export interface PublishEffect {
  readonly kind: "publish";
  /** Apexes of zones without data: a placeholder keeps a zone around them from answering. */
  readonly hold: readonly string[];
  readonly revision: number;
  readonly put: readonly ReadyZone[];
  /** Apexes in text form of zones that are to be gone. */
  readonly remove: readonly string[];
  /** Unless it is null, so is every zone that is not listed here. */
  readonly keep: readonly string[] | null;
  readonly steering: SteeringChange | null;
  /** The private zones among `put` and `hold`, and all zones whose `allowQuery` has changed. */
  readonly access: readonly Zone[];
}

export type ControlEffect =
  | { readonly kind: "compile-zones"; readonly zones: readonly Zone[] }
  | { readonly kind: "compile-map"; readonly map: GeoMap; readonly pops: readonly Pop[] }
  | PublishEffect
  /** An event `turn-ended` is wanted: after all events that are at hand, or so much later. */
  | { readonly kind: "call-again"; readonly afterMs: number }
  | SteeringEffect;

/** Passes an event to health and plans. When it returns, the core has their state after that event. */
export type Steer = (event: SteeringEvent) => readonly SteeringEffect[];
