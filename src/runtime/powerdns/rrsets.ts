// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the `rrsets` of a request to the PowerDNS API into edits. It refuses what PowerDNS
 * refuses, and what Azimuth cannot serve.
 */
import { isMetaType, Type, typeNumber } from "../../dns/protocol/iana.ts";
import { isSubdomain, nameToText } from "../../dns/protocol/names.ts";
import { canonicalRdata } from "../../dns/protocol/rdata.ts";
import { TTL_MAX } from "../../dns/zone/records.ts";
import {
  type DynamicRecord,
  parseDynamicRecord,
} from "../../steering/translate/octodns/dynamic.ts";
import { readContent } from "./content.ts";
import {
  countAt,
  type Fields,
  flagAt,
  listAt,
  nameAt,
  objectAt,
  quoted,
  Refusal,
  textAt,
} from "./fields.ts";

/** The number that PowerDNS has for its type LUA. No record of this type is ever served. */
export const LUA = 65_402;

/** Octets before the data of a record whose name is compressed (RFC 1035 §4.1.3). */
const RECORD_HEAD_SIZE = 12;
const MESSAGE_SIZE_MAX = 65_535;
/** Characters of the comments of one RRset, as JSON. */
const COMMENTS_SIZE_MAX = 65_535;
/**
 * The most dynamic (LUA) records in one request. Their policies are checked in one step, which
 * blocks the API.
 */
const DYNAMICS_MAX = 2000;
/** Types of which a name may have only one record. */
const SINGLE_TYPES: ReadonlySet<number> = new Set([
  Type.CNAME,
  Type.DNAME,
  Type.SOA,
  Type.ALIAS,
  LUA,
]);

export interface Comment {
  readonly account: string;
  readonly content: string;
  readonly modified_at: number;
}

export interface Records {
  readonly ttl: number;
  /** The contents to serve, as they were sent. */
  readonly contents: readonly string[];
  /** The contents that are stored but not served. */
  readonly disabled: readonly string[];
  /** The RDATA of each of `contents`; empty for LUA. */
  readonly rdatas: readonly Uint8Array[];
  /** The steering rule of a LUA record that is served. */
  readonly dynamic?: DynamicRecord;
}

/** The change that a request makes to one RRset. A field that is null stays as it is. */
export interface Edit {
  readonly owner: Uint8Array;
  readonly type: number;
  readonly records: Records | null;
  readonly comments: readonly Comment[] | null;
  /** The request deletes the RRset before it writes `records` and `comments`. */
  readonly isDeleted: boolean;
}

export const DELETION: Omit<Edit, "owner" | "type"> = {
  records: { ttl: 0, contents: [], disabled: [], rdatas: [] },
  comments: [],
  isDeleted: true,
};

/**
 * Returns one edit for each RRset. With `isNew` they form a whole new zone, and need no
 * `changetype`. The generator yields after each record, so that other work can run.
 */
export function* readEdits(
  rrsets: readonly unknown[],
  apex: Uint8Array,
  isNew: boolean,
): Generator<void, readonly Edit[]> {
  const edits = new Map<string, Edit>();
  const seen = new Set<string>();
  let dynamicCount = 0;

  for (const [index, value] of rrsets.entries()) {
    yield;
    const path = `rrsets.${index}`;
    const rrset = objectAt(value, path);
    const isDeletion = !isNew && isDelete(rrset["changetype"], `${path}.changetype`);
    const owner = nameAt(rrset["name"], `${path}.name`);
    const type = typeAt(rrset["type"], `${path}.type`);

    const key = `${nameToText(owner)} ${type}`;
    // An RRset may appear twice only as one deletion and one replacement.
    if (seen.has(`${key} ${isDeletion}`)) {
      const advice = type === LUA ? "; a name can have only one dynamic record" : "";
      throw new Refusal(`${path}: ${nameToText(owner)} ${rrset["type"]} is given twice${advice}`);
    }
    seen.add(`${key} ${isDeletion}`);

    if (!isSubdomain(owner, apex)) {
      if (isDeletion) continue;
      throw new Refusal(`${path}.name: ${nameToText(owner)} is not in ${nameToText(apex)}`);
    }
    if (isDeletion) {
      edits.set(key, { ...DELETION, owner, type });
      continue;
    }

    const records = yield* readRecords(rrset, type, path);
    if (records?.dynamic !== undefined && ++dynamicCount > DYNAMICS_MAX) {
      throw new Refusal(
        `rrsets: have more than ${DYNAMICS_MAX} dynamic records: send them in parts`,
      );
    }

    const comments = readComments(rrset["comments"], `${path}.comments`);
    if (records === null && comments === null && !isNew) {
      throw new Refusal(`${path}: has neither records nor comments`);
    }

    edits.set(key, mergeEdit(edits.get(key), owner, type, records, comments));
  }
  return [...edits.values()];
}

