// SPDX-License-Identifier: Apache-2.0
/**
 * The schema of a zone's key `aliases`, which makes the target of an ALIAS record resolve
 * separately for each listed region.
 */
import * as z from "zod";
import { deferStrictObject } from "../../../base/common/deferred-object.ts";
import { prefixField, reference, text } from "../fields.ts";

/** Each region costs one more query to the resolver for each target. */
const REGIONS_MAX = 64;

const region = text({ max: 256, doc: "A location, `net/<name>` or `asn/<name>`, as in `match`." });

const regionFields = deferStrictObject(() => ({
  region,
  subnet: prefixField.meta({
    description: "Client subnet that is sent in the queries for this region.",
  }),
})).meta({ description: "A region with its subnet. The region alone is the short form." });

const aliasFields = deferStrictObject(() => ({
  map: reference("Map that locates the clients."),
  regions: z
    .array(z.union([region, regionFields]))
    .min(1)
    .max(REGIONS_MAX)
    .meta({
      description:
        "Regions for which the target is resolved separately. Each query carries the region's `subnet`, or one taken from the map.",
    }),
})).meta({ description: "The regions of an ALIAS record." });

export const aliasesField = z
  .record(text({ max: 1024, doc: "Owner." }), aliasFields)
  .optional()
  .meta({
    description:
      "Owners of ALIAS records whose targets answer differently by region. Names are written as in `steer`.",
  });
