// SPDX-License-Identifier: Apache-2.0
/** The schema of the ALIAS records in the API's status of a zone. */
import * as z from "zod";
import { deferLooseObject } from "../../base/common/deferred-object.ts";

const region = deferLooseObject(() => ({
  region: z.string(),
  subnet: z.string().nullable().describe("The client subnet that is sent with the lookup."),
  addresses: z.array(z.string()),
}));

export const aliasShape = deferLooseObject(() => ({
  target: z.string(),
  type: z.enum(["A", "AAAA"]),
  kind: z
    .enum(["static", "steered", "remote", "broken"])
    .describe("What the target leads to: records or a policy of this server, or a name elsewhere."),
  state: z
    .enum(["ok", "waiting", "stale", "failed"])
    .describe("`waiting` and `failed` give SERVFAIL, `stale` the last addresses."),
  ttlSecs: z.int().nonnegative(),
  policy: z.string().nullable().describe("The policy, if the target is steered."),
  regions: z.array(region).describe("The default region first."),
  notes: z.array(z.string()),
}));
