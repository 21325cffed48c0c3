// SPDX-License-Identifier: Apache-2.0
/**
 * The schemas of the JSON documents that the DNSSEC routes return: the status of a signed zone, and
 * the result of a key import. The command line reads replies with them.
 */

import * as z from "zod";
import type { ApiDocument } from "../../base/common/api.ts";
import { deferLooseObject } from "../../base/common/deferred-object.ts";
import { ROLES } from "../../serving/sign/key-state.ts";
import { CONDITIONS, ZONE_PHASES } from "./summary.ts";

const texts = z.array(z.string());
const count = z.int().nonnegative();
const time = (doc: string) => z.iso.datetime().nullable().describe(doc);

const keyShape = deferLooseObject(() => ({
  id: z.string().describe("Name of its file."),
  tag: count,
  algorithm: count,
  role: z.enum(ROLES).describe("`csk`: a single key, which has both roles."),
  since: z.iso.datetime(),
  published: z.boolean().describe("It is in the DNSKEY set."),
  signsKeys: z.boolean(),
  signsZone: z.boolean(),
  dnskey: z.string().describe("The data of its DNSKEY record, as in a zone file."),
  ds: z
    .string()
    .nullable()
    .describe("The data of its DS record; null unless the parent should have that now."),
}));

export const dnssecDocument = {
  name: "Dnssec",
  shape: deferLooseObject(() => ({
    zone: z.string(),
    policy: z.string().nullable().describe("Its option `dnssec`; null if it has none."),
    phase: z.enum(ZONE_PHASES).describe("`pending`: it has no keys, or their state is unknown."),
    condition: z.enum(CONDITIONS).describe("The most severe problem of the zone on this server."),
    since: time("When the phase began."),
    next: z.string().describe("What happens next, and when."),
    nextStep: z.string().optional().describe("`next` without its time; given if `nextAt` is."),
    nextAt: time(
      "Null if the time depends on the parent zone or on other servers, or if nothing is planned.",
    ),
    waitsFor: texts,
    action: z
      .string()
      .nullable()
      .describe("What the operator has to do, unless the parent follows CDS records."),
    problems: texts.describe("What is wrong, what to do, and by when."),
    notes: texts,
    keys: z.array(keyShape),
    dnskeyTtlSecs: count,
    denial: z.enum(["nsec", "nsec3"]).nullable(),
    step: count.describe("Counts the changes of its keys and their settings."),
    servedStep: count.describe("The step that this server serves; 0 for none."),
    expiresAt: time("When the first signature expires, unless it is renewed."),
    renewsAt: time("The next renewal."),
    signedUntil: time("A record or an address that is removed now can be replayed until then."),
    variants: count.describe("Signatures of steered answers."),
  })),
};

export type DnssecDocument = ApiDocument<"Dnssec">;

export const importDocument = {
  name: "DnssecImport",
  shape: deferLooseObject(() => ({
    zone: z.string(),
    keys: z.array(
      keyShape
        .pick({ tag: true, algorithm: true, role: true, signsKeys: true, signsZone: true })
        .extend({
          hasPrivateKey: z.boolean(),
          hasDs: z.boolean().describe("The parent was seen to have a DS for this key."),
        }),
    ),
    denial: z.enum(["nsec", "nsec3"]),
    formerSerial: count.describe("The serial at the former signer."),
    serial: count
      .nullable()
      .describe("The first serial that Azimuth serves; null while the unsigned zone is unknown."),
    notes: texts,
  })),
};

export type ImportDocument = ApiDocument<"DnssecImport">;
