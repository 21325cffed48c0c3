// SPDX-License-Identifier: Apache-2.0
/**
 * The API route that imports a file into an existing zone. The differences (import-plan.ts) are
 * submitted as an ordinary change of records.
 */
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
import { makeChangeReply, OUTCOME_STATUSES } from "./records/record-changes.ts";
import { changeRouteFields } from "./records/record-routes.ts";
import { domainName } from "./records/record-sets.ts";
import {
  type changeQuery,
  parseIfMatchSerial,
  textFields,
  withApex,
  zoneParam,
} from "./requests.ts";
import { makeZoneFailureReply } from "./resource-routes.ts";
import { importDocument } from "./schemas.ts";
import { service, type ZoneService } from "./service.ts";

/**
 * The most attempts. The zone is compared again if it has changed between the comparison and the
 * commit.
 */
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
    ...changeRouteFields,
    id: "importRecords",
    needsMember: true,
    method: "POST",
    path: "/api/v1/zones/:zone/import",
    doc: "Replaces the records of a zone with those of a file, as one change. Its SOA, name servers and steered names stay.",
    params: zoneParam,
    body: importBody,
    bodyMax: NEW_ZONE_BODY_MAX,
    /**
     * The first reply, that of success, is replaced. The errors are those of any change of records.
     */
    replies: [one(importDocument, "The change is served."), ...changeRouteFields.replies.slice(1)],
    handle: (zones, query, request, body) =>
      withApex(request, (apex) => importIntoZone(zones, apex, { query, request, body })),
  }),
];

interface ImportCall {
  readonly query: z.infer<typeof changeQuery>;
  readonly request: RouteRequest;
  readonly body: z.infer<typeof importBody>;
}

async function importIntoZone(
  zones: ZoneService,
  apex: string,
  { query, request, body }: ImportCall,
): Promise<Reply> {
  // Undefined if any serial will do. An object is the reply to an invalid header.
  const requiredSerial = parseIfMatchSerial(request.ifMatch);
  if (typeof requiredSerial === "object") return requiredSerial;

  const forbiddenEarly = await refuseGenerated(zones, apex, request, body);
  if (forbiddenEarly !== null) return forbiddenEarly;

  const compare = await zones.readImport(apex, body);
  if ("outcome" in compare) return makeZoneFailureReply(compare);

  const dryRun = query.dryRun === "true";
  for await (const _ of attempts({ count: TRIES_MAX })) {
    const plan = await compare();
    if ("outcome" in plan) return makeZoneFailureReply(plan);

    const { serial, sets, imported } = plan;
    const forbidden = refuseWrite(request, apex, sets);
    if (forbidden !== null) return forbidden;
    if ((requiredSerial ?? serial) !== serial)
      return problemReply(
        412,
        `The zone has the serial ${serial}, but the request expects ${requiredSerial}.`,
      );

    const refusesHarm = zones.refusesHarm(query.force === "true");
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
    // `serial` makes the change conflict if the zone has changed since the comparison. Null means
    // that the zone is gone, which the next comparison reports.
    const result = await zones.changeRecords(apex, change);
    if (result === null || result.outcome === "conflict") continue;

    if (result.outcome === "done") {
      const unreported = result.warnings?.filter((warning) => !plan.reported.has(warning)) ?? [];
      const warnings = [...new Set([...plan.warnings, ...unreported])];
      return makeChangeReply(zones, apex, { ...result, warnings, imported }, dryRun);
    }

    // The warnings of a refused change are the harms that need `force`.
    const harms = result.warnings?.map((detail) => ({ field: "force", detail }));
    if (harms !== undefined) return errorsReply(`${result.reason}.`, harms, 422);
    return problemReply(OUTCOME_STATUSES[result.outcome], `${result.reason}.`);
  }

  return problemReply(
    503,
    "The import kept conflicting with other changes to the zone. Try again.",
  );
}

/**
 * Checks the caller's rights on the first record of each $GENERATE, before the whole range is
 * generated.
 */
async function refuseGenerated(
  zones: ZoneService,
  apex: string,
  request: RouteRequest,
  body: ImportCall["body"],
): Promise<Reply | null> {
  if (request.rights === undefined) return null;
  // Shorten each range to its first number: `$GENERATE 1-1000` becomes `$GENERATE 1-1`.
  const text = body.text.replace(/^(\$GENERATE[ \t]+)(\d+)-\d+/gim, "$1$2-$2");
  if (text === body.text) return null;

  // Errors in this sample are ignored, because the import of the whole text reports them.
  const compare = await zones.readImport(apex, { ...body, text, acceptDifferences: true });
  const plan = "outcome" in compare ? compare : await compare();
  return "outcome" in plan ? null : refuseWrite(request, apex, plan.added);
}
