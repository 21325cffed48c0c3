// SPDX-License-Identifier: Apache-2.0
/**
 * The schema of the section `sources`, the discovery sources that list endpoints, and of
 * `allowAddresses`, the special addresses that they may give.
 */
import * as z from "zod";
import { deferStrictObject } from "../../../base/common/deferred-object.ts";
import { WEIGHT_MAX } from "../../../base/layout/limits.ts";
import { decimal, flag, integer, networkField, reference, text } from "../fields.ts";
import {
  consulFields,
  fileFields,
  kubernetesFields,
  srvFields,
  urlFields,
} from "./schema-listings.ts";

/** One key for each kind of source. */
const kinds = {
  kubernetes: kubernetesFields.optional(),
  consul: consulFields.optional(),
  srv: srvFields.optional(),
  file: fileFields.optional(),
  url: urlFields.optional(),
};

export const SOURCE_KINDS = Object.keys(kinds) as (keyof typeof kinds)[];

const label = (name: string, doc: string) => text({ max: 317, doc }).default(name);

export const sourceFields = deferStrictObject(() => ({
  ...kinds,
  pop: reference("POP of targets that have no POP label.").optional(),
  weight: integer({
    min: 0,
    max: WEIGHT_MAX,
    doc: "Weight of targets that have no weight label.",
  }).default(100),
  capacity: decimal({
    min: 0,
    max: 1e12,
    doc: "Capacity of targets that have no capacity label. 0 means not set.",
  }).default(0),
  labels: deferStrictObject(() => ({
    pop: label("pop", "Label with the id of a POP, or with a key of `pops`."),
    weight: label("weight", "Label with the weight."),
    capacity: label("capacity", "Label with the capacity."),
  }))
    .meta({ description: "Names of the labels that describe a target." })
    .prefault({}),
  identity: text({
    max: 317,
    doc: "What identifies an endpoint, so that it keeps its clients and forced states under a new name: `address`, or a label such as `node`. If not given, the name that the source has for it.",
  }).optional(),
  pops: z.record(z.string(), reference("POP.")).default({}).meta({
    description: "POPs by the value of the label, such as `eu-central-1a: fra`.",
    "x-type": "ids by text",
  }),
  probeTargetPort: flag(
    "Probe each target at the port that the source gives for it, instead of the port of the probe; if not given, only with `srv`.",
  ).optional(),
  holdBelowRatio: decimal({
    min: 0,
    max: 1,
    doc: "If the list shrinks below this fraction of its largest size in the last five minutes, the missing targets are kept. 0 turns this off.",
  }).default(0.3),
  holdSecs: integer({
    min: 1,
    max: 30 * 86_400,
    unit: "seconds",
    doc: "How long missing targets are kept after the list has shrunk, unless probes find them down or `azimuth source accept` removes them.",
  }).default(3600),
})).meta({ description: "A list of endpoints that is kept elsewhere." });

export type SourceFields = z.infer<typeof sourceFields>;

export const allowAddressesField = z.array(networkField).max(1000).meta({
  description:
    "Loopback, link-local, private and other special addresses that sources, host names and ALIAS targets may give. Special addresses that are not listed here are neither probed nor served.",
  "x-type": "list of prefixes",
});
