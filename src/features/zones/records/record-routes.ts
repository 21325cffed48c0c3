// SPDX-License-Identifier: Apache-2.0
/**
 * The routes that read and change records, as RRsets. A change is handled like a dynamic update: it is
 * checked, stored and sent to secondaries in the same way.
 *
 * The serial of the zone is the ETag of its records. With `If-Match` a change is made only if the
 * zone has not changed since (RFC 9110 §13.1.1). With `ifTag` only the set itself must be unchanged.
 *
 * Release 0.2.0 accepted likely mistakes in whole sets, such as a relative name. So these are only warnings,
 * unless the client sends `Prefer: handling=strict` (RFC 7240 §4.4), as the commands and the console do.
 */

import * as z from "zod";
import { listAbsent } from "../../../base/common/absent-text.ts";
import { deferStrictObject } from "../../../base/common/deferred-object.ts";
import { Class, Type, typeNumber } from "../../../dns/protocol/iana.ts";
import { lowerName, nameFromText } from "../../../dns/protocol/names.ts";
import { type RRset, rrsetKey } from "../../../dns/zone/records.ts";
import { pageQuery, partReply } from "../../../runtime/http/paging.ts";
import {
  type FieldError,
  fieldReply,
  jsonReply,
  problemReply,
  type Reply,
} from "../../../runtime/http/problem.ts";
import { refuseWrite } from "../../../runtime/http/rights.ts";
import {
  ERRORS_MAX,
  errorsReply,
  list,
  nameAuthor,
  noQuery,
  one,
  type RouteRequest,
  type RouteRow,
  routeOf,
} from "../../../runtime/http/route.ts";
import { inSlices } from "../../../runtime/http/work-queue.ts";
import type { ChangeResult, RecordSet } from "../../../state/documents/documents.ts";
import { baseOf } from "../../../state/store/zone-rows.ts";
import {
  changeQuery,
  NO_ZONE,
  parseApex,
  parseIfMatchSerial,
  withApex,
  zoneParam,
} from "../requests.ts";
import type { Imported } from "../schemas.ts";
import { type RecordsChange, service, type ZoneService } from "../service.ts";
import {
  dataShape,
  domainName,
  namedShape,
  parseRecordSets,
  SINGLE_TYPES,
  typeName,
} from "./record-sets.ts";
import { rrsetToRecordSet } from "./records.ts";

const route = routeOf(service);

/** The number of RRsets on one page, unless the query has another limit. */
const LIMIT_DEFAULT = 1000;
/** The most RRsets that one request can change. They are published together. */
const CHANGES_MAX = 10_000;

const PREFERS_STRICT = /(?:^|,)\s*handling\s*=\s*"?strict\b/i;

const recordsQuery = pageQuery.extend({
  name: domainName.optional().describe("Only the records of this name."),
  type: typeName
    .optional()
    .describe(
      "Only the records of this type. A page may then be short or empty although more pages follow.",
    ),
});

const ifTag = z
  .string()
  .max(64)
  .optional()
  .describe(
    "The change is made only if the RRset still has this `tag`, which the search returns. An empty tag means that the RRset must not exist. A SOA with `ifTag` needs no newer serial.",
  );

const changesBody = deferStrictObject(() => ({
  changes: z
    .array(dataShape.extend(namedShape.shape).extend({ ifTag }))
    .min(1)
    .max(CHANGES_MAX)
    .describe("The new RRsets. An RRset with empty `data` is deleted."),
}));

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

interface RouteCall {
  readonly zones: ZoneService;
  readonly query: z.infer<typeof changeQuery>;
  readonly request: RouteRequest;
}

type Change = RecordSet & { readonly ifTag?: string | undefined };

type NameAndType = z.infer<typeof namedShape>;

/** Returns the path of a field in the request, such as `changes.2.data`, for an error message. */
type NameField = (index: number, field: string) => string;

/** For a request that has only one set. */
const plainField: NameField = (_, field) => field;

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

/**
 * Checks and makes the changes of a request. Each change replaces a whole RRset, unless `updateClass` is given:
 * then its records are added (IN) or removed (NONE) one by one, as in an UPDATE (RFC 2136 §2.5).
 */
