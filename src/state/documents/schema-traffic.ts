// SPDX-License-Identifier: Apache-2.0
/** The schemas of the documents about traffic. The rules of schemas.ts hold here too. */

import * as z from "zod";
import { deferLooseObject } from "../../base/common/deferred-object.ts";
import { coverageShape } from "./survey.ts";

const column = z.array(z.number());
const series = z.array(z.looseObject({ name: z.string(), perSecond: column }));

export const trafficShape = deferLooseObject(() => ({
  fromSecs: z.number().describe("UNIX time at which the span begins."),
  toSecs: z.number().describe("UNIX time of the server."),
  stepSecs: z.number().describe("Smaller than usual while the history is shorter than the span."),
  timesSecs: column.describe("UNIX time at which each step ends. The last may be shorter."),
  queriesPerSecond: column,
  p50Micros: column,
  p99Micros: column,
  pops: series.describe("Steered answers of the largest POPs, the largest first."),
  otherPops: column.describe("Of all other POPs together; empty if they have none."),
  codes: series.describe("Answers by RCODE, the largest first."),
  types: series.describe("Queries by type, the largest first."),
  coverage: coverageShape.optional(),
})).describe(
  "Each list of numbers has one for each of `timesSecs`, and -1 where it is not known. A time in which the server did not run is one step with -1 everywhere.",
);

const busy = z.array(
  deferLooseObject(() => ({
    name: z.string(),
    queriesPerSecond: z.number(),
    marginPerSecond: z
      .number()
      .describe("Two standard errors of the estimate; 0 if each query was a sample."),
  })),
);

export const busiestShape = deferLooseObject(() => ({
  windowSecs: z.number().describe("The rates are means over this many seconds up to now."),
  samples: z.int().nonnegative().describe("Queries that the estimates are made from."),
  queriesPerSecond: z.number().describe("All queries, including those dropped in an overload."),
  zones: busy,
  names: busy,
  networks: busy.describe("The /24 or /48 of the senders, which are usually resolvers."),
  coverage: coverageShape.optional(),
}));
