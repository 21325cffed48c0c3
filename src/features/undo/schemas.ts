// SPDX-License-Identifier: Apache-2.0
/** A change of the history, as the API shows it. */
import * as z from "zod";

export const pastChangeShape = z.looseObject({
  id: z.string().describe("The same on all servers of a cluster."),
  at: z.string().describe("ISO 8601."),
  by: z
    .string()
    .describe(
      "The token, certificate or TSIG key. Without one: `local user` and the name that the client gave, or empty.",
    ),
  summary: z.string().describe("What it has changed."),
  restores: z
    .array(z.string())
    .describe("What its undo does, in at most 21 lines. Empty if it was too large to be kept."),
  undoes: z.string().optional().describe("The change that this one reverted."),
  undoneBy: z.string().optional(),
  warnings: z.array(z.string()).optional().describe("Of its undo."),
});

export type PastChangeDocument = z.infer<typeof pastChangeShape>;
