// SPDX-License-Identifier: Apache-2.0
/**
 * Converts what formats 3 to 6 remembered for rollbacks into the past of src/state/merge. They had no positions of
 * azimuth.yaml, so a change that the file in force had is marked as seen by the first file that gets recorded.
 */

import { sameValue } from "../base/common/same-value.ts";
import { ZONES_SCOPE } from "../reconciler/desired/stored-zone-rows.ts";
import type { Change } from "../state/merge/changes.ts";
import { STEERING_PAST_SCOPE, ZONES_PAST_SCOPE } from "../state/merge/configuration.ts";
import { encodePast, FILES_KEY, putPast } from "../state/merge/past.ts";
import { FIRST_EXPORT_MARK, FIRST_MARK, type KnownFile } from "../state/merge/positions.ts";
import { encodeAfter } from "../state/merge/records/rrset-values.ts";
import { describeRow } from "../state/merge/steering/values.ts";
import { STEERING_SCOPE } from "../state/store/steering-rows.ts";
import { type Put, putText } from "../state/store/transaction.ts";
import { decodeRRset } from "../state/store/zone-rows.ts";
import { isChange, type Override, resourceKeyFromText } from "../steering/resource/overlay/keys.ts";

/** The version of a change that no known export has. The first export that has it lowers it. */
const UNDATED = Number.MAX_SAFE_INTEGER;

/** Exports were numbered from 1. A change with 0 had come into the files by hand. */
const seenSince = (exportNumber = 0) => ({
  version: UNDATED,
  seenBy: [exportNumber > 0 ? FIRST_EXPORT_MARK : FIRST_MARK],
});

const toPastText = (changes: readonly Change[]): string | null =>
  changes.length === 0 ? null : encodePast(changes, UNDATED);

type OldRRsetChange = [
  serial: number | null,
  row: string,
  flags?: { isAhead?: boolean },
  version?: number,
];
type OldFile = [digest: string, version: number, ...lacks: number[]];

/** Returns the rows that replace one of a zone's scope; null if it stays. `text` is null for a deletion. */
export function convertRecordsRow(scope: string, key: string, text: string | null): Put[] | null {
  if (key === "exports" || key.startsWith("ttl ")) return [];
  if (key === "files") return [putText(scope, FILES_KEY, text && convertFiles(JSON.parse(text)))];
  if (!key.startsWith("taken ")) return null;

  const rowKey = key.slice("taken ".length);
  const list: OldRRsetChange[] = JSON.parse(text ?? "[]");
  const changes = list.map(([serial, base64, flags, version = 1]): Change => {
    const row = decodeRRset({ key: rowKey, value: Buffer.from(base64, "base64") });
    const dated =
      serial === null || flags?.isAhead ? { version: UNDATED } : { version, seenBy: [version] };
    return {
      before: row.base === "" ? null : { base: row.base },
      after: encodeAfter(row),
      ...dated,
    };
  });
  return [putPast(scope, rowKey, toPastText(changes))];
}

/** A file had seen the changes up to its version, without those in `lacks`. Their versions serve as marks. */
function convertFiles(list: readonly OldFile[]): string {
  const files = list.map(([digest, version, ...lacks]): KnownFile => {
    const gaps = [...lacks.filter((one) => one <= version).sort((a, b) => a - b), version + 1];
    const marks = gaps.slice(1).map((next, i) => [gaps[i]! + 1, next - 1] as const);
    return { digest, upTo: gaps[0]! - 1, marks: marks.filter(([first, last]) => first <= last) };
  });
  return JSON.stringify({ files, mark: Math.max(0, ...list.map(([, version]) => version)) + 1 });
}

interface OldOverride extends Omit<Override, "base"> {
  /** Null if the row was kept only for `taken`. */
  readonly base: string | null;
  readonly other?: { readonly from: number } & Partial<Override["staged"]>;
  readonly taken?: readonly (Override & {
    readonly exportNumber: number;
    readonly isAhead?: boolean;
  })[];
  readonly revision?: number;
}

/** Returns the row, and its past if it has one; null if it stays. */
export function convertSteeringRow(key: string, old: OldOverride): Put[] | null {
  const { base, other, taken, revision, ...rest } = old;
  if (base !== null && [other, taken, revision].every((field) => field === undefined)) return null;

  const staged = other?.from ? { revision: other.from, value: rest.value, ...other } : undefined;
  const row: Override = {
    ...rest,
    base: base ?? "",
    ...(staged && {
      staged: {
        revision: staged.revision,
        value: staged.value,
        ...(staged.began && { began: staged.began }),
      },
    }),
  };
  const isServed = base !== null && isChange(row);
  const isKept = isServed || (base !== null && (row.note !== undefined || staged !== undefined));

  const changes = (taken ?? []).map((change) => ({
    ...describeRow(resourceKeyFromText(key), change),
    ...(change.isAhead && isServed ? { version: UNDATED } : seenSince(change.exportNumber)),
  }));
  const put = putText(STEERING_SCOPE, key, isKept ? JSON.stringify(row) : null);
  return changes.length === 0
    ? [put]
    : [put, putPast(STEERING_PAST_SCOPE, key, toPastText(changes))];
}

interface OldExported {
  readonly settings: object;
  readonly exportNumber: number;
  /** Absent in the present form. */
  readonly changes?: readonly {
    readonly field: string;
    readonly base: string;
    readonly takenBy?: number;
  }[];
}

export interface OldZoneRow {
  readonly settings: object | null;
  readonly exported?: OldExported;
  readonly removed?: OldExported;
  readonly adopted?: { readonly settings?: object };
  readonly deletedUntil?: number;
  readonly wasDeleted?: object;
}

/**
 * Returns the row and its past; null if no files have had the zone. The old fields stay until the row is next written,
 * since the previous release goes on with it if the upgrade fails.
 */
export function convertZoneRow(apex: string, old: OldZoneRow): Put[] | null {
  const { exported, removed, adopted, deletedUntil, wasDeleted } = old;
  const source = exported?.changes ? exported : removed;
  const settings = old.settings === null ? (source?.settings ?? adopted?.settings) : undefined;
  if (!settings && deletedUntil === undefined && !wasDeleted) return null;

  const fields = source?.changes ?? [];
  const toBases = (list: typeof fields) =>
    Object.fromEntries(list.map(({ field, base }) => [field, base]));
  const taken = fields.filter(({ takenBy }) => takenBy !== undefined);
  const seen = seenSince(source?.exportNumber);
  const changes = [
    ...(wasDeleted ? [{ before: {}, after: null, ...seenSince() }] : []),
    ...(settings ? [{ before: null, after: settings, ...seen }] : []),
    ...(settings && taken.length > 0 ? [{ before: toBases(taken), after: settings, ...seen }] : []),
  ];

  const bases = toBases(fields.filter((change) => !taken.includes(change)));
  const row = {
    ...old,
    ...(exported && { exported: { ...exported, bases } }),
    isDeleted: deletedUntil === undefined ? undefined : true,
    wasInFiles: true,
  };
  if (sameValue(row, old)) return null;
  return [
    putText(ZONES_SCOPE, apex, JSON.stringify(row)),
    putPast(ZONES_PAST_SCOPE, apex, toPastText(changes)),
  ];
}
