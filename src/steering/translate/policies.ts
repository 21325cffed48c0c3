// SPDX-License-Identifier: Apache-2.0
/**
 * Writes an imported route (form.ts) as a row of `policies`, with its pools. A route has a list of
 * *tiers* in failover order for each location. A tier is a record set (it has `members`), shares
 * (`branches`), or another route (`rows`). A policy has one picker, one order and one TTL: its
 * *style*. A tier that needs another style gets a policy of its own, to which the outer one refers
 * as `policy:<id>`.
 *
 * Invariants
 *   W1  A policy with several rows has `fence`, so that clients get only the records of their own
 *       row (F1 in form.ts).
 *   W2  Standbys get a pool of their own, right after their set (F3 in form.ts). With `weight: 0`
 *       they would come after all pools of the row.
 */
import { ANSWERS_MAX } from "../../base/layout/limits.ts";
import {
  hasChecks,
  listRecordSets,
  type Member,
  type RecordSet,
  type Route,
  routeFromTiers,
  type Shares,
  type SteeredName,
  type Tier,
} from "./form.ts";
import { omitDefaults, type PutRow } from "./ids.ts";
import { scaleWeights, writePool } from "./pools.ts";

export interface PolicyTarget {
  /** Writes a row under the first free id of a list, or finds an equal row, and returns the id. */
  readonly put: PutRow;
  /** Id of the map. */
  readonly map: string;
  /** The prefix of the ids that have to be generated. */
  readonly stem: string;
  /** Reports a difference from the old server that cannot be avoided. */
  readonly differs: (text: string) => void;
}

type Steered = Omit<SteeredName, "at" | "owner" | "types" | "geography">;

interface WriteContext extends PolicyTarget {
  readonly name: Steered;
  /** Whether any set has checks. */
  readonly canFail: boolean;
  /** The ids of the routes that are already written, because several rows may share a route. */
  readonly done: Map<Route, string>;
}

/** Writes the policy of a name, and returns its id. */
export function writePolicy(target: PolicyTarget, name: Steered): string {
  const { route, allDown, byResolver, negativeTtlSecs } = name;
  const context = {
    ...target,
    name,
    canFail: listRecordSets(route).some(hasChecks),
    done: new Map(),
  };

  const client = byResolver ? "resolver" : undefined;
  const negativeTtl = negativeTtlSecs === undefined ? undefined : clampTtl(negativeTtlSecs);
  return writeRoute(context, route, target.stem, { allDown, client, negativeTtlSecs: negativeTtl });
}

/** The options that a tier needs of its policy. A missing one does not matter to it. */
interface Style {
  readonly order?: "nearest" | "weight";
  readonly picker?: string;
  readonly answers?: number;
  readonly ttlSecs?: number;
}

/** An id, or shares by id. */
type Entry = string | Readonly<Record<string, number>>;

/** Azimuth's defaults. An option with such a value is not written. */
const DEFAULTS = {
  order: "nearest",
  picker: "rendezvous",
  answers: 1,
  ttlSecs: 300,
  slowStartSecs: 60,
  negativeTtlSecs: 5,
};
/** The default of `ttlDegradedSecs`. */
const TTL_DEGRADED_SECS = 60;
/** Limits a TTL to a week, the most that a policy accepts. */
const clampTtl = (secs: number): number => Math.min(secs, 604_800);

/**
 * Writes a route as a policy, and returns its id. A nested tier may need a policy too, so this
 * recurses through `writeRow` and `writeTier`. `idHint` is the id if the route gives none.
 * `nameOptions` belong only to the policy of the name itself.
 */
function writeRoute(
  context: WriteContext,
  route: Route,
  idHint: string,
  nameOptions: object = {},
): string {
  const rows = [...route.rows].map(
    ([location, tiers]) => [location, simplifyTiers(tiers)] as const,
  );
  if (!route.rows.has("default")) rows.push(["default", []]);

  const tiers = rows.flatMap(([, rowTiers]) => rowTiers);
  const { style, sets } = chooseStyle(context, tiers);

  const ids = listWantedIds(context, route, idHint);
  const match = rows.map(([location, rowTiers]) => {
    const rowId = location === "default" ? ids[0]! : `${ids[0]}-${locationToWord(location)}`;
    return [location, writeRow({ writing: context, route, style }, rowTiers, rowId)] as const;
  });

  const fields = {
    map: context.map,
    ...(match.length > 1
      ? { match: Object.fromEntries(match), fence: true }
      : toShortForm(match[0]![1])),
    ...buildOptions(context, route, style, sets),
    ...nameOptions,
  };
  return context.put("policies", ids, omitDefaults(DEFAULTS, fields));
}

/**
 * Merges the styles of the tiers, shares first, and skips each that conflicts with those before it. It also
 * returns the sets that the policy may list directly.
 */
