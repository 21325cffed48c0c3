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

/** The steering to publish: all maps, and all policies with their plans. */
export interface SteeringChange extends PlansChange {
  readonly state: Pick<DesiredState, "pops" | "pools" | "policies">;
  readonly maps: readonly BuiltMap[];
}

export interface PublishEffect {
  readonly kind: "publish";
  /**
   * Apexes of zones without data. Each gets a placeholder, so that an enclosing zone does not
   * answer for it.
   */
  readonly hold: readonly string[];
  readonly revision: number;
  readonly put: readonly ReadyZone[];
  /** Apexes of the zones to remove, in text form. */
  readonly remove: readonly string[];
  /** If this is not null, every zone that it does not list is removed too. */
  readonly keep: readonly string[] | null;
  readonly steering: SteeringChange | null;
  /** The private zones among `put` and `hold`, and all zones whose `allowQuery` has changed. */
  readonly access: readonly Zone[];
}

export type ControlEffect =
  | { readonly kind: "compile-zones"; readonly zones: readonly Zone[] }
  | { readonly kind: "compile-map"; readonly map: GeoMap; readonly pops: readonly Pop[] }
  | PublishEffect
  /**
   * Requests a `turn-ended` event after `afterMs`. With 0, it follows the events that are already
   * queued.
   */
  | { readonly kind: "call-again"; readonly afterMs: number }
  | SteeringEffect;

/** Passes an event to health and plans. When it returns, the core has their state after that event. */
export type Steer = (event: SteeringEvent) => readonly SteeringEffect[];
