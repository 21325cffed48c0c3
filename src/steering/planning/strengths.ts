// SPDX-License-Identifier: Apache-2.0
/**
 * Brings the strengths of groups up to date, for a tick, a new configuration and a preview alike. A
 * group keeps its strength while its members and their verdicts are the same, and no step is due.
 */

import { sameValue } from "../../base/common/same-value.ts";
import type { EndpointVerdict } from "../health/verdict.ts";
import type { Group } from "../rules/groups.ts";
import { computeGroupStrength, type Strength } from "../rules/strength.ts";
import type { PlannedWith } from "./state.ts";

type Facts = Pick<PlannedWith, "endpoints" | "groups" | "verdicts" | "relief">;

export function reviseStrengths(old: PlannedWith, next: Facts, now: number): readonly Strength[] {
  const { endpoints, groups, verdicts, relief } = next;
  const hasSameFacts = groups === old.groups && verdicts === old.verdicts && relief === old.relief;
  return groups.map((group, i) => {
    const strength = old.strengths[i];
    const isKept =
      strength !== undefined &&
      strength.nextStepAt > now &&
      (hasSameFacts || isUnchanged(old, old.groups[i]!, next, group));
    return isKept ? strength : computeGroupStrength(group, endpoints, verdicts, now, relief);
  });
}

function isUnchanged(old: Facts, before: Group, next: Facts, group: Group): boolean {
  const ratioOf = ({ endpoints }: Facts) => endpoints.pools.get(group.pool)?.minUpRatio;
  const isAlike =
    before.endpoints.length === group.endpoints.length &&
    before.slowStartMs === group.slowStartMs &&
    (before.pop === null) === (group.pop === null) &&
    before.pool === group.pool &&
    ratioOf(old) === ratioOf(next);

  // A member may have another index in each configuration.
  const isSameMember = (index: number, i: number): boolean => {
    const oldIndex = before.endpoints[i]!;
    return (
      old.endpoints.endpoints[oldIndex]!.endpoint === next.endpoints.endpoints[index]!.endpoint &&
      old.relief?.[oldIndex] === next.relief?.[index] &&
      sameVerdict(old.verdicts[oldIndex], next.verdicts[index]!)
    );
  };
  return isAlike && group.endpoints.every(isSameMember);
}

function sameVerdict(a: EndpointVerdict | undefined, b: EndpointVerdict): boolean {
  if (a === b) return true;
  return (
    a !== undefined &&
    a.status === b.status &&
    a.v4 === b.v4 &&
    a.v6 === b.v6 &&
    a.phase === b.phase &&
    a.isNew === b.isNew &&
    a.suspect === b.suspect &&
    a.lingers === b.lingers &&
    a.returnMs === b.returnMs &&
    a.upSince === b.upSince &&
    a.endsAt === b.endsAt &&
    sameValue(a.leaving, b.leaving) &&
    a.recoveredAt === b.recoveredAt &&
    a.returnedAt === b.returnedAt &&
    a.forced?.state === b.forced?.state &&
    sameValue(a.downFor, b.downFor)
  );
}
