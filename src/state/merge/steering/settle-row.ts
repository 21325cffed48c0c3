// SPDX-License-Identifier: Apache-2.0
/**
 * Settles one override, which is the store's row for a steering resource that the API has changed:
 * brings it up to date with the configuration files. If they have changed its resource, the row is
 * merged with them (rebase.ts) and written again. A field that it has lost in a conflict is then
 * gone from the row, and no rollback brings it back. The exception is a resource that the API has
 * created: the files count as containing that change, so a rollback restores all of it.
 *
 * The servers of a cluster load a revision at different times. So there the row keeps its former base and value in
 * `other`, for servers that still have an older revision.
 */
import { isRollback } from "../../../steering/resource/changes.ts";
import {
  isChange,
  keyText,
  type Override,
  type ResourceKey,
  resourceText,
  type TakenChange,
} from "../../../steering/resource/overlay/keys.ts";
import {
  computeOverrideBase,
  findValueInView,
  omitPoolEndpoints,
  readWrittenEndpoints,
  type View,
} from "../../../steering/resource/overlay/view.ts";
import { canonicalText } from "../../../steering/resource/written.ts";
import { type Rebased, rebaseAfterRollout, rebaseSteeringRow } from "./rebase.ts";
import { isSeenIn, withCrossing } from "./seen.ts";
import { isSame, parseBase, rowValueIn } from "./three-way.ts";

interface RowContext {
  readonly files: View;
  readonly key: ResourceKey;
  /** The revision of the files, in a cluster. */
  readonly revision: number | undefined;
  /**
   * False if the row is not valid together with these files. The files then win, whatever their
   * value.
   */
  readonly fits: boolean;
  /** All rows, to look up a pool or its endpoints. */
  readonly rows?: ReadonlyMap<string, Override>;
}

interface Outcome {
  /** The row as it applies on top of these files. */
  readonly row?: Override;
  /** To be written to the store; null deletes the row. */
  readonly update?: Override | null;
  /** The message about a lost conflict. */
  readonly line?: string;
  /** The row was made for a later revision, and does not count yet. */
  readonly isEarly?: boolean;
  /** The row mixes fields of the API and of the files, and the mix has not been validated. */
  readonly isMixed?: boolean;
}

/** A message shows this many characters of a value. */
const SHOWN_MAX = 200;

export const poolKeyText = ({ parent }: ResourceKey): string =>
  keyText({ kind: "pools", parent: "", id: parent });

/** Settles one row. An empty outcome means that the row does not apply, and needs no write. */
export function settleRow(context: RowContext, row: Override): Outcome {
  const { files, key, fits, revision = Number.POSITIVE_INFINITY } = context;
  const { base, other } = row;

  // `other` holds the row's base and value for the revisions from `from` up to, but not including,
  // `until`.
  const otherValue = other?.value === undefined ? row.value : other.value;
  const matchesOther =
    fits &&
    other !== undefined &&
    revision >= other.from &&
    revision < other.until &&
    other.base === computeOverrideBase(files, key, otherValue);
  // The row is settled for a later revision already, and this server still has an older one.
  if (matchesOther && other.from === 0)
    return { row: { ...row, base: other.base, value: otherValue } };

  const isForLaterRevision = (row.revision ?? 0) > revision;
  // The files still have the row's base, and its remembered changes are marked correctly for them.
  const isUpToDate =
    base === computeOverrideBase(files, key, row.value) &&
    (isForLaterRevision || hasCurrentFlags(files, row));
  if (isUpToDate && (fits || !isChange(row))) return { row };
  if (isForLaterRevision) return { isEarly: true };

  // The row has ended, and is kept only until no server needs `other` any more.
  if (base === null)
    return revision > (other?.until ?? 0) ? { update: null } : rememberEnded(context, row);

  // The row was written during the rollout of these files, and `other` already has its value for
  // them.
  if (matchesOther) {
    const staged = { value: otherValue, hasNewPool: isInNewPool(context, other.from) };
    return buildOutcome(context, row, rebaseAfterRollout(files, key, { ...row, base }, staged));
  }

  return buildOutcome(context, row, mergeWithFiles(context, row, base));
}

/** Whether the row is an endpoint of a pool that the API created during the rollout of revision `from`. */
function isInNewPool({ key, rows }: RowContext, from: number): boolean {
  const pool = key.kind === "endpoints" ? rows?.get(poolKeyText(key)) : undefined;
  return pool?.base === "" && !pool.taken && pool.other?.from === from;
}

/** Merges a row with files that have changed its resource. A row that does not fit gets their value. */
function mergeWithFiles(context: RowContext, row: Override, base: string): Rebased {
  const { files, key, fits } = context;
  const rebased = rebaseSteeringRow(files, key, { ...row, base });
  const losesDeletion = rebased.conflicts.length > 0 && rebased.wanted === null;
  if (fits && losesDeletion && staysDeleted(context, row))
    return { value: null, wanted: null, conflicts: [], taken: markUnseenAhead(files, row) };

  const fileValue = rowValueIn(files, key);
  if (fits || isSame(rebased.value, fileValue)) return rebased;
  // An empty path means a conflict about the whole resource.
  return { ...rebased, value: fileValue, conflicts: [[]] };
}

