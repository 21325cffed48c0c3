// SPDX-License-Identifier: Apache-2.0
/**
 * The schemas of RRsets in API requests, and the conversion of their text to wire format, with an
 * error for each invalid field.
 */
import * as z from "zod";
import { deferStrictObject } from "../../../base/common/deferred-object.ts";
import {
  describeNonAsciiName,
  hasOriginSign,
  isAscii,
  ORIGIN_SIGN,
  readRecordData,
} from "../../../dns/formats/record-data.ts";
import { Type, typeNumber, typeText } from "../../../dns/protocol/iana.ts";
import { isSubdomain, lowerName, nameFromText, nameToText } from "../../../dns/protocol/names.ts";
import { equalRdata } from "../../../dns/protocol/rdata.ts";
import { type RRset, rrsetKey, TTL_MAX } from "../../../dns/zone/records.ts";
import type { FieldError } from "../../../runtime/http/problem.ts";
import { ERRORS_MAX } from "../../../runtime/http/route.ts";
import { inSlices } from "../../../runtime/http/work-queue.ts";
import type { RecordSet } from "../../../state/documents/documents.ts";

/** Octets before the data of a record whose name is compressed (RFC 1035 §4.1.3). */
const RECORD_HEAD_SIZE = 12;
const MESSAGE_SIZE_MAX = 65_535;

export const domainName = z
  .string()
  .refine((text) => nameFromText(text) !== null, "is not a domain name");
export const typeName = z.string().refine((text) => typeNumber(text) > 0, "is not an RR type");

export const namedShape = z.strictObject({
  name: domainName.describe("Absolute; the final dot may be left out."),
  type: typeName.describe("Mnemonic of an RR type, or TYPEnnn."),
});

export const dataShape = deferStrictObject(() => ({
  ttl: z.int().min(0).max(TTL_MAX).describe("Seconds."),
  data: z
    .array(z.string())
    .max(Math.floor(MESSAGE_SIZE_MAX / RECORD_HEAD_SIZE))
    .describe(
      "Data of each record, as in a zone file. Names are absolute, with or without final dot. TXT that does not begin with a quote is one text, in which only a backslash is special.",
    ),
}));

/**
 * Parses the RRsets of a request, whose names and types are already valid. `apex` is in lower case.
 * `nameField` returns the path of a field in the request, for messages.
 */
export async function parseRecordSets(
  requestSets: readonly RecordSet[],
  apex: Uint8Array,
  nameField: (index: number, field: string) => string,
): Promise<{ readonly sets: readonly RRset[] } | { readonly errors: readonly FieldError[] }> {
  const errors: FieldError[] = [];
  const sets = new Map<string, RRset>();
  const steps = fillSets(requestSets, apex, sets, (index, field, detail) => {
    errors.push({ field: nameField(index, field), detail });
  });
  // Stop parsing when there are more errors than a reply shows.
  await inSlices(steps, () => {
    if (errors.length > ERRORS_MAX) steps.return(undefined);
  });
  return errors.length > 0 ? { errors } : { sets: [...sets.values()] };
}

/** Reports a problem in `field` of the RRset at `index` of the request. */
type Report = (index: number, field: string, detail: string) => void;

/** Fills `sets`, by name and type. It yields after each record, so that other work goes on. */
function* fillSets(
  changes: readonly RecordSet[],
  apex: Uint8Array,
  sets: Map<string, RRset>,
  reportError: Report,
): Generator<void> {
  for (const [index, { name, type: typeWord, ttl, data }] of changes.entries()) {
    const owner = lowerName(nameFromText(name)!);
    const type = typeNumber(typeWord);
    const key = rrsetKey({ owner, type });

    // A name that cannot be added can still be deleted, since a file may have it.
    if (!isSubdomain(owner, apex)) {
      reportError(index, "name", `is not in the zone ${nameToText(apex)}`);
    } else if (data.length > 0) {
      checkNameText(index, name, owner, reportError);
    }
    // A deletion may be followed by the new set.
    if (sets.get(key)?.rdatas.length) {
      const detail = `is given twice with the type ${typeText(type)}: put all its data into one change`;
      reportError(index, "name", detail);
    }

    const rdatas: Uint8Array[] = [];
    for (const [i, text] of data.entries()) {
      const parsed = readRecordData(type, text);
      if ("error" in parsed) reportError(index, `data.${i}`, parsed.error);
      else rdatas.push(parsed.rdata);
      yield;
    }

    checkWholeSet(index, type, rdatas, reportError);
    sets.set(key, { owner, type, ttl, rdatas });
    yield;
  }
}

/** Reports a name that is valid, but probably not what the client means. */
function checkNameText(index: number, name: string, owner: Uint8Array, report: Report): void {
  if (!isAscii(name)) report(index, "name", describeNonAsciiName(name));
  else if (hasOriginSign(name, owner)) report(index, "name", ORIGIN_SIGN);
}

/** Reports a set that has too many records for its type, or for a message. */
function checkWholeSet(
  index: number,
  type: number,
  rdatas: readonly Uint8Array[],
  reportError: Report,
): void {
  if (SINGLE_TYPES.has(type) && rdatas.some((rdata) => !equalRdata(type, rdata, rdatas[0]!))) {
    reportError(index, "data", `must have one entry: a name has only one ${typeText(type)}`);
  }
  const size = rdatas.reduce((sum, { length }) => sum + RECORD_HEAD_SIZE + length, 0);
  if (size > MESSAGE_SIZE_MAX) reportError(index, "data", "does not fit into a DNS message");
}

/** The types of which a name can have only one record. */
export const SINGLE_TYPES: ReadonlySet<number> = new Set([Type.CNAME, Type.DNAME, Type.SOA]);
