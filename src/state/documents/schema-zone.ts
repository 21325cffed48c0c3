// SPDX-License-Identifier: Apache-2.0
/** The schema of the API's document with the status of a zone. */
import * as z from "zod";
import { deferLooseObject } from "../../base/common/deferred-object.ts";
import { aliasShape } from "./schema-aliases.ts";

const text = z.string();
const count = z.int().nonnegative();
const time = z.string().describe("ISO 8601 in UTC.");
const texts = z.array(text);

export const zoneShape = deferLooseObject(() => ({
  zone: text,
  /**
   * The serial of the version that is served; 0 if none is. A newer version may be compiled and
   * waiting.
   */
  serial: count,
  owners: count,
  file: text,
  /**
   * file: from an operator's file. secondary: received by zone transfer. dynamic: open to UPDATE,
   * or made by API.
   */
  source: z.enum(["file", "secondary", "dynamic", "forward"]),
  origin: z.enum(["file", "api", "catalog"]).describe("Where its settings come from."),
  /** The state of a secondary; null for other zones. */
  secondary: z
    .looseObject({
      primary: text,
      busy: z.enum(["nothing", "soa", "steps", "whole"]),
      confirmedAt: time.nullable(),
      nextAt: time.nullable(),
      expiresAt: time.nullable(),
      error: text.nullable(),
    })
    .nullable(),
  member: z
    .looseObject({ catalog: text, groups: texts, group: text.nullable() })
    .nullable()
    .describe("The catalog that lists the zone, and the `group` whose settings apply to it."),
  catalog: z
    .looseObject({
      members: count,
      withoutPrimaries: count,
      broken: text.nullable(),
      clashes: z.array(z.looseObject({ zone: text, owner: text })),
    })
    .nullable()
    .describe("Status of a catalog zone; null for other zones."),
  aliases: z.array(aliasShape).optional().describe("The targets of its ALIAS records, by family."),
  /**
   * loaded: served as in the file. stale: the file has errors, and an older version is served.
   * failed: no version is served.
   */
  state: z.enum(["loaded", "stale", "failed", "loading", "expired"]),
  faults: texts.describe("Faults of the last load: `file:line:column severity CODE detail`."),
  loadedAt: time.nullable(),
  answers: count
    .nullable()
    .describe(
      "Answers since the server started, or since the zone was added. Null if they are counted only together with those of other zones.",
    ),
  steered: z
    .array(z.looseObject({ owner: text, types: texts, policy: text }))
    .describe(
      "Names that are answered by policies; master files have no records of them. Of more than 10,000 only the first ones: the list of resources has all.",
    ),
  steeredCount: count.optional().describe("Number of all steered names, if `steered` lacks some."),
  dnssec: z
    .looseObject({ phase: text, condition: text, expiresAt: time.nullable() })
    .optional()
    .describe("Only for a zone that Azimuth signs. Its route `dnssec` has the details."),
  access: z
    .enum(["read", "write", "manage"])
    .optional()
    .describe(
      "Only when one zone is asked for: what the caller may do. `write`: change records, as far as its rights go. `manage`: all records, the settings and the keys.",
    ),
  unicode: text.optional().describe("Only when one zone is asked for: its international name."),
  secondaries: z
    .array(
      z.looseObject({
        name: text.describe("The id of its remote, or its addresses."),
        state: z
          .enum(["waiting", "current", "late", "behind", "unknown"])
          .describe(
            "`waiting`: not asked since the last change. `late`: it lacks the serial, and `behind`: for a minute. `unknown`: it acknowledges NOTIFY, but answers no query.",
          ),
        serial: count.nullable(),
        error: text.nullable(),
        askedAt: time.nullable(),
      }),
    )
    .optional()
    .describe("Only when one zone is asked for: the serials of the servers that it notifies."),
}));
