// SPDX-License-Identifier: Apache-2.0
/** The records that a request brings for a whole zone, as RRsets or as the text of a zone file. */

import { type Fault, severityOf } from "../../base/common/faults.ts";
import { NEW_RECORDS_MAX } from "../../base/common/new-zone.ts";
import { type Volume } from "../../base/common/volume.ts";
import { estimateObjects } from "../../base/system/budget/estimates.ts";
import { requireRoom } from "../../base/system/budget/room.ts";
import { type RecordNote, UNKNOWN } from "../../dns/formats/records.ts";
import { Type, typeText } from "../../dns/protocol/iana.ts";
import { isSubdomain, nameToText } from "../../dns/protocol/names.ts";
import { lookAhead } from "../../dns/zone/ahead.ts";
import { readSpelling } from "../../dns/zone/aliases.ts";
import { checkRecords } from "../../dns/zone/check-records.ts";
import { withNewlines } from "../../dns/zone/encoding.ts";
import { indexZone, rrsetsOf } from "../../dns/zone/owner-index.ts";
import { type RRset, recordLine } from "../../dns/zone/records.ts";
import { scanZone } from "../../dns/zone/scan.ts";
import { refusesZone } from "../../dns/zone/strict.ts";
import { measureVolume } from "../../dns/zone/volume.ts";
import type { FieldError, ProblemCode } from "../../runtime/http/problem.ts";
import { limitWarnings } from "./changes/findings.ts";
import { type NewZone, refused, type ZoneFailure } from "./resource.ts";

/** Their signatures would not survive the first change. */
const SIGNING_TYPES: ReadonlySet<number> = new Set([Type.RRSIG, Type.NSEC, Type.NSEC3]);
export const SIGNER_TYPES: ReadonlySet<number> = new Set([
  ...SIGNING_TYPES,
  Type.NSEC3PARAM,
  Type.DNSKEY,
  Type.CDS,
  Type.CDNSKEY,
  Type.ZONEMD,
]);
const FROM_TEMPLATE: ReadonlySet<string> = new Set(["ZONE_NO_SOA", "ZONE_NO_NS"]);
const OF_SIGNATURES = /^ZONE_(DENIAL|NSEC3|RRSIG|UNSIGNED)/;
/** Faults of a line that has begun like a record. */
const OF_A_RECORD = /^ZONE_(RDATA|NO_TTL|CLASS|DIRECTIVE|INCLUDE|GENERATE)/;

export const INVALID = "The records of the zone are not valid";

export type Given = Pick<NewZone, "sets" | "text" | "converted" | "dropSignatures">;

export interface GivenRecords {
  readonly sets: readonly RRset[];
  /** About the text, if they came as one. */
  readonly warnings: readonly string[];
  /** The details of all findings about the text. A later check finds most of them again, without their lines. */
  readonly reported: ReadonlySet<string>;
  readonly notes: readonly RecordNote[];
}

/** About how much a request brings, before its text is scanned. */
export function measureGiven({ sets = [], text }: Given): Volume {
  if (text === undefined) return measureVolume(sets);

  const octets = Buffer.from(text);
  const generated = lookAhead(octets, () => 0);
  const lineCount = text.match(/^[ \t]*[^\s;]/gm)?.length ?? 0;

  // The scan ends at the limit of records.
  const scannedShare = Math.min(1, NEW_RECORDS_MAX / generated.records);
  return {
    records: Math.min(NEW_RECORDS_MAX, lineCount + generated.records),
    octets: octets.length + scannedShare * generated.generatedOctets,
  };
}