/** `earlierEdit` is the deletion of the same RRset, if the request has one before this entry. */
function mergeEdit(
  earlierEdit: Edit | undefined,
  owner: Uint8Array,
  type: number,
  records: Records | null,
  comments: Edit["comments"],
): Edit {
  return {
    owner,
    type,
    records: records ?? earlierEdit?.records ?? null,
    // Comments that the request gives win. Without them, deleting the last record also deletes the
    // comments.
    comments: comments ?? (isEmpty(records) ? [] : (earlierEdit?.comments ?? null)),
    isDeleted: earlierEdit !== undefined,
  };
}

const isEmpty = (records: Records | null): boolean =>
  records?.contents.length === 0 && records.disabled.length === 0;

function isDelete(value: unknown, path: string): boolean {
  const word = textAt(value, path).toUpperCase();
  if (word === "DELETE" || word === "REPLACE") return word === "DELETE";
  throw new Refusal(`${path}: must be REPLACE or DELETE`);
}

/** Returns the number of a type, including LUA, or -1 if the text is not a type. */
export function typeOf(text: string): number {
  return text.toUpperCase() === "LUA" ? LUA : typeNumber(text);
}

function typeAt(value: unknown, path: string): number {
  const text = textAt(value, path);
  const type = typeOf(text);
  if (type <= 0 || isMetaType(type))
    throw new Refusal(`${path}: ${quoted(text)} is not an RR type`);
  return type;
}

function* readRecords(rrset: Fields, type: number, path: string): Generator<void, Records | null> {
  const list = listAt(rrset["records"], `${path}.records`);
  if (list === null) return null;

  const ttl = countAt(rrset["ttl"], `${path}.ttl`, TTL_MAX);
  if (list.length > 1 && SINGLE_TYPES.has(type)) {
    throw new Refusal(`${path}.records: a name can have only one ${rrset["type"]} record`);
  }

  const contents: string[] = [];
  const disabled: string[] = [];
  const rdatas: Uint8Array[] = [];
  const seen = new Set<string>();
  let size = 0;
  for (const [index, value] of list.entries()) {
    const recordPath = `${path}.records.${index}`;
    const { content, isDisabled } = readRecordFields(objectAt(value, recordPath), recordPath);
    if (type === LUA) return readDynamicRecord(ttl, content, isDisabled, recordPath);

    const rdata = readContent(type, content);
    if (typeof rdata === "string")
      throw new Refusal(`${recordPath}.content: ${quoted(content)}: ${rdata}`);
    const key = rdataKey(type, rdata);
    if (seen.has(key))
      throw new Refusal(`${recordPath}.content: ${quoted(content)} is given twice`);
    size += RECORD_HEAD_SIZE + rdata.length;
    if (size > MESSAGE_SIZE_MAX) throw new Refusal(`${path}.records: do not fit into a message`);

    seen.add(key);
    (isDisabled ? disabled : contents).push(content);
    if (!isDisabled) rdatas.push(rdata);
    yield;
  }
  return { ttl, contents, disabled, rdatas };
}

/** Reads the only record of a LUA RRset. */
function readDynamicRecord(
  ttl: number,
  content: string,
  isDisabled: boolean,
  path: string,
): Records {
  const dynamic = parseDynamicRecord(content);
  if (typeof dynamic === "string") throw new Refusal(`${path}.content: ${dynamic}`);
  if (isDisabled) return { ttl, contents: [], disabled: [content], rdatas: [] };
  return { ttl, contents: [content], disabled: [], rdatas: [], dynamic };
}

/** Returns a key that is equal for equal records. */
export const rdataKey = (type: number, rdata: Uint8Array): string =>
  Buffer.from(canonicalRdata(type, rdata)).toString("latin1");

function readRecordFields(record: Fields, path: string) {
  if ("priority" in record) throw new Refusal(`${path}.priority: belongs into the content`);
  const isDisabled = flagAt(record["disabled"], `${path}.disabled`) ?? false;
  return { content: textAt(record["content"], `${path}.content`), isDisabled };
}

function readComments(value: unknown, path: string): readonly Comment[] | null {
  const comments = listAt(value, path)?.map((entry, index): Comment => {
    const commentPath = `${path}.${index}`;
    const { account, content, modified_at: time } = objectAt(entry, commentPath);
    return {
      account: textAt(account, `${commentPath}.account`),
      content: textAt(content, `${commentPath}.content`),
      modified_at: countAt(
        time ?? Math.floor(Date.now() / 1000),
        `${commentPath}.modified_at`,
        2 ** 32 - 1,
      ),
    };
  });
  if (comments !== undefined && JSON.stringify(comments).length > COMMENTS_SIZE_MAX) {
    throw new Refusal(`${path}: have more than ${COMMENTS_SIZE_MAX} characters`);
  }
  return comments ?? null;
}
