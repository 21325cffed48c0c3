// SPDX-License-Identifier: Apache-2.0
/** A change of the history, as the API shows it. */

import * as z from "zod";
import type { ApiDocument } from "../../base/common/api.ts";
import { deferLooseObject } from "../../base/common/deferred-object.ts";

export const pastChangeShape = deferLooseObject(() => ({
  id: z.string().describe("Id of the change. It is the same on all servers of a cluster."),
  at: z.string().describe("ISO 8601."),
  by: z
    .string()
    .describe(
      "The token, certificate or TSIG key. Without one: `local user` and the name that the client gave, or empty.",
    ),
  summary: z.string().describe("A summary of the change."),
  restores: z
    .array(z.string())
    .describe(
      "What its undo does, in at most 21 lines. Empty if the change was too large for the history.",
    ),
  undoes: z.string().optional().describe("The change that this one reverted."),
  undoneBy: z.string().optional(),
  command: z
    .string()
    .optional()
    .describe("For a revision, drain or forced state: the command that takes it back."),
  warnings: z.array(z.string()).optional().describe("Warnings about the undo."),
}));

export type PastChangeDocument = ApiDocument<"PastChange">;
