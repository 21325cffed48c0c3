// SPDX-License-Identifier: Apache-2.0
/** A world with one policy, and the endpoints that many clients get of it. */
import { createSelector } from "../../../src/serving/answer/select.ts";
import type { Endpoint } from "../../../src/steering/resource/types.ts";
import { createWorld, type Steering, type World } from "../world.ts";

const ZONE = "$TTL 60\n@ SOA ns h 1 60 60 60 60\n@ NS ns\nns A 192.0.2.1\n";
const POPS = ["near", "next", "far"].map((id, n) => ({ id, latitude: 10 * n, longitude: 0 }));
const ALL = { name: "all", prefixes: ["32.0.0.0/3"], location: null, latitude: 0, longitude: 0 };

/** `t.` has the names `*.t.` and `www.t.` of the policy `www`. All clients are at the POP `near`. */
export function worldOf(steering: Pick<Steering, "pools" | "policies">, records = ""): World {
  const name = { zone: "t.", types: ["A", "AAAA"], policy: "www" };
  return createWorld({
    ...{ zones: { "t.": ZONE + records }, pops: POPS, maps: [{ id: "world", networks: [ALL] }] },
    ...{ ...steering, tableMiB: 1, planRows: 512 },
    names: ["www.t.", "*.t."].map((owner) => ({ ...name, owner })),
  });
}

/** Endpoints `e0`, `e1` … with both families. */
export function machines(count: number, fields: (i: number) => Partial<Endpoint> = () => ({})) {
  return Array.from({ length: count }, (_, i) => ({
    ...{
      id: `e${i}`,
      pop: "near",
      weight: 100,
      v4: `10.0.${i >> 8}.${i & 255}`,
      v6: `2001:db8::${i}`,
    },
    ...fields(i),
  }));
}

/** A network of its own for each number. */
export function clientOf(i: number): Uint8Array {
  return Uint8Array.of(32 + (i >> 16), (i >> 8) & 0xff, i & 0xff, 0);
}

/** By client: its endpoints, with commas between them. */
export function picksOf(
  world: World,
  count: number,
  type = "A",
  nameOf: (client: number) => string = () => "www.t.",
): string[] {
  const select = createSelector(world.kernel);
  return Array.from({ length: count }, (_, i) =>
    select(nameOf(i), type, clientOf(i))!.endpoints.join(),
  );
}

/** The part of the picks that begin with this text. */
export function partOf(picks: readonly string[], start: string): number {
  return picks.filter((one) => one.startsWith(start)).length / picks.length;
}

/** The picks that differ, as pairs. */
export function movesOf(before: readonly string[], after: readonly string[]): [string, string][] {
  return before.flatMap((one, i): [string, string][] =>
    one === after[i] ? [] : [[one, after[i]!]],
  );
}

/** The error of a part that chance gives among so many, at four standard deviations. */
export function isAbout(found: number, wanted: number, count: number): boolean {
  return Math.abs(found - wanted) <= 4 * Math.sqrt((wanted * (1 - wanted)) / count);
}
