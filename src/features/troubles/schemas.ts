// SPDX-License-Identifier: Apache-2.0
/** The schema of the API's list of troubles. */

import * as z from "zod";
import { deferLooseObject } from "../../base/common/deferred-object.ts";
import type { Plain } from "../../base/common/plain.ts";
import { coverageShape } from "../../state/documents/survey.ts";
import { severities, subjectKinds } from "../../state/documents/trouble-kinds.ts";

const text = z.string();
const texts = z.array(text);
const count = z.int().nonnegative();
const rate = z.number().nullable();

const subjectShape = z.looseObject({
  kind: text.describe(`One of ${subjectKinds.join(", ")}. Later versions may have more.`),
  id: text.describe("Empty for the cluster, and for several subjects together."),
});

const clientsShape = deferLooseObject(() => ({
  queriesPerSecond: rate.describe(
    "Affected queries on this server, or with `coverage` on all servers. For a POP that is down, its rate before it failed. Null if no queries were counted.",
  ),
  regions: z
    .array(
      z.looseObject({
        region: text.describe("A country, such as `SA/BR`, or another region of a map."),
        queriesPerSecond: rate,
        pops: texts.describe("Where these clients go now; empty if they get no healthy endpoint."),
      }),
    )
    .describe("The busiest five, filled up with the largest."),
  regionCount: count.describe(
    "Affected countries and other areas, such as named networks. The states and cities of a country count as one.",
  ),
  names: texts.describe("The first five steered names."),
  nameCount: count,
  zones: texts.describe("The first five zones with such names."),
  zoneCount: count,
}));

const troubleShape = deferLooseObject(() => ({
  id: text.describe("It stays the same as long as the trouble lasts."),
  kind: text.describe("Such as `pop-down` or `zone-stale`. Later versions may have more."),
  severity: z.enum(severities).describe("`notice`: it is planned, or ends by itself."),
  subject: subjectShape,
  title: text,
  details: texts.describe("The causes; empty for several subjects together."),
  since: text.describe("ISO 8601 in UTC. Of several subjects, the earliest."),
  isSinceKnown: z.boolean().describe("False: it was first seen then, and may have begun earlier."),
  count: count.describe("Number of subjects."),
  examples: z
    .array(z.looseObject({ subject: subjectShape, detail: text }))
    .describe("If the trouble has several subjects: the first five."),
  effect: text.describe("The consequences for clients or servers."),
  clients: clientsShape
    .nullable()
    .describe("The affected clients, if the trouble concerns steering."),
  advice: text.describe("What to do. Commands and keys are between backticks."),
  servers: texts
    .optional()
    .describe(
      "With `coverage`: the first five servers that report it. The texts come from the first one.",
    ),
  serverCount: count.optional(),
}));

export const troublesShape = deferLooseObject(() => ({
  server: text,
  version: text.describe("Empty for a token that is limited to zones."),
  isReady: z.boolean().describe("The result of `/readyz`."),
  troubles: z.array(troubleShape).describe("The worst first."),
  coverage: coverageShape.optional(),
}));

export type TroublesDocument = Plain<z.infer<typeof troublesShape>>;
export type Trouble = Plain<z.infer<typeof troubleShape>>;
export type Subject = Trouble["subject"];
export type Clients = Plain<z.infer<typeof clientsShape>>;
