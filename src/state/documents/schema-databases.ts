// SPDX-License-Identifier: Apache-2.0
/**
 * The schemas of the API's documents about geographic databases: their status, and the result of an
 * update.
 */
import * as z from "zod";
import { deferLooseObject } from "../../base/common/deferred-object.ts";

const text = z.string();
const part = z.number().min(0).describe("Fraction of all clients, 0 to 1.");
const time = z.string().nullable().describe("ISO 8601 in UTC.");

export const databaseShape = deferLooseObject(() => ({
  id: text,
  file: text,
  builtAt: time.describe(
    "When the vendor built the version in use; of a geofeed, when it was saved.",
  ),
  state: z.enum(["none", "updated", "refused", "restored"]).describe("Result of the last update."),
  detail: text.describe("Why the update was refused, or which clients it moved."),
  lookedAt: time.describe("When the server last looked for a new version."),
  error: text.describe("Why that failed; empty if it did not."),
  hasPrevious: z.boolean().describe("Whether a rollback is possible."),
}));

export const databaseChangeShape = deferLooseObject(() => ({
  result: z
    .enum(["updated", "new", "current", "refused", "failed", "restored"])
    .describe("A dry run gives `new` for a version that would be used, and `refused`."),
  detail: text,
  cases: z
    .array(
      z.looseObject({
        names: z.array(text).describe("Steered names with the same policy."),
        policy: text,
        moved: part,
        pops: z.array(z.looseObject({ pop: text, before: part, after: part })),
        moves: z.array(z.looseObject({ from: text, to: text, part, regions: z.array(text) })),
        moreMoves: z.int().nonnegative().describe("Smaller moves that are not listed."),
      }),
    )
    .describe("What the new version moves. Empty if nothing was compared."),
}));
