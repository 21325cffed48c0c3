// SPDX-License-Identifier: Apache-2.0
/** The schemas of reported loads, and of the estimate of demand, in the API's documents. */
import * as z from "zod";
import { deferLooseObject } from "../../base/common/deferred-object.ts";
import { doubtCauses } from "../../steering/rules/demand.ts";

const amounts = {
  value: z.number().nullable().describe("Null while the load is unknown."),
  capacity: z.number().nullable().describe("The load that it can take, if that is known."),
  reason: z.string().describe("Why the last report was not accepted; empty if it was."),
};

export const endpointLoadShape = deferLooseObject(() => ({
  ...amounts,
  doubt: z
    .string()
    .optional()
    .describe("Why the reports of its POP are doubted; absent if they are trusted."),
  resources: z
    .array(z.looseObject({ name: z.string(), ...amounts }))
    .optional()
    .describe("Additional resources of its source."),
}));

export const sharedPopShape = deferLooseObject(() => ({
  pop: z.string(),
  part: z.number(),
  fullRatio: z
    .number()
    .optional()
    .describe("Load ÷ capacity of the pool there, if both are known."),
  resource: z.string().optional().describe("The fullest resource, if it is not the main one."),
  doubted: z
    .boolean()
    .optional()
    .describe("True if its reports are doubted, and an estimated load is used."),
}));

export const loadSharingShape = deferLooseObject(() => ({
  estimatedBy: z
    .string()
    .nullable()
    .describe("The server whose estimate of demand is in use; null if it is this one."),
  servers: z.int().describe("Servers and followers whose answers are counted in it."),
  doubted: z
    .array(
      z.looseObject({
        pool: z.string(),
        pop: z.string(),
        cause: z.enum(doubtCauses).describe("low: almost no load. frozen: always the same load."),
        estimate: z.number().describe("The load that is assumed instead."),
      }),
    )
    .describe("Endpoints of a pool at a POP whose reports contradict the answers."),
}));
