// SPDX-License-Identifier: Apache-2.0
/** The documents of the API about sources and lookups. */

import * as z from "zod";
import type { ApiDocument } from "../../base/common/api.ts";
import { deferLooseObject } from "../../base/common/deferred-object.ts";
import { phases } from "../../steering/discovery/types.ts";

const text = z.string();
const count = z.number().int().nonnegative();
const time = z.iso.datetime();

const condition = {
  status: z
    .enum(["pending", "ok", "held", "failing"])
    .describe("pending: not tried yet. held: its list has shrunk, and the missing targets stay."),
  since: time.nullable().describe("Since when it fails or is held."),
  reason: text.describe("Why it fails or is held; empty otherwise."),
  changedAt: time.nullable().describe("When its last change was stored."),
  lookedUpBy: text.describe(
    "The server that has stored it; empty if it is not served from the store.",
  ),
  warnings: z.array(text).describe("What is left out of its list, and why."),
};

export const sourceShape = deferLooseObject(() => ({
  source: text,
  kind: text,
  pools: z.array(text).describe("Pools that take endpoints from it."),
  ...condition,
  targets: count.describe("Targets that are known, with those that are held."),
  held: count.describe("Targets that stay although the source does not list them."),
  draining: count.describe("Targets that take no new clients."),
  leftOut: count.describe(
    "Targets without an endpoint, because of a label, an address or a limit.",
  ),
}));

export const lookupShape = deferLooseObject(() => ({
  key: text.describe("`source`, its id and a hash of its settings; or `host` and a name."),
  kind: text,
  ...condition,
  isAnswered: z.boolean().describe("False while it has never had an answer."),
  targets: z
    .array(
      z.looseObject({
        id: text,
        v4: text.optional(),
        v6: text.optional(),
        host: text.optional(),
        port: count.optional(),
        drain: z.boolean().optional(),
        labels: z.array(z.looseObject({ name: text, value: text })),
        weightFactor: count
          .optional()
          .describe("Factor that is applied to the weight of the source."),
        phase: z.enum(phases).optional().describe("Not given: ready."),
      }),
    )
    .describe("The targets as the source reported them, before addresses are filtered."),
}));

export type SourceStatus = ApiDocument<"Source">;
export type LookupStatus = z.infer<typeof lookupShape>;
