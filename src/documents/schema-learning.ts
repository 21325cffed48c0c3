// SPDX-License-Identifier: Apache-2.0
/** The document of what a policy has learned from measured latencies. learning.ts makes it. */
import * as z from "zod";
import { SLOW_MS } from "../base/learning-text.ts";

const regionShape = z.looseObject({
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
  trialCostMs: z.number().describe("Estimated mean over all its clients."),
  isSlow: z.boolean().describe(`Every POP is ${SLOW_MS} ms away or more.`),
});

export const learningShape = z.looseObject({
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
});

export type Learning = z.infer<typeof learningShape>;
export type LearnedRegion = z.infer<typeof regionShape>;
