// SPDX-License-Identifier: Apache-2.0
/** The documents of the API about policies and pools as they are served. */
import * as z from "zod";
import { deferLooseObject } from "../../base/common/deferred-object.ts";
import type { Plain } from "../../base/common/plain.ts";
import { countsShape } from "../../steering/planning/report-shapes.ts";

const text = z.string();
const count = z.int().nonnegative();
const fullRatio = z
  .number()
  .nullable()
  .describe(
    "Load ÷ capacity of the endpoints that report both and are not down; null without any.",
  );

const entryShape = deferLooseObject(() => ({
  id: text.describe("A pool, or `policy:<id>`."),
  part: z.number().describe("Its share of the clients of the step, 0 to 1."),
  endpoints: countsShape.optional().describe("Only if the entry is a pool."),
}));

export const policySummaryShape = deferLooseObject(() => ({
  policy: text,
  map: text,
  names: count.describe("Number of names that it answers for."),
  usedBy: z
    .array(text)
    .describe("Policies that refer to it. The list of all policies shows at most 5."),
  queriesPerSecond: z
    .number()
    .nullable()
    .describe("Query rate of the last seconds, on this server."),
  endpoints: countsShape.describe("The endpoints of all pools that the policy uses."),
  ruleCount: count,
  rules: z
    .array(
      z.looseObject({
        location: text,
        steps: z
          .array(z.looseObject({ entries: z.array(entryShape) }))
          .describe("In failover order. The entries of a step share its clients."),
      }),
    )
    .describe("The rule for `default` comes last. The list of all policies shows only that rule."),
  order: text,
  spread: count,
  scorer: text.optional(),
  allocator: text.optional(),
  strategy: text.optional(),
  picker: text,
  answers: count,
  allDown: text,
  client: text,
  ttlSecs: count,
  ttlDegradedSecs: count,
  slowStartSecs: count,
}));

export const poolSummaryShape = deferLooseObject(() => ({
  pool: text,
  endpoints: countsShape,
  fullRatio,
  targetRatio: z
    .number()
    .describe(
      "A POP is filled up to this fraction of its capacity before clients go to the next one.",
    ),
  probes: z.array(text),
  load: text.nullable().describe("How its endpoints report their load."),
  sources: z.array(text),
  policyCount: count,
  policies: z
    .array(text)
    .describe("Policies that use it: at most 100, or 5 in the list of all pools."),
  popCount: count,
  pops: z
    .array(z.looseObject({ pop: text, endpoints: countsShape, fullRatio }))
    .optional()
    .describe("Left out in the list of all pools."),
}));

export type PolicySummary = Plain<z.infer<typeof policySummaryShape>>;
export type PoolSummary = Plain<z.infer<typeof poolSummaryShape>>;
