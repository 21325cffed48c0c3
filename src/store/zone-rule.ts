// SPDX-License-Identifier: Apache-2.0
/**
 * How the rows of a zone and its file agree: for each RRset the later change wins.
 *
 * A row was written after what its base stands for. So if the file says something else now, the file
 * is later. A row was also checked against its neighbours, so if it now stands beside a CNAME of the
 * file, or is a CNAME beside records of the file, the file is later too.
 */
import { Type, typeText } from "../dns/iana.ts";
import { equalName, nameToText } from "../dns/names.ts";
import { standsBesideCname } from "../zone/findings.ts";
import { rrsetEnd, rrsetValue, type ZoneIndex } from "../zone/owner-index.ts";
import type { RRset } from "../zone/records.ts";
import { serialNewer } from "../zone/serial.ts";
import type { ZoneValue } from "../zone/value.ts";
import { nextCount } from "./transaction.ts";
import { baseOf, type RRsetRow, type ZoneHead } from "./zone-rows.ts";

export interface ScannedFile {
  readonly value: ZoneValue;
  readonly index: ZoneIndex;
}

export interface Verdict {
  readonly row: RRsetRow;
  /** counts: the row is served. absorbed: the file says the same. overridden: the file wins. */
  readonly fate: "counts" | "absorbed" | "overridden";
}

/** What becomes of each row beside a changed file. Rows of one owner come next to each other. */
export function* judgeRows(file: ScannedFile, rows: Iterable<RRsetRow>): Generator<Verdict> {
  const isSigned = isSignedFile(file);
  let group: RRsetRow[] = [];
  for (const row of rows) {
    if (group.length > 0 && !equalName(group[0]!.owner, row.owner)) {
      yield* judgeOwner(file, group, isSigned);
      group = [];
    }
    group.push(row);
  }
  if (group.length > 0) yield* judgeOwner(file, group, isSigned);
}

function judgeOwner(file: ScannedFile, rows: readonly RRsetRow[], isSigned: boolean): Verdict[] {
  const inFile = rrsetsAt(file, rows[0]!.owner);
  const verdicts = rows.map((row): Verdict => {
    const now = baseOf(inFile.find(({ type }) => type === row.type) ?? null);
    if (now === baseOf(row)) return { row, fate: "absorbed" };
    return { row, fate: now === row.base && !isSigned ? "counts" : "overridden" };
  });
  const isReplaced = ({ type }: RRset): boolean =>
    verdicts.some(({ row, fate }) => fate === "counts" && row.type === type);
  const served = inFile.filter((one) => !isReplaced(one));
  return verdicts.map(({ row, fate }) => {
    const clashes = row.rdatas.length > 0 && served.some(({ type }) => excludes(type, row.type));
    return { row, fate: fate === "counts" && clashes ? "overridden" : fate };
  });
}

/** Whether one name cannot have both types (RFC 2181 §10.1). */
export function excludes(a: number, b: number): boolean {
  if (a === b) return false;
  return (a === Type.CNAME && !standsBesideCname(b)) || (b === Type.CNAME && !standsBesideCname(a));
}

/** Whether a policy answers in the place of this type. A row of it rests as long as that is so. */
export function isSteeredAway(steeredTypes: readonly number[], type: number): boolean {
  return steeredTypes.some((one) => one === type || excludes(one, type));
}

/** Any row, and any other serial, would break its signatures. */
export function isSignedFile(file: ScannedFile): boolean {
  return rrsetsAt(file, file.value.apex).some(({ type }) => type === Type.RRSIG);
}

export function rrsetsAt({ value, index }: ScannedFile, owner: Uint8Array): RRset[] {
  const at = index.find(owner, 0, owner.length);
  const found: RRset[] = [];
  if (at < 0) return found;
  for (let from = index.start[at]!; from < index.start[at + 1]!; ) {
    const to = rrsetEnd(value, index, at, from);
    found.push(rrsetValue(value, index, from, to));
    from = to;
  }
  return found;
}

/** The RRsets that were changed at run time and that this file overrides, as "name TYPE". */
export function overriddenBy(file: ScannedFile, rows: Iterable<RRsetRow>): string[] {
  const names: string[] = [];
  for (const one of judgeRows(file, rows)) if (isOverride(one)) names.push(rrsetText(one.row));
  return names;
}

/** A row that says what the file said before holds no change that could be lost. */
export function isOverride({ row, fate }: Verdict): boolean {
  return fate === "overridden" && baseOf(row) !== row.base;
}

export const rrsetText = ({ owner, type }: Pick<RRset, "owner" | "type">): string =>
  `${nameToText(owner)} ${typeText(type)}`;

/** The serial with which a file is served. */
export function serialOf(
  { file, serial: counter }: Pick<ZoneHead, "file" | "serial">,
  { digest, serial }: { readonly digest: string; readonly serial: number },
): number {
  if (file === null) return serial;
  const isSame = file.digest === digest || (file.flushed === digest && serial === counter);
  return isSame ? counter : laterSerial(serial, nextCount(counter));
}

/** `b` unless `a` is newer. */
export const laterSerial = (a: number, b: number): number => (serialNewer(a, b) ? a : b);
