// SPDX-License-Identifier: Apache-2.0
/** The schemas of the API's documents about tokens. */
import * as z from "zod";
import { deferLooseObject } from "../../base/common/deferred-object.ts";
import type { Plain } from "../../base/common/plain.ts";
import { roles } from "../../state/documents/roles.ts";

const text = z.string();
const texts = z.array(text);

const ruleShape = deferLooseObject(() => ({
  zones: texts,
  names: texts.optional(),
  types: texts.optional(),
  exceptTypes: texts.optional(),
  deny: z.boolean().optional(),
  manage: z.boolean().optional(),
}));

export const tokenShape = deferLooseObject(() => ({
  name: text,
  role: z.enum(roles),
  rights: z
    .array(ruleShape)
    .optional()
    .describe("Omitted if the token may do everything that its role allows."),
  source: z
    .enum(["store", "configuration"])
    .describe(
      "`configuration`: it is in `node.apiAccess` of this server, and valid only on this server.",
    ),
  createdAt: text.nullable().describe("ISO 8601 in UTC; null for a token of the configuration."),
  expiresAt: text.nullable().describe("ISO 8601 in UTC; null if it does not expire."),
  isExpired: z.boolean(),
}));

const outcome = {
  unserved: z
    .array(z.looseObject({ name: text, reason: text }))
    .describe(
      "Servers and followers that do not have the change yet. They get it when they catch up.",
    ),
  warnings: texts,
};

export const newTokenShape = tokenShape.extend({
  token: text.describe("The secret. It is not stored, and cannot be shown again."),
  ...outcome,
});

export const revocationShape = z.looseObject({ name: text, ...outcome });

export type TokenDocument = Plain<z.infer<typeof tokenShape>>;
export type NewToken = Plain<z.infer<typeof newTokenShape>>;
export type Revocation = Plain<z.infer<typeof revocationShape>>;
