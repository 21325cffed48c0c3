// SPDX-License-Identifier: Apache-2.0
/**
 * Plans and compares the lines of policies for the preview of a command (preview.ts).
 *
 * Neither TTLs nor the size of shares decide which endpoints a region can get. So thousands of lines
 * are of a few kinds, and one example of each kind is compared, as a policy with only that line.
 */

import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import { describeOptions, withoutTtls } from "../resource/equal-policies.ts";
import { isSelfContained } from "../rules/lines.ts";
import { listZeros } from "../rules/plan-vectors.ts";
import { compareStrengths, Planner } from "../rules/planner.ts";
import type { Strength } from "../rules/strength.ts";
import { Comparer, type Pair } from "./moves/compare.ts";
import { createScenes, type Plans } from "./moves/scene.ts";
import { type Effects, listEffects, selectEffects } from "./preview-moves.ts";
import type { PlannedWith, PolicyRecord } from "./state.ts";

/** Returns a function that gives by line of a policy what the change does to its regions. */
export function createLineComparer(
  planned: PlannedWith,
  sides: Pair<readonly Strength[]>,
  now: number,
): (record: PolicyRecord) => Effects[] {
  /** By the name that the comparer knows each of them by. */
  const examples = new Map<string, { readonly record: PolicyRecord; readonly line: number }>();
  const planSide = (strengths: readonly Strength[]) => {
    const changed = compareStrengths(planned.strengths, strengths);
    const planner = new Planner(strengths, now, planned.overloadedSince, changed);
    const find: Plans["find"] = (name) => {
      const { record, line } = examples.get(name)!;
      return planLineAlone(planner, record, line);
    };
    return { planner, planned: { ...planned, strengths }, find };
  };
  const [before, after] = [planSide(sides[0]), planSide(sides[1])];
  const comparer = new Comparer(createScenes([before, after]));

  const compareLine = (record: PolicyRecord, line: number): Effects => {
    const name = `${examples.size}`;
    examples.set(name, { record, line });
    return listEffects(comparer.listChanges(name));
  };

  const untimedOptions = new Map<string, string>();
  // By the regions of a vector, by the options of a policy, and by the kind of a line.
  const findKnown = remembered((_: Uint16Array) => new Map<string, Map<string, Effects>>());
  const compareKind = (record: PolicyRecord, line: number): Effects => {
    const { structure, plans } = record;
    if (!isSelfContained(structure)) return compareLine(record, line);

    const options = getOrCompute(untimedOptions, describeOptions(structure.policy), () =>
      describeOptions(withoutTtls(structure.policy)),
    );
    const known = getOrCompute(findKnown(plans.vectors[line]!.regions), options, () => new Map());
    const kind = `${before.planner.describeKind(structure, line)}>${after.planner.describeKind(structure, line)}`;
    return getOrCompute(known, kind, () => compareLine(record, line));
  };

  return (record) =>
    record.structure.lines.map((_, line) =>
      selectEffects(compareKind(record, line), record.plans.lineOf, line),
    );
}

/** The plans of all regions of a line's vector, also those that its policy gives to other lines. */
function planLineAlone(planner: Planner, { structure, plans }: PolicyRecord, line: number) {
  const old = plans.vectors[line]!;
  const vector = planner.planLine(structure, line, old.regions, old.unmarked ?? old);
  const coversMap = old.regions.length === structure.regions.length;
  const positionOf = coversMap ? old.regions : plans.positionOf;
  return {
    structure,
    plans: { lineOf: listZeros(structure.regions), positionOf, vectors: [vector] },
  };
}
