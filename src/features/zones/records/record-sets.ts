// SPDX-License-Identifier: Apache-2.0
/** RRsets as clients of the API write them: their shape, and their conversion to octets. */
import * as z from "zod";
import { deferStrictObject } from "../../../base/common/deferred-object.ts";
import {
  hasOriginSign,
  isAscii,
  notAscii,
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

interface ReadSets {
  readonly sets: readonly RRset[];
  readonly warnings: readonly FieldError[];
}

/**
 * `given` have valid names and types, and `apex` is in lower case. `fieldOf` names a part of one of
 * them as the request has it. With `isLenient`, likely mistakes are warnings and no errors.
 */
export async function readSets(
  given: readonly RecordSet[],
  apex: Uint8Array,
  fieldOf: (index: number, field: string) => string,
  isLenient = false,
): Promise<ReadSets | { readonly errors: readonly FieldError[] }> {
  const errors: FieldError[] = [];
  const warnings: FieldError[] = [];
  const sets = new Map<string, RRset>();
  const into =
    (list: FieldError[]): Report =>
    (index, field, detail) => {
      list.push({ field: fieldOf(index, field), detail });
    };
  const reading = fillSets(given, apex, sets, into(errors), into(isLenient ? warnings : errors));
  await inSlices(reading, () => {
    if (errors.length > ERRORS_MAX) reading.return(undefined);
  });
  return errors.length > 0 ? { errors } : { sets: [...sets.values()], warnings };
}

type Report = (index: number, field: string, detail: string) => void;

/** Fills `sets`, by name and type. It yields after each record, so that other work goes on. */
function* fillSets(
  changes: readonly RecordSet[],
  apex: Uint8Array,
  sets: Map<string, RRset>,
  report: Report,
  doubt: Report,
): Generator<void> {
  for (const [index, { name, type: typeWord, ttl, data }] of changes.entries()) {
    const owner = lowerName(nameFromText(name)!);
    const type = typeNumber(typeWord);
    const key = rrsetKey({ owner, type });
    // A deletion may be followed by the new set.
    const before = sets.get(key)?.rdatas ?? [];
    if (!isSubdomain(owner, apex)) report(index, "name", `is not in the zone ${nameToText(apex)}`);
    // What is there under such a name can still be deleted.
    else if (data.length > 0 && !isAscii(name)) doubt(index, "name", notAscii(name));
    else if (data.length > 0 && hasOriginSign(name, owner)) doubt(index, "name", ORIGIN_SIGN);
    if (before.length > 0) {
      const detail = `is given twice with the type ${typeText(type)}: put all its data into one change`;
      (data.length === 0 ? report : doubt)(index, "name", detail);
    }
    const rdatas = [...before];
    for (const [i, text] of data.entries()) {
      const read = readRecordData(type, text);
      if ("error" in read) report(index, `data.${i}`, read.error);
      else rdatas.push(read.rdata);
      if ("doubt" in read) doubt(index, `data.${i}`, read.doubt!);
      yield;
    }
    if (SINGLE_TYPES.has(type) && rdatas.some((one) => !equalRdata(type, one, rdatas[0]!))) {
      report(index, "data", `must have one entry: a name has only one ${typeText(type)}`);
    }
    const size = rdatas.reduce((sum, { length }) => sum + RECORD_HEAD_SIZE + length, 0);
    if (size > MESSAGE_SIZE_MAX) report(index, "data", "does not fit into a DNS message");
    sets.set(key, { owner, type, ttl, rdatas });
    yield;
  }
}

export const SINGLE_TYPES: ReadonlySet<number> = new Set([Type.CNAME, Type.DNAME, Type.SOA]);
