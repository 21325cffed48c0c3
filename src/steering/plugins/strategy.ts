// SPDX-License-Identifier: Apache-2.0
/**
 * The operator's own strategies: what their files export, and how their functions are called.
 *
 * They run before queries arrive, not for each query, in a thread that does nothing else. Their
 * results are checked first: a score that is not a number, or a region without any site, is an
 * error for that region alone.
 */
import { reasonOf } from "../../base/common/reason.ts";

/** A POP of the pool that serves the region, with what is known of it. */
export interface StrategySite {
  readonly pool: string;
  readonly pop: string;
  readonly country: string;
  readonly distanceKm: number;
  /** Measured by clients; null if it is not. */
  readonly rttMs: number | null;
  /** Part of the machines that are up, 0..1. */
  readonly health: number;
  /** Load ÷ capacity; null if one of them is not known. */
  readonly utilisation: number | null;
}

export interface StrategyRegion {
  /** Such as `EU/DE` or `net/office`. */
  readonly name: string;
  readonly policy: string;
}

/** The default export of a file. */
export interface Strategy {
  /** The name that policies use; that of the file if not given. */
  readonly name?: string;
  /** The higher, the better. */
  readonly score: (site: StrategySite, region: StrategyRegion) => number;
  /** False: this region never uses the site, unless nothing else is left. */
  readonly filter?: (site: StrategySite, region: StrategyRegion) => boolean;
}

export interface StrategyInput {
  readonly strategy: string;
  readonly region: StrategyRegion;
  readonly sites: readonly StrategySite[];
  /** The sites of a later pool, which take clients only when the first is full: none need be left. */
  readonly isOverflow?: boolean;
}

export interface StrategyAnswer {
  /** One for each site, null for those that were filtered out. Null if the strategy gave none. */
  readonly scores: readonly (number | null)[] | null;
  readonly error: string | null;
}

/** The strategy that a module exports; or why it has none. */
export function strategyIn(
  module: unknown,
  fileName: string,
): Strategy | { readonly error: string } {
  const { default: found } = (module ?? {}) as { readonly default?: Partial<Strategy> };
  const { name = fileName, score, filter } = found ?? {};
  if (typeof score !== "function") return { error: "the default export has no function score" };
  if (filter !== undefined && typeof filter !== "function")
    return { error: "filter is not a function" };
  if (typeof name !== "string" || !/^[\w.-]{1,63}$/.test(name))
    return { error: "name must be 1 to 63 letters, digits, dots, hyphens or underscores" };
  return { name, score, ...(filter === undefined ? {} : { filter }) };
}

/** Runs a strategy for one region. */
export function scoreInput(
  strategies: ReadonlyMap<string, Strategy>,
  { strategy: name, region, sites, isOverflow = false }: StrategyInput,
): StrategyAnswer {
  const strategy = strategies.get(name);
  if (strategy === undefined) return { scores: null, error: `there is no strategy ${name}` };
  const scores: (number | null)[] = [];
  for (const site of sites) {
    const fail = (reason: string): StrategyAnswer => ({
      scores: null,
      error: `${name}: ${region.name}, ${site.pop}: ${reason}`,
    });
    try {
      const isKept = strategy.filter?.(site, region) ?? true;
      const score = isKept ? strategy.score(site, region) : null;
      if (score !== null && !Number.isFinite(score)) {
        return fail(`the score is ${String(score)}, which is not a number`);
      }
      scores.push(score);
    } catch (error) {
      return fail(reasonOf(error));
    }
  }
  const isLeft = isOverflow || sites.length === 0 || scores.some((score) => score !== null);
  return {
    scores,
    error: isLeft ? null : `${name}: the strategy excludes every POP for the region ${region.name}`,
  };
}
