// SPDX-License-Identifier: Apache-2.0
/**
 * Reads and checks the records that an API request supplies for a whole zone, when it creates or
 * imports one. They come as a list of RRsets, or as the text of a zone file, which may be converted
 * from a provider's export.
 */

import { type Fault, severityOf } from "../../base/common/faults.ts";
import { listText } from "../../base/common/list-text.ts";
import { NEW_RECORDS_MAX, ZONE_FILE } from "../../base/common/new-zone.ts";
import { type Volume } from "../../base/common/volume.ts";
import { estimateObjects } from "../../base/system/budget/estimates.ts";
import { requireRoom } from "../../base/system/budget/room.ts";
import { ALTERING_WARNINGS, type RecordNote, UNKNOWN } from "../../dns/formats/records.ts";
import { Type, typeText } from "../../dns/protocol/iana.ts";
import { isSubdomain, nameToText } from "../../dns/protocol/names.ts";
import { estimateDirectiveOutput } from "../../dns/zone/ahead.ts";
import { readSpelling } from "../../dns/zone/aliases.ts";
import { checkRecords } from "../../dns/zone/check-records.ts";
import { withNewlines } from "../../dns/zone/encoding.ts";
import { indexZone, iterateRRsets } from "../../dns/zone/owner-index.ts";
import { type RRset, recordLine } from "../../dns/zone/records.ts";
import { findSizeFault, scanZone } from "../../dns/zone/scan.ts";
import { refusesZone } from "../../dns/zone/strict.ts";
import { measureVolume } from "../../dns/zone/volume.ts";
import type { FieldError, ProblemCode } from "../../runtime/http/problem.ts";
import { limitWarnings } from "./changes/findings.ts";
import { makeZoneRefusal, type NewZone, type ZoneFailure } from "./resource.ts";

/**
 * A zone with these types is refused, because its signatures would not survive the first change.
 */
export const SIGNING_TYPES: ReadonlySet<number> = new Set([Type.RRSIG, Type.NSEC, Type.NSEC3]);
export const SIGNER_TYPES: ReadonlySet<number> = new Set([
  ...SIGNING_TYPES,
  Type.NSEC3PARAM,
  Type.DNSKEY,
  Type.CDS,
  Type.CDNSKEY,
  Type.ZONEMD,
]);
/** These faults are ignored, because the zone template supplies a missing SOA or NS. */
const FAULTS_FIXED_BY_TEMPLATE: ReadonlySet<string> = new Set(["ZONE_NO_SOA", "ZONE_NO_NS"]);
/** Only warnings in a file. A request is refused, because it would be stored without these data. */
const FAULTS_THAT_DROP: ReadonlySet<string> = new Set([
  "ZONE_OUTSIDE",
  "ZONE_RDATA_LEFT",
  "ZONE_TTL_RANGE",
]);
const SIGNATURE_FAULTS = /^ZONE_(DENIAL|NSEC3|RRSIG|UNSIGNED)/;
/** The faults of a line that begins like a record or a directive. */
const RECORD_FAULTS = /^ZONE_(RDATA|NO_TTL|CLASS|DIRECTIVE|INCLUDE|GENERATE)/;

export const INVALID = "The records of the zone are not valid";

/**
 * The records of a request: `sets`, or the `text` of a zone file. `converted` describes the upload
 * that `text` was made from.
 */
export type Given = Pick<
  NewZone,
  "sets" | "text" | "converted" | "dropSignatures" | "acceptDifferences" | "sizeMax"
>;

export interface GivenRecords {
  readonly sets: readonly RRset[];
  /** The warnings about the text of the zone file. A list of RRsets has none. */
  readonly warnings: readonly string[];
  /** The details of all findings about the text. A later check finds most of them again, without their lines. */
  readonly reported: ReadonlySet<string>;
  readonly notes: readonly RecordNote[];
}

/** Estimates the records and octets of a request, before its text is scanned. */
export function measureGivenRecords({ sets = [], text }: Given): Volume {
  if (text === undefined) return measureVolume(sets);

  const octets = Buffer.from(text);
  // Estimate what $GENERATE adds. The callback gives each $INCLUDE the size 0.
  const generated = estimateDirectiveOutput(octets, () => 0);
  const lineCount = text.match(/^[ \t]*[^\s;]/gm)?.length ?? 0;

  // The scan ends at the limit of records.
  const scannedShare = Math.min(1, NEW_RECORDS_MAX / generated.records);
  return {
    records: Math.min(NEW_RECORDS_MAX, lineCount + generated.records),
    octets: octets.length + scannedShare * generated.generatedOctets,
  };
}

