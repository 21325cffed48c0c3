// SPDX-License-Identifier: Apache-2.0
/** The kinds `http` and `https` in the configuration, and their key `json`. */
import * as z from "zod";
import { deferStrictObject } from "../../../base/common/deferred-object.ts";
import { text } from "../../resource/fields.ts";
import {
  defineKey,
  type ProbeRow,
  type Report,
  type SettingsWith,
} from "../../resource/probe-row.ts";

const scalar = z.union([z.string().max(255), z.number(), z.boolean(), z.null()]);
const bound = (description: string) => z.number().register(z.globalRegistry, { description });

const json = deferStrictObject(() => ({
  path: text({ max: 255, doc: "Path of the field, such as `status` or `checks.0.ok`." }),
  equals: scalar.optional().register(z.globalRegistry, {
    description: "Value that the field must have. The JSON type must match too.",
    "x-type": "text, number, true, false or null",
  }),
  oneOf: z.array(scalar).min(1).max(32).optional().register(z.globalRegistry, {
    description: "Accepted values of the field.",
    "x-type": "list of values",
  }),
  min: bound("Smallest accepted value of the field.").optional(),
  max: bound("Largest accepted value of the field.").optional(),
})).register(z.globalRegistry, {
  description:
    "HTTP only: a field that the response must contain. The body must be JSON of at most 64 KiB.",
});

export const row = {
  summary: "an HTTP request",
  kinds: {
    http: { label: "HTTP request", requests: "http", twin: "https" },
    https: { label: "HTTPS request", requests: "http", usesTls: true, twin: "http" },
  },
  keys: { json: defineKey(json, decodeJson) },
} satisfies ProbeRow;

export type HttpSettings = SettingsWith<typeof row.keys>;

export type JsonScalar = string | number | boolean | null;

/** A field of a JSON body. It must exist, and meet all conditions that are given. */
export interface JsonCheck {
  readonly path: string;
  readonly oneOf?: readonly JsonScalar[];
  readonly min?: number;
  readonly max?: number;
}

function decodeJson(fields: z.infer<typeof json>, report: Report): JsonCheck {
  const { path, equals, min, max } = fields;
  const oneOf = equals === undefined ? fields.oneOf : [equals];
  const conditions = [equals, fields.oneOf, min ?? max].filter(
    (condition) => condition !== undefined,
  );
  if (conditions.length > 1) {
    report("CONFIG_KEYS_EXCLUSIVE", ["json"], "give only one of equals, oneOf, and min with max");
  }
  if (min !== undefined && max !== undefined && min > max) {
    report("CONFIG_VALUE", ["json", "max"], "max is less than min");
  }

  return {
    path,
    ...(oneOf && { oneOf }),
    ...(min !== undefined && { min }),
    ...(max !== undefined && { max }),
  };
}
