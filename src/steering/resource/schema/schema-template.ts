// SPDX-License-Identifier: Apache-2.0
/**
 * The schema of the section `zoneTemplate`: the default SOA and NS records of zones that are
 * created by API.
 */
import * as z from "zod";
import { deferStrictObject } from "../../../base/common/deferred-object.ts";
import { integer, nameField } from "../fields.ts";
import { TEMPLATE_TTL_SECS } from "../zone-settings.ts";

export const NAMESERVERS_MAX = 32;

/** RFC 2181 §8: a TTL has 31 bits. */
const seconds = (doc: string, min = 1) => integer({ min, max: 0x7fff_ffff, unit: "s", doc });

export const zoneTemplateFields = deferStrictObject(() => ({
  nameservers: z.array(nameField("Name.")).max(NAMESERVERS_MAX).default([]).meta({
    description: "Names of the name servers, for the NS records.",
    "x-type": "list of domain names",
  }),
  primary: nameField(
    "Name of the primary server in the SOA, to which clients send updates. If not given, the first name server of the zone.",
  ).optional(),
  contact: nameField(
    "Mailbox of the person responsible, such as hostmaster@example.org. If not given, `hostmaster` at the zone.",
  ).optional(),
  ttlSecs: seconds(
    "TTL of the SOA and NS records, and of records without a TTL of their own.",
  ).default(TEMPLATE_TTL_SECS),
  refreshSecs: seconds("SOA refresh: how often a secondary checks the serial.").default(14_400),
  retrySecs: seconds("SOA retry: how long a secondary waits after a failed check.").default(3600),
  expireSecs: seconds(
    "SOA expire: how long a secondary serves the zone without reaching a primary.",
  ).default(604_800),
  negativeTtlSecs: seconds("TTL of negative answers.", 0).default(300),
})).meta({
  description:
    "The SOA and NS records of a zone that is created by API without them. A change does not affect existing zones.",
});
