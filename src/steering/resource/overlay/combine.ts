// SPDX-License-Identifier: Apache-2.0
/**
 * Decodes a view and checks it as a whole, by the code that does so for azimuth.yaml.
 *
 * Invariant
 *   same-as-fresh  The cache saves the work for all that equals the last view, and never changes the result.
 */

import { type Fault, hasError, severityOf } from "../../../base/common/faults.ts";
import { type SortedList, withChanges } from "../../../base/common/sorted-list.ts";
import { SortedMap } from "../../../base/common/sorted-map.ts";
import { apexOf, zoneAt, zoneChanges } from "../changes.ts";
import { checkChanged, keepPassed, needsAllSteers, type PassedChecks } from "../check/check.ts";
import type { Decoded } from "../decode/decode.ts";
import type { Path, PlaceOf } from "../place.ts";
import { sections as allSections } from "../schema/schema.ts";
import type { DesiredState, PlainState, SteeredNames, Zone } from "../types.ts";
import { keyAt, type PathPlace, placeAtPath } from "./keys.ts";
import { ListDecoder, type ListOptions, type Lists } from "./lists.ts";
import type { View } from "./view.ts";
import { CHECKED_MAX, type Checked, NameCombiner, withSteered } from "./zone-names.ts";

export interface CombineContext extends ListOptions {
  /** Gives policies the place of this server (src/state/config/site.ts). */
  readonly place: (decoded: Decoded, placeOf: PlaceOf, faults: Fault[]) => PlainState;
  readonly cache: CombineCache;
}

/** What one call of `combine` leaves for the next. Only this file looks into it. */
export class CombineCache {
  readonly lists = new ListDecoder();
  readonly names = new NameCombiner();
  passed: PassedChecks | null = null;
}

/** An error or warning, at its path in azimuth.yaml. */
export interface Finding {
  readonly path: Path;
  readonly detail: string;
  /** It was found in one resource by itself. */
  readonly isShape: boolean;
}

export interface Combined {
  readonly view: View;
  readonly parts: Lists;
  /** By apex, of zones with changed names: all their steered names. */
  readonly names: SortedMap<SteeredNames>;
  /** The zones that have steered names, or changed ones. */
  readonly steeredZones: SortedList<Zone>;
  readonly errors: readonly Finding[];
  readonly warnings: readonly Finding[];
}

const NOTHING_BROKEN = Object.fromEntries(
  Object.keys(allSections).map((name) => [name, new Set()]),
) as unknown as Decoded["broken"];

/** `edited`: keys that are checked in any case, because their warnings are wanted. */
export function combine(
  files: View,
  view: View,
  context: CombineContext,
  edited: readonly string[] = [],
): Combined {
  const combined = combineSome(files, view, context, { edited, apiMax: CHECKED_MAX });
  // Each faulty name has to be known, so that it can be suspended.
  const isOfName = ({ path }: Finding): boolean => keyAt(path)?.kind === "names";
  if (!combined.errors.some(isOfName)) return combined;
  return combineSome(files, view, context, { edited, apiMax: Number.POSITIVE_INFINITY });
}

function combineSome(files: View, view: View, context: CombineContext, checked: Checked): Combined {
  const { cache } = context;
  const { lists, faults: ofLists } = cache.lists.decode(files, view, context);
  let state: PlainState = { ...files.state, ...lists, zones: [] };
  if (!hasError(ofLists)) cache.passed = keepPassed(cache.passed, state);

  cache.names.update(view);
  const due = cache.names.listDue(checked, needsAllSteers(state) ? null : cache.passed);
  const shapes = [...ofLists, ...due.shapes];
  const found = [...due.faults];
  if (!hasError(shapes)) {
    const decoded = { state, broken: NOTHING_BROKEN, steers: due.steers };
    const faults = checkChanged(decoded, view.sections, placeAtPath, cache.passed!);
    // Resources are made one by one, and are unused in between.
    for (const one of faults) if (one.key !== "CONFIG_UNUSED") found.push(one);
    state = context.place(decoded, placeAtPath, found);
  }

  const of = (severity: string): Finding[] =>
    [shapes, found].flatMap((faults) =>
      faults
        .filter((one) => severityOf(one) === severity)
        .map(({ place, detail }) => {
          return { path: (place as PathPlace).path, detail, isShape: faults === shapes };
        }),
    );
  return {
    view,
    parts: { ...lists, policies: state.policies },
    names: cache.names.names,
    steeredZones: cache.names.zones,
    errors: of("error"),
    warnings: of("warning"),
  };
}

/** An earlier call of `withCombined`. */
export interface Earlier {
  readonly state: DesiredState;
  readonly names: Combined["names"];
  readonly result: DesiredState;
}

/**
 * The state with what was combined. `state` may have other zones than the files had then. With `earlier`
 * the list of zones is derived from that result, so its readers find the changes without a comparison.
 */
export function withCombined(
  state: DesiredState,
  { parts, names }: Combined,
  earlier: Earlier = { state, names: new SortedMap(), result: state },
): DesiredState {
  const { removed, put: others } = zoneChanges(earlier.state, state);
  const renamed = names.changesSince(earlier.names).map(([apex]) => apex);
  const apexes = new Set([...others.map(apexOf), ...renamed]);
  const put = [...apexes].flatMap((apex) => {
    const [zone, steered] = [zoneAt(state, apex), names.get(apex)];
    return zone === undefined ? [] : [steered === undefined ? zone : withSteered(zone, steered)];
  });
  return { ...state, ...parts, zones: withChanges(earlier.result.zones, { removed, put }, apexOf) };
}
