// SPDX-License-Identifier: Apache-2.0
/** The schema for sign-in by OpenID Connect. Changes come into force with a reload. */
import * as z from "zod";
import { deferStrictObject } from "../../../base/common/deferred-object.ts";
import { integer, oneOf, pathField, pattern, text } from "../../../steering/resource/fields.ts";
import { rightsField } from "../../../steering/resource/schema/schema-rights.ts";
import { urlField } from "./schema-telemetry.ts";

// `verdicts` is for programs: it cannot open the console.
const roleField = oneOf(
  ["read", "report", "operate", "admin"],
  "Role of the group's members, like `role` of a token.",
);

const groupFields = deferStrictObject(() => ({
  role: roleField,
  rights: rightsField(
    "Restricts the group to these zones, names and types, like `rights` of a token.",
  ),
})).meta({ description: "What the members of a group may do." });

/** RFC 6749 §3.3. */
const scopeField = pattern(/^[!#-[\]-~]+$/, "a scope is one word, without quotes");

export const oidcFields = deferStrictObject(() => ({
  issuer: urlField(
    "URL of the provider, exactly as `issuer` in its `/.well-known/openid-configuration`. It needs `https`, except on loopback.",
  ),
  clientId: text({ max: 255, doc: "Id of the client that is registered at the provider." }),
  secretFile: pathField("File with the secret of that client. Read again when it changes."),
  ca: pathField(
    "PEM file with the authorities of the provider; those of the system if not given.",
  ).optional(),
  scopes: z.array(scopeField).max(50).default(["profile", "email"]).meta({
    description: "Scopes to ask for besides `openid`. Some providers need `groups` here.",
    "x-type": "list of scopes",
  }),
  groupsClaim: text({
    max: 255,
    doc: "The claim that lists a user's groups. Dots lead into a nested one: `realm_access.roles`.",
  }).default("groups"),
  sessionSecs: integer({
    min: 1,
    max: 7 * 86_400,
    unit: "seconds",
    doc: "A session ends this long after its sign-in.",
  }).default(8 * 3600),
  groups: z.record(z.string().min(1).max(1024), z.union([roleField, groupFields])).meta({
    description:
      "Roles by group: `{ dns-admins: admin }`. A mapping has `role` and `rights`. Users in none of them cannot sign in.",
  }),
})).meta({ description: "Sign-in to the console by OpenID Connect. It needs `publicUrl`." });
