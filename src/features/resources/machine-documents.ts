// SPDX-License-Identifier: Apache-2.0
/** The requests that add, replace and remove a machine in one step, and their reply. */
import * as z from "zod";
import { deferStrictObject } from "../../base/common/deferred-object.ts";
import { type ResultDocument, resultShape } from "../../state/documents/schema-resources.ts";
import {
  addressesField,
  type PlacedAddress,
  placedShape,
  poolField,
} from "../../state/documents/schema-steered-name.ts";

export const additionShape = z.strictObject({
  pool: poolField.describe("The id of a pool, `pool:ID`, or a steered name that uses the pool."),
  addresses: addressesField.min(1).describe("Each becomes an endpoint."),
});

export const replacementShape = deferStrictObject(() => ({
  addresses: addressesField
    .min(1)
    .describe(
      "Addresses of the new machine: one for each family that the old endpoints have. Without a place, the POP stays the same.",
    ),
}));

export const machineResultShape = resultShape.extend({
  addresses: z.array(placedShape).describe("The new addresses, in the order of the request."),
});

export type Addition = z.infer<typeof additionShape>;
export type Replacement = z.infer<typeof replacementShape>;
export type MachineResult = ResultDocument & { readonly addresses: readonly PlacedAddress[] };
