// SPDX-License-Identifier: Apache-2.0
/**
 * The routes that read and change records, as RRsets. A change is handled like a dynamic update: it is
 * checked, stored and sent to secondaries in the same way.
 *
 * The serial of the zone is the ETag of its records. With `If-Match` a change is made only if the
 * zone has not changed since (RFC 9110 §13.1.1). With `ifTag` only the set itself must be unchanged.
 */

import * as z from "zod";
import { Class, typeNumber } from "../../../dns/protocol/iana.ts";
import { pageQuery, partReply } from "../../../runtime/http/paging.ts";
import { fieldReply, jsonReply, problemReply, type Reply } from "../../../runtime/http/problem.ts";
import {
  list,
  noQuery,
  one,
  type RouteRequest,
  type RouteRow,
  routeOf,
} from "../../../runtime/http/route.ts";
import { changeQuery, NO_ZONE, parseApex, withApex, zoneParam } from "../requests.ts";
import { service, type ZoneService } from "../service.ts";
import {
  applyChanges,
  changesBody,
  type NameAndType,
  plainField,
  type RouteCall,
} from "./record-changes.ts";
import { dataShape, domainName, namedShape, SINGLE_TYPES, typeName } from "./record-sets.ts";

const route = routeOf(service);

/** The number of RRsets on one page, unless the query has another limit. */
const LIMIT_DEFAULT = 1000;

const recordsQuery = pageQuery.extend({
  name: domainName.optional().describe("Only the records of this name."),
  type: typeName
    .optional()
    .describe(
      "Only the records of this type. A page may then be short or empty although more pages follow.",
    ),
});

const valuesBody = z.strictObject({ data: dataShape.shape.data.min(1) });

const ttlOfSet = dataShape.shape.ttl
  .optional()
  .describe(
    "TTL in seconds, for all records of the set. If not given, an existing set keeps its TTL, and a new set gets that of `zoneTemplate`.",
  );

const addBody = valuesBody.extend({ ttl: ttlOfSet });

const SET_PATH = "/api/v1/zones/:zone/records/:name/:type";

const setParams = {
  ...zoneParam,
  name: "Name of the records, absolute; the final dot may be left out.",
  type: "Mnemonic of an RR type, or TYPEnnn.",
};

/**
 * The fields that all reading routes share. `role` is the role that the caller needs, and `rights`
 * the access to the zone in the path. `tagOf: "own"` means that the handler deals with ETags
 * itself.
 */
const readRouteFields = { method: "GET", role: "read", rights: "read", tagOf: "own" } as const;

/**
 * The fields that all routes for changes share. `rights` is only "read", because the handler checks
 * the right to write each RRset (`refuseWrite`).
 */
export const changeRouteFields = {
  role: "operate",
  rights: "read",
  tagOf: "own",
  query: changeQuery,
  replies: [
    one("ZoneVersion", "The change is served. `serial` and the header ETag have the new serial."),
    NO_ZONE,
    one(
      "Problem",
      "`If-Match` is not the serial of the zone, `ifTag` is not that of a set, or a set exists and `If-None-Match` is `*`.",
      412,
    ),
    one("Problem", "This change is not possible, see `detail`. Nothing has changed.", 422),
    one("Problem", "The zone cannot be changed at the moment. Try again.", 503),
  ],
} as const;

