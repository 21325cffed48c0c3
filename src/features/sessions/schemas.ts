// SPDX-License-Identifier: Apache-2.0
/** The schemas of the API's documents about sessions. */
import * as z from "zod";
import { deferLooseObject } from "../../base/common/deferred-object.ts";
import type { Plain } from "../../base/common/plain.ts";
import { roles } from "../../state/documents/roles.ts";
import { coverageShape } from "../../state/documents/survey.ts";

const text = z.string();

export const sessionShape = deferLooseObject(() => ({
  id: text.describe("Id of the session. It is no secret, and gives no access."),
  user: text.describe("The name that the audit log shows."),
  subject: text.describe("The provider's id of the user."),
  role: z.enum(roles),
  isLimited: z.boolean().describe("Whether `rights` limit the session to some zones."),
  from: text.describe("Address of the browser or its proxy at the sign-in."),
  startedAt: text.describe("ISO 8601 in UTC."),
  expiresAt: text.describe("ISO 8601 in UTC."),
}));

export const signOutShape = deferLooseObject(() => ({
  user: text,
  endedHere: z.int().nonnegative().describe("Number of sessions that have ended on this server."),
  unserved: z
    .array(z.looseObject({ name: text, reason: text }))
    .describe(
      "Servers and followers that may still have sessions of the user. They end them when they catch up.",
    ),
  ended: z
    .int()
    .nonnegative()
    .describe("Number of sessions that have ended on all servers that `coverage` counts."),
  coverage: coverageShape.optional().describe("Only in a cluster."),
}));

export const linkShape = deferLooseObject(() => ({
  url: text.describe("Address of the console, with the secret of the link after `#link=`."),
  expiresAt: text.describe("ISO 8601 in UTC."),
}));

export const linkSessionShape = deferLooseObject(() => ({
  secret: text.describe("Works as a token on this server until the session ends."),
}));

export type SessionDocument = Plain<z.infer<typeof sessionShape>>;
export type SignOut = Plain<z.infer<typeof signOutShape>>;
