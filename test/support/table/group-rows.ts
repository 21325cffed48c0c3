// SPDX-License-Identifier: Apache-2.0
/** Groups and rows in plan memory without a control plane: for tests of what reads them. */
import { RAMP_STEPS } from "../../../src/base/layout/limits.ts";
import {
  formGroup,
  type GroupForm,
  groupWords,
  setGroup,
  shapeGroup,
} from "../../../src/serving/table/groups.ts";
import { allocateRows, PLAN_ROW_WORDS, type Plans } from "../../../src/serving/table/plans.ts";
import type { MemberShare } from "../../../src/steering/rules/members.ts";
import { type GroupMember } from "../../../src/steering/rules/row-values.ts";

export interface PlacedGroup {
  readonly row: number;
  readonly form: GroupForm;
}

/** A member with defaults; `endpoint` is its number and makes its seed. */
export function member(endpoint: number, rest: Partial<GroupMember> = {}): GroupMember {
  return { endpoint, weight: 1, own: 3, seed: Math.imul(endpoint + 1, 0x2545f491), ...rest };
}

/** Writes a group in which everybody lives. */
export function placeGroup(plans: Plans, members: readonly GroupMember[]): PlacedGroup {
  const form = formGroup(members);
  const row = allocateRows(plans, Math.ceil(groupWords(form) / PLAN_ROW_WORDS));
  if (row === null) throw new Error("no room for the group");
  shapeGroup(plans.words, row * PLAN_ROW_WORDS, form);
  const placed = { row, form };
  setShares(plans, placed, {});
  return placed;
}

/** What members take, by their place in the group; the others take all. */
export function setShares(
  plans: Plans,
  { row, form }: PlacedGroup,
  shares: Readonly<Record<number, Partial<MemberShare>>>,
): number {
  const all = form.members.map(({ own }, i) => ({ ramp: RAMP_STEPS, answers: own, ...shares[i] }));
  return setGroup(plans.words, row * PLAN_ROW_WORDS, form, all);
}