/**
 * Refuses a text whose $GENERATE directives make more than `sizeMax`. It comes before the memory
 * budget, because more memory would not help.
 */
export function refuseOversized(apex: Uint8Array, request: Given): ZoneFailure | null {
  const { text = "", sizeMax = Infinity } = request;
  if (!/\$GENERATE/i.test(text)) return null;

  const octets = withNewlines(new TextEncoder().encode(text));
  const sizeFault = findSizeFault(octets, { apex, file: "", sizeMax });
  if (sizeFault === null) return null;

  const errors = describeFaults([sizeFault], request).map((detail) => ({ field: "text", detail }));
  return makeZoneRefusal("The zone cannot fit into the table", errors);
}

/**
 * Returns the RRsets of the request, or a refusal. With `strict`, warnings refuse the zone too. It
 * yields between its passes over the records, so that other work can run.
 */
export function* readGivenRecords(
  apex: Uint8Array,
  request: Given,
  strict: boolean,
): Generator<void, GivenRecords | ZoneFailure> {
  const { text, converted } = request;
  const refuse = (detail: string, code?: ProblemCode) =>
    makeZoneRefusal(INVALID, [{ field: fieldOf(request), detail, ...(code && { code }) }]);
  if (text !== undefined && request.sets?.length) return refuse("cannot be combined with records");
  if (text?.isWellFormed() === false) return refuse("is not valid Unicode");

  const dropsSignatures = request.dropSignatures === true;
  const scanned = text === undefined ? null : yield* scanAndCheckText(apex, text, request);
  const isForOtherZone =
    scanned?.sets.length === 0 && scanned.faults.some(({ key }) => key === "ZONE_OUTSIDE");
  if (isForOtherZone) return refuse(`is for another zone: it has no record of ${nameToText(apex)}`);

  // An upload without any record may not be a zone file at all. One message for that is preferred
  // to the faults of its lines.
  const formatRefusal =
    converted && scanned?.sets.length === 0 && refuseUnknownFormat(scanned.faults, request);
  const textRefusal = formatRefusal || refuseZoneFaults(scanned?.faults ?? [], request, strict);
  if (textRefusal !== null) return textRefusal;

  const { sets = [], dropped = [] } = Object.groupBy(
    (scanned?.sets ?? request.sets ?? []).filter(({ rdatas }) => rdatas.length > 0),
    ({ type }) => (dropsSignatures && SIGNER_TYPES.has(type) ? "dropped" : "sets"),
  );

  const recordCount = sets.reduce((sum, { rdatas }) => sum + rdatas.length, 0);
  if (recordCount > NEW_RECORDS_MAX)
    return refuse(`has more than ${NEW_RECORDS_MAX} records`, "too-many-records");

  const signingSet = sets.find(({ type }) => SIGNING_TYPES.has(type));
  if (signingSet !== undefined) {
    return refuse(
      `has ${typeText(signingSet.type)}: a zone that is signed elsewhere must come from a zone file in the configuration, or from primaries. To leave out its signatures, set dropSignatures (--drop-signatures of \`zone add\` and \`zone import\`)`,
      "has-signatures",
    );
  }

  const faults = scanned?.faults ?? [];
  const differenceRefusal = refuseDifferences(faults, request);
  if (differenceRefusal !== null) return differenceRefusal;

  const notes = dropped.map((set) => makeRecordNote("Signatures and keys are left out", set));
  const warnings = faultsToWarnings(faults, request);
  return { sets, warnings, reported: new Set(faults.map(({ detail }) => detail)), notes };
}

const NOT_EXACT =
  "The import changes answers. To accept that, set acceptDifferences (--accept-differences of `zone add` and `zone import`)";
/** The most records that are named for one kind of difference. */
const DIFFERING_MAX = 50;

/** Refuses a converted file whose answers differ from those of its provider, unless that is accepted. */
function refuseDifferences(faults: readonly Fault[], request: Given): ZoneFailure | null {
  const { converted, acceptDifferences } = request;
  if (converted === undefined || acceptDifferences) return null;

  const notes = converted.notes.filter(({ isHarmless }) => !isHarmless);
  const noted = Array.from(
    Map.groupBy(notes, ({ reason }) => reason),
    ([reason, group]) => {
      const records = [...new Set(group.flatMap(({ record }) => record ?? []))];
      return records.length === 0 ? reason : `${reason}: ${listText(records, DIFFERING_MAX)}`;
    },
  );
  // A plain zone file has no provider, and means what it would mean in the configuration.
  const isPlain = converted.format === ZONE_FILE;
  const altering = isPlain ? [] : faults.filter(({ key }) => ALTERING_WARNINGS.has(key));

  const errors = [...noted, ...describeFaults(altering, request)].map(
    (detail): FieldError => ({ field: "text", detail, code: "has-differences" }),
  );
  return errors.length === 0 ? null : makeZoneRefusal(NOT_EXACT, errors);
}

