// SPDX-License-Identifier: Apache-2.0
/** The schema of `node.signing`. Changes come into force with a reload. */
import * as z from "zod";
import { deferStrictObject } from "../../../base/common/deferred-object.ts";
import { integer, pathField } from "../../../steering/resource/fields.ts";
import { NODE_SIGNING_DEFAULT } from "./section.ts";

export const nodeSigningFields = deferStrictObject(() => ({
  secretFile: pathField(
    "In a cluster: file with the secret that encrypts the private keys of zones. Servers that have it sign; all others get signed zones.",
  ).optional(),
  variantsMax: integer({
    min: 0,
    max: 100_000_000,
    doc: "Maximum number of signatures for the steered answers of all zones together, for one key. A change that needs more is refused.",
  }).default(NODE_SIGNING_DEFAULT.variantsMax),
  keepRemovedDays: z
    .number()
    .positive()
    .max(36_500)
    .meta({
      description:
        "Days after which the private keys of a removed zone are deleted for good. Without it, they are kept.",
    })
    .optional(),
})).meta({ description: "DNSSEC signing on this server." });
