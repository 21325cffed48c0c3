// SPDX-License-Identifier: Apache-2.0
/**
 * Records of zones, read and changed as RRsets. A change is handled like a dynamic update: it is
 * checked, stored and sent to secondaries in the same way.
 *
 * The serial of the zone is the ETag of its records. With `If-Match` a change is made only if the
 * zone has not changed since (RFC 9110 §13.1.1).
 */
import * as z from "zod";
import type { RecordSet } from "../../control/documents.ts";
import { Type, typeNumber, typeText } from "../../dns/iana.ts";
import { isSubdomain, lowerName, nameFromText, nameToText } from "../../dns/names.ts";
import { pageQuery, partReply } from "../../http/paging.ts";
import {
  type FieldError,
  fieldReply,
  jsonReply,
  problemReply,
  type Reply,
} from "../../http/problem.ts";
import { refuseWrite } from "../../http/rights.ts";
import {
  ERRORS_MAX,
  errorsReply,
  list,
  noQuery,
  one,
  type RouteRequest,
  type RouteRow,
  routeOf,
} from "../../http/route.ts";
import { inSlices } from "../../http/work-queue.ts";
import { type RRset, rrsetKey, TTL_MAX } from "../../zone/records.ts";
import { hasOriginSign, isAscii, notAscii, ORIGIN_SIGN, readRecordData } from "./record-data.ts";
import { service, type ZoneService } from "./service.ts";

const route = routeOf(service);

/** Sets of one part, unless the query has another limit. */
const LIMIT_DEFAULT = 1000;
/** Changes of one request: they are published together. */
const CHANGES_MAX = 10_000;
/** Octets before the data of a record whose name is compressed (RFC 1035 §4.1.3). */
const RECORD_HEAD_SIZE = 12;
const MESSAGE_SIZE_MAX = 65_535;

const domainName = z.string().refine((text) => nameFromText(text) !== null, "is not a domain name");
const typeName = z.string().refine((text) => typeNumber(text) > 0, "is not an RR type");

const recordsQuery = pageQuery.extend({
  name: domainName.optional().describe("Only the records of this name."),
});

const dataBody = z.strictObject({
  ttl: z.int().min(0).max(TTL_MAX).describe("Seconds."),
  data: z
    .array(z.string())
    .max(Math.floor(MESSAGE_SIZE_MAX / RECORD_HEAD_SIZE))
    .describe(
      "Data of each record, as in a zone file but without comments. Names are absolute, with or without final dot. TXT that does not begin with a quote is one text, and is served as it is.",
    ),
});

const changesBody = z.strictObject({
  changes: z
    .array(
      dataBody.extend({
        name: domainName.describe("Absolute; the final dot may be left out."),
        type: typeName.describe("Mnemonic of an RR type, or TYPEnnn."),
      }),
    )
    .min(1)
    .max(CHANGES_MAX)
    .describe("RRsets as they are to be. One with empty `data` is deleted."),
});

const zoneParam = { zone: "Name of the zone; the final dot may be left out." };
const setParams = {
  ...zoneParam,
  name: "Name of the records, absolute; the final dot may be left out.",
  type: "Mnemonic of an RR type, or TYPEnnn.",
};

const replies = [
  one("ZoneVersion", "The change is served. `serial` and the header ETag have the new serial."),
  one("Problem", "There is no such zone.", 404),
  one(
    "Problem",
    "`If-Match` is not the serial of the zone, or a set exists and `If-None-Match` is `*`.",
    412,
  ),
  one("Problem", "The zone cannot be changed so, see `detail`. Nothing has changed.", 422),
  one("Problem", "The zone cannot be changed at the moment. Try again.", 503),
];

export const recordRoutes: readonly RouteRow[] = [
  route({
    id: "listRecords",
    method: "GET",
    role: "read",
    rights: "read",
    path: "/api/v1/zones/:zone/records",
    doc: "The records that are served, by name and type. Steered names are not among them.",
    params: zoneParam,
    tagOf: "own",
    query: recordsQuery,
    replies: [
      list("RecordSet", "The records. The header ETag has the serial of the zone."),
      one("Problem", "There is no such zone, or it has no data.", 404),
    ],
    handle(zones, { name, cursor, limit = LIMIT_DEFAULT }, { params }) {
      const zone = params["zone"] ?? "";
      const apex = nameFromText(zone);
      const found =
        apex === null
          ? null
          : zones.records(nameToText(lowerName(apex)), { name: name ?? null, cursor, limit });
      if (found === null) return problemReply(404, `There is no zone ${zone}.`);
      const path = `/api/v1/zones/${encodeURIComponent(zone)}/records`;
      const reply = partReply(found.sets, found.next, { path, limit, name });
      return { ...reply, headers: { ...reply.headers, etag: `"${found.serial}"` } };
    },
  }),
  route({
    id: "changeRecords",
    method: "POST",
    role: "operate",
    rights: "read",
    path: "/api/v1/zones/:zone/records",
    doc: "Replaces and deletes RRsets: all of them or none. The reply is sent when the change is served.",
    params: zoneParam,
    tagOf: "own",
    canCreateOnly: true,
    query: noQuery,
    body: changesBody,
    replies,
    handle: (zones, _, request, { changes }) =>
      change(zones, request, changes, (index, field) => `changes.${index}.${field}`),
  }),
  route({
    id: "putRecords",
    method: "PUT",
    role: "operate",
    rights: "read",
    path: "/api/v1/zones/:zone/records/:name/:type",
    doc: "Replaces the records of a name and type, or adds them.",
    params: setParams,
    tagOf: "own",
    canCreateOnly: true,
    query: noQuery,
    body: dataBody,
    replies,
    handle: (zones, _, request, body) => changeOne(zones, request, body),
  }),
  route({
    id: "deleteRecords",
    method: "DELETE",
    role: "operate",
    rights: "read",
    path: "/api/v1/zones/:zone/records/:name/:type",
    doc: "Deletes the records of a name and type.",
    params: setParams,
    tagOf: "own",
    canCreateOnly: true,
    query: noQuery,
    replies,
    handle: (zones, _, request) => changeOne(zones, request, { ttl: 0, data: [] }),
  }),
];

