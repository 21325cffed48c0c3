// SPDX-License-Identifier: Apache-2.0
/**
 * Writes a route as a policy. A policy has one way to choose and one TTL, so a tier that needs
 * others gets a policy of its own, which the first one names.
 *
 * Invariants
 *   W1  Rows are fenced (F1).
 *   W2  Standbys are a pool of their own, right after their set (F3). With `weight: 0` they would
 *       come after all pools of the row.
 */
import { ANSWERS_MAX } from "../../base/layout/limits.ts";
import {
  hasChecks,
  type Member,
  type RecordSet,
  type Route,
  routeOf,
  type Shares,
  type SteeredName,
  setsIn,
  type Tier,
} from "./form.ts";
import { type PutRow, without } from "./ids.ts";
import { poolOf, scaled } from "./pools.ts";

export interface PolicyTarget {
  readonly put: PutRow;
  /** Id of the map. */
  readonly map: string;
  /** The beginning of ids that the form does not give. */
  readonly stem: string;
  /** Reports what cannot be written exactly. */
  readonly differs: (text: string) => void;
}

type Steered = Omit<SteeredName, "at" | "owner" | "types" | "geography">;

interface Writing extends PolicyTarget {
  readonly name: Steered;
  readonly canFail: boolean;
  /** Several rows name the same route. */
  readonly done: Map<Route, string>;
}

/** The id of the policy of a name. */
export function writePolicy(target: PolicyTarget, name: Steered): string {
  const { route, allDown, byResolver, negativeTtlSecs } = name;
  const writing = { ...target, name, canFail: setsIn(route).some(hasChecks), done: new Map() };
  const client = byResolver ? "resolver" : undefined;
  const negative = negativeTtlSecs === undefined ? undefined : ttlOf(negativeTtlSecs);
  return policyOf(writing, route, target.stem, { allDown, client, negativeTtlSecs: negative });
}

/** What a tier needs of its policy. What is missing has no effect on it. */
interface Style {
  readonly order?: "nearest" | "weight";
  readonly picker?: string;
  readonly answers?: number;
  readonly ttlSecs?: number;
}

/** An id, or shares by id. */
type Entry = string | Readonly<Record<string, number>>;

const DEFAULTS = {
  order: "nearest",
  picker: "rendezvous",
  answers: 1,
  ttlSecs: 300,
  slowStartSecs: 60,
  negativeTtlSecs: 5,
};
const TTL_DEGRADED_SECS = 60;
/** A week, the most that a policy takes. */
const ttlOf = (secs: number): number => Math.min(secs, 604_800);

function policyOf(writing: Writing, route: Route, hint: string, ofName: object = {}): string {
  const rows = [...route.rows].map(([at, tiers]) => [at, plainTiers(tiers)] as const);
  if (!route.rows.has("default")) rows.push(["default", []]);
  const tiers = rows.flatMap(([, list]) => list);
  const shares = tiers.filter((tier) => "branches" in tier);
  const branches = shares.flatMap((tier) => tier.branches.map((one) => plainTiers(one.tiers)));
  const sets = [...tiers, ...branches.filter(({ length }) => length === 1).flat()].filter(
    (tier) => "members" in tier,
  );
  const style: Style = {};
  for (const own of [...shares, ...sets].map((tier) => styleOf(writing, tier))) {
    if (fits(own, style)) Object.assign(style, own);
  }
  const ids = idsOf(writing, route, hint);
  const match = rows.map(([location, list]) => {
    const row = location === "default" ? ids[0]! : `${ids[0]}-${wordOf(location)}`;
    const entries = list.map((tier, i) =>
      entryOf({ writing, route, style }, tier, i === 0 ? row : `${row}-backup`),
    );
    const unique = [...new Map(entries.map((one) => [JSON.stringify(one), one])).values()];
    if (unique.length === 0) return [location, writing.put("pools", ["no-answer"], {})] as const;
    return [location, unique.length === 1 ? unique[0]! : unique] as const;
  });
  const fields = {
    map: writing.map,
    ...(match.length > 1 ? { match: Object.fromEntries(match), fence: true } : short(match[0]![1])),
    ...optionsOf(writing, route, style, sets),
    ...ofName,
  };
  return writing.put("policies", ids, without(DEFAULTS, fields));
}

