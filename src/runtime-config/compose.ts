// SPDX-License-Identifier: Apache-2.0
/**
 * Makes the desired state from the configuration. Each step sees what those before it have added, so their
 * order is a part of the behaviour, and stands here alone. Periods come last (src/resource/periods.ts).
 */
import type { DesiredState } from "../resource/types.ts";
import type { StoreChanges } from "./store.ts";

const STEPS = [
  "zones of the API",
  // A zone of the API may be a catalog.
  "members of catalogs",
  // It may steer names in all of these zones.
  "steering of the API",
  "rollout",
  // Also for the pools that a rollout has copied.
  "lookups",
  "produced catalogs",
] as const;

export interface Step {
  /** Returns the same object as long as nothing changes. */
  extend(state: DesiredState): DesiredState;
  /** Takes the rows that `extend` needs. True if the state has to be applied for them. */
  read?(changes: StoreChanges): boolean;
  /** Adds the endpoints from outside to a state that is only looked at, as in a dry run. */
  preview?(state: DesiredState): DesiredState;
}

/** All steps as one. All have read a transaction before any is applied, so no half of it is served. */
export interface Composer extends Required<Step> {
  use(name: (typeof STEPS)[number], step: Step): void;
}

export function createComposer(): Composer {
  const steps: Step[] = STEPS.map(() => ({ extend: (state) => state }));
  return {
    use: (name, step) => void (steps[STEPS.indexOf(name)] = step),
    extend: (given) => steps.reduce((state, step) => step.extend(state), given),
    read: (changes) => steps.map((step) => step.read?.(changes)).includes(true),
    preview: (given) => steps.reduce((state, step) => step.preview?.(state) ?? state, given),
  };
}
