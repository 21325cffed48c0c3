// SPDX-License-Identifier: Apache-2.0
/** The lines from regions to POPs, in units of the map. Alike ones are drawn as one path. */
import type { Tone } from "../parts/words.ts";
import type { Clients } from "./clients.ts";
import { type Point, project } from "./projection.ts";

export interface Way {
  readonly clients: Clients;
  readonly pop: string;
  readonly from: Point;
  readonly path: string;
  /** Pixels; 0 for a region without traffic. */
  readonly width: number;
}

const WIDTH_MAX = 4.5;
/** More lines cannot be told apart, and make the map slow. */
export const WAYS_MAX = 500;

/** In the order of `all`. */
export function waysOf(
  all: readonly Clients[],
  places: ReadonlyMap<string, Point>,
): readonly Way[] {
  const most = all.reduce((rate, one) => Math.max(rate, one.rate), 0);
  return all.flatMap((clients) => {
    const { latitude, longitude, rate } = clients;
    if (latitude === null || longitude === null) return [];
    return clients.to.pops.flatMap(({ pop, part }) => {
      const to = places.get(pop);
      if (to === undefined || part === 0) return [];
      // The shorter way round: it may leave the map at its edge.
      const from = [longitude, longitude - 360, longitude + 360]
        .map((one) => project(latitude, one))
        .reduce((best, one) => (Math.abs(one.x - to.x) < Math.abs(best.x - to.x) ? one : best));
      const exact = rate === 0 ? 0 : 0.5 + (WIDTH_MAX - 0.5) * Math.sqrt((rate * part) / most);
      return [{ clients, pop, from, path: arc(from, to), width: Math.round(2 * exact) / 2 }];
    });
  });
}

/** Bent to the north, or to the east if it is steep. */
function arc(from: Point, to: Point): string {
  const bend = (to.x >= from.x ? 1 : -1) / 7;
  const x = (from.x + to.x) / 2 + bend * (to.y - from.y);
  const y = (from.y + to.y) / 2 - bend * (to.x - from.x);
  const text = (...numbers: number[]): string => numbers.map((one) => one.toFixed(1)).join(" ");
  return `M${text(from.x, from.y)}Q${text(x, y, to.x, to.y)}`;
}

export interface Bundle {
  readonly tone: Tone;
  readonly width: number;
  readonly path: string;
  /** Points where the lines begin. */
  readonly starts: string;
}

/** Of the first WAYS_MAX; the first way is in the last bundle, which is drawn on top. */
export function bundlesOf(ways: readonly Way[]): readonly Bundle[] {
  const alike = Map.groupBy(ways.slice(0, WAYS_MAX), (way) => `${way.clients.tone} ${way.width}`);
  return [...alike.values()].reverse().map((own) => ({
    tone: own[0]!.clients.tone,
    width: own[0]!.width,
    path: own.map(({ path }) => path).join(""),
    starts: own.map(({ path }) => `${path.split("Q")[0]}h0`).join(""),
  }));
}
