// SPDX-License-Identifier: Apache-2.0
/**
 * Collects the moves of an impact report. Regions of one policy that move in the same way (a
 * `Movement`) are grouped into one move. Moves are ranked by `weight`: the query rate, plus a tiny
 * amount for the size of the regions.
 */
import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import type { Impact } from "../../state/documents/documents.ts";
import type { Amount } from "./demand.ts";
import type { Movement } from "./movement.ts";

/** The limits of the report: its moves, and the regions named for each. */
const MOVES_MAX = 40;
const REGIONS_MAX = 10;

/** A number of regions, and the queries per second of their affected clients. */
interface Sum {
  regions: number;
  rate: number;
}

/** The regions of one policy that move in the same way. */
interface Movers extends Sum {
  readonly policy: string;
  readonly movement: Movement;
  weight: number;
  /** The REGIONS_MAX regions with the largest weight, in descending order. */
  readonly heaviest: { readonly region: string; readonly rate: number; readonly weight: number }[];
}

/**
 * Collects the moves, one policy after another. It keeps only the largest, because there may be
 * millions.
 */
export class Moves {
  /** The regions whose clients go to other sites. */
  readonly #moved: Sum = { regions: 0, rate: 0 };
  /** The regions whose service gets worse. */
  readonly #lost: Sum = { regions: 0, rate: 0 };
  /** The moves that did not fit into `#largest`. */
  readonly #omitted = { regions: 0, rate: 0, moves: 0 };
  readonly #largest: Movers[] = [];
  /** By movement, as JSON: the moves since the last `endPolicy`. */
  readonly #currentPolicyMoves = new Map<string, Movers>();

  add(policy: string, region: string, movement: Movement, clients: Omit<Amount, "load">): void {
    // If the service gets worse, all clients of the region are affected, also those that do not
    // move.
    const affectedPart = movement.left === null ? movement.part : 1;
    const [rate, weight] = [affectedPart * clients.rate, affectedPart * clients.weight];
    if (movement.part > 0) addRegions(this.#moved, 1, movement.part * clients.rate);
    if (movement.left !== null) addRegions(this.#lost, 1, rate);

    const movers = getOrCompute(this.#currentPolicyMoves, describeMovement(movement), () => {
      return { policy, movement, regions: 0, rate: 0, weight: 0, heaviest: [] };
    });
    addRegions(movers, 1, rate);
    movers.weight += weight;

    const { heaviest } = movers;
    // Inserts the region behind the last one that weighs at least as much.
    heaviest.splice(heaviest.findLastIndex((other) => other.weight >= weight) + 1, 0, {
      region,
      rate,
      weight,
    });
    if (heaviest.length > REGIONS_MAX) heaviest.pop();
  }

  /**
   * Merges the moves of the current policy into the largest. Moves with a loss of service rank
   * first.
   */
  endPolicy(): void {
    if (this.#currentPolicyMoves.size === 0) return;

    for (const movers of this.#currentPolicyMoves.values()) this.#largest.push(movers);
    this.#currentPolicyMoves.clear();

    const isLoss = ({ movement }: Movers): number => Number(movement.left !== null);
    this.#largest.sort((a, b) => isLoss(b) - isLoss(a) || b.weight - a.weight);
    for (const { regions, rate } of this.#largest.splice(MOVES_MAX)) {
      addRegions(this.#omitted, regions, rate);
      this.#omitted.moves += 1;
    }
  }

  report(
    formatRate: (rate: number) => number | null,
  ): Pick<Impact, "moved" | "lost" | "moves" | "moreMoves"> {
    const showSum = ({ regions, rate }: Sum) => ({ regions, queriesPerSecond: formatRate(rate) });
    return {
      moved: showSum(this.#moved),
      lost: showSum(this.#lost),
      moves: this.#largest.map(
        ({ policy, movement: { part: _, ...movement }, rate, regions, heaviest }) => ({
          policy,
          ...movement,
          queriesPerSecond: formatRate(rate),
          count: regions,
          regions: heaviest.map((entry) => ({
            region: entry.region,
            queriesPerSecond: formatRate(entry.rate),
          })),
        }),
      ),
      moreMoves: { ...showSum(this.#omitted), moves: this.#omitted.moves },
    };
  }
}

function addRegions(sum: Sum, regions: number, rate: number): void {
  sum.regions += regions;
  sum.rate += rate;
}

const describeMovement = remembered((movement: Movement) => JSON.stringify(movement));
