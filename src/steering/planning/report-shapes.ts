// SPDX-License-Identifier: Apache-2.0
/**
 * The schemas of those parts of API responses that planning produces. Planning itself imports only
 * their types.
 */
import * as z from "zod";
import { deferLooseObject } from "../../base/common/deferred-object.ts";
import type { Plain } from "../../base/common/plain.ts";
import { latencySources } from "../geo/latency.ts";

const text = z.string();
const count = z.int().nonnegative();

export const queriesPerSecond = z
  .number()
  .nullable()
  .optional()
  .describe(
    "Answered with an endpoint by this server in the last half minute; null if not counted.",
  );

export const countsShape = deferLooseObject(() => ({
  total: count,
  up: count,
  degraded: count,
  down: count,
  unknown: count,
  draining: count,
  forced: count,
  waiting: count
    .optional()
    .describe("Healthy again after a failure, and without clients because of a delay."),
}));

export const destinationShape = deferLooseObject(() => ({
  pops: z
    .array(
      z.looseObject({
        pop: text,
        part: z.number().describe("Fraction of the clients, 0 to 1."),
        family: z
          .enum(["IPv4", "IPv6"])
          .nullable()
          .describe("Null if the POP gets the clients of both address families."),
      }),
    )
    .describe("Empty if these clients get no endpoint."),
  why: z
    .enum(["nearest", "weight", "load", "wish", "failover", "recovering", "all-down"])
    .describe(
      "`load`: a nearer POP is full. `wish`: a scorer, an allocator or a strategy decides. " +
        "`failover`: a POP that comes first is out of service.",
    ),
  /**
   * Why preferred POPs do not serve, or how clients are shared. Empty if there is nothing to add.
   */
  detail: text,
  causes: z
    .array(
      z.looseObject({
        kind: z.enum(["pop", "pool"]),
        id: text,
        state: z
          .enum(["passed-over", "draining", "full", "filling"])
          .describe(
            "`passed-over`: it comes first, but does not serve. `draining`: its clients leave gradually. " +
              "`filling`: it was full, and its clients return gradually.",
          ),
      }),
    )
    .optional()
    .describe("POPs and pools that `detail` names as the reason why clients have moved."),
  byShares: z
    .boolean()
    .optional()
    .describe("With `weight`: the `shares` of the policy decide, and `detail` lists them."),
  count: count.describe(
    "Number of regions. `regions` has the busiest first, then the largest, and not all if the map has more than 5000.",
  ),
  regions: z.array(
    z.looseObject({
      region: text,
      latitude: z.number().nullable(),
      longitude: z.number().nullable(),
      queriesPerSecond,
    }),
  ),
  queriesPerSecond,
}));

export const latencyShape = deferLooseObject(() => ({
  map: text,
  region: text,
  pop: text,
  source: z
    .enum(latencySources)
    .describe("Who measured it: browsers of users, agents, or probes of name servers."),
  ms: z.number().nullable().describe("Median of the networks; null with fewer than 20."),
  networks: count.describe(
    "Client networks that were measured within a day, counted up to 64; 0 for probes.",
  ),
}));

export type EndpointCounts = Plain<z.infer<typeof countsShape>>;
export type Destination = Plain<z.infer<typeof destinationShape>>;
export type LatencyDocument = Plain<z.infer<typeof latencyShape>>;
