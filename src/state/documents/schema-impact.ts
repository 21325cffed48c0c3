// SPDX-License-Identifier: Apache-2.0
/**
 * The schema of the API's impact document, which predicts what a drain or a change of steering
 * would do to the present traffic.
 */

import * as z from "zod";
import { deferLooseObject } from "../../base/common/deferred-object.ts";
import { coverageShape } from "./survey.ts";

const text = z.string();
const count = z.int().nonnegative();
const rate = z.number().nullable();

const sumShape = z.looseObject({
  regions: count.describe("A region counts once for each policy."),
  queriesPerSecond: rate,
});

const placeShape = deferLooseObject(() => ({
  pop: text,
  pool: text,
  part: z.number().describe("Fraction of the clients of these regions, 0 to 1."),
}));

const moveShape = deferLooseObject(() => ({
  policy: text,
  from: z.array(placeShape).describe("The places that lose clients; the largest part first."),
  to: z.array(placeShape).describe("The places that gain them. Empty if they get no endpoint."),
  morePlaces: count.describe("Places that `from` and `to` omit because their shares are small."),
  left: z
    .enum(["none", "down", "draining"])
    .nullable()
    .describe("What is left for clients that had better endpoints; null if they lose nothing."),
  isByLoad: z.boolean().describe("They move only because the load of POPs changes."),
  queriesPerSecond: rate.describe("The queries that move, or that get worse endpoints."),
  count: count.describe("Number of regions."),
  regions: z
    .array(z.looseObject({ region: text, queriesPerSecond: rate }))
    .describe("The first ten: by traffic, and else by the size of their networks."),
  family: z.enum(["IPv4", "IPv6"]).nullable().describe("Set if `left` is about one family alone."),
}));

const stateShape = deferLooseObject(() => ({
  queriesPerSecond: rate,
  fullRatio: z
    .number()
    .nullable()
    .describe("Load ÷ capacity, at a POP of its fullest pool; null if either is not known."),
}));

const sides = { before: stateShape, after: stateShape };

export const impactShape = deferLooseObject(() => ({
  server: text.describe(
    "All queries per second are those of this server in the last half minute; null if it had none. " +
      "With `coverage` they are those of the cluster. " +
      "Loads are those that the endpoints report, so they include the clients of other servers.",
  ),
  queriesPerSecond: rate.describe("All steered queries."),
  moved: sumShape.describe("Clients that go to another POP or pool."),
  lost: sumShape.describe(
    "Clients that are left without an endpoint in service, even if only in one address family.",
  ),
  moves: z
    .array(moveShape)
    .describe("Those with `left` first, then by traffic, then by the size of the networks."),
  moreMoves: sumShape.extend({ moves: count }).describe("The sum of what `moves` leaves out."),
  pops: z
    .array(z.looseObject({ pop: text, ...sides }))
    .describe(
      "POPs whose traffic or capacity changes: those that get full first, then the largest changes.",
    ),
  morePops: count,
  endpoints: z
    .array(z.looseObject({ endpoint: text, pop: text, ...sides }))
    .describe("Endpoints of the POPs inside which clients move to other endpoints."),
  moreEndpoints: count,
  notes: z.array(text).describe("What the prediction could not take into account."),
  coverage: coverageShape.optional(),
}));