export const recordRoutes: readonly RouteRow[] = [
  route({
    ...readRouteFields,
    id: "listRecords",
    path: "/api/v1/zones/:zone/records",
    doc: "The records that are served, by name and type. Steered names are not listed.",
    params: zoneParam,
    query: recordsQuery,
    replies: [
      list("RecordSet", "The records. The header ETag has the serial of the zone."),
      one("Problem", "There is no such zone, or it has no data.", 404),
    ],
    handle(zones, { name, type, cursor, limit = LIMIT_DEFAULT }, { params }) {
      const zone = params["zone"] ?? "";
      const apex = parseApex(zone);
      const page = apex && zones.records(apex, { name: name ?? null, type, cursor, limit });
      if (!page) return problemReply(404, `There is no zone ${zone}.`);

      const path = `/api/v1/zones/${encodeURIComponent(zone)}/records`;
      const reply = partReply(page.sets, page.next, { path, limit, name, type });
      return { ...reply, headers: { ...reply.headers, etag: `"${page.serial}"` } };
    },
  }),
  route({
    ...changeRouteFields,
    id: "changeRecords",
    needsMember: true,
    method: "POST",
    path: "/api/v1/zones/:zone/records",
    doc: "Replaces and deletes RRsets atomically. The reply is sent when the change is served.",
    params: zoneParam,
    canCreateOnly: true,
    body: changesBody,
    handle: (zones, query, request, { changes }) =>
      applyChanges(
        { zones, query, request },
        changes,
        (index, field) => `changes.${index}.${field}`,
      ),
  }),
  route({
    ...changeRouteFields,
    id: "putRecords",
    needsMember: true,
    method: "PUT",
    path: SET_PATH,
    doc: "Replaces the records of a name and type, or adds them.",
    params: setParams,
    canCreateOnly: true,
    body: dataShape.extend({ ttl: ttlOfSet }),
    handle: (zones, query, request, { ttl, data }) =>
      withSetParams(request, (named, apex) =>
        applyChanges({ zones, query, request }, [
          { ...named, ttl: ttl ?? chooseTtl(zones, apex, named), data },
        ]),
      ),
  }),
  route({
    ...changeRouteFields,
    id: "deleteRecords",
    needsMember: true,
    method: "DELETE",
    path: SET_PATH,
    doc: "Deletes the records of a name and type.",
    params: setParams,
    canCreateOnly: true,
    handle: (zones, query, request) =>
      withSetParams(request, (named) =>
        applyChanges({ zones, query, request }, [{ ...named, ttl: 0, data: [] }]),
      ),
  }),
  route({
    ...readRouteFields,
    id: "getRecords",
    path: SET_PATH,
    doc: "The records of a name and type.",
    params: setParams,
    query: noQuery,
    replies: [
      one("RecordSet", "The records. The header ETag has the serial of the zone."),
      one("Problem", "There is no such zone, or it has no such records.", 404),
    ],
    handle: (zones, _, request) =>
      withSetParams(request, (named, apex) => {
        const page = zones.records(apex, { ...named, cursor: "", limit: 1 });
        if (page === null) return problemReply(404, `There is no zone ${apex}`);

        const [set] = page.sets;
        if (set === undefined)
          return problemReply(404, `${named.name} has no ${named.type} records.`);
        return { ...jsonReply(set), headers: { etag: `"${page.serial}"` } };
      }),
  }),
  route({
    ...changeRouteFields,
    id: "addRecords",
    needsMember: true,
    method: "POST",
    path: `${SET_PATH}/add`,
    doc: "Adds records to those of a name and type. Concurrent additions do not overwrite each other.",
    params: setParams,
    body: addBody,
    handle: (zones, query, request, body) =>
      withSetParams(request, (named, apex) =>
        addRecords({ zones, query, request }, apex, { ...named, ...body }),
      ),
  }),
  route({
    ...changeRouteFields,
    id: "removeRecords",
    needsMember: true,
    method: "POST",
    path: `${SET_PATH}/remove`,
    doc: "Removes some of the records of a name and type, and keeps the others.",
    params: setParams,
    body: valuesBody,
    handle: (zones, query, request, { data }) =>
      withSetParams(request, (named) =>
        applyChanges(
          { zones, query, request },
          [{ ...named, ttl: 0, data }],
          plainField,
          Class.NONE,
        ),
      ),
  }),
];

/** Calls `handle` with the parameters of SET_PATH, if they are valid. */
function withSetParams<R>(
  request: RouteRequest,
  handle: (named: NameAndType, apex: string) => R,
): R | Reply {
  const { name = "", type = "" } = request.params;
  const named = namedShape.safeParse({ name, type });
  if (named.success) return withApex(request, (apex) => handle(named.data, apex));

  const [issue] = named.error.issues;
  return fieldReply(issue!.path.join("."), issue!.message);
}

function addRecords(
  call: RouteCall,
  apex: string,
  set: NameAndType & z.infer<typeof addBody>,
): Reply | Promise<Reply> {
  const { type } = set;
  if (SINGLE_TYPES.has(typeNumber(type))) {
    const detail = `A name has only one ${type} record. Create or replace it with \`azimuth record set\` (API: PUT).`;
    return fieldReply("type", detail);
  }

  const ttl = set.ttl ?? chooseTtl(call.zones, apex, set);
  return applyChanges(call, [{ ...set, ttl }], plainField, Class.IN);
}

/** For a request without a TTL: an existing set keeps its TTL, and a new one gets the default. */
function chooseTtl(zones: ZoneService, apex: string, { name, type }: NameAndType): number {
  const present = zones.records(apex, { name, type, cursor: "", limit: 1 })?.sets[0];
  return present?.ttl ?? zones.defaultTtl();
}
