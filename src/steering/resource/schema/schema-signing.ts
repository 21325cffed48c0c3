// SPDX-License-Identifier: Apache-2.0
/** The schema of the section `signing`: the DNSSEC signing policies that zones can use. */
import * as z from "zod";
import { deferStrictObject } from "../../../base/common/deferred-object.ts";
import { decimal, integer, oneOf } from "../fields.ts";
import { DAY_SECS, DEFAULT_SIGNING, SIGNING_ALGORITHMS } from "../signing.ts";
import { serverAddress } from "./schema-transfer.ts";

type AlgorithmName = keyof typeof SIGNING_ALGORITHMS;

/** The minimum rounds to one second. */
const days = (max: number, doc: string) => decimal({ min: 0.00001, max, unit: "days", doc });
const seconds = (min: number, doc: string) =>
  integer({ min, max: 30 * DAY_SECS, unit: "seconds", doc });
const servers = (description: string) =>
  z
    .array(serverAddress)
    .max(32)
    .default([])
    .meta({ description, "x-type": "list of address:port" });

export const signingFields = deferStrictObject(() => ({
  algorithm: oneOf(
    Object.keys(SIGNING_ALGORITHMS) as [AlgorithmName, ...AlgorithmName[]],
    "Algorithm of the keys. A change begins a rollover. If not given, a zone keeps its algorithm, and a new one gets `ecdsap256sha256`.",
  ).optional(),
  denial: oneOf(
    ["nsec", "nsec3"],
    "How non-existence is proven. `nsec3` hashes the names, without salt, iterations and opt-out. If not given, a zone keeps what it has, and a new one gets `nsec`.",
  ).optional(),
  validityDays: days(365, "Lifetime of a signature.").default(
    DEFAULT_SIGNING.validitySecs / DAY_SECS,
  ),
  renewDays: days(
    365,
    "Age at which a signature is replaced. If not given, 4/14 of `validityDays`, which is 4 days by default.",
  ).optional(),
  zskDays: days(
    36_500,
    "Lifetime of the ZSK, which is then rolled automatically. If not given, a new zone gets a single key.",
  ).optional(),
  kskDays: days(
    36_500,
    "Lifetime of the KSK. Its rollover needs a new DS in the parent zone. Unlimited if not given.",
  ).optional(),
  dnskeyTtlSecs: seconds(1, "TTL of the DNSKEY, CDS and CDNSKEY records.").default(
    DEFAULT_SIGNING.dnskeyTtlSecs,
  ),
  marginSecs: seconds(0, "Time that is added to each wait for caches in a rollover.").default(
    DEFAULT_SIGNING.marginSecs,
  ),
  parentCheckSecs: seconds(
    1,
    "How often the parent zone is queried while a change of the DS is pending.",
  ).default(DEFAULT_SIGNING.parentCheckSecs),
  parents: servers(
    "Servers of the parent zone, which are asked for the DS. If empty, they are looked up.",
  ),
  providers: servers(
    "Servers of other providers that sign the zone with their own keys (RFC 8901). A rollover waits until they serve the new key.",
  ),
  imported: z
    .boolean()
    .optional()
    .describe(
      "The zones are signed already, and get their keys by `azimuth dnssec import`. Until then no key is generated, and they are never served unsigned.",
    ),
  replaceSignatures: z
    .boolean()
    .optional()
    .describe(
      "Secondary zones drop the signatures that their primaries send, and get their own. They are never served unsigned.",
    ),
})).meta({ description: "How zones are signed. A zone names it in `dnssec`." });

export type SigningFields = z.infer<typeof signingFields>;
