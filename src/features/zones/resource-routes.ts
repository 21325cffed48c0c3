// SPDX-License-Identifier: Apache-2.0
/**
 * Routes that create and delete zones, and read and change their settings.
 *
 * A zone has two ETags: its serial, as for its records, and a digest of its settings. So a change
 * of a record does not make a conditional change of the settings fail.
 */
import * as z from "zod";
import { deferStrictObject } from "../../base/common/deferred-object.ts";
import { NEW_ZONE_BODY_MAX } from "../../base/common/new-zone.ts";
import { describeNonAsciiName, isAscii } from "../../dns/formats/record-data.ts";
import { nameFromText } from "../../dns/protocol/names.ts";
import { parseEntityTags } from "../../runtime/http/condition.ts";
import { fieldReply, jsonReply, problemReply, type Reply } from "../../runtime/http/problem.ts";
import { refuseManage } from "../../runtime/http/rights.ts";
import {
  CHANGED,
  errorsReply,
  noQuery,
  one,
  type RouteRequest,
  type RouteRow,
  routeOf,
} from "../../runtime/http/route.ts";
import { NAMESERVERS_MAX } from "../../steering/resource/schema/schema-template.ts";
import type { ZoneSettings } from "../../steering/resource/zone-settings.ts";
import { dataShape, domainName, namedShape, parseRecordSets } from "./records/record-sets.ts";
import {
  changeQuery,
  NO_ZONE,
  parseApex,
  parseIfMatchSerial,
  textFields,
  withApex,
  zoneParam,
} from "./requests.ts";
import type {
  ZoneFailure,
  ZoneOptions,
  ZoneOutcome,
  ZoneProperties,
  ZoneResource,
} from "./resource.ts";
import { attributesShape, type Imported, resourceDocument, settingsShape } from "./schemas.ts";
import { service, type ZoneService } from "./service.ts";

const route = routeOf(service);

const loadConverter = () => import("./exports.ts");

const deletionQuery = changeQuery.extend({
  prune: z
    .enum(["true", "false"])
    .default("false")
    .describe("Also delete the policies, pools, probes and POPs that only this zone uses."),
});

const propertiesBody = z.strictObject({
  settings: settingsShape.optional(),
  attributes: attributesShape.optional(),
});

const newBody = deferStrictObject(() => ({
  zone: domainName
    .optional()
    .describe(`${zoneParam.zone} If not given, it is taken from \`text\`.`),
  records: z
    .array(namedShape.extend({ ...dataShape.shape, ttl: dataShape.shape.ttl.optional() }))
    .optional()
    .describe("The RRsets of the zone. An RRset without `ttl` gets the TTL of `zoneTemplate`."),
  text: z
    .string()
    .optional()
    .describe("A zone file or the export of a provider, instead of `records`."),
  nameservers: z
    .array(domainName)
    .max(NAMESERVERS_MAX)
    .optional()
    .describe(
      "Name servers for the NS records at the apex, instead of those of `text` or `zoneTemplate`.",
    ),
  ...propertiesBody.shape,
  ...textFields,
}));

const editBody = propertiesBody.extend({
  unset: z.array(settingsShape.keyof()).optional().describe("Settings to reset to `zoneDefaults`."),
});

const FAILURES = [
  one("Problem", "The change is not possible, see `detail`. Nothing has changed.", 422),
  one("Problem", "Zones cannot be changed at the moment. Try again.", 503),
];

/** `tagOf: "own"` means that the handler deals with ETags itself. */
const settingsRoute = {
  path: "/api/v1/zones/:zone/settings",
  params: zoneParam,
  tagOf: "own",
} as const;

const changingRoute = {
  ...settingsRoute,
  role: "operate",
  rights: "manage",
  query: changeQuery,
  replies: [one(resourceDocument, "The settings are in force."), NO_ZONE, CHANGED, ...FAILURES],
} as const;

