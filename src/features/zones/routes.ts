// SPDX-License-Identifier: Apache-2.0
/**
 * The API routes that list and search zones, show one zone with its file, steered names and
 * transfers, and start an action on it. The list also includes the routes of this folder's other
 * files.
 */

import * as z from "zod";
import { lowerName, nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { longPageReply, pageQuery } from "../../runtime/http/paging.ts";
import {
  fieldReply,
  jsonReply,
  problemReply,
  type Reply,
  streamedReply,
} from "../../runtime/http/problem.ts";
import { accessTo, createReadTest, mayCreateZones, mayRead } from "../../runtime/http/rights.ts";
import {
  CHANGED,
  list,
  noQuery,
  one,
  PLAIN_MEDIA,
  type RouteRequest,
  type RouteRow,
  routeOf,
} from "../../runtime/http/route.ts";
import { type ZoneAction, type ZoneStatus, zoneActions } from "../../state/documents/documents.ts";
import type { SteeredName } from "../../steering/resource/types.ts";
import { importRoutes } from "./import-routes.ts";
import { recordRoutes } from "./records/record-routes.ts";
import { searchRoutes } from "./records/search-routes.ts";
import { NO_ZONE, punycodeToUnicode, withApex, zoneParam } from "./requests.ts";
import { resourceRoutes } from "./resource-routes.ts";
import { transfersDocument } from "./schemas.ts";
import { service, type ZoneService } from "./service.ts";
import { searchDocument, searchQuery, steeredDocument } from "./zone-search-shapes.ts";

const route = routeOf(service);

const listQuery = pageQuery.extend({
  steeredMax: z.coerce
    .number()
    .int()
    .min(0)
    .optional()
    .describe("Maximum number of steered names of each zone. Default: all."),
});

const steeredQuery = pageQuery.extend({
  find: z.string().max(1024).default("").describe("Part of the name or of the id of the policy."),
});

/**
 * In each route, `role` is the role that the caller needs, and `rights` the access to the zone in
 * the path. With "own", the handler checks the rights itself.
 */
export const routes: readonly RouteRow[] = [
  route({
    id: "listZones",
    method: "GET",
    role: "read",
    rights: "own",
    path: "/api/v1/zones",
    doc: "All zones by name, with serial and state.",
    query: listQuery,
    replies: [list("Zone", "The zones.")],
    handle: (zones, page, request) => answerZoneList(zones, page, request),
  }),
  route({
    id: "searchZones",
    method: "GET",
    role: "read",
    rights: "own",
    path: "/api/v1/zone-search",
    doc: "Finds zones by name, state and kind, and counts them. An exact match comes first, then those with trouble.",
    query: searchQuery,
    replies: [one(searchDocument, "One page of the zones.")],
    async handle(zones, query, request) {
      const page = await zones.search(query, createReadTest(request));
      return jsonReply({ ...page, mayCreate: mayCreateZones(request) });
    },
  }),
  route({
    id: "getZone",
    method: "GET",
    role: "read",
    rights: "read",
    path: "/api/v1/zones/:zone",
    doc: "One zone.",
    params: zoneParam,
    query: listQuery.pick({ steeredMax: true }),
    replies: [one("Zone", "The zone."), NO_ZONE],
    handle: (zones, { steeredMax }, request) => answerZoneStatus(zones, request, steeredMax),
  }),
  route({
    id: "getZoneFile",
    method: "GET",
    role: "read",
    rights: "read",
    path: "/api/v1/zones/:zone/file",
    doc: "The records that are served, or the last ones of an expired secondary, as a master file. Steered names are comments in it.",
    params: zoneParam,
    query: noQuery,
    replies: [
      { status: 200, doc: "The master file.", body: PLAIN_MEDIA },
      one("Problem", "There is no such zone, or it has no data.", 404),
    ],
    handle: (zones, _, request) => answerZoneFile(zones, request),
  }),
  route({
    id: "listZoneSteeredNames",
    method: "GET",
    role: "read",
    rights: "read",
    path: "/api/v1/zones/:zone/steered",
    doc: "The steered names of a zone, with their types and policies.",
    params: zoneParam,
    query: steeredQuery,
    replies: [list(steeredDocument, "The names."), NO_ZONE],
    handle: (zones, query, request) =>
      withApex(request, (apex) => answerSteeredNames(zones, apex, query)),
  }),
  route({
    id: "getZoneTransfers",
    method: "GET",
    role: "read",
    rights: "read",
    path: "/api/v1/zones/:zone/transfers",
    doc: "The primaries, NOTIFY targets and access lists in force for a zone, with the last NOTIFY and transfer to each server.",
    params: zoneParam,
    query: noQuery,
    replies: [
      one(transfersDocument, "The settings, and the last transfers and NOTIFYs of this server."),
      NO_ZONE,
    ],
    handle: (zones, _, request) =>
      withApex(request, async (apex) => {
        const document = await zones.transfers(apex);
        return document === null
          ? problemReply(404, `There is no zone ${apex}`)
          : jsonReply(document);
      }),
  }),
  ...zoneActions.map(makeZoneActionRoute),
  ...recordRoutes,
  ...importRoutes,
  ...searchRoutes,
  ...resourceRoutes,
];

function makeZoneActionRoute(action: ZoneAction): RouteRow {
  const docs = {
    reload: "Reads the file of the zone again. The reply is sent when it is in force or refused.",
    refresh: "Compares the serial with the primaries now, and fetches the zone if theirs is newer.",
    retransfer: "Fetches the whole zone from a primary now.",
    notify: "Sends a NOTIFY to the secondaries of the zone now.",
    flush:
      "Writes the accepted updates of the zone to its file. The reply is sent when that is done or refused.",
  } as const;

  return route({
    id: `${action}Zone`,
    tagOf: readRequestedZoneTag,
    method: "POST",
    role: "operate",
    rights: action === "notify" ? "read" : "manage",
    path: `/api/v1/zones/:zone/${action}`,
    doc: docs[action],
    params: zoneParam,
    query: noQuery,
    replies: [
      one("Condition", "The action is done, or has started."),
      NO_ZONE,
      CHANGED,
      one("Problem", "The action failed, see `reasons`. The zone is served as before.", 422),
    ],
    handle: async (zones, _, request) => {
      const text = request.params["zone"] ?? "";
      const name = nameFromText(text);
      if (name === null) return fieldReply("zone", `${JSON.stringify(text)} is not a domain name.`);

      const result = await zones.zoneAction(nameToText(lowerName(name)), action);
      if (result === null) return problemReply(404, `There is no zone ${text}.`);
      if (result.ok) return jsonReply(result);
      return problemReply(422, `The ${action} of ${text} was not carried out.`, result.reasons);
    },
  });
}

/** Returns the ETag of the zone in the path. It is the serial, as for the zone's records. */
function readRequestedZoneTag(zones: ZoneService, { params }: RouteRequest): string | null {
  const name = nameFromText(params["zone"] ?? "");
  return name && readSerialTag(zones, nameToText(lowerName(name)));
}

function readSerialTag(zones: ZoneService, apex: string): string | null {
  // One RRset is read only to learn the serial.
  const part = zones.records(apex, { name: null, cursor: "", limit: 1 });
  return part === null ? null : `"${part.serial}"`;
}

function answerZoneList(
  zones: ZoneService,
  page: z.infer<typeof listQuery>,
  request: RouteRequest,
): Promise<Reply> {
  const isShown = ({ zone }: ZoneStatus): boolean => mayRead(request, zone);
  const statuses = Iterator.from(zones.zones(page.cursor, page.steeredMax));
  // `longPageReply` leaves out the zones that fail `isShown`. `limitStatus` removes from the others
  // what the caller may not see.
  const rows = {
    all: statuses.map((status) =>
      isShown(status) ? zones.limitStatus(status, request.rights) : status,
    ),
    isShown,
    keyOf: ({ zone }: ZoneStatus) => zone,
  };
  return longPageReply(rows, page, "/api/v1/zones");
}

async function answerZoneStatus(
  zones: ZoneService,
  request: RouteRequest,
  steeredMax?: number,
): Promise<Reply> {
  const text = request.params["zone"] ?? "";
  const name = nameFromText(text);
  if (name === null) return fieldReply("zone", `${JSON.stringify(text)} is not a domain name.`);

  const apex = nameToText(lowerName(name));
  const secondaries = await zones.secondarySerials(apex);
  const status = zones.zoneStatus(apex, steeredMax);
  if (status === null) return problemReply(404, `There is no zone ${text}.`);

  // A signed zone serves its serial with an offset, but If-Match is compared with the serial
  // without it.
  const etag = (status.dnssec && readSerialTag(zones, apex)) ?? `"${status.serial}"`;
  const extraFields = {
    access: accessTo(request, apex),
    unicode: punycodeToUnicode(apex),
    ...(secondaries.length > 0 && { secondaries }),
  };
  const shown = zones.limitStatus(status, request.rights);
  return { ...jsonReply({ ...shown, ...extraFields }), headers: { etag } };
}

function answerSteeredNames(
  zones: ZoneService,
  apex: string,
  query: z.infer<typeof steeredQuery>,
): Reply | Promise<Reply> {
  const names = zones.steeredIn(apex);
  if (names === null) return problemReply(404, `There is no zone ${apex}`);

  const searchText = query.find.toLowerCase();
  const rowToCursor = ({ owner, types }: Omit<SteeredName, "isFromApi">) => `${owner} ${types[0]}`;
  // The rows of one owner are unsorted, so the page begins after the row that equals the cursor. If
  // that row is gone, it begins at the next owner.
  let isPastCursor = query.cursor === "";
  const cursorOwner = query.cursor.split(" ")[0]!;
  // It must be called once for each row, in order, because it also advances `isPastCursor`.
  const isShown = (row: Omit<SteeredName, "isFromApi">): boolean => {
    const isLater = isPastCursor || row.owner > cursorOwner;
    isPastCursor = isLater || (row.owner === cursorOwner && rowToCursor(row) === query.cursor);
    return (
      isLater && (row.owner.includes(searchText) || row.policy.toLowerCase().includes(searchText))
    );
  };

  const all = Iterator.from(names).map(({ owner, types, policy }) => ({ owner, types, policy }));
  const path = `/api/v1/zones/${encodeURIComponent(apex)}/steered`;
  return longPageReply({ all, isShown, keyOf: rowToCursor }, query, path);
}

async function answerZoneFile(zones: ZoneService, request: RouteRequest): Promise<Reply> {
  const zone = request.params["zone"] ?? "";
  const name = nameFromText(zone);
  const file = name && (await zones.zoneFile(nameToText(lowerName(name)), request));
  return file ? streamedReply(file, PLAIN_MEDIA) : problemReply(404, `There is no zone ${zone}.`);
}
