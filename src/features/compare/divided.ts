// SPDX-License-Identifier: Apache-2.0
/**
 * Finds places that the old server treats differently, although the shares of both servers agree in total.
 *
 * For example, the old server sends Europe to one endpoint and Asia to another, and the new one draws either for
 * everybody. Or both draw, but the old one has a rule for one country. A sample of all regions hides both cases.
 */
import type { Sampler } from "./sampler.ts";
import { type Draw, differenceOf, factsOf, isSame } from "./statistics.ts";
import { clientsOf, type Usual } from "./steered.ts";
import type { Clients } from "./types.ts";

/** For each place on average, if two endpoints have equal shares. */
export const RUN_DRAWS = 2;
/** Of a run of equal answers. A sweep has a thousand clients, and each suspect is measured again. */
const CHANCE_MAX = 1e-5;
/** Enough to find a place that gets only an endpoint whose usual share is 85 %. */
const RUN_MAX = 72;

/** Draws for one place, from different subnets, in which the old server has always given the same answer. */
interface Run {
  readonly first: Draw;
  /** The length at which chance no longer explains the run. */
  readonly needed: number;
  readonly subnets: Set<string>;
  /** A server that hashes large networks also has runs. They show nothing if the new server does the same. */
  hasNewVaried: boolean;
}

/**
 * Returns groups of clients that need a sample of their own.
 *
 * `sweep`: one draw from every place. `usual`: what the samples of their regions have shown.
 */
export async function findDivided(
  sampler: Sampler,
  sweep: readonly Draw[],
  usual: ReadonlyMap<string, Usual>,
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
    .filter((draws) => differenceOf(draws, Number.POSITIVE_INFINITY) !== null);
  return [...byAnswer.values(), ...skewed].map(clientsOf);
}

/** None if the answer is so common that a run of it would take too long to show anything. */
function beginRun(first: Draw, usual: Usual): Run[] {
  const share = Math.min(...factsOf(first.old).map((fact) => usual.new.get(fact) ?? 0));
  const needed = Math.log(CHANCE_MAX) / Math.log(share);
  const isTelling = needed > 0 && needed <= RUN_MAX;
  return isTelling ? [{ first, needed, subnets: new Set(), hasNewVaried: false }] : [];
}

/** Asks again until each run ends. Returns the long ones. */
async function extendRuns(sampler: Sampler, all: readonly Run[]): Promise<Draw[]> {
  const pinned: Draw[] = [];
  let runs = all;
  while (runs.length > 0) {
    const places = runs.map(({ first }) => first.clients);
    const draws = await sampler.draw(places, places.length);

    const continued: Run[] = [];
    for (const [i, run] of runs.entries()) {
      const { subnet, old, new: next } = draws[i]!;
      // A server that hashes its clients gives a subnet the same answer, so a repeated one shows nothing.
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