/** `de` for `EU/DE`, `us-ca` for `NA/US/CA`, `office` for `net/office`. */
function wordOf(location: string): string {
  const parts = location.toLowerCase().split("/");
  return parts.slice(parts.length > 1 ? 1 : 0).join("-");
}

function short(row: Entry | readonly Entry[]): object {
  if (typeof row === "string") return { pool: row };
  return Array.isArray(row) ? { pools: row } : { shares: row };
}

function optionsOf(writing: Writing, route: Route, style: Style, sets: readonly RecordSet[]) {
  const { name, canFail } = writing;
  const { picker, ttlSecs } = style;
  const skip = route.skipsNearest ? 1 : undefined;
  // The other options have no effect in a policy that names no pool.
  if (ttlSecs === undefined) return { skip, picker };
  const usual = Math.min(ttlSecs, TTL_DEGRADED_SECS);
  const degraded = Math.min(ttlSecs, name.ttlDegradedSecs ?? (canFail ? ttlSecs : usual));
  return {
    order: style.order ?? (picker === undefined ? undefined : "weight"),
    toleranceRatio: style.order === "nearest" ? 0 : undefined,
    skip,
    picker,
    machines: picker === "name" ? style.answers : undefined,
    answers: style.answers,
    families: route.isTogether || name.keepsWithoutIpv6 ? "together" : undefined,
    ttlSecs,
    ttlDegradedSecs: degraded === usual ? undefined : degraded,
    slowStartSecs: picker !== "all" && sets.some(hasChecks) ? (name.slowStartSecs ?? 0) : undefined,
  };
}

/** Without empty sets and needless routes, and with standbys as tiers (W2). */
function plainTiers(tiers: readonly Tier[]): readonly Tier[] {
  return tiers.flatMap((tier): readonly Tier[] => {
    if ("members" in tier) return withStandbys(tier);
    if ("branches" in tier) {
      const branches = tier.branches.filter((one) => plainTiers(one.tiers).length > 0);
      if (branches.length > 1) return [{ ...tier, branches }];
      return plainTiers(branches[0]?.tiers ?? []);
    }
    const { rows, ids, isTogether, skipsNearest } = tier;
    const isList = rows.size === 1 && rows.has("default") && !ids && !isTogether && !skipsNearest;
    return isList ? plainTiers(rows.get("default")!) : [tier];
  });
}

function withStandbys(set: RecordSet): readonly RecordSet[] {
  const members = set.members.filter(({ weight }) => weight !== 0);
  const spare = set.members.flatMap((one) => (one.weight === 0 ? { ...one, weight: 1 } : []));
  if (members.length === 0) return spare.length === 0 ? [] : [{ ...set, members: spare }];
  if (spare.length === 0) return [set];
  const label = set.label === undefined ? "standby" : `${set.label}-standby`;
  return [
    { ...set, members },
    { ...set, members: spare, label },
  ];
}

const PICKERS = {
  all: "all",
  random: "random",
  sticky: "rendezvous",
  name: "name",
  each: "independent",
} as const;

function styleOf({ name }: Writing, tier: RecordSet | Shares): Style {
  const picker = PICKERS[tier.choice];
  if ("branches" in tier) return { picker };
  const { members, isNearest, choice } = tier;
  const hasSites = new Set(members.map(({ site }) => site?.name)).size > 1;
  const answers = choice === "all" || choice === "each" ? 1 : (tier.answers ?? 1);
  return {
    ...((isNearest || hasSites) && { order: isNearest ? "nearest" : "weight" }),
    ...((mostOf(tier) > 1 || members.some(({ host }) => host !== undefined)) && {
      picker,
      answers: Math.min(answers, ANSWERS_MAX),
    }),
    ttlSecs: ttlOf(tier.ttlSecs ?? name.ttlSecs),
  };
}