export function makeRecordNote(reason: string, { owner, type }: RRset): RecordNote {
  return { reason, record: `${nameToText(owner)} ${typeText(type)}` };
}

const fieldOf = ({ text }: Given): string => (text === undefined ? "records" : "text");

export function refuseZoneFaults(
  faults: readonly Fault[],
  request: Given,
  strict: boolean,
): ZoneFailure | null {
  const fatalFaults = faults.filter(
    (fault) => refusesZone(fault, strict) || FAULTS_THAT_DROP.has(fault.key),
  );
  const errors = describeFaults(fatalFaults, request).map((detail, i): FieldError => {
    const { key, place } = fatalFaults[i]!;
    return {
      field: fieldOf(request),
      detail,
      ...(key === "ZONE_TOO_LARGE" && { code: "too-many-records" }),
      ...(isLineOfFile(place.line, request) && { line: place.line }),
    };
  });
  return errors.length === 0 ? null : makeZoneRefusal(INVALID, errors);
}

export const faultsToWarnings = (faults: readonly Fault[], request: Given): readonly string[] =>
  limitWarnings([...new Set(describeFaults(faults, request))]);

/**
 * Whether the uploaded file has this line. False for a finding without a line, and for a line that
 * the conversion has generated.
 */
const isLineOfFile = (line: number, { converted }: Given): boolean =>
  line > 0 && line <= (converted?.ownLines ?? Infinity);

/**
 * Describes each fault with its line number. A generated line is quoted instead, because the user
 * cannot look it up.
 */
function describeFaults(faults: readonly Fault[], request: Given): string[] {
  const { converted } = request;
  const lines = faults.length > 0 && converted ? converted.text.split("\n") : [];
  return faults.map(({ place: { line }, detail }) => {
    if (line === 0) return detail;
    const where = isLineOfFile(line, request) ? `line ${line}` : lines[line - 1]!.slice(0, 200);
    return `${where}: ${detail}`;
  });
}

/**
 * Refuses a text in an unknown format with one message, instead of a finding for each line. It is
 * called for a text that has yielded no record of the zone.
 */
function refuseUnknownFormat(faults: readonly Fault[], request: Given): ZoneFailure | null {
  const errors = faults.filter((fault) => severityOf(fault) === "error");
  // If no faulty line even looks like a record, the format is unknown.
  const isUnknown = errors.length > 0 && !errors.some(({ key }) => RECORD_FAULTS.test(key));
  // With `ownLines` 0, a converter has generated the whole text, so the format was recognized.
  if (!isUnknown || request.converted!.ownLines === 0) return null;
  return makeZoneRefusal(`The file ${UNKNOWN} (${describeFaults(errors.slice(0, 1), request)[0]})`);
}

/**
 * Scans and checks the text before the template is added, because only here do its faults have line
 * numbers.
 */
function* scanAndCheckText(apex: Uint8Array, text: string, request: Given) {
  const { dropSignatures, sizeMax = Infinity } = request;
  // `measureGivenRecords` misses what the modifiers of $GENERATE add.
  const onGrowth = (scanned: Volume): void => requireRoom(estimateObjects(scanned));
  const options = { apex, file: "", recordsMax: NEW_RECORDS_MAX, sizeMax, onGrowth };
  const octets = withNewlines(new TextEncoder().encode(text));
  const { value, faults } = scanZone(octets, options);

  yield;
  const index = indexZone(value);
  yield;

  let lines: readonly string[] | undefined;
  // The check needs to know how an ALIAS was written, by mnemonic or by number. The callback
  // returns the source line of a record.
  const spelling = readSpelling((record) => {
    lines ??= new TextDecoder().decode(octets).split("\n");
    return lines[recordLine(value, record) - 1] ?? "";
  });
  const checkFaults = checkRecords(value, index, { spelling }).filter(
    ({ key }) =>
      !FAULTS_FIXED_BY_TEMPLATE.has(key) && !(dropSignatures && SIGNATURE_FAULTS.test(key)),
  );
  yield;

  const sets = [...iterateRRsets(value, index)].filter(({ owner }) => isSubdomain(owner, apex));
  return { sets, faults: [...faults, ...checkFaults] };
}
