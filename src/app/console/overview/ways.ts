// SPDX-License-Identifier: Apache-2.0
/**
 * Computes the "ways" of the world map: the curved lines from client regions to the POPs that serve
 * them, as SVG paths in map units. Lines of equal colour and width are bundled into one path.
 */
import type { Tone } from "../parts/words.ts";
import type { Clients } from "./clients.ts";
import { type Point, project } from "./projection.ts";

export interface Way {
  readonly clients: Clients;
  readonly pop: string;
  readonly from: Point;
  readonly path: string;
  /** The stroke width in pixels; 0 for a region without traffic. */
  readonly width: number;
}

const WIDTH_MAX = 4.5;
/** More lines cannot be told apart, and make the map slow. */
export const WAYS_MAX = 500;

/**
 * Returns a line from each region to each of its POPs, in the order of the regions. The width grows
 * with the traffic.
 */
export function buildWays(
  regions: readonly Clients[],
  places: ReadonlyMap<string, Point>,
): readonly Way[] {
  const peakRate = regions.reduce((rate, region) => Math.max(rate, region.rate), 0);
  return regions.flatMap((clients) => {
    const { latitude, longitude, rate } = clients;
    if (latitude === null || longitude === null) return [];
    return clients.to.pops.flatMap(({ pop, part }) => {
      const to = places.get(pop);
      if (to === undefined || part === 0) return [];

      // Takes the shorter way round the globe, so a line may start beyond the edge of the map.
      const from = [longitude, longitude - 360, longitude + 360]
        .map((shifted) => project(latitude, shifted))
        .reduce((best, candidate) =>
          Math.abs(candidate.x - to.x) < Math.abs(best.x - to.x) ? candidate : best,
        );
      const exactWidth =
        rate === 0 ? 0 : 0.5 + (WIDTH_MAX - 0.5) * Math.sqrt((rate * part) / peakRate);
      return [
        { clients, pop, from, path: buildArcPath(from, to), width: Math.round(2 * exactWidth) / 2 },
      ];
    });
  });
}

/** Returns a curve that bends to the north, or to the east if it is steep. */
function buildArcPath(from: Point, to: Point): string {
  const bend = (to.x >= from.x ? 1 : -1) / 7;
  const x = (from.x + to.x) / 2 + bend * (to.y - from.y);
  const y = (from.y + to.y) / 2 - bend * (to.x - from.x);
  const text = (...numbers: number[]): string =>
    numbers.map((number) => number.toFixed(1)).join(" ");
  return `M${text(from.x, from.y)}Q${text(x, y, to.x, to.y)}`;
}

export interface Bundle {
  readonly tone: Tone;
  readonly width: number;
  readonly path: string;
  /** An SVG path with a dot at the start of each line. */
  readonly starts: string;
}

/**
 * Bundles the first `WAYS_MAX` lines. The first line is in the last bundle, which is drawn on top.
 */
export function bundleWays(ways: readonly Way[]): readonly Bundle[] {
  const alike = Map.groupBy(ways.slice(0, WAYS_MAX), (way) => `${way.clients.tone} ${way.width}`);
  return [...alike.values()].reverse().map((group) => ({
    tone: group[0]!.clients.tone,
    width: group[0]!.width,
    path: group.map(({ path }) => path).join(""),
    starts: group.map(({ path }) => `${path.split("Q")[0]}h0`).join(""),
  }));
}