/** Whether exactly those changes are marked as ahead that these files have not seen. */
export function hasCurrentFlags({ state }: View, { taken = [] }: Override): boolean {
  const { exportNumber = 0 } = state;
  return taken.every((change) =>
    change.isOpen
      ? change.exportNumber === exportNumber
      : isSeenIn(change, state) === !change.isAhead,
  );
}

/**
 * Marks the changes that these files have not seen as ahead. It keeps the order and the other flags
 * from the store, so the flags of the result cannot be asserted.
 */
function markUnseenAhead({ state }: View, { taken = [] }: Override): TakenChange[] {
  const { exportNumber = 0 } = state;
  return taken.map(({ isAhead: _, ...change }) =>
    isSeenIn(change, state)
      ? change
      : { ...change, ...(change.isOpen && { exportNumber }), isAhead: true },
  );
}

/**
 * Recovers the remembered change of an ended row. Version 0.3.0 ends a row once files contain its
 * change, but `other` still shows that change until the next revision.
 */
function rememberEnded(context: RowContext, { value, other }: Override): Outcome {
  const { files, key, revision } = context;
  if (other === undefined || other.until !== revision || isRollback(files.state)) return {};

  const before = { value, base: other.base };
  const { taken } = rebaseSteeringRow(files, key, before);
  if (taken.length === 0) return {};

  const fileValue = rowValueIn(files, key);
  return buildOutcome(context, before, { value: fileValue, wanted: value, conflicts: [], taken });
}

/**
 * Whether a deleted pool differs in these files only by earlier changes of the API itself, which is no conflict.
 * Example: the API adds an endpoint, an export takes it up, and the API deletes the pool. The files of a rollback lack
 * that endpoint, and so differ from the base of the deletion. The pool stays deleted.
 */
function staysDeleted({ files, key, rows }: RowContext, row: Override): boolean {
  if (key.kind !== "pools") return false;

  const poolInFiles = findValueInView(files, key);
  const endpointsInFiles = readWrittenEndpoints(poolInFiles);
  const knownPools = [parseBase(row.base!), ...listVersions(row)];
  // Only the base of a deletion has endpoints.
  const knownEndpoints = knownPools.map(readWrittenEndpoints).filter(({ size }) => size > 0);
  const isKnownEndpoint = (id: string): boolean => {
    const endpointRow = rows?.get(keyText({ kind: "endpoints", parent: key.id, id }));
    const versions = [
      ...knownEndpoints.map((endpoints) => endpoints.get(id) ?? null),
      ...listVersions(endpointRow),
    ];
    return versions.some((version) => isSame(version, endpointsInFiles.get(id) ?? null));
  };

  // The settings of the pool, and each endpoint or its absence, must equal some version that the
  // rows remember.
  return (
    knownPools.some((pool) => isSame(omitPoolEndpoints(pool), omitPoolEndpoints(poolInFiles))) &&
    [endpointsInFiles, ...knownEndpoints].every((byId) => byId.keys().every(isKnownEndpoint))
  );
}

/** Lists the values before and after each remembered change. */
const listVersions = (row: Override | undefined): unknown[] =>
  (row?.taken ?? []).flatMap(({ base, value }) => [parseBase(base), value]);

/**
 * Turns the result of a merge into the new row and its write. A row with nothing left to serve or
 * remember is deleted, or in a cluster marked as ended.
 */
function buildOutcome(context: RowContext, before: Override, rebased: Rebased): Outcome {
  const { files, key, revision } = context;
  const { value, wanted, conflicts } = rebased;

  // Undone changes and crossings are needed only for rollbacks, which only a cluster has.
  const taken =
    revision === undefined
      ? rebased.taken.filter(({ isUndone }) => !isUndone)
      : rebased.taken.map((change) => withCrossing(change, files.state));
  // In a cluster, the row as it was, for servers that still have an earlier revision.
  const former = revision !== undefined && { base: before.base!, from: 0, until: revision };
  const note = value !== null && isSame(value, before.value) ? before.note : undefined;
  const row: Override = {
    value,
    base: computeOverrideBase(files, key, value),
    ...(taken.length > 0 && { taken }),
    ...(note !== undefined && { note }),
    ...(former && { revision, other: { ...former, value: before.value } }),
  };
  const report = conflicts.length > 0 && { line: describeConflict(key, rebased) };

  const isNeeded = isChange(row) || taken.length > 0 || note !== undefined;
  if (isNeeded)
    return { ...report, row, update: row, isMixed: isChange(row) && !isSame(value, wanted) };
  return { ...report, update: former ? { value: before.value, base: null, other: former } : null };
}

function describeConflict(key: ResourceKey, { value, wanted, conflicts }: Rebased): string {
  const text = canonicalText(wanted);
  const shown = text.length > SHOWN_MAX ? `${text.slice(0, SHOWN_MAX)}…` : text;
  const change = wanted === null ? "deleted by API" : `set by API to ${shown}`;

  const fields = conflicts
    .map((path) => path.join("."))
    .sort()
    .join(", ");
  const wholeText = `is ${value === null ? "removed" : "replaced"} by the files`;
  return `${resourceText(key)}, ${change}, ${fields === "" ? wholeText : `gets ${fields} from the files`}`;
}