function chooseStyle(context: WriteContext, tiers: readonly Tier[]) {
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

/** Writes the tiers of one row, and returns its value in `match`. A row without tiers gets an empty pool. */
function writeRow(outer: Outer, tiers: readonly Tier[], rowId: string): Entry | readonly Entry[] {
  const entries = tiers.map((tier, i) =>
    writeEntry(outer, tier, i === 0 ? rowId : `${rowId}-backup`),
  );

  const unique = [...new Map(entries.map((entry) => [JSON.stringify(entry), entry])).values()];
  if (unique.length === 0) return outer.writing.put("pools", ["no-answer"], {});
  return unique.length === 1 ? unique[0]! : unique;
}

/** `de` for `EU/DE`, `us-ca` for `NA/US/CA`, `office` for `net/office`. */
function locationToWord(location: string): string {
  const parts = location.toLowerCase().split("/");
  return parts.slice(parts.length > 1 ? 1 : 0).join("-");
}

/** The keys that replace `match` if there is only the row `default`. */
function toShortForm(row: Entry | readonly Entry[]): object {
  if (typeof row === "string") return { pool: row };
  return Array.isArray(row) ? { pools: row } : { shares: row };
}

/** Returns the options of a policy with this style. Undefined leaves an option out. */
function buildOptions(
  context: WriteContext,
  route: Route,
  style: Style,
  sets: readonly RecordSet[],
) {
  const { name, canFail } = context;
  const { picker, ttlSecs } = style;
  const skip = route.skipsNearest ? 1 : undefined;

  // Without a TTL the policy lists no pool, so the other options would have no effect.
  if (ttlSecs === undefined) return { skip, picker };

  const defaultDegradedSecs = Math.min(ttlSecs, TTL_DEGRADED_SECS);
  // If the old server has no TTL for failures, it keeps its normal one. Without checks nothing
  // fails, so the default will do and need not be written.
  const degradedSecs = Math.min(
    ttlSecs,
    name.ttlDegradedSecs ?? (canFail ? ttlSecs : defaultDegradedSecs),
  );
  return {
    order: style.order ?? (picker === undefined ? undefined : "weight"),
    toleranceRatio: style.order === "nearest" ? 0 : undefined,
    skip,
    picker,
    machines: picker === "name" ? style.answers : undefined,
    answers: style.answers,
    families: route.isTogether || name.keepsWithoutIpv6 ? "together" : undefined,
    ttlSecs,
    ttlDegradedSecs: degradedSecs === defaultDegradedSecs ? undefined : degradedSecs,
    slowStartSecs: picker !== "all" && sets.some(hasChecks) ? (name.slowStartSecs ?? 0) : undefined,
  };
}

/**
 * Removes empty sets, unwraps trivial routes and shares, and makes standbys a tier of their own
 * (W2).
 */
function simplifyTiers(tiers: readonly Tier[]): readonly Tier[] {
  return tiers.flatMap((tier): readonly Tier[] => {
    if ("members" in tier) return splitStandbys(tier);
    if ("branches" in tier) {
      const branches = tier.branches.filter((branch) => simplifyTiers(branch.tiers).length > 0);
      if (branches.length > 1) return [{ ...tier, branches }];
      return simplifyTiers(branches[0]?.tiers ?? []);
    }

    const { rows, ids, isTogether, skipsNearest } = tier;
    const isTrivial =
      rows.size === 1 && rows.has("default") && !ids && !isTogether && !skipsNearest;
    return isTrivial ? simplifyTiers(rows.get("default")!) : [tier];
  });
}

/**
 * Splits a set into its normal members and its standbys (weight 0), which get the weight 1. An
 * empty part is left out.
 */
function splitStandbys(set: RecordSet): readonly RecordSet[] {
  const members = set.members.filter(({ weight }) => weight !== 0);
  const standbys = set.members.flatMap((member) =>
    member.weight === 0 ? { ...member, weight: 1 } : [],
  );

  if (members.length === 0) return standbys.length === 0 ? [] : [{ ...set, members: standbys }];
  if (standbys.length === 0) return [set];

  const label = set.label === undefined ? "standby" : `${set.label}-standby`;
  return [
    { ...set, members },
    { ...set, members: standbys, label },
  ];
}

const PICKERS = {
  all: "all",
  random: "random",
  sticky: "rendezvous",
  name: "name",
  each: "independent",
} as const;

function findNeededStyle({ name }: WriteContext, tier: RecordSet | Shares): Style {
  const picker = PICKERS[tier.choice];
  if ("branches" in tier) return { picker };
  const { members, isNearest, choice } = tier;

  const hasSeveralSites = new Set(members.map(({ site }) => site?.name)).size > 1;
  const answers = choice === "all" || choice === "each" ? 1 : (tier.answers ?? 1);
  // The order matters only if the nearest site is wanted or there are several sites. The picker and
  // the number of answers matter only if there is a choice, or a host name may give several
  // addresses.
  return {
    ...((isNearest || hasSeveralSites) && { order: isNearest ? "nearest" : "weight" }),
    ...((countCandidates(tier) > 1 || members.some(({ host }) => host !== undefined)) && {
      picker,
      answers: Math.min(answers, ANSWERS_MAX),
    }),
    ttlSecs: clampTtl(tier.ttlSecs ?? name.ttlSecs),
  };
}

/** Whether each option of `needed` is unset in `style`, or has the same value there. */
const isCompatible = (needed: Style, style: Style): boolean =>
  Object.entries(needed).every(([key, value]) => (style[key as keyof Style] ?? value) === value);

/** Returns the largest number of members among which one answer is chosen. */
function countCandidates({ members, isNearest }: RecordSet): number {
  const sizes = (["v4", "v6", "target", "records"] as const).flatMap((kind) => {
    const membersOfKind = members.filter((member) => member[kind] !== undefined);
    const siteOf = ({ site }: Member) => (isNearest ? site?.name : "");
    return [...Map.groupBy(membersOfKind, siteOf).values()].map(({ length }) => length);
  });
  return sizes.reduce((most, size) => Math.max(most, size), 0);
}

/** Lists the ids to try for a part: its own `ids`, or the stem with its `label`, or else `hint`. */
function listWantedIds(
  { stem }: WriteContext,
  { ids, label }: Pick<Tier, "ids" | "label">,
  hint: string,
) {
  return ids ?? [label === undefined ? hint : `${stem}-${label}`];
}

/** The policy that contains a tier. */
interface Outer {
  readonly writing: WriteContext;
  readonly route: Route;
  readonly style: Style;
}

/**
 * Writes one step of a row. Shares that fit the outer style are written in place, as weights by id.
 */
function writeEntry(outer: Outer, tier: Tier, hint: string): Entry {
  const canInlineShares =
    "branches" in tier && isCompatible(findNeededStyle(outer.writing, tier), outer.style);
  return canInlineShares ? writeShares(outer, tier, hint) : writeTier(outer, tier, hint);
}

/**
 * Writes a tier as a pool if it fits the outer style, else as a policy. Returns the pool's id, or
 * `policy:<id>`.
 */
function writeTier({ writing, route, style }: Outer, tier: Tier, hint: string): string {
  // The policy of the name is written last, and its id must still be free then.
  const innerHint = hint === writing.stem ? `${hint}-main` : hint;
  if ("rows" in tier) {
    const id = writing.done.get(tier) ?? writeRoute(writing, tier, innerHint);
    writing.done.set(tier, id);
    return `policy:${id}`;
  }

  if ("members" in tier && isCompatible(findNeededStyle(writing, tier), style)) {
    const answerCount = Math.min(
      countCandidates(tier),
      /all|each/.test(tier.choice) ? Infinity : (tier.answers ?? 1),
    );
    if (answerCount > ANSWERS_MAX) {
      writing.differs(`answers have at most ${ANSWERS_MAX} of its ${answerCount} addresses`);
    }
    return writePool(writing.put, listWantedIds(writing, tier, hint), tier);
  }

  // The tier needs another style, so it becomes the only tier of a policy of its own.
  const ids = "policyId" in tier ? [tier.policyId!] : listWantedIds(writing, tier, innerHint);
  const wrapperRoute = { ...routeFromTiers([tier]), ids, isTogether: route.isTogether === true };
  return `policy:${writeRoute(writing, wrapperRoute, innerHint)}`;
}

/** The most branches that one step may have (src/steering/resource/schema/schema-shares.ts). */
const STEP_BRANCHES_MAX = 16;

/**
 * Writes each branch, and returns the weights by id. Branches that get the same id add their
 * weights, and a single id is returned alone. If all weights are 0, the branches share equally.
 */
function writeShares(outer: Outer, shares: Shares, hint: string): Entry {
  const [baseId] = listWantedIds(outer.writing, shares, hint);
  const areAllZero = shares.branches.every(({ weight }) => weight === 0);
  let { branches } = shares;

  if (branches.length > STEP_BRANCHES_MAX) {
    const text = `of its ${branches.length} weighted sets, only the ${STEP_BRANCHES_MAX} with the highest weights are used`;
    outer.writing.differs(text);
    branches = branches.toSorted((a, b) => b.weight - a.weight).slice(0, STEP_BRANCHES_MAX);
  }

  const weights = new Map<string, number>();
  for (const [i, branch] of branches.entries()) {
    const tiers = simplifyTiers(branch.tiers);
    const [branchHint] = listWantedIds(outer.writing, branch, `${baseId}-${i + 1}`);
    const id = writeTier(
      outer,
      tiers.length === 1 ? tiers[0]! : routeFromTiers(tiers),
      branchHint!,
    );
    weights.set(id, (weights.get(id) ?? 0) + (areAllZero ? 1 : branch.weight));
  }

  const ids = [...weights.keys()];
  if (ids.length === 1) return ids[0]!;
  return Object.fromEntries(
    scaleWeights([...weights.values()]).map((weight, i) => [ids[i]!, weight]),
  );
}