/** Yields between its passes over the records. */
export function* givenRecords(
  apex: Uint8Array,
  request: Given,
  strict: boolean,
): Generator<void, GivenRecords | ZoneFailure> {
  const { text, converted } = request;
  const refuse = (detail: string, code?: ProblemCode) =>
    refused(INVALID, [{ field: fieldOf(request), detail, ...(code && { code }) }]);
  if (text !== undefined && request.sets?.length) return refuse("cannot be combined with records");
  const isUnsigned = request.dropSignatures === true;
  const read = text === undefined ? null : yield* readText(apex, text, isUnsigned);
  const unknown = converted && read?.sets.length === 0 && refuseUnknown(read.faults, request);
  const unread = unknown || refusalOf(read?.faults ?? [], request, strict);
  if (unread !== null) return unread;
  const { sets = [], dropped = [] } = Object.groupBy(
    (read?.sets ?? request.sets ?? []).filter(({ rdatas }) => rdatas.length > 0),
    ({ type }) => (isUnsigned && SIGNER_TYPES.has(type) ? "dropped" : "sets"),
  );
  const count = sets.reduce((sum, { rdatas }) => sum + rdatas.length, 0);
  if (count > NEW_RECORDS_MAX)
    return refuse(`has more than ${NEW_RECORDS_MAX} records`, "too-many-records");
  const signing = sets.find(({ type }) => SIGNING_TYPES.has(type));
  if (signing !== undefined) {
    return refuse(
      `has ${typeText(signing.type)}: a zone that is signed elsewhere must come from a zone file in the configuration, or from primaries. To leave out its signatures, set dropSignatures (--drop-signatures of \`zone add\` and \`zone import\`)`,
      "has-signatures",
    );
  }
  const notes = dropped.map((set) => noteOn("Signatures and keys are left out", set));
  const isForeign =
    read?.sets.length === 0 && read.faults.some(({ key }) => key === "ZONE_OUTSIDE");
  const foreign = `The file is for another zone: it has no record of ${nameToText(apex)}`;
  const faults = read?.faults ?? [];
  const warnings = [...(isForeign ? [foreign] : []), ...warningsOf(faults, request)];
  return { sets, warnings, reported: new Set(faults.map(({ detail }) => detail)), notes };
}

export function noteOn(reason: string, { owner, type }: RRset): RecordNote {
  return { reason, record: `${nameToText(owner)} ${typeText(type)}` };
}

const fieldOf = ({ text }: Given): string => (text === undefined ? "records" : "text");

export function refusalOf(
  faults: readonly Fault[],
  request: Given,
  strict: boolean,
): ZoneFailure | null {
  const wrong = faults.filter((one) => refusesZone(one, strict));
  const errors = textsOf(wrong, request).map((detail, i): FieldError => {
    const { key, place } = wrong[i]!;
    return {
      field: fieldOf(request),
      detail,
      ...(key === "ZONE_TOO_LARGE" && { code: "too-many-records" }),
      ...(isLineOfFile(place.line, request) && { line: place.line }),
    };
  });
  return errors.length === 0 ? null : refused(INVALID, errors);
}

export const warningsOf = (faults: readonly Fault[], request: Given): readonly string[] =>
  limitWarnings([...new Set(textsOf(faults, request))]);

/** False for a finding without a line, and for a line that the conversion has made. */
const isLineOfFile = (line: number, { converted }: Given): boolean =>
  line > 0 && line <= (converted?.ownLines ?? Infinity);

/** A line that the conversion has made is quoted, since nobody knows its number. */
function textsOf(faults: readonly Fault[], request: Given): string[] {
  const { converted } = request;
  const lines = faults.length > 0 && converted ? converted.text.split("\n") : [];
  return faults.map(({ place: { line }, detail }) => {
    if (line === 0) return detail;
    const where = isLineOfFile(line, request) ? `line ${line}` : lines[line - 1]!.slice(0, 200);
    return `${where}: ${detail}`;
  });
}

/** For a text without any record of the zone, which would otherwise give a finding for each line. */
function refuseUnknown(faults: readonly Fault[], request: Given): ZoneFailure | null {
  const errors = faults.filter((one) => severityOf(one) === "error");
  const isUnknown = errors.length > 0 && !errors.some(({ key }) => OF_A_RECORD.test(key));
  if (!isUnknown || request.converted!.ownLines === 0) return null;
  return refused(`The file ${UNKNOWN} (${textsOf(errors.slice(0, 1), request)[0]})`);
}

/** Checked as it is, because only here its faults have lines. */
function* readText(apex: Uint8Array, text: string, isUnsigned: boolean) {
  // `measureGiven` misses what the modifiers of $GENERATE add.
  const onGrowth = (scanned: Volume): void => requireRoom(estimateObjects(scanned));
  const options = { apex, file: "", recordsMax: NEW_RECORDS_MAX, onGrowth };
  const octets = withNewlines(new TextEncoder().encode(text));
  const { value, faults } = scanZone(octets, options);
  yield;
  const index = indexZone(value);
  yield;
  let lines: readonly string[] | undefined;
  const spelling = readSpelling((record) => {
    lines ??= new TextDecoder().decode(octets).split("\n");
    return lines[recordLine(value, record) - 1] ?? "";
  });
  const found = checkRecords(value, index, { spelling }).filter(
    ({ key }) => !FROM_TEMPLATE.has(key) && !(isUnsigned && OF_SIGNATURES.test(key)),
  );
  yield;
  const sets = [...rrsetsOf(value, index)].filter(({ owner }) => isSubdomain(owner, apex));
  return { sets, faults: [...faults, ...found] };
}
