// SPDX-License-Identifier: Apache-2.0
/**
 * Brings the overrides up to date with the files. One whose resource the files have changed is merged with
 * them (three-way.ts) and written again, so what it has lost in a conflict does not come back with a rollback.
 *
 * The servers of a cluster load a revision at different times. So there the row keeps what it was, for
 * servers that still have an older one.
 */

import { entriesOf, lookUp, overlaps, type Page } from "../../base/packed-map.ts";
import { isRollback, zoneAt } from "../../resource/changes.ts";
import {
  isChange,
  keyOf,
  keyText,
  type Override,
  type ResourceKey,
  resourceText,
} from "../../resource/overlay/keys.ts";
import { RowMap } from "../../resource/overlay/row-map.ts";
import {
  baseOf,
  endpointsOf,
  settingsOf,
  type View,
  valueIn,
  writtenName,
} from "../../resource/overlay/view.ts";
import { packedNames } from "../../resource/steered-names.ts";
import type { SteeredNames } from "../../resource/types.ts";
import { canonicalText } from "../../resource/written.ts";
import { isInExport, withCrossing } from "./seen.ts";
import { afterRollout, isSame, parseBase, type Rebased, rebase, rowValueIn } from "./three-way.ts";

export interface Settled {
  /** The rows that count. */
  readonly rows: RowMap<Override>;
  /** Rows that change nothing, and are kept for a rollback. Those of existing names stay in `rows`, whose pages are shared. */
  readonly resting: ReadonlyMap<string, Override>;
  /** Rows with fields of both sides, which nobody has checked together. */
  readonly mixed: ReadonlySet<string>;
  /** Rows that have lost a conflict. */
  readonly conflicting: ReadonlySet<string>;
  /** What is to be written to the store; null deletes a row. */
  readonly updates: ReadonlyMap<string, Override | null>;
  /** One line for each change by API that the files replace by something else. */
  readonly overridden: readonly string[];
  /** Rows that were made for a later revision, and do not count yet. */
  readonly early: readonly string[];
}

/** `revision`: that of the files in a cluster. `unfit`: mixed rows that were found invalid, and give way. */
export function settle(
  files: View,
  stored: ReadonlyMap<string, Override>,
  revision: number | undefined,
  unfit: ReadonlySet<string> = new Set(),
): Settled {
  const all = RowMap.from(stored);
  const counting = new Map<string, Override | undefined>();
  const resting = new Map<string, Override>();
  const updates = new Map<string, Override | null>();
  const lines = new Map<string, string>();
  const mixed = new Set<string>();
  const early: string[] = [];
  const hasPool = (key: ResourceKey): boolean =>
    key.kind !== "endpoints" ||
    files.sections.pools.has(key.parent) ||
    counting.get(poolOf(key)) !== undefined;
  const isEndpoint = ([text]: readonly [string, Override]): number =>
    Number(text.startsWith("endpoints "));
  for (const [text, before] of [...all.others, ...doubtfulNames(files, all)].sort(
    (a, b) => isEndpoint(a) - isEndpoint(b),
  )) {
    const key = keyOf(text);
    // The deletion of an endpoint with its pool says nothing of its own, and ends when that of the pool does.
    const pool =
      key.kind === "endpoints" && before.value === null ? all.get(poolOf(key)) : undefined;
    const wasGone = pool?.value === null && pool.base !== null;
    const isOver = wasGone && lines.has(poolOf(key));
    const isWithPool =
      isOver || (wasGone && !(counting.get(poolOf(key)) ?? resting.get(poolOf(key)))?.value);
    const { row, update, line, isEarly, isMixed } = settleRow(
      { files, key, revision, fits: hasPool(key) && !unfit.has(text) && !isOver, rows: all },
      before,
    );
    const rests =
      row !== undefined &&
      (isWithPool || (row.taken !== undefined && !isChange(row))) &&
      !(row.value !== null && (key.kind === "names" || row.note));
    counting.set(text, rests ? undefined : row);
    if (rests) resting.set(text, row);
    if (update !== undefined) updates.set(text, update);
    if (line !== undefined && !isWithPool) lines.set(text, line);
    if (isEarly) early.push(text);
    if (isMixed) mixed.add(text);
  }
  const [conflicting, overridden] = [new Set(lines.keys()), [...lines.values()].sort()];
  return { rows: all.with(counting), resting, mixed, conflicting, updates, overridden, early };
}

