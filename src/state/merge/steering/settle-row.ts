// SPDX-License-Identifier: Apache-2.0
/**
 * Settles one override, which is the store's row for a steering resource that the API has changed:
 * brings it up to date with the configuration files. If they have changed its resource, the row is
 * merged with them (rebase.ts) and written again.
 *
 * The fields of a row:
 *   value   what the API has set; null if it has deleted the resource
 *   base    the text of the resource in the files at that time, or "" if they lacked it. Null: the
 *           row has "ended". It changes nothing any more, and is kept only for `other`
 *   taken   earlier changes, which are remembered so that they can be served again after a rollback
 *   other   a second base and value, for the revisions `from` up to, but not including, `until`.
 *           The servers of a cluster load a revision at different times, so with `from` 0 it is the
 *           former row, for servers that lag. With any other `from` the row was written while that
 *           revision was being rolled out, and `other` is the row for that revision
 *
 * Files have "seen" a change if their author knew it. That is usually so if their `exportNumber`,
 * which counts the runs of `azimuth export`, is at least that of the change. The flags in `taken`:
 *   isAhead    the files in force have not seen the change, so it is served on top of them
 *   isOpen     no export contains the change yet. Its `exportNumber` is that of the files in force
 *   isUndone   files have seen the change, and have taken it back
 *
 * A field that loses a conflict is gone from the row, and no rollback brings it back. But if the API
 * has created a resource and the files add it too, the whole creation is remembered in `taken`. A
 * rollback then restores all fields.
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

/**
 * Settles one row. The first case that applies decides. An empty outcome means that the row does
 * not apply, and needs no write. A single server has no revision, and counts as having the latest.
 */
export function settleRow(context: RowContext, row: Override): Outcome {
  const { files, key, fits, revision = Number.POSITIVE_INFINITY } = context;
  const { base, other } = row;

  // Whether `other` is meant for this revision, and the files have its base.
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
  // Nothing is to be done, unless the row changes the files in a way that does not fit.
  if (isUpToDate && (fits || !isChange(row))) return { row };
  if (isForLaterRevision) return { isEarly: true };

  // The row has ended. It is deleted with the revision after the one that ended it, when no server
  // needs `other` any more.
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
  // The files lacked the pool (base ""), no export has had it, and its row was written during that
  // rollout.
  return pool?.base === "" && !pool.taken && pool.other?.from === from;
}

/** Merges a row with files that have changed its resource. A row that does not fit gets their value. */
function mergeWithFiles(context: RowContext, row: Override, base: string): Rebased {
  const { files, key, fits } = context;
  const rebased = rebaseSteeringRow(files, key, { ...row, base });
  // The API has deleted the resource (`wanted` is null), and the files have changed it.
  const wouldLoseDeletion = rebased.conflicts.length > 0 && rebased.wanted === null;
  if (fits && wouldLoseDeletion && staysDeleted(context, row))
    return { value: null, wanted: null, conflicts: [], taken: markUnseenAhead(files, row) };

  const fileValue = rowValueIn(files, key);
  if (fits || isSame(rebased.value, fileValue)) return rebased;
  // An empty path means a conflict about the whole resource.
  return { ...rebased, value: fileValue, conflicts: [[]] };
}

/**
 * Whether the flags of the remembered changes are right for these files. An open change must have
 * their export number. Any other change must be ahead if, and only if, they have not seen it.
 */
export function hasCurrentFlags({ state }: View, { taken = [] }: Override): boolean {
  const { exportNumber = 0 } = state;
  return taken.every((change) =>
    change.isOpen
      ? change.exportNumber === exportNumber
      : isSeenIn(change, state) === !change.isAhead,
  );
}

/**
 * Returns the remembered changes, with those that these files have not seen marked as ahead. Their
 * order and their other flags stay as stored. So, unlike rebase.ts,
 * this does not assert that the flags are consistent.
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
 * Gives an ended row the `taken` that it lacks. `other` still has the old base, so the change can be merged again
 * here. That is done only in the revision that ended the row, and not if that is a rollback. If the
 * merge finds nothing to remember, the row stays ended.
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
  // The versions of the pool that the row knows: the one that was deleted, and those in `taken`.
  const knownPools = [parseBase(row.base!), ...listVersions(row)];
  // The row of a pool normally leaves out the endpoints, which have their own rows. Only the base
  // of a deletion lists them.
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

const listVersions = (row: Override | undefined): unknown[] =>
  (row?.taken ?? []).flatMap(({ base, value }) => [parseBase(base), value]);

/**
 * Turns the result of a merge into the new row and its write. A row with nothing left to serve or
 * remember is deleted, or in a cluster marked as ended.
 */
function buildOutcome(context: RowContext, before: Override, rebased: Rebased): Outcome {
  const { files, key, revision } = context;
  const { value, wanted, conflicts } = rebased;

  // Only a cluster has rollbacks. So a single server forgets undone changes. A cluster notes in
  // each change if this revision is a "crossing": a rollback past the change, or the return from
  // one.
  const taken =
    revision === undefined
      ? rebased.taken.filter(({ isUndone }) => !isUndone)
      : rebased.taken.map((change) => withCrossing(change, files.state));
  // In a cluster, the row as it was, which becomes `other` for servers that still have an earlier
  // revision. False on a single server.
  const former = revision !== undefined && { base: before.base!, from: 0, until: revision };
  // A client's note belongs to the value that it has set, and is dropped if the merge changes that.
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