export const resourceRoutes: readonly RouteRow[] = [
  route({
    id: "createZone",
    needsMember: true,
    method: "POST",
    role: "operate",
    rights: "own",
    path: "/api/v1/zones",
    doc: "Creates a zone: a secondary if it has `settings.primaries`. A missing SOA or NS set is made from `zoneTemplate`. The reply is sent when the zone is served.",
    canCreateOnly: true,
    query: changeQuery,
    body: newBody,
    bodyMax: NEW_ZONE_BODY_MAX,
    replies: [
      one(resourceDocument, "The zone is served. The status of a dry run is 200.", 201),
      one(
        "Problem",
        "The zone exists already. If the request has no `zone`, `reasons` has its name. With `If-None-Match: *` the status is 412.",
        409,
      ),
      ...FAILURES,
    ],
    handle: (zones, query, request, body) =>
      handleCreateZone(zones, request, body, buildZoneOptions(zones, query, request)),
  }),
  route({
    id: "deleteZone",
    needsMember: true,
    method: "DELETE",
    role: "operate",
    rights: "manage",
    path: "/api/v1/zones/:zone",
    doc: "Deletes a zone that was made by API, with its records. `If-Match` is compared with its serial.",
    params: zoneParam,
    tagOf: "own",
    query: deletionQuery,
    replies: [one(resourceDocument, "The zone as it was."), NO_ZONE, CHANGED, ...FAILURES],
    handle: (zones, query, request) =>
      withApex(request, async (apex) => {
        // Undefined if any serial will do. An object is the reply to an invalid header.
        const serial = parseIfMatchSerial(request.ifMatch);
        if (typeof serial === "object") return serial;
        return makeOutcomeReply(
          zones,
          await zones.deleteZone(apex, {
            serial,
            prunes: query.prune === "true",
            role: request.role,
            ...buildZoneOptions(zones, query, request),
          }),
        );
      }),
  }),
  route({
    ...settingsRoute,
    id: "getZoneSettings",
    method: "GET",
    role: "read",
    rights: "read",
    doc: "Where a zone comes from, and its settings and attributes. The header ETag has their digest.",
    query: noQuery,
    replies: [one(resourceDocument, "The settings."), NO_ZONE],
    handle: (zones, _, request) =>
      withApex(request, (apex) => {
        const resource = zones.resource(apex);
        if (resource === null) return problemReply(404, `There is no zone ${apex}`);
        return withTag(jsonReply(buildResourceDocument(zones, resource)), resource);
      }),
  }),
  route({
    ...changingRoute,
    id: "putZoneSettings",
    needsMember: true,
    method: "PUT",
    doc: "Replaces all `settings`, all `attributes`, or both. For a zone from the configuration, only the attributes can be changed.",
    body: propertiesBody,
    handle: (zones, query, request, { settings, attributes }) =>
      handleChangeZone(zones, request, query, (current) => ({
        settings: settings ?? current.settings,
        attributes: attributes ?? current.attributes,
      })),
  }),
  route({
    ...changingRoute,
    id: "editZoneSettings",
    needsMember: true,
    method: "POST",
    doc: "Changes the settings and attributes that are given, and keeps the others. An empty attribute is removed.",
    body: editBody,
    handle: (zones, query, request, body) =>
      handleChangeZone(zones, request, query, (current) => mergeProperties(current, body)),
  }),
];

function buildZoneOptions(
  zones: ZoneService,
  { dryRun, force }: z.infer<typeof changeQuery>,
  holder: RouteRequest,
): ZoneOptions {
  return {
    holder,
    dryRun: dryRun === "true",
    refusesHarm: zones.refusesHarm(force === "true"),
  };
}

