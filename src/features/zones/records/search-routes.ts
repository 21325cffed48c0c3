// SPDX-License-Identifier: Apache-2.0
/** Routes for editors of records: a sorted page with a search, and the small document that they poll. */
import * as z from "zod";
import { typeNumber } from "../../../dns/protocol/iana.ts";
import { isSubdomain, lowerName, nameFromText, nameToText } from "../../../dns/protocol/names.ts";
import { pageQuery, partReply } from "../../../runtime/http/paging.ts";
import { fieldReply, jsonReply, problemReply, type Reply } from "../../../runtime/http/problem.ts";
import { refuseWrite } from "../../../runtime/http/rights.ts";
import {
  list,
  noQuery,
  one,
  type RouteRequest,
  type RouteRow,
  routeOf,
} from "../../../runtime/http/route.ts";
import { finishInSlices } from "../../../runtime/http/work-queue.ts";
import { punycodeToUnicode, withApex, zoneParam } from "../requests.ts";
import { type RecordRow, recordRowDocument, recordStateDocument } from "../schemas.ts";
import { service, type ZoneService } from "../service.ts";
import type { SetKey } from "./record-search.ts";
import { domainName, typeName } from "./record-sets.ts";

const route = routeOf(service);

const LIMIT_DEFAULT = 100;
/** The reply is built without a pause, so its size is limited. */
const LIMIT_MAX = 1000;

const searchQuery = pageQuery.extend({
  limit: pageQuery.shape.limit
    .unwrap()
    .max(LIMIT_MAX)
    .default(LIMIT_DEFAULT)
    .describe(
      "The most sets to return. A page also ends at 4 MB. The header Link leads to the next one.",
    ),
  find: z
    .string()
    .max(1024)
    .optional()
    .describe("Only sets with this text in their name, data, policy or endpoints, in any case."),
  name: domainName.optional().describe("Only the sets of this name."),
  type: typeName.optional().describe("Only the sets of this type."),
  dnssec: z
    .enum(["true", "false"])
    .optional()
    .describe("Include the records that signing generates: keys, signatures, NSEC and NSEC3."),
});

const reading = { method: "GET", role: "read", rights: "read", params: zoneParam } as const;
const NO_DATA = one("Problem", "There is no such zone, or it has no data.", 404);

export const searchRoutes: readonly RouteRow[] = [
  route({
    ...reading,
    id: "searchRecords",
    path: "/api/v1/zones/:zone/search",
    doc: "The records and steered names of a zone, sorted by name, with a search. Each page reads the whole zone.",
    query: searchQuery,
    replies: [list(recordRowDocument, "The sets. The header ETag has the serial."), NO_DATA],
    handle: (zones, query, request) =>
      withApex(request, (zone) => answerSearch(zones, zone, query, request)),
  }),
  route({
    ...reading,
    id: "getRecordState",
    path: "/api/v1/zones/:zone/version",
    doc: "The version of the records of a zone, and whether they can be changed. Cheap to poll.",
    query: noQuery,
    replies: [one(recordStateDocument, "The version."), NO_DATA],
    handle: (zones, _, request) =>
      withApex(request, (zone) => {
        const state = zones.recordState(zone);
        return state === null ? noZone(zone) : jsonReply(state);
      }),
  }),
];

const noZone = (zone: string): Reply => problemReply(404, `There is no zone ${zone}`);

async function answerSearch(
  zones: ZoneService,
  zone: string,
  { cursor, ...query }: z.infer<typeof searchQuery>,
  request: RouteRequest,
): Promise<Reply> {
  const apex = nameFromText(zone)!;
  const name = query.name === undefined ? null : lowerName(nameFromText(query.name)!);
  if (name !== null && !isSubdomain(name, apex))
    return fieldReply("name", `is not in the zone ${zone}`);

  const after = parseCursor(cursor, apex);
  if (after === null && cursor !== "") return fieldReply("cursor", "is not a cursor of this zone");

  const search = await zones.searchRecords({
    apex,
    name,
    after,
    limit: query.limit,
    find: query.find ?? "",
    type: query.type === undefined ? null : typeNumber(query.type),
    dnssec: query.dnssec === "true",
  });
  const page = await finishInSlices(runWhileConnected(search, request));
  if (page === null) return noZone(zone);

  const next = page.next && `${page.next.type} ${nameToText(page.next.owner)}`;
  // The path of the next page. The root zone is written `@`, because a URL drops a segment ".".
  const path = `/api/v1/zones/${zone === "." ? "@" : encodeURIComponent(zone)}/search`;
  const rows = page.rows.map((row) => annotateRow(row, zone, request));
  const reply = partReply(rows, next, { path, ...query });
  return { ...reply, headers: { ...reply.headers, etag: `"${page.serial}"` } };
}

/**
 * Runs `work` until the client disconnects, and then returns null. An editor sends a new search as
 * the user types, and abandons the previous one.
 */
export function* runWhileConnected<T>(
  work: Generator<void, T>,
  { isGone }: Pick<RouteRequest, "isGone">,
): Generator<void, T | null> {
  while (!isGone?.()) {
    const step = work.next();
    if (step.done) return step.value;
    yield;
  }
  return null;
}

/**
 * Parses a cursor of the form `<type number> <name>`. Returns null if it is malformed or outside
 * the zone.
 */
function parseCursor(cursor: string, apex: Uint8Array): SetKey | null {
  const [, type, name = ""] = /^(\d{1,5}) (.+)$/.exec(cursor) ?? [];
  const owner = nameFromText(name);
  return owner && isSubdomain(owner, apex) ? { owner: lowerName(owner), type: Number(type) } : null;
}

/** Adds the Unicode form of the name, and marks a row that the caller may not change. */
function annotateRow(row: RecordRow, zone: string, request: RouteRequest): RecordRow {
  const set = { owner: nameFromText(row.name)!, type: typeNumber(row.type) };
  const isDenied = refuseWrite(request, zone, [set]) !== null;
  return { ...row, unicode: punycodeToUnicode(row.name), ...(isDenied && { denied: true }) };
}
