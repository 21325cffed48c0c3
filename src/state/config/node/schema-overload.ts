// SPDX-License-Identifier: Apache-2.0
/** The schema for the priority of regular resolvers in an overload. Changes come into force with a reload. */
import * as z from "zod";
import { deferStrictObject } from "../../../base/common/deferred-object.ts";
import { parseNetwork } from "../../../steering/geo/prefix.ts";
import { flag, integer, networkField, pushFieldIssue } from "../../../steering/resource/fields.ts";

/**
 * The shortest allowed prefix, by family. Each /24 or /48 of a network takes one entry of the
 * filter, so these take 256.
 */
const BITS_MIN = { 4: 16, 6: 40 } as const;

const regularField = networkField.check((context) => {
  const prefix = parseNetwork(context.value);
  if (typeof prefix === "string" || prefix.length >= BITS_MIN[prefix.family]) return;
  pushFieldIssue(
    context,
    "CONFIG_PREFIX",
    `the network is too large: the largest allowed is a /${BITS_MIN[prefix.family]}`,
  );
});

export const overloadFields = deferStrictObject(() => ({
  priority: flag(
    "In an overload, answer regular resolvers and clients with a valid cookie first.",
  ).default(true),
  learnSecs: integer({
    min: 1,
    max: 604_800,
    unit: "s",
    doc: "A network counts as a regular resolver once it has sent queries in each quarter of this period.",
  }).default(3600),
  forgetSecs: integer({
    min: 1,
    max: 31_536_000,
    unit: "s",
    doc: "A regular network is forgotten after this time without a query.",
  }).default(604_800),
  networksMax: integer({
    min: 0,
    max: 65_536,
    doc: "Maximum number of learned networks, each a /24 or /48; 0 learns none.",
  }).default(20_000),
  regular: z.array(regularField).max(256).default([]).meta({
    description:
      "Networks that are always regular, such as those of your monitors; each at most a /16 or /40.",
    "x-type": "list of prefixes",
  }),
  xdpQueriesPerSecond: integer({
    min: 0,
    max: 100_000_000,
    unit: "per second",
    doc: "Queries that one processor accepts at XDP before it drops those of unknown clients. 0 derives the rate from the frames that the network card loses.",
  }).default(0),
})).meta({ description: "Priority when more queries arrive over UDP than the server can answer." });