const poolOf = ({ parent }: ResourceKey): string =>
  keyText({ kind: "pools", parent: "", id: parent });

interface Setting {
  readonly files: View;
  readonly key: ResourceKey;
  readonly revision: number | undefined;
  /** False: the files win, whatever they say. */
  readonly fits: boolean;
  /** All rows, for those of a pool's endpoints. */
  readonly rows?: ReadonlyMap<string, Override>;
}

interface Outcome {
  /** As it counts beside these files. */
  readonly row?: Override;
  readonly update?: Override | null;
  readonly line?: string;
  readonly isEarly?: boolean;
  readonly isMixed?: boolean;
}

export function settleRow(setting: Setting, row: Override): Outcome {
  const { files, key, revision, fits } = setting;
  const { base, other } = row;
  const at = revision ?? Number.POSITIVE_INFINITY;
  const value = other?.value === undefined ? row.value : other.value;
  const isOther =
    fits &&
    other !== undefined &&
    at >= other.from &&
    at < other.until &&
    other.base === baseOf(files, key, value);
  if (isOther && other.from === 0) return { row: { ...row, base: other.base, value } };
  const isLater = (row.revision ?? 0) > at;
  const isAsBefore = base === baseOf(files, key, row.value) && (isLater || isSeenBy(files, row));
  if (isAsBefore && (fits || !isChange(row))) return { row };
  if (isLater) return { isEarly: true };
  if (base === null)
    return at > (other?.until ?? 0) ? { update: null } : rememberEnded(setting, row);
  if (isOther) {
    const pool = key.kind === "endpoints" ? setting.rows?.get(poolOf(key)) : undefined;
    const hasNewPool = pool?.base === "" && !pool.taken && pool.other?.from === other.from;
    return outcomeOf(
      setting,
      row,
      afterRollout(files, key, { ...row, base }, { value, hasNewPool }),
    );
  }
  const rebased = rebase(files, key, { ...row, base });
  const { exportNumber = 0 } = files.state;
  if (
    fits &&
    rebased.conflicts.length > 0 &&
    rebased.wanted === null &&
    staysDeleted(setting, row)
  ) {
    const taken = (row.taken ?? []).map(({ isAhead: _, ...one }) =>
      isInExport(one, files.state)
        ? one
        : { ...one, ...(one.isOpen && { exportNumber }), isAhead: true },
    );
    return outcomeOf(setting, row, { value: null, wanted: null, conflicts: [], taken });
  }
  const theirs = rowValueIn(files, key);
  if (fits || isSame(rebased.value, theirs)) return outcomeOf(setting, row, rebased);
  return outcomeOf(setting, row, { ...rebased, value: theirs, conflicts: [[]] });
}

/** Version 0.3.0 ends a row that files have taken up. Until the next revision the row still says what it was. */
function rememberEnded(setting: Setting, { value, other }: Override): Outcome {
  const { files, key, revision } = setting;
  if (other === undefined || other.until !== revision || isRollback(files.state)) return {};
  const before = { value, base: other.base };
  const { taken } = rebase(files, key, before);
  if (taken.length === 0) return {};
  return outcomeOf(setting, before, {
    value: rowValueIn(files, key),
    wanted: value,
    conflicts: [],
    taken,
  });
}

