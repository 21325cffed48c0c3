// SPDX-License-Identifier: Apache-2.0
/**
 * What a steered answer costs by the size of its pool: nanoseconds in both kernels, without sockets.
 *
 * `nearest`: the endpoints stand at up to 500 POPs, and those of the nearest share the clients.
 * `weight`: all of them are equal, so that each answer chooses among thousands.
 *
 *   node bench/steered.ts              stored in bench/results/
 *   node bench/steered.ts --print      not stored
 *   ROUNDS=9 MS=300 node bench/steered.ts
 */
import { createTraffic } from "../test/support/traffic.ts";
import { createWorld, type World } from "../test/support/world.ts";
import { kernelsOf, MS, measure } from "./both-kernels.ts";
import { interleave, logLine, median, round, storeResults, tableText } from "./kit.ts";

const ROUNDS = Number(process.env["ROUNDS"] ?? 7);
const ZONE = "$TTL 300\n@ SOA ns1 h 1 7200 1800 259200 120\n@ NS ns1\nns1 A 192.0.2.53\n";
const POPS_MAX = 500;
/** Different clients of a round. */
const CLIENTS = 4096;

interface Size {
  readonly endpoints: number;
  readonly order: "nearest" | "weight";
}

const sizes: readonly Size[] = [8, 96, 4096].flatMap((endpoints) => [
  { endpoints, order: "nearest" },
  { endpoints, order: "weight" },
]);

function worldOf({ endpoints, order }: Size): World {
  const pops = Math.max(1, Math.min(POPS_MAX, Math.floor(endpoints / 8)));
  return createWorld({
    zones: { "example.org.": ZONE },
    pops: Array.from({ length: pops }, (_, i) => ({
      id: `p${i}`,
      latitude: (i % 120) - 60,
      longitude: ((i * 37) % 360) - 180,
    })),
    pools: [
      {
        id: "edge",
        endpoints: Array.from({ length: endpoints }, (_, i) => ({
          id: `e${i}`,
          pop: `p${i % pops}`,
          weight: 100,
          v4: `198.18.${i >> 8}.${i & 255}`,
        })),
      },
    ],
    maps: [
      {
        id: "world",
        networks: Array.from({ length: 100 }, (_, i) => ({
          name: `n${i}`,
          prefixes: [`10.${i}.0.0/16`],
          location: null,
          latitude: (i % 100) - 50,
          longitude: ((i * 53) % 360) - 180,
        })),
      },
    ],
    policies: [{ id: "edge", order, match: [{ location: "default", pools: ["edge"] }] }],
    names: [{ zone: "example.org.", owner: "www.example.org.", types: ["A"], policy: "edge" }],
  });
}

const rows: Record<string, number | string>[] = [];
for (const size of sizes) {
  const world = worldOf(size);
  const kernels = kernelsOf(world);
  const traffic = createTraffic(CLIENTS, (i) => ({
    name: "www.example.org.",
    type: "A",
    ecs: `10.${i % 100}.${(i * 7) & 255}.0/24`,
  }));
  const got = await interleave(
    {
      native: async () => measure(traffic, kernels.native),
      script: async () => measure(traffic, kernels.script),
    },
    ROUNDS,
  );
  const row = {
    ...size,
    nativeNanos: round(median(got["native"]!), 1),
    scriptNanos: round(median(got["script"]!), 1),
  };
  rows.push(row);
  logLine(JSON.stringify(row));
}
const perSecond = (nanos: unknown): string => Math.round(1e9 / Number(nanos)).toLocaleString("en");
process.stdout.write(
  `${tableText({
    title: "Steered answers by the size of the pool, one thread, without sockets",
    head: ["endpoints", "order", "native /s", "ns", "TypeScript /s", "ns"],
    rows: rows.map((row) => [
      row["endpoints"]!,
      row["order"]!,
      perSecond(row["nativeNanos"]),
      row["nativeNanos"]!,
      perSecond(row["scriptNanos"]),
      row["scriptNanos"]!,
    ]),
  })}\n`,
);
if (!process.argv.includes("--print")) {
  const command = `ROUNDS=${ROUNDS} MS=${MS} node bench/steered.ts`;
  storeResults("steered", command, { steered: { rounds: ROUNDS, msEach: MS, rows } });
}