const fits = (own: Style, all: Style): boolean =>
  Object.entries(own).every(([key, value]) => (all[key as keyof Style] ?? value) === value);

/** The most members among which one answer is chosen. */
function mostOf({ members, isNearest }: RecordSet): number {
  const sizes = (["v4", "v6", "target", "records"] as const).flatMap((kind) => {
    const own = members.filter((one) => one[kind] !== undefined);
    const siteOf = ({ site }: Member) => (isNearest ? site?.name : "");
    return [...Map.groupBy(own, siteOf).values()].map(({ length }) => length);
  });
  return sizes.reduce((most, size) => Math.max(most, size), 0);
}

function idsOf({ stem }: Writing, { ids, label }: Pick<Tier, "ids" | "label">, hint: string) {
  return ids ?? [label === undefined ? hint : `${stem}-${label}`];
}

/** The policy that a tier stands in. */
interface Outer {
  readonly writing: Writing;
  readonly route: Route;
  readonly style: Style;
}

function entryOf(outer: Outer, tier: Tier, hint: string): Entry {
  const isOwn = "branches" in tier && fits(styleOf(outer.writing, tier), outer.style);
  return isOwn ? sharesOf(outer, tier, hint) : idOf(outer, tier, hint);
}

/** A pool, or `policy:<id>`. */
function idOf({ writing, route, style }: Outer, tier: Tier, hint: string): string {
  // The policy of the name is written last, and its id must still be free then.
  const inner = hint === writing.stem ? `${hint}-main` : hint;
  if ("rows" in tier) {
    const id = writing.done.get(tier) ?? policyOf(writing, tier, inner);
    writing.done.set(tier, id);
    return `policy:${id}`;
  }
  if ("members" in tier && fits(styleOf(writing, tier), style)) {
    const most = Math.min(
      mostOf(tier),
      /all|each/.test(tier.choice) ? Infinity : (tier.answers ?? 1),
    );
    if (most > ANSWERS_MAX) {
      writing.differs(`answers have at most ${ANSWERS_MAX} of its ${most} addresses`);
    }
    return poolOf(writing.put, idsOf(writing, tier, hint), tier);
  }
  const ids = "policyId" in tier ? [tier.policyId!] : idsOf(writing, tier, inner);
  const own = { ...routeOf([tier]), ids, isTogether: route.isTogether === true };
  return `policy:${policyOf(writing, own, inner)}`;
}

/** Of one step (src/steering/resource/schema/schema-shares.ts). */
const STEP_BRANCHES_MAX = 16;

function sharesOf(outer: Outer, shares: Shares, hint: string): Entry {
  const [base] = idsOf(outer.writing, shares, hint);
  const isEven = shares.branches.every(({ weight }) => weight === 0);
  let { branches } = shares;
  if (branches.length > STEP_BRANCHES_MAX) {
    const text = `of its ${branches.length} weighted sets, only the ${STEP_BRANCHES_MAX} with the highest weights are used`;
    outer.writing.differs(text);
    branches = branches.toSorted((a, b) => b.weight - a.weight).slice(0, STEP_BRANCHES_MAX);
  }
  const weights = new Map<string, number>();
  for (const [i, branch] of branches.entries()) {
    const tiers = plainTiers(branch.tiers);
    const [own] = idsOf(outer.writing, branch, `${base}-${i + 1}`);
    const id = idOf(outer, tiers.length === 1 ? tiers[0]! : routeOf(tiers), own!);
    weights.set(id, (weights.get(id) ?? 0) + (isEven ? 1 : branch.weight));
  }
  const ids = [...weights.keys()];
  if (ids.length === 1) return ids[0]!;
  return Object.fromEntries(scaled([...weights.values()]).map((weight, i) => [ids[i]!, weight]));
}
