// SPDX-License-Identifier: Apache-2.0
/**
 * Finds places that the old server treats differently, although the shares of both servers agree in total.
 *
 * For example, the old server sends Europe to one endpoint and Asia to another, and the new one
 * chooses either at random for all clients. Or both choose at random, but the old one has a rule
 * for one country. A sample of all regions hides both cases. Such a place is detected by a run: the
 * same answer too many times in a row to be chance.
 */
import type { Sampler } from "./sampler.ts";
import { type Draw, findSampleDifference, isSame, listAnswerFacts } from "./statistics.ts";
import { listDrawnClients, type RegionSample } from "./steered.ts";
import type { Clients } from "./types.ts";

/**
 * The average number of draws (queries to both servers) for each place, if two endpoints have equal
 * shares.
 */
export const RUN_DRAWS = 2;
/**
 * The probability below which a run is not taken for chance. It is low because a sweep has a
 * thousand clients, and each suspect is measured again.
 */
const CHANCE_MAX = 1e-5;
/**
 * The longest run that is tried. It is enough to find a place that gets only an endpoint whose
 * usual share is 85 %.
 */
const RUN_MAX = 72;

/** Draws for one place, from different subnets, in which the old server has always given the same answer. */
interface Run {
  readonly first: Draw;
  /** The length at which chance no longer explains the run. */
  readonly needed: number;
  readonly subnets: Set<string>;
  /**
   * A server that hashes large networks also has runs. They prove nothing if the new server does
   * the same.
   */
  hasNewVaried: boolean;
}

/**
 * Returns groups of clients that need a sample of their own.
 *
 * `sweep` has one draw from every place, and `usual` the results of the samples of their regions.
 */
export async function findDividedPlaces(
  sampler: Sampler,
  sweep: readonly Draw[],
  usual: ReadonlyMap<string, RegionSample>,
): Promise<Clients[][]> {
  const findUsual = ({ clients }: Draw) => usual.get(clients.region);
  const drawn = sweep.filter((draw) => findUsual(draw)?.isAlike && findUsual(draw)?.isDrawn);
  if (drawn.every(isSame)) return [];

  const runs = drawn.flatMap((draw) => beginRun(draw, findUsual(draw)!));
  const pinned = new Set(await extendRuns(sampler, runs));
  const byAnswer = Map.groupBy(pinned, ({ old }) => old.text);

  const others = drawn.filter((draw) => !pinned.has(draw));
  const byContinent = Map.groupBy(others, ({ clients }) => clients.region.split("/")[0]);
  const skewed = byContinent
    .values()
    .filter((draws) => findSampleDifference(draws, Number.POSITIVE_INFINITY) !== null);
  return [...byAnswer.values(), ...skewed].map(listDrawnClients);
}

/** Returns no run if the answer is so common that a run would have to be longer than RUN_MAX. */
function beginRun(first: Draw, usual: RegionSample): Run[] {
  const share = Math.min(...listAnswerFacts(first.old).map((fact) => usual.new.get(fact) ?? 0));
  const needed = Math.log(CHANCE_MAX) / Math.log(share);
  const isFeasible = needed > 0 && needed <= RUN_MAX;
  return isFeasible ? [{ first, needed, subnets: new Set(), hasNewVaried: false }] : [];
}

/** Draws again until each run is broken or long enough. Returns the first draw of each long run. */
async function extendRuns(sampler: Sampler, initialRuns: readonly Run[]): Promise<Draw[]> {
  const pinned: Draw[] = [];
  let runs = initialRuns;
  while (runs.length > 0) {
    const places = runs.map(({ first }) => first.clients);
    const draws = await sampler.draw(places, places.length);

    const continued: Run[] = [];
    for (const [i, run] of runs.entries()) {
      const { subnet, old, new: next } = draws[i]!;
      // A server that hashes its clients always gives a subnet the same answer, so a repeated
      // subnet proves nothing.
      if (old.text !== run.first.old.text || run.subnets.has(subnet)) continue;

      run.subnets.add(subnet);
      run.hasNewVaried ||= next.text !== run.first.new.text;
      if (run.subnets.size < run.needed) continued.push(run);
      else if (run.hasNewVaried) pinned.push(run.first);
    }
    runs = continued;
  }
  return pinned;
}
