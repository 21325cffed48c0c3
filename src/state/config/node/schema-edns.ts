// SPDX-License-Identifier: Apache-2.0
/**
 * The schema for data that identifies this node to clients, and for cookies. Changes come into
 * force with a reload.
 *
 * Secrets are plain text here. They never appear in errors, the log or the API.
 */
import * as z from "zod";
import { deferStrictObject } from "../../../base/common/deferred-object.ts";
import { COOKIE_SECRETS_MAX, IDENTITY_SIZE_MAX } from "../../../base/layout/limits.ts";
import { flag, pathField, pushFieldIssue, text } from "../../../steering/resource/fields.ts";
import { SECRET_PATTERN } from "../secret-text.ts";

/** The value that disables an identity. */
export const OFF = "off";

const identityText = (doc: string) =>
  text({ max: IDENTITY_SIZE_MAX, doc }).check((context) => {
    const size = new TextEncoder().encode(context.value).length;
    if (size > IDENTITY_SIZE_MAX && size > context.value.length)
      pushFieldIssue(context, "CONFIG_VALUE", `${size} octets`);
  });

export const identityFields = deferStrictObject(() => ({
  nsid: identityText(
    "Text of the EDNS option NSID (RFC 5001); `name` if not given, `off` for none. `{worker}` is replaced by the number of the thread that answers, `{revision}` by the revision of its table.",
  ).optional(),
  serverId: identityText(
    "Answer for `id.server` and `hostname.bind` in class CH (RFC 4892); `name` if not given, `off` for none. With `{worker}` and `{revision}` as in `nsid`.",
  ).optional(),
  version: identityText(
    "Answer for `version.server` and `version.bind` in class CH; `off` for none.",
  ).default("azimuth"),
})).meta({ description: "What the server discloses about itself." });

const secretField = z
  .string()
  .check((context) => {
    if (!SECRET_PATTERN.test(context.value))
      pushFieldIssue(context, "CONFIG_COOKIE_SECRET", "no such");
  })
  .meta({ description: "A secret.", "x-type": "32 hexadecimal digits" });

export const cookieFields = deferStrictObject(() => ({
  enabled: flag("Use DNS cookies (RFC 7873, RFC 9018).").default(true),
  demand: flag(
    "Answer BADCOOKIE, with a valid cookie, to UDP queries that have a client cookie but no valid server cookie. The client then asks again.",
  ).default(false),
  secrets: z.array(secretField).max(COOKIE_SECRETS_MAX).default([]).meta({
    description:
      "Secrets, which servers with the same address must share. The first one makes cookies, all are accepted. Without secrets the server makes a random one at each start.",
    "x-type": "list of 32 hexadecimal digits",
  }),
  secretFile: pathField(
    "File with the secrets, instead of `secrets`: 32 hexadecimal digits on each line, alone or in the format of BIND, Knot or NSD. Read again when it changes.",
  ).optional(),
})).meta({ description: "DNS cookies, which prove the address of a client." });

export const extendedErrorsField = flag(
  "Add the reason to refused and failed answers, as an extended error (RFC 8914).",
).default(true);
