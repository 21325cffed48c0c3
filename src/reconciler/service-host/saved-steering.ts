// SPDX-License-Identifier: Apache-2.0
/**
 * Saves and restores the steering rules that belong to the saved table. With them, a starting
 * server fails over by health before anything is read or compiled (the invariant
 * saved-table-follows of src/steering/planning/core.ts).
 *
 * The table contains the numbers of policies and endpoints, but not their rules. These are saved in a
 * file beside it. Without that file they are looked for in the present and the last good configuration.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { reasonOf } from "../../base/common/reason.ts";
import { sha256 } from "../../base/system/digest.ts";
import { adoptPlans, type Publisher } from "../../runtime/dataplane/publisher.ts";
import { type BuiltSteering, buildSteering } from "../../serving/table/build/build-steering.ts";
import { equalDigests } from "../../serving/table/digest.ts";
import { readMapRegions } from "../../serving/table/map-regions.ts";
import type { TableImage } from "../../serving/table/table-image.ts";
import {
  decodePortable,
  encodePortable,
  type ReportUnreadable,
} from "../../state/files/portable-value.ts";
import { writeSynced } from "../../state/files/write-file.ts";
import type { Region } from "../../steering/geo/types.ts";
import { VERDICT_UNPROBED } from "../../steering/health/verdict.ts";
import { createSteeringCore } from "../../steering/planning/core.ts";
import { planAll } from "../../steering/planning/plan.ts";
import { buildPlansChange } from "../../steering/planning/plan-contents.ts";
import {
  extractSteeringRules,
  RULE_PARTS,
  type SavedSteering,
  type SteeringCore,
  servingConfiguration,
} from "../../steering/planning/state.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import { indexEndpoints } from "../../steering/rules/endpoints.ts";
import { readLastGood } from "../reload/last-good.ts";

export const RULES_NAME = "steering.last";

/** Returns the rules that were saved with the table, as a list of one, or an empty list. */
export function readSavedSteeringRules(
  stateFolder: string,
  report?: ReportUnreadable,
): readonly DesiredState[] {
  const file = join(stateFolder, RULES_NAME);
  // A table without policies has no such file.
  if (!existsSync(file)) return [];

  try {
    return [decodePortable(readFileSync(file, "utf8")) as DesiredState];
  } catch (error) {
    report?.(`the saved steering in ${file} cannot be read: ${reasonOf(error)}`);
    return [];
  }
}

/**
 * Yields the configurations from which the table may have been made. Call it before `wanted` is
 * applied, because that replaces the last good configuration.
 */
export function* listCandidateStates(
  wanted: DesiredState,
  stateFolder: string,
  configFile: string,
): Iterable<DesiredState> {
  yield wanted;
  const lastGood = readLastGood(stateFolder, configFile);
  if (lastGood !== null) yield lastGood.state;
  yield* readSavedSteeringRules(stateFolder);
}

export interface RulesKeeper {
  /** Whether the rules in force may differ from those in the file. */
  isOutdated(): boolean;
  /**
   * Call it when a save of the table begins. It takes the present rules, and returns a function
   * that writes them.
   */
  take(): () => Promise<void>;
}

export function createRulesKeeper(core: () => SteeringCore, stateFolder: string): RulesKeeper {
  // The state that was last written to the file. Null before the first write.
  let savedState: DesiredState | null = null;
  // A state without policies needs no file. The parts of others are compared by identity.
  const differs = (state: DesiredState): boolean =>
    state.policies.length > 0 && RULE_PARTS.some((part) => state[part] !== savedState?.[part]);
  return {
    /** `servingConfiguration` is the configuration whose steering is in the table. */
    isOutdated: () => savedState !== null && differs(servingConfiguration(core()).desired),
    take() {
      const state = servingConfiguration(core()).desired;
      return async () => {
        if (!differs(state)) return;
        const octets = Buffer.from(encodePortable(extractSteeringRules(state)));
        await writeSynced(join(stateFolder, RULES_NAME), octets);
        savedState = state;
      };
    },
  };
}

/**
 * Takes over the plans (the endpoints that each region gets) of the saved table, with the first of
 * `states` that fits it. Returns null if none does.
 */
export function adoptSteering(
  publisher: Publisher,
  states: Iterable<DesiredState>,
): SavedSteering | null {
  const match = findSteering(publisher.image, states);
  if (match === null) return null;
  const { built, state, regions } = match;

  // Only the shape of the plans is needed: which groups of endpoints and which regions they have.
  // That does not depend on health.
  const core = createSteeringCore();
  const endpoints = indexEndpoints(state);
  const verdicts = endpoints.endpoints.map(() => VERDICT_UNPROBED);
  // The 0 is the time of planning. The callback gives the regions of a map.
  const shape = planAll(
    core,
    0,
    { ...core, desired: state, endpoints, verdicts },
    (map) => regions.get(map)!,
  );
  return adoptPlans(publisher, buildPlansChange(shape), built) ? { state, regions } : null;
}

/** Finds the first of `states` that compiles to the steering of the table, or null if none does. */
export function findSteering(
  { maps, steering, views }: TableImage,
  states: Iterable<DesiredState>,
): (SavedSteering & { readonly built: BuiltSteering }) | null {
  if (steering === null) return null;
  for (const state of states) {
    const built = buildSteering(state, maps, sha256).value;
    // The zeros are offsets into the two digests.
    if (built === null || !equalDigests(built.digest, 0, steering.digest, 0)) continue;

    const regions = new Map<string, readonly Region[]>();
    for (const { id, ref } of maps) {
      const list = readMapRegions(views, ref);
      if (list === null) return null;
      // The table does not record whether distances follow the cables (`isRouted`), so that comes
      // from the state.
      const isRouted = state.maps.find((map) => map.id === id)?.isRouted;
      regions.set(id, isRouted ? list.map((region) => ({ ...region, isRouted })) : list);
    }
    return { state, regions, built };
  }
  return null;
}
