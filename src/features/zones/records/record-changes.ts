// SPDX-License-Identifier: Apache-2.0
/**
 * Makes the changes of RRsets that a route has received (record-routes.ts), and builds the reply or
 * the refusal.
 */
import * as z from "zod";
import { listAbsent } from "../../../base/common/absent-text.ts";
import { deferStrictObject } from "../../../base/common/deferred-object.ts";
import { Type, typeNumber } from "../../../dns/protocol/iana.ts";
import { lowerName, nameFromText } from "../../../dns/protocol/names.ts";
import { type RRset, rrsetKey } from "../../../dns/zone/records.ts";
import {
  type FieldError,
  jsonReply,
  problemReply,
  type Reply,
} from "../../../runtime/http/problem.ts";
import { refuseWrite } from "../../../runtime/http/rights.ts";
import { errorsReply, nameAuthor, type RouteRequest } from "../../../runtime/http/route.ts";
import { inSlices } from "../../../runtime/http/work-queue.ts";
import type { ChangeResult, RecordSet } from "../../../state/documents/documents.ts";
import { baseOf } from "../../../state/store/zone-rows.ts";
import { changeQuery, parseIfMatchSerial, withApex } from "../requests.ts";
import type { Imported } from "../schemas.ts";
import type { RecordsChange, ZoneService } from "../service.ts";
import { dataShape, namedShape, parseRecordSets } from "./record-sets.ts";
import { rrsetToRecordSet } from "./records.ts";

/** The most RRsets that one request can change. They are published together. */
const CHANGES_MAX = 10_000;

const ifTag = z
  .string()
  .max(64)
  .optional()
  .describe(
    "The change is made only if the RRset still has this `tag`, which the search returns. An empty tag means that the RRset must not exist. A SOA with `ifTag` needs no newer serial.",
  );

export const changesBody = deferStrictObject(() => ({
  changes: z
    .array(dataShape.extend(namedShape.shape).extend({ ifTag }))
    .min(1)
    .max(CHANGES_MAX)
    .describe("The new RRsets. An RRset with empty `data` is deleted."),
}));

export interface RouteCall {
  readonly zones: ZoneService;
  readonly query: z.infer<typeof changeQuery>;
  readonly request: RouteRequest;
}

type Change = RecordSet & { readonly ifTag?: string | undefined };

export type NameAndType = z.infer<typeof namedShape>;

/** Returns the path of a field in the request, such as `changes.2.data`, for an error message. */
type NameField = (index: number, field: string) => string;

/** For a request that has only one set. */
export const plainField: NameField = (_, field) => field;

/**
 * Checks and makes the changes of a request. Each change replaces a whole RRset, unless `updateClass` is given:
 * then its records are added (IN) or removed (NONE) one by one, as in an UPDATE (RFC 2136 §2.5).
 */
export function applyChanges(
  { zones, query, request }: RouteCall,
  changes: readonly Change[],
  nameField = plainField,
  updateClass?: number,
): Reply | Promise<Reply> {
  return withApex(request, async (apex) => {
    // Undefined if any serial will do. An object is the reply to an invalid header.
    const serial = parseIfMatchSerial(request.ifMatch);
    if (typeof serial === "object") return serial;

    const parsed = await parseRecordSets(changes, nameFromText(apex)!, nameField);
    if ("errors" in parsed) return errorsReply("A record is not valid.", parsed.errors);

    const forbidden = refuseWrite(request, apex, parsed.sets);
    if (forbidden !== null) return forbidden;

    const expected = listExpectedTags(changes);
    const dryRun = query.dryRun === "true";
    const result = await zones.changeRecords(apex, {
      ...(updateClass === undefined
        ? { sets: parsed.sets }
        : toSingleRecords(parsed.sets, updateClass)),
      serial: serial ?? null,
      expected,
      anySerial: expected.some(({ type }) => type === Type.SOA),
      onlyNew: request.ifNoneMatch !== undefined,
      by: nameAuthor(request),
      rights: request.rights,
      dryRun,
      refusesHarm: zones.refusesHarm(query.force === "true"),
    });
    if (result === null) return problemReply(404, `There is no zone ${request.params["zone"]}.`);

    // A client that uses tags needs the new ones for its next change, even if this one is saved but
    // not served yet (`isSaved`).
    const needsTags = expected.length > 0 && (result.outcome === "done" || result.isSaved);
    const tags = needsTags ? await computeTags(changes, parsed.sets) : undefined;
    if (result.outcome !== "done")
      return refusalReply(result, OUTCOME_STATUSES[result.outcome], changes, nameField, tags);

    return makeChangeReply(zones, apex, { ...result, tags }, dryRun);
  });
}

function listExpectedTags(changes: readonly Change[]) {
  return changes.flatMap((change) =>
    change.ifTag === undefined ? [] : { ...parseSetKey(change), tag: change.ifTag },
  );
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