function changeOne(
  zones: ZoneService,
  request: RouteRequest,
  body: z.infer<typeof dataBody>,
): Reply | Promise<Reply> {
  const { name = "", type = "" } = request.params;
  const named = z.object({ name: domainName, type: typeName }).safeParse({ name, type });
  if (!named.success) {
    const [issue] = named.error.issues;
    return fieldReply(issue!.path.join("."), issue!.message);
  }
  return change(zones, request, [{ ...body, name, type }], (_, field) => field);
}

/** `fieldOf` names a part of a change as the request has it. */
async function change(
  zones: ZoneService,
  request: RouteRequest,
  changes: readonly RecordSet[],
  fieldOf: (index: number, field: string) => string,
): Promise<Reply> {
  const { params, caller, ifMatch, ifNoneMatch } = request;
  const zone = params["zone"] ?? "";
  const apex = nameFromText(zone);
  if (apex === null) return fieldReply("zone", `${JSON.stringify(zone)} is not a domain name.`);
  const serial = serialOf(ifMatch);
  if (serial === undefined) {
    return fieldReply("If-Match", 'If-Match must be the ETag of the records, such as "7", or *.');
  }
  const errors: FieldError[] = [];
  const sets = new Map<string, RRset>();
  const reading = readSets(changes, lowerName(apex), sets, (index, field, detail) => {
    errors.push({ field: fieldOf(index, field), detail });
  });
  await inSlices(reading, () => {
    if (errors.length > ERRORS_MAX) reading.return(undefined);
  });
  if (errors.length > 0) return errorsReply("A record is not valid.", errors);
  const denied = refuseWrite(request, zone, sets.values());
  if (denied !== null) return denied;
  const wanted = {
    serial,
    sets: [...sets.values()],
    onlyNew: ifNoneMatch !== undefined,
    by: caller,
  };
  const done = await zones.changeRecords(nameToText(lowerName(apex)), wanted);
  if (done === null) return problemReply(404, `There is no zone ${zone}.`);
  if (done.outcome !== "done") return problemReply(STATUSES[done.outcome], `${done.reason}.`);
  const reply = jsonReply({ zone: nameToText(lowerName(apex)), serial: done.serial });
  return { ...reply, headers: { etag: `"${done.serial}"` } };
}

const STATUSES = { conflict: 412, refused: 422, unavailable: 503 } as const;

/** Null for any; undefined for what is no ETag of ours. */
function serialOf(ifMatch: string | undefined): number | null | undefined {
  if (ifMatch === undefined || ifMatch.trim() === "*") return null;
  const digits = /^\s*"(\d{1,10})"\s*$/.exec(ifMatch)?.[1];
  return digits === undefined ? undefined : Number(digits);
}

/** Fills `sets`, by name and type. It yields after each record, so that other work goes on. */
function* readSets(
  changes: readonly RecordSet[],
  apex: Uint8Array,
  sets: Map<string, RRset>,
  report: (index: number, field: string, detail: string) => void,
): Generator<void> {
  for (const [index, { name, type: typeWord, ttl, data }] of changes.entries()) {
    const owner = lowerName(nameFromText(name)!);
    const type = typeNumber(typeWord);
    const key = rrsetKey({ owner, type });
    if (!isSubdomain(owner, apex)) report(index, "name", `is not in the zone ${nameToText(apex)}`);
    // What is there under such a name can still be deleted.
    else if (data.length > 0 && !isAscii(name)) report(index, "name", notAscii(name));
    else if (data.length > 0 && hasOriginSign(name, owner)) report(index, "name", ORIGIN_SIGN);
    // A deletion may be followed by the new set.
    else if ((sets.get(key)?.rdatas.length ?? 0) > 0) {
      report(index, "name", `has a second change of ${typeText(type)}: put all data into one`);
    }
    if (data.length > 1 && SINGLE_TYPES.has(type)) {
      report(index, "data", `must have one entry: a name has only one ${typeText(type)}`);
    }
    const rdatas: Uint8Array[] = [];
    for (const [i, text] of data.entries()) {
      const read = readRecordData(type, text);
      if ("rdata" in read) rdatas.push(read.rdata);
      else report(index, `data.${i}`, read.error);
      yield;
    }
    const size = rdatas.reduce((sum, { length }) => sum + RECORD_HEAD_SIZE + length, 0);
    if (size > MESSAGE_SIZE_MAX) report(index, "data", "does not fit into a DNS message");
    sets.set(key, { owner, type, ttl, rdatas });
    yield;
  }
}

const SINGLE_TYPES: ReadonlySet<number> = new Set([Type.CNAME, Type.DNAME, Type.SOA]);
