// SPDX-License-Identifier: Apache-2.0
/** The requests that add, replace and remove a machine in one step, and their reply. */
import * as z from "zod";
import { type ResultDocument, resultShape } from "./documents.ts";
import { addressesField, type PlacedAddress, placedShape, poolField } from "./name-documents.ts";

export const MACHINES_PATH = "/api/v1/machines";

export const additionShape = z.strictObject({
  pool: poolField.describe("A steered name for its pool, the id of a pool, or `pool:ID`."),
  addresses: addressesField.min(1).describe("Each becomes an endpoint."),
});

export const replacementShape = z.strictObject({
  addresses: addressesField
    .min(1)
    .describe(
      "Of the new machine: one of each family that the old endpoints have. Without a place, they stay at their POP.",
    ),
});

export const machineResultShape = resultShape.extend({
  addresses: z.array(placedShape).describe("The new ones, in the order of the request."),
});

export type Addition = z.infer<typeof additionShape>;
export type Replacement = z.infer<typeof replacementShape>;
export type MachineResult = ResultDocument & { readonly addresses: readonly PlacedAddress[] };
