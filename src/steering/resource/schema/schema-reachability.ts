// SPDX-License-Identifier: Apache-2.0
/**
 * The schema of a map's `reachability`: the thresholds at which failures that browsers report move
 * a region's clients away from a POP.
 */
import * as z from "zod";
import { deferStrictObject } from "../../../base/common/deferred-object.ts";
import { decimal, integer, reference } from "../fields.ts";

export const reachabilityFields = deferStrictObject(() => ({
  failureRatio: decimal({
    min: 0.1,
    max: 1,
    doc: "Fraction of a region's networks that must fail to reach a POP. The POP is used again when the fraction falls below half of this value.",
  }).default(0.5),
  networksMin: integer({
    min: 4,
    max: 50,
    doc: "Minimum number of the region's client networks that must have tried the POP.",
  }).default(20),
  samplesMin: integer({
    min: 4,
    max: 150,
    doc: "Minimum number of results. The last three of each network are used.",
  }).default(30),
  windowSecs: integer({
    min: 10,
    max: 3600,
    unit: "seconds",
    doc: "How long the results of a network are used.",
  }).default(300),
  popsMax: integer({
    min: 1,
    max: 100,
    unit: "POPs",
    doc: "Maximum number of POPs and CDNs that are left out for one region.",
  }).default(2),
  regionsMaxRatio: decimal({
    min: 0,
    max: 1,
    doc: "Largest fraction of the map's regions for which a POP or CDN is left out. One region is always allowed.",
  }).default(0.1),
  pools: z.array(reference("Id.")).min(1).optional().meta({
    description: "Pools whose endpoints may be left out; all if not given.",
    "x-type": "list of ids",
  }),
})).meta({
  description:
    "Leave a POP or CDN out for a region whose browsers cannot reach it. `{}` turns it on with the defaults.",
});
