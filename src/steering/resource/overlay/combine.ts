// SPDX-License-Identifier: Apache-2.0
/**
 * Combines the steering resources of the configuration files with the changes made through the API.
 * A *view* (view.ts) holds these resources in their written form: `files` is the view of the files
 * alone, and `view` has the changes too. This file decodes `view` and validates it as a whole, with
 * the same code as for azimuth.yaml.
 *
 * Invariant
 *   same-as-fresh  The cache skips the work for everything that equals the last view, and never changes the result.
 */

import { type Fault, hasError, severityOf } from "../../../base/common/faults.ts";
import { type SortedList, withChanges } from "../../../base/common/sorted-list.ts";
import { SortedMap } from "../../../base/common/sorted-map.ts";
import { apexOf, diffZones, findZoneByApex } from "../changes.ts";
import {
  checkChanged,
  needsAllSteers,
  type PassedChecks,
  retainPassedChecks,
} from "../check/check.ts";
import type { Decoded } from "../decode/decode.ts";
import type { Path, PlaceOf } from "../place.ts";
import { sections as allSections } from "../schema/schema.ts";
import type { DesiredState, PlainState, SteeredNames, Zone } from "../types.ts";
import { type PathPlace, placeAtPath, resourceKeyFromPath } from "./keys.ts";
import { ListDecoder, type ListOptions, type Lists } from "./lists.ts";
import type { View } from "./view.ts";
import { CHECKED_MAX, type NameCheckScope, NameCombiner, withSteered } from "./zone-names.ts";

export interface CombineContext extends ListOptions {
  /** Gives policies the location of this server (src/state/config/site.ts). */
  readonly place: (decoded: Decoded, placeOf: PlaceOf, faults: Fault[]) => PlainState;
  readonly cache: CombineCache;
}

/** State that one call of `combineView` keeps for the next. Only this file reads it. */
export class CombineCache {
  readonly lists = new ListDecoder();
  readonly names = new NameCombiner();
  passed: PassedChecks | null = null;
}

/** An error or warning, at its path in azimuth.yaml. */
export interface Finding {
  readonly path: Path;
  readonly detail: string;
  /** It was found in a single resource, not by a check across resources. */
  readonly isShape: boolean;
}

export interface Combined {
  readonly view: View;
  /**
   * The decoded lists of resources, such as pools and policies, which replace those of the state.
   */
  readonly parts: Lists;
  /** All steered names of each zone that has changed names, by apex. */
  readonly names: SortedMap<SteeredNames>;
  /** The zones that have steered names, or changed ones. */
  readonly steeredZones: SortedList<Zone>;
  readonly errors: readonly Finding[];
  readonly warnings: readonly Finding[];
}

/** No resource is broken, because the checks run only if decoding found no error. */
const NOTHING_BROKEN = Object.fromEntries(
  Object.keys(allSections).map((name) => [name, new Set()]),
) as unknown as Decoded["broken"];

/**
 * `edited` has the keys of resources that are always checked, because the caller wants their
 * warnings.
 */
export function combineView(
  files: View,
  view: View,
  context: CombineContext,
  edited: readonly string[] = [],
): Combined {
  // `apiMax` limits how many names from the API are checked.
  const combined = combineAndCheck(files, view, context, { edited, apiMax: CHECKED_MAX });
  // Only a sample of the names was checked. After an error in a name, all are checked, because each
  // faulty name has to be found and suspended.
  const concernsName = ({ path }: Finding): boolean => resourceKeyFromPath(path)?.kind === "names";
  if (!combined.errors.some(concernsName)) return combined;
  return combineAndCheck(files, view, context, { edited, apiMax: Number.POSITIVE_INFINITY });
}

function combineAndCheck(
  files: View,
  view: View,
  context: CombineContext,
  checked: NameCheckScope,
): Combined {
  const { cache } = context;
  const { lists, faults: listFaults } = cache.lists.decode(files, view, context);
  let state: PlainState = { ...files.state, ...lists, zones: [] };
  if (!hasError(listFaults)) cache.passed = retainPassedChecks(cache.passed, state);

  cache.names.update(view);
  // The steered names that need a check: those that have not passed before, or all if some check
  // needs them all.
  const due = cache.names.listDue(checked, needsAllSteers(state) ? null : cache.passed);
  const shapeFaults = [...listFaults, ...due.shapes];
  const checkFaults = [...due.faults];
  if (!hasError(shapeFaults)) {
    const decoded = { state, broken: NOTHING_BROKEN, steers: due.steers };
    const faults = checkChanged(decoded, view.sections, placeAtPath, cache.passed!);
    // Resources are created one by one, so it is normal that one is unused for a while.
    for (const fault of faults) if (fault.key !== "CONFIG_UNUSED") checkFaults.push(fault);
    state = context.place(decoded, placeAtPath, checkFaults);
  }

  const listFindings = (severity: string): Finding[] =>
    [shapeFaults, checkFaults].flatMap((faults) =>
      faults
        .filter((fault) => severityOf(fault) === severity)
        .map(({ place, detail }) => {
          return { path: (place as PathPlace).path, detail, isShape: faults === shapeFaults };
        }),
    );
  return {
    view,
    parts: { ...lists, policies: state.policies },
    names: cache.names.names,
    steeredZones: cache.names.zones,
    errors: listFindings("error"),
    warnings: listFindings("warning"),
  };
}

/** The arguments and the result of an earlier call of `withCombined`. */
export interface Earlier {
  readonly state: DesiredState;
  readonly names: Combined["names"];
  readonly result: DesiredState;
}

/**
 * Applies the combined resources to `state`, whose zones may have changed since they were combined.
 * With `earlier`, the list of zones is derived from that result, so that its readers find the
 * changes without a comparison.
 */
export function withCombined(
  state: DesiredState,
  { parts, names }: Combined,
  earlier: Earlier = { state, names: new SortedMap(), result: state },
): DesiredState {
  // Only zones that changed since `earlier`, or whose steered names did, are built again.
  const { removed, put: changedZones } = diffZones(earlier.state, state);
  const apexesWithChangedNames = names.changesSince(earlier.names).map(([apex]) => apex);
  const apexes = new Set([...changedZones.map(apexOf), ...apexesWithChangedNames]);
  const put = [...apexes].flatMap((apex) => {
    const [zone, steered] = [findZoneByApex(state, apex), names.get(apex)];
    return zone === undefined ? [] : [steered === undefined ? zone : withSteered(zone, steered)];
  });
  return { ...state, ...parts, zones: withChanges(earlier.result.zones, { removed, put }, apexOf) };
}
