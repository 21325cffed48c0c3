// SPDX-License-Identifier: Apache-2.0
/**
 * The schemas of the API's documents about what a policy has learned from measured latencies, and
 * of the request to forget it. learning.ts makes the documents.
 */

import * as z from "zod";
import { deferLooseObject, deferStrictObject } from "../../base/common/deferred-object.ts";
import { SLOW_MS } from "../../base/common/learning-text.ts";
import type { Plain } from "../../base/common/plain.ts";

const regionShape = deferLooseObject(() => ({
  region: z.string(),
  trafficRatio: z.number().describe("Its part of the policy's queries, or else of its addresses."),
  mapPop: z.string().describe("The nearest working POP."),
  bestPop: z.string().describe("The POP that `learn: on` uses while it has room."),
  bestMs: z.number(),
  gainMs: z
    .number()
    .nullable()
    .describe("Round trip saved compared with `mapPop`. Null until two POPs were compared."),
  movedRatio: z.number().describe("Part of its clients that get `bestPop` instead of `mapPop`."),
  triedPop: z.string().nullable().describe("The POP that some of its networks try now."),
  triedNetworks: z
    .number()
    .int()
    .nullable()
    .describe("Networks that were measured at `triedPop` and the usual POP. Null without a trial."),
  neededNetworks: z
    .number()
    .int()
    .nullable()
    .describe("Networks that the trial needs: 8, and up to 48 while the result is not clear."),
  trialCostMs: z.number().describe("Estimated mean over all its clients."),
  isSlow: z
    .boolean()
    .describe(`Every POP is ${SLOW_MS} ms away or more, by measurement or by its distance alone.`),
}));

export const learningShape = deferLooseObject(() => ({
  policy: z.string(),
  learn: z.string().describe("`on`, `preview` or `off`."),
  isInForce: z.boolean().describe("False: no region moves, and `gainMs` is what it would gain."),
  gainMs: z.number().describe("Round trip saved against the map: the mean over all clients."),
  trialCostMs: z.number().describe("Round trip spent on trying POPs: the mean over all clients."),
  comparedRatio: z.number().describe("Part of the traffic whose regions have compared two POPs."),
  popsWithoutAgent: z
    .array(z.string())
    .describe("POPs that are never tried, because only the agents of other POPs report latencies."),
  regions: z.array(regionShape).describe("The measured regions, the busiest first."),
}));

export const relearnShape = deferStrictObject(() => ({
  policy: z.string().min(1).optional().describe("Only the map and the POPs of this policy."),
  region: z
    .string()
    .min(1)
    .optional()
    .describe("Only this region, such as `EU/DE`, and those within it."),
  pop: z.string().min(1).optional().describe("Only this POP."),
}));

export const forgottenShape = deferLooseObject(() => ({
  count: z.number().int().describe("Results that steering has used, and that are now forgotten."),
  results: z
    .array(
      z.looseObject({
        map: z.string(),
        region: z.string(),
        pop: z.string(),
        source: z.string().describe("`agents` or `browsers`."),
        ms: z.number(),
      }),
    )
    .describe("The first thousand of them."),
  pending: z
    .array(z.looseObject({ name: z.string(), reason: z.string() }))
    .describe("Servers and followers that have not confirmed it. They forget when they catch up."),
}));

export type RelearnRequest = z.infer<typeof relearnShape>;
export type Forgotten = z.infer<typeof forgottenShape>;
export type Learning = Plain<z.infer<typeof learningShape>>;
export type LearnedRegion = Learning["regions"][number];
