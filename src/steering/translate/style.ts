// SPDX-License-Identifier: Apache-2.0
/**
 * Chooses the *style* of an imported policy: the one picker, order and TTL that its tiers share. It
 * also turns the style into the options of the policy. policies.ts defines *tier*.
 */

import { ANSWERS_MAX } from "../../base/layout/limits.ts";
import {
  hasChecks,
  listRecordSets,
  type Member,
  type RecordSet,
  type Route,
  type Shares,
  type SteeredName,
  type Tier,
} from "./form.ts";
import { simplifyTiers } from "./tiers.ts";

export type Steered = Omit<SteeredName, "at" | "owner" | "types" | "geography">;

/** What the style of a tier depends on, besides the tier. */
export interface StyleContext {
  readonly name: Steered;
  /** Whether any set has checks. */
  readonly canFail: boolean;
}

/** The options that a tier needs of its policy. A missing one does not matter to it. */
export interface Style {
  readonly order?: "nearest" | "weight";
  readonly picker?: string;
  readonly answers?: number;
  readonly ttlSecs?: number;
}

/** Azimuth's defaults. An option with such a value is not written. */
export const DEFAULTS = {
  order: "nearest",
  picker: "rendezvous",
  answers: 1,
  ttlSecs: 300,
  slowStartSecs: 60,
  negativeTtlSecs: 5,
};

/** The `toleranceRatio` with which no farther POP counts as equally near. */
const ONLY_THE_NEAREST = 0;

/** The default of `ttlDegradedSecs`. */
const TTL_DEGRADED_SECS = 60;

/** Limits a TTL to a week, the most that a policy accepts. */
export const clampTtl = (secs: number): number => Math.min(secs, 604_800);

/**
 * Merges the styles of the tiers, shares first, and skips each that conflicts with those before it. It also
 * returns the sets that the policy may list directly.
 */
export function chooseStyle(context: StyleContext, tiers: readonly Tier[]) {
  const shares = tiers.filter((tier) => "branches" in tier);
  const branches = shares.flatMap((tier) =>
    tier.branches.map((branch) => simplifyTiers(branch.tiers)),
  );
  const sets = [...tiers, ...branches.filter(({ length }) => length === 1).flat()].filter(
    (tier) => "members" in tier,
  );

  const style: Style = {};
  for (const needed of [...shares, ...sets].map((tier) => findNeededStyle(context, tier))) {
    if (isCompatible(needed, style)) Object.assign(style, needed);
  }
  return { style, sets };
}

/** Returns the options of a policy with this style. Undefined leaves an option out. */
export function buildOptions(
  context: StyleContext,
  route: Route,
  style: Style,
  sets: readonly RecordSet[],
) {
  const { name, canFail } = context;
  const { picker, ttlSecs } = style;
  const skip = route.skipsNearest ? 1 : undefined;

  const apart = hasUnequalFamilies(route) ? "apart" : undefined;

  // Without a TTL the policy lists no pool, so the other options would have no effect.
  if (ttlSecs === undefined) return { skip, picker, families: apart };

  const defaultDegradedSecs = Math.min(ttlSecs, TTL_DEGRADED_SECS);
  // If the old server has no TTL for failures, it keeps its normal one. Without checks nothing
  // fails, so the default will do and need not be written.
  const degradedSecs = Math.min(
    ttlSecs,
    name.ttlDegradedSecs ?? (canFail ? ttlSecs : defaultDegradedSecs),
  );
  const orderWithoutSites = picker === undefined ? undefined : "weight";
  return {
    order: style.order ?? orderWithoutSites,
    toleranceRatio: style.order === "nearest" ? ONLY_THE_NEAREST : undefined,
    skip,
    picker,
    machines: picker === "name" ? style.answers : undefined,
    answers: style.answers,
    families: route.isTogether ? "together" : apart,
    ttlSecs,
    ttlDegradedSecs: degradedSecs === defaultDegradedSecs ? undefined : degradedSecs,
    slowStartSecs: picker !== "all" && sets.some(hasChecks) ? (name.slowStartSecs ?? 0) : undefined,
  };
}

/** In the form, each family has its own failover, which Azimuth does across pools only if it is told to. */
function hasUnequalFamilies(route: Route): boolean {
  const kinds = simplifyTiers(listRecordSets(route))
    .flatMap(listRecordSets)
    .map(({ members }) => [members.some(({ v4 }) => v4), members.some(({ v6 }) => v6)])
    .filter((families) => families.includes(true));
  return new Set(kinds.map(String)).size > 1;
}

const PICKERS = {
  all: "all",
  random: "random",
  sticky: "rendezvous",
  name: "name",
  each: "independent",
} as const;

export function findNeededStyle({ name }: StyleContext, tier: RecordSet | Shares): Style {
  const picker = PICKERS[tier.choice];
  if ("branches" in tier) return { picker };
  const { members, isNearest } = tier;

  const hasSeveralSites = new Set(members.map(({ site }) => site?.name)).size > 1;
  const answers = mayAnswerAll(tier) ? DEFAULTS.answers : (tier.answers ?? 1);
  const needsOrder = isNearest || hasSeveralSites;
  // A host name may give several addresses.
  const needsPicker = countCandidates(tier) > 1 || members.some(({ host }) => host !== undefined);
  return {
    ...(needsOrder && { order: isNearest ? "nearest" : "weight" }),
    ...(needsPicker && { picker, answers: Math.min(answers, ANSWERS_MAX) }),
    ttlSecs: clampTtl(tier.ttlSecs ?? name.ttlSecs),
  };
}

/** Whether one answer may have every member, so that the option `answers` does not apply. */
export function mayAnswerAll({ choice }: RecordSet): boolean {
  return choice === "all" || choice === "each";
}

/** Whether each option of `needed` is unset in `style`, or has the same value there. */
export const isCompatible = (needed: Style, style: Style): boolean =>
  Object.entries(needed).every(([key, value]) => (style[key as keyof Style] ?? value) === value);

/** Returns the largest number of members among which one answer is chosen. */
export function countCandidates({ members, isNearest }: RecordSet): number {
  const sizes = (["v4", "v6", "target", "records"] as const).flatMap((kind) => {
    const membersOfKind = members.filter((member) => member[kind] !== undefined);
    const siteOf = ({ site }: Member) => (isNearest ? site?.name : "");
    return [...Map.groupBy(membersOfKind, siteOf).values()].map(({ length }) => length);
  });
  return sizes.reduce((most, size) => Math.max(most, size), 0);
}
