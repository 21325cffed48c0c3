// SPDX-License-Identifier: Apache-2.0
/**
 * Writes an imported route (form.ts) as a row of `policies`, with its pools. A route has a list of
 * *tiers* in failover order for each location. A tier is a record set (it has `members`), shares
 * (`branches`), or another route (`rows`). A policy has one picker, one order and one TTL: its
 * *style* (style.ts). A tier that needs another style gets a policy of its own, to which the outer one refers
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
  type Route,
  routeFromTiers,
  type Shares,
  type Tier,
} from "./form.ts";
import { omitDefaults, type PutRow } from "./ids.ts";
import { scaleWeights, writePool } from "./pools.ts";
import {
  buildOptions,
  chooseStyle,
  clampTtl,
  countCandidates,
  DEFAULTS,
  findNeededStyle,
  isCompatible,
  mayAnswerAll,
  type Steered,
  type Style,
  type StyleContext,
} from "./style.ts";
import { simplifyTiers } from "./tiers.ts";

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

interface WriteContext extends PolicyTarget, StyleContext {
  /** Several rows may share a route, which is written once. */
  readonly idsByRoute: Map<Route, string>;
}

/** The policy that contains a tier. */
interface Outer {
  readonly context: WriteContext;
  readonly route: Route;
  readonly style: Style;
}

/** An id, or shares by id. */
type Entry = string | Readonly<Record<string, number>>;

/** The most branches that one step may have (src/steering/resource/schema/schema-shares.ts). */
const STEP_BRANCHES_MAX = 16;

/** Writes the policy of a name, and returns its id. */
export function writePolicy(target: PolicyTarget, name: Steered): string {
  const { route, allDown, byResolver, negativeTtlSecs } = name;
  const context = {
    ...target,
    name,
    canFail: listRecordSets(route).some(hasChecks),
    idsByRoute: new Map(),
  };

  const client = byResolver ? "resolver" : undefined;
  const negativeTtl = negativeTtlSecs === undefined ? undefined : clampTtl(negativeTtlSecs);
  return writeRoute(context, route, target.stem, { allDown, client, negativeTtlSecs: negativeTtl });
}

/**
 * Writes a route as a policy, and returns its id. A nested tier may need a policy too, so
 * `writeTier` calls this again. `nameOptions` belong only to the policy of the name itself.
 */
function writeRoute(
  context: WriteContext,
  route: Route,
  fallbackId: string,
  nameOptions: object = {},
): string {
  const rows = [...route.rows].map(
    ([location, tiers]) => [location, simplifyTiers(tiers)] as const,
  );
  if (!route.rows.has("default")) rows.push(["default", []]);

  const tiers = rows.flatMap(([, rowTiers]) => rowTiers);
  const { style, sets } = chooseStyle(context, tiers);

  const ids = listWantedIds(context, route, fallbackId);
  const match = rows.map(([location, rowTiers]) => {
    const rowId = location === "default" ? ids[0]! : `${ids[0]}-${locationToWord(location)}`;
    return [location, writeRow({ context, route, style }, rowTiers, rowId)] as const;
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

/** Writes the tiers of one row, and returns its value in `match`. A row without tiers gets an empty pool. */
function writeRow(outer: Outer, tiers: readonly Tier[], rowId: string): Entry | readonly Entry[] {
  const entries = tiers.map((tier, i) =>
    writeEntry(outer, tier, i === 0 ? rowId : `${rowId}-backup`),
  );

  const unique = [...new Map(entries.map((entry) => [JSON.stringify(entry), entry])).values()];
  if (unique.length === 0) return outer.context.put("pools", ["no-answer"], {});
  return unique.length === 1 ? unique[0]! : unique;
}

/**
 * Writes one step of a row. Shares that fit the outer style are written in place, as weights by id.
 */
function writeEntry(outer: Outer, tier: Tier, fallbackId: string): Entry {
  const canInlineShares =
    "branches" in tier && isCompatible(findNeededStyle(outer.context, tier), outer.style);
  return canInlineShares
    ? writeShares(outer, tier, fallbackId)
    : writeTier(outer, tier, fallbackId);
}

/**
 * Writes a tier as a pool if it fits the outer style, else as a policy. Returns the pool's id, or
 * `policy:<id>`.
 */
function writeTier({ context, route, style }: Outer, tier: Tier, fallbackId: string): string {
  // The policy of the name is written last, and its id must still be free then.
  const innerFallbackId = fallbackId === context.stem ? `${fallbackId}-main` : fallbackId;
  if ("rows" in tier) {
    const id = context.idsByRoute.get(tier) ?? writeRoute(context, tier, innerFallbackId);
    context.idsByRoute.set(tier, id);
    return `policy:${id}`;
  }

  if ("members" in tier && isCompatible(findNeededStyle(context, tier), style)) {
    const answerCount = Math.min(
      countCandidates(tier),
      mayAnswerAll(tier) ? Infinity : (tier.answers ?? 1),
    );
    if (answerCount > ANSWERS_MAX) {
      context.differs(`answers have at most ${ANSWERS_MAX} of its ${answerCount} addresses`);
    }
    return writePool(context.put, listWantedIds(context, tier, fallbackId), tier);
  }

  // The tier needs another style, so it becomes the only tier of a policy of its own.
  const ids = "policyId" in tier ? [tier.policyId!] : listWantedIds(context, tier, innerFallbackId);
  const wrapperRoute = { ...routeFromTiers([tier]), ids, isTogether: route.isTogether === true };
  return `policy:${writeRoute(context, wrapperRoute, innerFallbackId)}`;
}

/**
 * Writes each branch, and returns the weights by id. Branches that get the same id add their
 * weights, and a single id is returned alone. If all weights are 0, the branches share equally.
 */
function writeShares(outer: Outer, shares: Shares, fallbackId: string): Entry {
  const [baseId] = listWantedIds(outer.context, shares, fallbackId);
  const areAllZero = shares.branches.every(({ weight }) => weight === 0);
  let { branches } = shares;

  if (branches.length > STEP_BRANCHES_MAX) {
    const text = `of its ${branches.length} weighted sets, only the ${STEP_BRANCHES_MAX} with the highest weights are used`;
    outer.context.differs(text);
    branches = branches.toSorted((a, b) => b.weight - a.weight).slice(0, STEP_BRANCHES_MAX);
  }

  const weights = new Map<string, number>();
  for (const [i, branch] of branches.entries()) {
    const tiers = simplifyTiers(branch.tiers);
    const [branchId] = listWantedIds(outer.context, branch, `${baseId}-${i + 1}`);
    const id = writeTier(outer, tiers.length === 1 ? tiers[0]! : routeFromTiers(tiers), branchId!);
    weights.set(id, (weights.get(id) ?? 0) + (areAllZero ? 1 : branch.weight));
  }

  const ids = [...weights.keys()];
  if (ids.length === 1) return ids[0]!;
  return Object.fromEntries(
    scaleWeights([...weights.values()]).map((weight, i) => [ids[i]!, weight]),
  );
}

/** Lists the ids to try for a part: its own `ids`, or the stem with its `label`, or else `fallbackId`. */
function listWantedIds(
  { stem }: WriteContext,
  { ids, label }: Pick<Tier, "ids" | "label">,
  fallbackId: string,
) {
  return ids ?? [label === undefined ? fallbackId : `${stem}-${label}`];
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
