// SPDX-License-Identifier: Apache-2.0
/**
 * Makes the desired state from the configuration, by steps that services register. Each step sees what the earlier
 * ones have added, so their order is part of the behaviour, and is defined only here. The schedules in `active` are applied
 * afterwards (src/steering/resource/periods.ts).
 */
import type { DesiredState } from "../../steering/resource/types.ts";
import type { StoreChanges } from "./store.ts";

const STEPS = [
  "zones of the API",
  // A zone of the API may be a catalog.
  "members of catalogs",
  // The API may steer names in all of these zones.
  "steering of the API",
  "rollout",
  // Endpoints are also looked up for the pools that a rollout has copied.
  "lookups",
  "produced catalogs",
] as const;

export interface Step {
  /** Returns the same object as long as nothing changes. */
  extend(state: DesiredState): DesiredState;
  /** Takes the changed rows that `extend` needs. True if the state has to be made and applied again. */
  read?(changes: StoreChanges): boolean;
  /** Adds the endpoints that were looked up to a state that will not be served, as in a dry run. */
  preview?(state: DesiredState): DesiredState;
}

/**
 * All steps combined. Every step reads a transaction before any extends the state, so no
 * transaction is served in part.
 */
export interface Composer extends Required<Step> {
  use(name: (typeof STEPS)[number], step: Step): void;
}

export function createComposer(): Composer {
  const steps: Step[] = STEPS.map(() => ({ extend: (state) => state }));
  return {
    use(name, step) {
      steps[STEPS.indexOf(name)] = step;
    },
    extend: (configured) => steps.reduce((state, step) => step.extend(state), configured),
    // Not `some`, which would skip the steps after the first that returns true.
    read: (changes) => steps.map((step) => step.read?.(changes)).includes(true),
    preview: (configured) =>
      steps.reduce((state, step) => step.preview?.(state) ?? state, configured),
  };
}
