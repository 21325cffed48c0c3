// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { inheritTracks, type ProbedWith } from "../../../../src/steering/health/inherit.ts";
import { planTargets } from "../../../../src/steering/health/targets.ts";
import { newTrack, type Track } from "../../../../src/steering/health/track.ts";
import type { ProbedEndpoint, ProbedPool } from "../../../../src/steering/health/types.ts";
import { target } from "../plugins/servers.ts";

const { probe } = target(80);
/** A probe whose path is its id, so that another id is another question. */
const probes = ["a", "b", "c", "d"].map((id) => ({ ...probe, id, path: `/${id}` }));

const endpoint = (fields: Partial<ProbedEndpoint>, id = "e"): ProbedEndpoint => ({
  ...{ id, v4: null, v6: null, target: null, probeAddress: null, probePort: 0 },
  ...fields,
});

function probed(...pools: [string[], ...ProbedEndpoint[]][]): ProbedWith {
  const rows = pools.map(([ids, ...endpoints], i): ProbedPool => {
    return { id: `p${i}`, probes: ids, endpoints };
  });
  const configuration = { pools: rows, probes };
  return { configuration, plan: planTargets(configuration) };
}

/** Statuses of the new targets by path, after tracks by path and address were known. */
function inherit(
  before: ProbedWith,
  known: Readonly<Record<string, Track["status"]>>,
  after: ProbedWith,
): Record<string, string> {
  const tracks = new Map(
    before.plan.targets.map(({ key, address, probe: { path } }): [string, Track] => {
      const status = known[`${path} ${address}`] ?? known[path] ?? "unknown";
      return [key, { ...newTrack(0), status, reason: `it was ${status}` }];
    }),
  );
  const inherited = inheritTracks(before, tracks, after, 9);
  return Object.fromEntries(
    after.plan.targets.flatMap(({ key, address, probe: { path } }) => {
      const track = inherited.get(key);
      if (track === undefined) return [];
      assert.deepEqual([track.provisional, track.seenAt, track.against], [true, 9, 0]);
      return [[`${path} ${address}`, track.status]];
    }),
  );
}

const V4 = "192.0.2.1";
const V6 = "2001:db8::1";
const both = endpoint({ v4: V4, v6: V6 });

test("H2: an edited probe inherits the previous status, for each family", () => {
  const known = { [`/a ${V4}`]: "up", [`/a ${V6}`]: "down" } as const;
  assert.deepEqual(inherit(probed([["a"], both]), known, probed([["b"], both])), {
    [`/b ${V4}`]: "up",
    [`/b ${V6}`]: "down",
  });
  const one = endpoint({ v4: V4 });
  const worst = inherit(
    probed([["a", "b"], one]),
    { "/a": "up", "/b": "down" },
    probed([["c"], one]),
  );
  assert.deepEqual(worst, { [`/c ${V4}`]: "down" });
  const kept = inherit(
    probed([["a", "b"], one]),
    { "/a": "up", "/b": "down" },
    probed([["c", "b"], one]),
  );
  assert.deepEqual(kept, { [`/c ${V4}`]: "up" }, "b stays, and says itself that it is down");
  assert.deepEqual(inherit(probed([["a"], one]), {}, probed([["b"], one])), {}, "unknown stays so");
});

test("H3: a probe that is added takes no endpoint out of service", () => {
  const one = endpoint({ v4: V4 });
  const added = { [`/b ${V4}`]: "up" };
  assert.deepEqual(inherit(probed([[], one]), {}, probed([["b"], one])), added);
  assert.deepEqual(inherit(probed([["a"], one]), { "/a": "up" }, probed([["a", "b"], one])), added);
  const alias = endpoint({ target: "www.example.", probeAddress: null });
  const asked = { ...alias, probeAddress: V4 };
  assert.deepEqual(inherit(probed([["b"], alias]), {}, probed([["b"], asked])), added);
});

test("H1: a new endpoint or a new address starts as unknown", () => {
  const one = endpoint({ v4: V4 });
  const known = { "/a": "up" } as const;
  const moved = endpoint({ v4: "192.0.2.9" });
  assert.deepEqual(inherit(probed([["a"], one]), known, probed([["b"], moved])), {});
  assert.deepEqual(inherit(probed([["a"], one]), known, probed([["b"], { ...one, id: "f" }])), {});
  assert.deepEqual(inherit(probed([["a"], one]), known, probed([["a"], both])), {});
});

test("an endpoint keeps its status when its probe address or port changes", () => {
  const one = endpoint({ v4: V4 });
  const elsewhere = { ...one, probeAddress: "198.51.100.1", probePort: 81 };
  for (const status of ["up", "down"] as const) {
    const there = inherit(probed([["a"], one]), { "/a": status }, probed([["a"], elsewhere]));
    assert.deepEqual(there, { "/a 198.51.100.1": status });
    const back = inherit(probed([["a"], elsewhere]), { "/a": status }, probed([["a"], one]));
    assert.deepEqual(back, { [`/a ${V4}`]: status });
  }
});

test("H4: endpoints that share a new target must agree; probed ones go before unprobed ones", () => {
  const one = endpoint({ v4: V4 });
  const before = probed([["a"], one], [["b"], one], [[], one]);
  const share = (a: Track["status"], b: Track["status"], ...users: string[][]) =>
    inherit(
      before,
      { "/a": a, "/b": b },
      probed(...users.map((ids): [string[], ProbedEndpoint] => [ids, one])),
    );
  assert.deepEqual(share("up", "up", ["c"], ["c"]), { [`/c ${V4}`]: "up" });
  assert.deepEqual(share("down", "down", ["c"], ["c"]), { [`/c ${V4}`]: "down" });
  assert.deepEqual(share("up", "down", ["c"], ["c"]), {});
  assert.deepEqual(share("up", "down", ["a"], ["c"], ["c"]), { [`/c ${V4}`]: "down" });
});

test("H5: where one target suffices, a new one does not bring a dead endpoint back", () => {
  const any = endpoint({ v4: V4, probesUpMin: 1 });
  assert.deepEqual(inherit(probed([["a"], any]), { "/a": "down" }, probed([["a", "b"], any])), {});
  const name = (...probeAddresses: string[]) =>
    probed([["a"], endpoint({ target: "x.example.", probeAddresses })]);
  assert.deepEqual(inherit(name(V4), { "/a": "down" }, name(V4, V6)), {});
  const known = { [`/a ${V4}`]: "down", [`/a ${V6}`]: "up" } as const;
  assert.deepEqual(inherit(name(V4, V6), known, name("192.0.2.2")), { "/a 192.0.2.2": "up" });
});