function applyChanges(
  { zones, query, request }: RouteCall,
  changes: readonly Change[],
  nameField = plainField,
  updateClass?: number,
): Reply | Promise<Reply> {
  return withApex(request, async (apex) => {
    // Undefined if any serial will do. An object is the reply to an invalid header.
    const serial = parseIfMatchSerial(request.ifMatch);
    if (typeof serial === "object") return serial;

    const replacesSets = updateClass === undefined;
    // A lenient request gets warnings, not errors, for likely mistakes and for sets that a
    // delegation hides.
    const isLenient = replacesSets && !PREFERS_STRICT.test(request.prefer ?? "");
    const parsed = await parseRecordSets(changes, nameFromText(apex)!, nameField, isLenient);
    if ("errors" in parsed) return errorsReply("A record is not valid.", parsed.errors);

    const forbidden = refuseWrite(request, apex, parsed.sets);
    if (forbidden !== null) return forbidden;

    const expected = listExpectedTags(changes);
    const dryRun = query.dryRun === "true";
    const result = await zones.changeRecords(apex, {
      ...(replacesSets ? { sets: parsed.sets } : toSingleRecords(parsed.sets, updateClass)),
      serial: serial ?? null,
      expected,
      anySerial: expected.some(({ type }) => type === Type.SOA),
      onlyNew: request.ifNoneMatch !== undefined,
      by: nameAuthor(request),
      rights: request.rights,
      dryRun,
      allowsHidden: isLenient,
      refusesHarm: zones.refusesHarm(query.force === "true", request.prefer),
    });
    if (result === null) return problemReply(404, `There is no zone ${request.params["zone"]}.`);

    // A client that uses tags needs the new ones for its next change, even if this one is saved but
    // not served yet (`isSaved`).
    const needsTags = expected.length > 0 && (result.outcome === "done" || result.isSaved);
    const tags = needsTags ? await computeTags(changes, parsed.sets) : undefined;
    if (result.outcome !== "done")
      return refusalReply(result, OUTCOME_STATUSES[result.outcome], changes, nameField, tags);

    const warnings = [...describeLikelyMistakes(parsed.warnings), ...(result.warnings ?? [])];
    return makeChangeReply(zones, apex, { ...result, tags, warnings }, dryRun);
  });
}

function listExpectedTags(changes: readonly Change[]) {
  return changes.flatMap((change) =>
    change.ifTag === undefined ? [] : { ...parseSetKey(change), tag: change.ifTag },
  );
}

function describeLikelyMistakes(mistakes: readonly FieldError[]): string[] {
  return mistakes.slice(0, ERRORS_MAX).map(({ field, detail }) => `${field} ${detail}`);
}

/** The reply to a change that is not done. `status` does not apply to one that needs force. */
function refusalReply(
  result: ChangeResult,
  status: number,
  changes: readonly Change[],
  nameField: NameField,
  tags: string[] | undefined,
): Reply {
  // The warnings of a refused change are the harms that need force.
  const harms = result.warnings?.map((detail) => ({ field: "force", detail }));
  if (harms !== undefined) return errorsReply(`${result.reason}.`, harms, 422);

  const errors = locateRefusal(result, changes, nameField);
  // The third argument is `reasons`, of which this problem has none.
  return problemReply(status, `${result.reason}.`, undefined, errors, tags);
}

function parseSetKey({ name, type }: NameAndType): Pick<RRset, "owner" | "type"> {
  return { owner: lowerName(nameFromText(name)!), type: typeNumber(type) };
}

/**
 * Finds the field of the request that caused a refusal. If the refusal names no RRset, the field is known only
 * if exactly one of the changes has data.
 */
function locateRefusal(
  { about, reason }: ChangeResult,
  changes: readonly Change[],
  nameField: NameField,
): readonly FieldError[] | undefined {
  if (about === undefined) return undefined;

  const key = about.set && rrsetKey(about.set);
  const isCandidate = (change: Change): boolean =>
    key === undefined ? change.data.length > 0 : rrsetKey(parseSetKey(change)) === key;
  // The last one counts, because a request may delete an RRset and then give its new records.
  const index = changes.findLastIndex(isCandidate);
  if (index < 0) return undefined;

  const isAmbiguous = key === undefined && changes.findIndex(isCandidate) !== index;
  return isAmbiguous ? undefined : [{ field: nameField(index, about.field), detail: reason }];
}

/** Returns the new tag of each changed set, in the order of the request. */
async function computeTags(changes: readonly Change[], sets: readonly RRset[]): Promise<string[]> {
  const tags = new Map<string, string>();
  await inSlices(sets, (set) => void tags.set(rrsetKey(set), baseOf(set)));
  return changes.map((change) => tags.get(rrsetKey(parseSetKey(change)))!);
}

/** Splits RRsets into the records of an UPDATE, which `updateClass` adds (IN) or removes (NONE). */
function toSingleRecords(
  sets: readonly RRset[],
  updateClass: number,
): Pick<RecordsChange, "sets" | "records"> {
  const records = sets.flatMap(({ rdatas, ...set }) =>
    rdatas.map((rdata) => ({ ...set, class: updateClass, rdata })),
  );
  return { sets: [], records };
}

export const OUTCOME_STATUSES = { conflict: 412, refused: 422, unavailable: 503 } as const;

/** The reply to an accepted change. A dry run shows the difference, and has no ETag. */
export function makeChangeReply(
  zones: ZoneService,
  zone: string,
  done: ChangeResult & {
    readonly tags?: readonly string[] | undefined;
    readonly imported?: Imported;
  },
  dryRun: boolean,
): Reply {
  const { serial, unserved = [], diff: { removed, added } = { removed: [], added: [] } } = done;
  const reply = jsonReply({
    zone,
    serial,
    servedSerial: zones.servedSerial(zone, serial),
    ...(removed.length + added.length === 0 && { unchanged: true }),
    ...(unserved.length > 0 && listAbsent(unserved)),
    ...(dryRun && { removed: removed.map(rrsetToRecordSet), added: added.map(rrsetToRecordSet) }),
    tags: done.tags,
    imported: done.imported,
    ...(done.warnings?.length && { warnings: done.warnings }),
  });
  return dryRun ? reply : { ...reply, headers: { etag: `"${serial}"` } };
}
