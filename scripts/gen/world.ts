// SPDX-License-Identifier: Apache-2.0
/**
 * The countries of the console's map as SVG paths, from Natural Earth's outlines at 1:110 million in the
 * package world-atlas.
 */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { project } from "../../src/app/console/overview/projection.ts";
import { countries } from "../../src/base/common/countries.ts";

/** What is used of a TopoJSON file: arcs of differences, and rings made of arcs. */
interface Topology {
  readonly transform: { readonly scale: Pair; readonly translate: Pair };
  readonly arcs: readonly (readonly Pair[])[];
  readonly objects: { readonly countries: { readonly geometries: readonly Country[] } };
}
/** `id` is its number in ISO 3166-1. */
type Country = { readonly id?: string } & (
  | { readonly type: "Polygon"; readonly arcs: Rings }
  | { readonly type: "MultiPolygon"; readonly arcs: readonly Rings[] }
);
type Pair = readonly [number, number];
type Rings = readonly (readonly number[])[];

/** Degrees; what lies farther south is Antarctica. */
const SOUTH = -58;

/** By code; "" for a country that is too small. Land of no country has the code "". */
export function countryPaths(): Record<string, string> {
  const file = createRequire(import.meta.url).resolve("world-atlas/countries-110m.json");
  const { transform, arcs, objects } = JSON.parse(readFileSync(file, "utf8")) as Topology;
  const { scale, translate } = transform;
  const lines = arcs.map((arc) => {
    let [x, y] = [0, 0];
    return arc.map(([dx, dy]): Pair => {
      [x, y] = [x + dx, y + dy];
      return [x * scale[0] + translate[0], y * scale[1] + translate[1]];
    });
  });
  const paths = Object.fromEntries([...countries.keys(), ""].map((code) => [code, ""]));
  for (const country of objects.countries.geometries) {
    const rings = (country.type === "Polygon" ? country.arcs : country.arcs.flat()).map((ring) =>
      // A negative number is an arc from its end to its beginning.
      ring.flatMap((arc) => (arc < 0 ? lines[~arc]!.toReversed() : lines[arc]!)),
    );
    // The canonical form of a locale has the letters of a country in place of its number.
    const code = country.id === undefined ? "" : new Intl.Locale(`und-${country.id}`).region!;
    paths[code] += rings
      .filter((ring) => ring.some(([, latitude]) => latitude > SOUTH))
      .map(ringPath)
      .join("");
  }
  return paths;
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
    if (next[0] !== last?.[0] || next[1] !== last[1]) points.push(next);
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
