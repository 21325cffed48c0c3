// SPDX-License-Identifier: Apache-2.0
/** The import into an existing zone. Its differences are an ordinary change of records. */
import * as z from "zod";
import { deferStrictObject } from "../../base/common/deferred-object.ts";
import { NEW_ZONE_BODY_MAX } from "../../base/common/new-zone.ts";
import { attempts } from "../../base/system/attempts.ts";
import { problemReply, type Reply } from "../../runtime/http/problem.ts";
import { refuseWrite } from "../../runtime/http/rights.ts";
import {
  errorsReply,
  nameAuthor,
  one,
  type RouteRequest,
  type RouteRow,
  routeOf,
} from "../../runtime/http/route.ts";
import { NAMESERVERS_MAX } from "../../steering/resource/schema/schema-template.ts";
import { changing, doneReply, STATUSES } from "./records/record-routes.ts";
import { domainName } from "./records/record-sets.ts";
import { type changeQuery, serialOf, textFields, withApex, zoneParam } from "./requests.ts";
import { failureReply } from "./resource-routes.ts";
import { importDocument } from "./schemas.ts";
import { service, type ZoneService } from "./service.ts";

/** The zone is compared again if it has changed meanwhile. */
const TRIES_MAX = 20;

const importBody = deferStrictObject(() => ({
  text: z.string().describe("A zone file or the export of a provider."),
  nameservers: z
    .array(domainName)
    .max(NAMESERVERS_MAX)
    .optional()
    .describe("Name servers for the NS records at the apex. If not given, the zone keeps its own."),
  ...textFields,
}));

export const importRoutes: readonly RouteRow[] = [
  routeOf(service)({
    ...changing,
    id: "importRecords",
    needsMember: true,
    method: "POST",
    path: "/api/v1/zones/:zone/import",
    doc: "Replaces the records of a zone with those of a file, as one change. Its SOA, name servers and steered names stay.",
    params: zoneParam,
    body: importBody,
    bodyMax: NEW_ZONE_BODY_MAX,
    replies: [one(importDocument, "The change is served."), ...changing.replies.slice(1)],
    handle: (zones, query, request, body) =>
      withApex(request, (apex) => importInto(zones, apex, { query, request, body })),
  }),
];

interface Asked {
  readonly query: z.infer<typeof changeQuery>;
  readonly request: RouteRequest;
  readonly body: z.infer<typeof importBody>;
}

async function importInto(
  zones: ZoneService,
  apex: string,
  { query, request, body }: Asked,
): Promise<Reply> {
  const required = serialOf(request.ifMatch);
  if (typeof required === "object") return required;
  const forbiddenEarly = await refuseGenerated(zones, apex, request, body);
  if (forbiddenEarly !== null) return forbiddenEarly;
  const compare = await zones.readImport(apex, body);
  if ("outcome" in compare) return failureReply(compare);
  const dryRun = query.dryRun === "true";
  for await (const _ of attempts({ count: TRIES_MAX })) {
    const plan = await compare();
    if ("outcome" in plan) return failureReply(plan);
    const { serial, sets, imported } = plan;
    const forbidden = refuseWrite(request, apex, sets);
    if (forbidden !== null) return forbidden;
    if ((required ?? serial) !== serial)
      return problemReply(
        412,
        `The zone has the serial ${serial}, but the request expects ${required}.`,
      );
    const refusesHarm = zones.refusesHarm(query.force === "true", request.prefer);
    const change = {
      sets,
      serial,
      anySerial: true,
      allowsHidden: true,
      by: nameAuthor(request),
      rights: request.rights,
      dryRun,
      refusesHarm,
    };
    const done = await zones.changeRecords(apex, change);
    if (done === null || done.outcome === "conflict") continue;
    if (done.outcome === "done") {
      const unreported = done.warnings?.filter((warning) => !plan.reported.has(warning)) ?? [];
      const warnings = [...new Set([...plan.warnings, ...unreported])];
      return doneReply(zones, apex, { ...done, warnings, imported }, dryRun);
    }
    const harms = done.warnings?.map((detail) => ({ field: "force", detail }));
    if (harms !== undefined) return errorsReply(`${done.reason}.`, harms, 422);
    return problemReply(STATUSES[done.outcome], `${done.reason}.`);
  }
  return problemReply(
    503,
    "The import kept conflicting with other changes to the zone. Try again.",
  );
}

/** Checks the caller's rights on the first record of each $GENERATE, before the others are made. */
async function refuseGenerated(
  zones: ZoneService,
  apex: string,
  request: RouteRequest,
  body: Asked["body"],
): Promise<Reply | null> {
  if (request.rights === undefined) return null;
  const text = body.text.replace(/^(\$GENERATE[ \t]+)(\d+)-\d+/gim, "$1$2-$2");
  if (text === body.text) return null;

  // The whole text reports any error of this sample.
  const compare = await zones.readImport(apex, { ...body, text });
  const plan = "outcome" in compare ? compare : await compare();
  return "outcome" in plan ? null : refuseWrite(request, apex, plan.added);
}