async function handleCreateZone(
  zones: ZoneService,
  request: RouteRequest,
  { zone: zoneInBody, records = [], encoding, ...rest }: z.infer<typeof newBody>,
  options: ZoneOptions,
): Promise<Reply> {
  // Without a name in the request, the zone's name is taken from the file.
  const file = rest.text === undefined ? null : { text: rest.text, encoding };
  const zone = zoneInBody ?? (file && (await (await loadConverter()).findExportZoneName(file)));
  if (zone === null) return fieldReply("zone", "The name of the zone is missing.");
  // An object is the failure to find a name in the file.
  if (typeof zone === "object") return makeZoneFailureReply(zone);

  const forbidden = refuseManage(request, zone);
  if (forbidden !== null) return forbidden;
  if (!isAscii(zone)) return fieldReply("zone", `The zone ${describeNonAsciiName(zone)}.`);

  const apex = parseApex(zone)!;
  const ttl = zones.defaultTtl();
  const setsWithTtl = records.map((set) => ({ ...set, ttl: set.ttl ?? ttl }));
  const parsed = await parseRecordSets(
    setsWithTtl,
    nameFromText(apex)!,
    (i, field) => `records.${i}.${field}`,
  );
  if ("errors" in parsed) return errorsReply("A record is not valid.", parsed.errors);

  const converted = file ? await (await loadConverter()).convertExport(file, apex) : undefined;
  if (converted && "outcome" in converted) return makeZoneFailureReply(converted);

  const newZone = { ...rest, sets: parsed.sets, text: converted?.text, converted };
  const outcome = await zones.createZone(apex, newZone, options);
  if (outcome.outcome === "exists" && request.ifNoneMatch !== undefined) {
    return problemReply(412, outcome.reason);
  }
  // The client does not know which name the file has, so `reasons` returns it. The `replace` ends
  // the sentence with exactly one dot.
  if (outcome.outcome === "exists" && zoneInBody === undefined)
    return problemReply(409, outcome.reason.replace(/\.?$/, "."), [apex]);
  if (outcome.outcome !== "done") return makeZoneFailureReply(outcome);

  const imported =
    converted && (await loadConverter()).summarizeImport(converted, outcome.notes ?? []);
  const reply = makeOutcomeReply(zones, outcome, imported);
  if (options.dryRun) return reply;

  const location = `/api/v1/zones/${encodeURIComponent(apex)}`;
  const headers = { location, etag: `"${outcome.resource.serial}"` };
  return { ...reply, status: 201, headers };
}

function handleChangeZone(
  zones: ZoneService,
  request: RouteRequest,
  query: z.infer<typeof changeQuery>,
  edit: (current: ZoneProperties) => ZoneProperties,
): Reply | Promise<Reply> {
  const { ifMatch: header = "*" } = request;
  // Undefined if any ETag will do, and null if the header is malformed.
  const ifMatch = header.trim() === "*" ? undefined : parseEntityTags(header);
  if (ifMatch === null)
    return fieldReply("If-Match", "If-Match must be the ETag of the settings, or *.");

  const options = { ...buildZoneOptions(zones, query, request), ifMatch };
  return withApex(request, async (apex) => {
    const outcome = await zones.changeZone(apex, edit, options);
    const reply = makeOutcomeReply(zones, outcome);
    return outcome.outcome === "done" && !options.dryRun ? withTag(reply, outcome.resource) : reply;
  });
}

function mergeProperties(current: ZoneProperties, edit: z.infer<typeof editBody>): ZoneProperties {
  const kept = Object.entries(current.settings).filter(
    ([key]) => !edit.unset?.some((unsetKey) => unsetKey === key),
  );
  const attributes = Object.entries({ ...current.attributes, ...edit.attributes });
  return {
    settings: { ...(Object.fromEntries(kept) as ZoneSettings), ...edit.settings },
    attributes: Object.fromEntries(attributes.filter(([key]) => edit.attributes?.[key] !== "")),
  };
}

function buildResourceDocument(zones: ZoneService, resource: ZoneResource) {
  const { zone, origin, role, serial, settings, attributes } = resource;
  const servedSerial = zones.servedSerial(zone, serial);
  return { zone, origin, role, serial, servedSerial, settings, attributes };
}

const withTag = (reply: Reply, { tag }: ZoneResource): Reply => ({
  ...reply,
  headers: { etag: tag },
});

const STATUSES = {
  forbidden: 403,
  missing: 404,
  exists: 409,
  conflict: 412,
  unavailable: 503,
} as const;

function makeOutcomeReply(zones: ZoneService, result: ZoneOutcome, imported?: Imported): Reply {
  if (result.outcome !== "done") return makeZoneFailureReply(result);

  const { resource, absent, late, warnings, contents, pruned } = result;
  return jsonReply({
    ...buildResourceDocument(zones, resource),
    absent,
    late,
    warnings,
    contents,
    imported,
    pruned,
  });
}

export function makeZoneFailureReply(failure: ZoneFailure): Reply {
  // End the sentence with exactly one dot. A reason may already end in that of a zone's name.
  const detail = failure.reason.replace(/\.?$/, ".");
  if (failure.outcome !== "refused") return problemReply(STATUSES[failure.outcome], detail);
  return failure.errors.length === 0
    ? problemReply(422, detail)
    : errorsReply(detail, failure.errors, 422);
}
