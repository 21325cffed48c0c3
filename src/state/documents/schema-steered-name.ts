// SPDX-License-Identifier: Apache-2.0
/**
 * The schemas of the API request that steers a name in one step, given its addresses or a pool, and
 * of its reply.
 */
import * as z from "zod";
import { deferLooseObject, deferStrictObject } from "../../base/common/deferred-object.ts";
import type { Plain } from "../../base/common/plain.ts";
import { destinationShape } from "../../steering/planning/report-shapes.ts";
import { type ResultDocument, resultShape } from "./schema-resources.ts";

/**
 * Each address may become a POP, and all are located in one turn of the control thread's event
 * loop.
 */
export const ADDRESSES_MAX = 64;

export const addressesField = z
  .array(
    deferStrictObject(() => ({
      address: z.string().max(64).describe("IPv4 or IPv6 address for answers."),
      place: z
        .string()
        .max(200)
        .optional()
        .describe(
          "A city (`Frankfurt`, `Portland,ME`), an airport (`IAD`) or a POP. If not given, the built-in database locates the address.",
        ),
    })),
  )
  .max(ADDRESSES_MAX);

export const poolField = z.string().max(1024);

export const nameRequestShape = deferStrictObject(() => ({
  name: z.string().max(1024).describe("Such as `www.example.org`, in a zone of the server."),
  addresses: addressesField.optional().describe("Clients get the nearest healthy address."),
  pool: poolField
    .optional()
    .describe(
      "In place of addresses and probe: an existing pool, or a steered name that uses the pool.",
    ),
  probe: z
    .string()
    .max(2048)
    .optional()
    .describe(
      "`/health`, `http://:8080/health`, `https:///health` or `tcp://:443`. It needs the role admin. If not given, all addresses count as up.",
    ),
}));

export const placedShape = deferLooseObject(() => ({
  address: z.string(),
  pop: z.string(),
  place: z.string().describe("Name of the place for display, such as `Ashburn, VA, US`."),
  isProposed: z.boolean().describe("The place comes from the built-in database."),
  latitude: z.number(),
  longitude: z.number(),
}));

const continentShape = z.looseObject({
  continent: z.string().describe("Its name."),
  pops: destinationShape.shape.pops,
});

export const nameResultShape = resultShape.extend({
  name: z.string(),
  policy: z.string().describe("Id of the new policy."),
  probe: z.string().describe("The probe for each address, as a URL; empty without a probe."),
  addresses: z.array(placedShape).describe("In the order of the request."),
  continents: z
    .array(continentShape)
    .describe("Dry run: where clients go while all addresses are up, by their IPv4 addresses."),
  destinations: z.array(destinationShape).describe("Dry run: the same for each region."),
  sharedPool: z.string().optional().describe("Id of the existing pool that the request has named."),
  copiedPolicy: z
    .string()
    .optional()
    .describe("If `pool` was a steered name: its policy, of which the new one is a copy."),
  offeredPools: z
    .array(z.string())
    .optional()
    .describe("Existing pools that have all addresses of the request, and could be shared."),
});

export type NameRequest = z.infer<typeof nameRequestShape>;
export type GivenAddress = z.infer<typeof addressesField>[number];
export type PlacedAddress = Plain<z.infer<typeof placedShape>>;
export type ContinentRow = Plain<z.infer<typeof continentShape>>;
export type NameResult = Omit<Plain<z.infer<typeof nameResultShape>>, "resources"> &
  Pick<ResultDocument, "resources">;
