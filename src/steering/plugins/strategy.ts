// SPDX-License-Identifier: Apache-2.0
/**
 * Defines the interface of a *strategy*: a module, written by the operator, that scores the POPs
 * which may serve a region. It validates such a module and calls its functions.
 *
 * Strategies run before queries arrive, not for each query, in a thread that does nothing else.
 * Their results are checked: a score that is not a number, or a filter that leaves no POP, is an
 * error for that region alone.
 */
import { reasonOf } from "../../base/common/reason.ts";

/** One candidate: a POP of a pool that serves the region, with its current figures. */
export interface StrategySite {
  readonly pool: string;
  readonly pop: string;
  readonly country: string;
  readonly distanceKm: number;
  /** The round trip that clients have measured; null if there is none. */
  readonly rttMs: number | null;
  /** The share of its machines that are up, 0..1. */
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
  /** The name that policies use. It defaults to the name of the file. */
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
  /**
   * The sites belong to a later pool, which takes clients only when the first is full. The filter
   * may remove all of them.
   */
  readonly isOverflow?: boolean;
}

export interface StrategyAnswer {
  /**
   * One score for each site, null for a site that was filtered out. Null as a whole if the strategy
   * failed or does not exist.
   */
  readonly scores: readonly (number | null)[] | null;
  readonly error: string | null;
}

/** Validates the default export of a module, and returns the strategy or an error. */
export function extractStrategy(
  module: unknown,
  fileName: string,
): Strategy | { readonly error: string } {
  const { default: exported } = (module ?? {}) as { readonly default?: Partial<Strategy> };
  const { name = fileName, score, filter } = exported ?? {};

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

  const isAcceptable = isOverflow || sites.length === 0 || scores.some((score) => score !== null);
  return {
    scores,
    error: isAcceptable
      ? null
      : `${name}: the strategy excludes every POP for the region ${region.name}`,
  };
}
