// SPDX-License-Identifier: Apache-2.0
/** The zod schemas of the zone search (zone-search.ts): its query and its result. */
import * as z from "zod";
import { deferLooseObject, deferStrictObject } from "../../base/common/deferred-object.ts";
import type { Plain } from "../../base/common/plain.ts";
import { zoneShape } from "../../state/documents/schema-zone.ts";

const count = z.int().nonnegative();
const { shape } = zoneShape;

export const searchQuery = deferStrictObject(() => ({
  find: z
    .string()
    .max(1024)
    .default("")
    .describe("Part of the name, in Unicode or Punycode. A host name also finds its zone."),
  state: z
    .enum(["trouble", ...shape.state.options])
    .optional()
    .describe("Only zones in this state. `trouble`: all zones with a problem."),
  kind: z
    .enum(["primary", "secondary", "forward", "signed"])
    .optional()
    .describe("Only zones of this kind. `signed`: those that Azimuth signs."),
  limit: z.coerce
    .number()
    .int()
    .min(1)
    .max(1000)
    .default(100)
    .describe("Maximum number of zones to return."),
  cursor: z
    .string()
    .max(4096)
    .regex(/^([0-3]|$)/, "is not `next` of a reply")
    .default("")
    .describe("Where to continue: `next` of the previous reply."),
}));

export type SearchQuery = z.infer<typeof searchQuery>;

const summaryShape = deferLooseObject(() => ({
  zone: shape.zone,
  unicode: z.string().optional().describe("The name in Unicode, if it is an international name."),
  state: shape.state,
  source: shape.source,
  origin: shape.origin,
  private: z.boolean().optional().describe("Only some clients may query it."),
  serial: shape.serial,
  owners: shape.owners,
  steeredCount: count,
  answers: count.nullable().describe("As in the status of the zone."),
  warnings: count.describe("Findings of the last load that are not errors."),
  dnssec: shape.dnssec,
  trouble: z
    .looseObject({ severity: z.enum(["error", "warning"]), text: z.string() })
    .nullable()
    .describe("The most severe problem with its data, transfers, signatures or ALIAS targets."),
}));

export const searchDocument = {
  name: "ZoneSearch",
  shape: deferLooseObject(() => ({
    total: count.describe("Number of zones that the caller may see."),
    troubled: count.describe("Number of these zones that have a problem."),
    matched: count.describe("Number of these zones that match, on all pages."),
    zones: z.array(summaryShape),
    next: z.string().describe("The cursor of the next page; empty after the last one."),
    mayCreate: z
      .boolean()
      .describe("The role and the rights of the caller allow it to create at least one zone."),
  })),
};

export type SearchDocument = Plain<z.infer<typeof searchDocument.shape>>;

/** The part of the result that does not depend on the caller's role. */
export type FoundZones = Omit<SearchDocument, "mayCreate">;

export const steeredDocument = { name: "ZoneSteeredName", shape: shape.steered.element };