/** Whether a deleted pool differs in these files only by what the API itself has done to it before. */
function staysDeleted({ files, key, rows }: Setting, row: Override): boolean {
  if (key.kind !== "pools") return false;
  const now = valueIn(files, key);
  const versionsOf = (own?: Override): unknown[] =>
    (own?.taken ?? []).flatMap(({ base, value }) => [parseBase(base), value]);
  const pools = [parseBase(row.base!), ...versionsOf(row)];
  // The value of a pool's row has no endpoints.
  const wholes = pools.filter((one) => endpointsOf(one).size > 0).map(endpointsOf);
  const has = endpointsOf(now);
  const isOwn = (id: string): boolean => {
    const own = rows?.get(keyText({ kind: "endpoints", parent: key.id, id }));
    const known = [...wholes.map((one) => one.get(id) ?? null), ...versionsOf(own)];
    return known.some((one) => isSame(one, has.get(id) ?? null));
  };
  return (
    pools.some((one) => isSame(settingsOf(one), settingsOf(now))) &&
    [has, ...wholes].every((one) => one.keys().every(isOwn))
  );
}

/** Whether the files have seen just those changes that the row takes them to have. */
function isSeenBy({ state }: View, { taken = [] }: Override): boolean {
  const { exportNumber = 0 } = state;
  return taken.every((one) =>
    one.isOpen ? one.exportNumber === exportNumber : isInExport(one, state) === !one.isAhead,
  );
}

function outcomeOf({ files, key, revision }: Setting, before: Override, rebased: Rebased): Outcome {
  const { value, wanted, conflicts } = rebased;
  // Only a cluster has rollbacks.
  const taken =
    revision === undefined
      ? rebased.taken.filter(({ isUndone }) => !isUndone)
      : rebased.taken.map((one) => withCrossing(one, files.state));
  const former = revision !== undefined && { base: before.base!, from: 0, until: revision };
  const note = value !== null && isSame(value, before.value) ? before.note : undefined;
  const row: Override = {
    value,
    base: baseOf(files, key, value),
    ...(taken.length > 0 && { taken }),
    ...(note !== undefined && { note }),
    ...(former && { revision, other: { ...former, value: before.value } }),
  };
  const named = conflicts.length > 0 && { line: overriddenLine(key, rebased) };
  if (isChange(row) || taken.length > 0 || note !== undefined) {
    return { ...named, row, update: row, isMixed: isChange(row) && !isSame(value, wanted) };
  }
  return { ...named, update: former ? { value: before.value, base: null, other: former } : null };
}

/** For a page of names: those of the files that it was compared with, and found to fit. */
const fitting = new WeakMap<Page<Override>, WeakRef<SteeredNames>>();

/** The rows of names for which the files do not say what they said. */
function* doubtfulNames(files: View, { names }: RowMap<Override>): Generator<[string, Override]> {
  for (const [parent, pages] of names) {
    const steered = zoneAt(files.state, parent)?.steered ?? [];
    const packed = packedNames(steered);
    for (const page of pages) {
      const isPlain = (row: Override): boolean =>
        row.taken === undefined || (row.value !== null && isSeenBy(files, row));
      const isNew = page.values.every((row) => row.base === "" && isPlain(row));
      const isKnown = fitting.get(page)?.deref() === steered && page.values.every(isPlain);
      if ((isNew && steered.length === 0) || isKnown) continue;
      const others = isNew && !overlaps(packed, page) ? [] : entriesOf([page]);
      let fits = true;
      for (const [id, row] of others) {
        const said = canonicalText(writtenName(lookUp(packed, id) ?? []));
        if (row.base === said && isPlain(row)) continue;
        fits = false;
        yield [keyText({ kind: "names", parent, id }), row];
      }
      if (fits) fitting.set(page, new WeakRef(steered));
    }
  }
}

/** Characters of a value that a line shows. */
const SHOWN_MAX = 200;

function overriddenLine(key: ResourceKey, { value, wanted, conflicts }: Rebased): string {
  const text = canonicalText(wanted);
  const shown = text.length > SHOWN_MAX ? `${text.slice(0, SHOWN_MAX)}…` : text;
  const change = wanted === null ? "deleted by API" : `set by API to ${shown}`;
  const fields = conflicts
    .map((path) => path.join("."))
    .sort()
    .join(", ");
  const whole = `is ${value === null ? "removed" : "replaced"} by the files`;
  return `${resourceText(key)}, ${change}, ${fields === "" ? whole : `gets ${fields} from the files`}`;
}
