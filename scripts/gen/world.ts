// SPDX-License-Identifier: Apache-2.0
/**
 * The land of the live page's map as one SVG path, from Natural Earth's outline at 1:110 million in the
 * package world-atlas.
 */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { project } from "../../src/console/overview/projection.ts";

/** What is used of a TopoJSON file: arcs of differences, and rings made of arcs. */
interface Topology {
  readonly transform: { readonly scale: Pair; readonly translate: Pair };
  readonly arcs: readonly (readonly Pair[])[];
  readonly objects: { readonly land: { readonly geometries: readonly [{ readonly arcs: Rings }] } };
}
type Pair = readonly [number, number];
type Rings = readonly (readonly (readonly number[])[])[];

/** Degrees; what lies farther south is Antarctica. */
const SOUTH = -58;
/** Units of the map: points that are nearer to the last one are left out. */
const STEP = 2;

export function landPath(): string {
  const file = createRequire(import.meta.url).resolve("world-atlas/land-110m.json");
  const { transform, arcs, objects } = JSON.parse(readFileSync(file, "utf8")) as Topology;
  const { scale, translate } = transform;
  const lines = arcs.map((arc) => {
    let [x, y] = [0, 0];
    return arc.map(([dx, dy]): Pair => {
      [x, y] = [x + dx, y + dy];
      return [x * scale[0] + translate[0], y * scale[1] + translate[1]];
    });
  });
  const rings = objects.land.geometries[0].arcs.flat().map((ring) =>
    // A negative number is an arc from its end to its beginning.
    ring.flatMap((arc) => (arc < 0 ? lines[~arc]!.toReversed() : lines[arc]!)),
  );
  return rings
    .filter((ring) => ring.some(([, latitude]) => latitude > SOUTH))
    .map(ringPath)
    .join("");
}

/**
 * Land that goes on behind the 180th meridian is drawn on beyond the edge of the map, where most of it
 * lies, and not from one edge to the other.
 */
function unwrap(ring: readonly Pair[]): readonly Pair[] {
  let last = ring[0]![0];
  const whole = ring.map(([longitude, latitude]): Pair => {
    last = longitude + 360 * Math.round((last - longitude) / 360);
    return [last, latitude];
  });
  const middle = whole.reduce((sum, [longitude]) => sum + longitude, 0) / whole.length;
  return whole.map(([longitude, latitude]) => [longitude - 360 * Math.round(middle / 360), latitude]);
}

/** Whole units, each point as the difference to the one before it. */
function ringPath(ring: readonly Pair[]): string {
  const points: Pair[] = [];
  for (const [longitude, latitude] of unwrap(ring)) {
    const { x, y } = project(latitude, longitude);
    const next = [Math.round(x), Math.round(y)] as const;
    const last = points.at(-1);
    if (last === undefined || Math.hypot(next[0] - last[0], next[1] - last[1]) >= STEP) {
      points.push(next);
    }
  }
  if (points.length < 3) return "";
  const [first, ...rest] = points;
  let [x, y] = first!;
  const steps = rest.map(([toX, toY]) => {
    const step = `${toX - x} ${toY - y}`;
    [x, y] = [toX, toY];
    return step;
  });
  return `M${first!.join(" ")}l${steps.join(" ").replaceAll(" -", "-")}z`;
}
