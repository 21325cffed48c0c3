// SPDX-License-Identifier: Apache-2.0
/** Turns the changes of a request into rows. Whether the result is valid is not checked here. */
import { tagsIn } from "../../runtime/http/condition.ts";
import type { Merged } from "../../state/merge/steering/merge.ts";
import { settleRow } from "../../state/merge/steering/settle-row.ts";
import { isSame, mergeValues, rowValueIn } from "../../state/merge/steering/three-way.ts";
import { ID_PATTERN } from "../../steering/resource/decode/decode.ts";
import {
  isChange,
  keyOf,
  keyText,
  type Override,
  type Overrides,
  pathOfKey,
  type ResourceKey,
  resourceText,
  wholeOf,
} from "../../steering/resource/overlay/keys.ts";
import { lacksLoad } from "../../steering/resource/overlay/lists.ts";
import {
  baseOf,
  endpointsOf,
  putValue,
  type Sections,
  settingsOf,
  type Values,
  type View,
  valueIn,
  withValues,
  writtenName,
} from "../../steering/resource/overlay/view.ts";
import { decodeName } from "../../steering/resource/overlay/zone-names.ts";
import { pathText, valueAt } from "../../steering/resource/place.ts";
import { suggestionText } from "../../steering/resource/suggest.ts";
import { canonicalText, isMapping, mergePatch } from "../../steering/resource/written.ts";
import { keysIn, type Readable, tagOf } from "./read.ts";
import { type Refused, type ResourceChange, refused } from "./types.ts";

export interface EditInput extends Readable, Pick<Merged, "resting"> {
  /** Of the files, in a cluster. */
  readonly revision: number | undefined;
  /** The revision that is being rolled out. */
  readonly staged: {
    readonly revision: number;
    readonly files: View;
    /** As they count beside it. */
    readonly overrides: Overrides;
  } | null;
}

export interface Edit {
  /** By key; null deletes a row. */
  readonly rows: ReadonlyMap<string, Override | null>;
  /** The copies that are still served. */
  readonly held: ReadonlyMap<string, unknown>;
}

interface Draft extends Values {
  sections: Sections;
  /** The steered names of this request. */
  readonly edited: Map<string, unknown>;
}

export function editResources(
  input: EditInput,
  changes: readonly ResourceChange[],
): Edit | Refused {
  const { view } = input;
  const edited = new Map<string, unknown>();
  const draft: Draft = {
    state: view.state,
    edited,
    sections: view.sections,
    names: { get: (text) => (edited.has(text) ? edited : view.names).get(text) },
  };
  const asked = new Map<string, ResourceChange>();
  const isEndpoint = ({ kind }: ResourceKey): number => Number(kind === "endpoints");
  // An endpoint may belong to a pool that the same request creates.
  for (const change of changes.toSorted((a, b) => isEndpoint(a) - isEndpoint(b))) {
    const refusal = refuseKey(change, asked) ?? refuseCondition(change, valueIn(view, change));
    const next = refusal ?? nextValue(input, draft, change);
    if ("refusal" in next) return next;
    put(draft, change, next.value);
    asked.set(keyText(change), change);
  }
  const rows = new Map<string, Override | null>();
  const held = new Map(input.held);
  for (const text of new Set(changes.map((change) => keyText(wholeOf(change))))) {
    const key = keyOf(text);
    const own = key.kind === "pools" ? poolValues(input, draft, key, asked) : null;
    for (const [one, value] of own ?? [[key, completed(input, draft, key)] as const]) {
      const change = asked.get(keyText(one));
      const isReset = (change ?? asked.get(text))?.reset === true;
      const isKept = !isReset && value !== undefined;
      rows.set(keyText(one), isKept ? overrideOf(input, one, value, change) : null);
    }
    if (own !== null) forgetDeletion(input, key, rows);
    held.delete(text);
  }
  return { rows, held };
}

const rowIn = ({ rows, resting }: EditInput, key: ResourceKey): Override | undefined =>
  rows.get(keyText(key)) ?? resting.get(keyText(key));

/** The API changes a pool that it had deleted and the files have added again. No rollback may repeat the deletion. */
function forgetDeletion(
  input: EditInput,
  pool: ResourceKey,
  rows: Map<string, Override | null>,
): void {
  const forget = (key: ResourceKey): boolean => {
    const row = rows.has(keyText(key)) ? rows.get(keyText(key)) : rowIn(input, key);
    const last = row?.taken?.at(-1);
    if (!row || row.value === null || isChange(row) || last?.value !== null || last.isAhead)
      return false;
    rows.set(keyText(key), { ...row, taken: row.taken!.slice(0, -1) });
    return true;
  };
  if (forget(pool)) for (const key of keysIn(input, "endpoints", pool.id)) forget(key);
}

function fieldRefusal(status: 400 | 404, key: ResourceKey, detail: string, ...below: string[]) {
  const field = pathText([...pathOfKey(key), ...below]);
  return refused(status, detail, [{ field, detail }]);
}

function refuseKey(change: ResourceChange, asked: ReadonlyMap<string, unknown>): Refused | null {
  const { kind, id } = change;
  if (kind !== "names" && !ID_PATTERN.test(id)) {
    const detail = `${JSON.stringify(id)} is not an id: use letters, digits, dot, hyphen and underscore.`;
    return fieldRefusal(400, change, detail);
  }
  if (!asked.has(keyText(change))) return null;
  return fieldRefusal(400, change, `The ${resourceText(change)} appears twice in the request.`);
}

function refuseCondition(change: ResourceChange, value: unknown): Refused | null {
  const { ifMatch, ifNoneMatch } = change;
  const what = `The ${resourceText(change)}`;
  const tags = ifMatch === undefined || ifMatch.trim() === "*" ? [tagOf(value)] : tagsIn(ifMatch);
  if (tags === null) {
    const detail = 'If-Match must be an ETag, such as "7", or *.';
    return refused(400, detail, [{ field: "If-Match", detail }]);
  }
  if (ifNoneMatch !== undefined && value !== null) return refused(412, `${what} exists already.`);
  if (ifMatch === undefined) return null;
  if (value === null) return refused(412, `${what} does not exist.`);
  if (tags.includes(tagOf(value))) return null;
  return refused(412, `${what} has changed since you read it: its ETag is ${tagOf(value)} now.`);
}

/** Ids that are compared with a mistyped one. */
const SUGGESTED_MAX = 5000;

export function missing(merged: Readable, key: ResourceKey): Refused {
  const known = keysIn(merged, key.kind, key.parent).filter((one) => one.id !== key.id);
  const meant = suggestionText(key.id, new Set(known.take(SUGGESTED_MAX).map(({ id }) => id)));
  return fieldRefusal(
    404,
    key,
    `There is no ${resourceText(key)}${meant || (key.id.endsWith(".") ? "" : ".")}`,
  );
}

function nextValue(
  input: EditInput,
  draft: Draft,
  change: ResourceChange,
): { readonly value: unknown } | Refused {
  const { kind, set, reset, ifExists = false } = change;
  const now = valueIn(draft, change);
  const value = set === undefined ? (change.value ?? null) : mergePatch(now, set);
  const isStored = [input.rows, input.suspended].some((rows) => rows.has(keyText(change)));
  const isKnown = now !== null || input.suspended.has(keyText(change)) || (reset && isStored);
  if (set !== undefined ? now === null : value === null && !isKnown && !ifExists) {
    return missing(input, change);
  }
  if (reset) return { value: valueIn(input.files, change) };
  if (value === null) return { value };
  if (valueIn(draft, wholeOf(change)) === null && kind === "endpoints") {
    return missing(input, wholeOf(change));
  }
  if (kind === "names") {
    if (set === undefined || !Array.isArray(now)) return { value };
    return fieldRefusal(
      400,
      change,
      `${change.id} has a list of policies, so single fields cannot be changed: replace the whole list.`,
    );
  }
  return refuseShape(input.view, change, value) ?? { value };
}

/** What has to be right before a value is taken apart into rows. */
function refuseShape(view: View, key: ResourceKey, value: unknown): Refused | null {
  if (!isMapping(value))
    return fieldRefusal(400, key, `The ${resourceText(key)} must be a mapping.`);
  if (key.kind !== "pools") return null;
  const { endpoints = {}, load } = value;
  if (!isMapping(endpoints)) {
    return fieldRefusal(400, key, "The endpoints must be a mapping.", "endpoints");
  }
  for (const [id, endpoint] of Object.entries(endpoints)) {
    const own = { kind: "endpoints", parent: key.id, id } as const;
    const refusal = refuseKey(own, new Map()) ?? refuseShape(view, own, endpoint);
    if (refusal !== null) return refusal;
  }
  if (!lacksLoad(view, value)) return null;
  return fieldRefusal(
    400,
    key,
    `There is no load ${JSON.stringify(load)} in the section \`loads\` of the configuration.`,
    "load",
  );
}

function put(draft: Draft, key: ResourceKey, value: unknown): void {
  const { kind, parent, id } = key;
  if (kind === "names") draft.edited.set(keyText(key), value);
  else if (kind !== "endpoints") draft.sections = withValues(draft.sections, [{ kind, id, value }]);
  else {
    const pool = draft.sections.pools.get(parent);
    if (!isMapping(pool)) return;
    const endpoints = endpointsOf(pool);
    putValue(endpoints, id, value);
    put(draft, wholeOf(key), { ...pool, endpoints: Object.fromEntries(endpoints) });
  }
}

/** A name in the form in which those of the files are read, and a policy with its map. */
function completed({ files }: EditInput, draft: Draft, key: ResourceKey): unknown {
  const value = valueIn(draft, key);
  if (key.kind === "names" && value !== null) return writtenName(decodeName(key, value)) ?? value;
  if (key.kind !== "policies" || !isMapping(value) || "map" in value) return value;
  const written = valueIn(files, key);
  if (written !== null && valueAt(written, ["map"]) === undefined) return value;
  // It must not depend on the number of maps that come later.
  const [sole] = [files, draft].flatMap(({ sections: { maps } }) =>
    maps.size === 1 ? [...maps.keys()] : [],
  );
  return sole === undefined ? value : { map: sole, ...value };
}

/** The settings and endpoints of a pool that need another row; undefined for those that need none. */
function poolValues(
  input: EditInput,
  draft: Draft,
  key: ResourceKey,
  asked: ReadonlyMap<string, ResourceChange>,
): (readonly [ResourceKey, unknown])[] {
  const [before, pool] = [valueIn(input.view, key), valueIn(draft, key)];
  const staged = pool === null && input.staged ? valueIn(input.staged.files, key) : null;
  const ids = new Set([
    ...keysIn(input, "endpoints", key.id).map(({ id }) => id),
    ...[pool, valueIn(input.files, key), staged].flatMap((one) => [...endpointsOf(one).keys()]),
  ]);
  const endpoints = [...ids].map((id) => ({ kind: "endpoints", parent: key.id, id }) as const);
  if (pool === null) {
    // If an export takes the deletion up and the pool is added again, older files must not bring these back.
    const isWritten = (one: ResourceKey): boolean =>
      valueIn(input.files, one) !== null ||
      endpointsOf(staged).has(one.id) ||
      rowIn(input, one)?.taken !== undefined;
    const rows = endpoints.map((one) => [one, isWritten(one) ? null : undefined] as const);
    return [[key, null], ...rows];
  }
  const isWhole = before === null || input.held.has(keyText(key)) || asked.get(keyText(key))?.reset;
  const rows = [
    { key, old: settingsOf(before), value: settingsOf(pool) },
    ...endpoints.map((one) => {
      return { key: one, old: valueIn(input.view, one), value: valueIn(draft, one) };
    }),
  ];
  return rows
    .filter(({ key: one, old, value }) => {
      const isOther = old !== value && canonicalText(old) !== canonicalText(value);
      return isWhole || isOther || asked.has(keyText(one));
    })
    .map((row) => [row.key, row.value]);
}

/** Null if the files say the same, and nothing else is to be kept. */
function overrideOf(
  input: EditInput,
  key: ResourceKey,
  value: unknown,
  change: ResourceChange | undefined,
): Override | null {
  const { files, revision } = input;
  const old = rowIn(input, key);
  const note = change?.note;
  const other = stagedPart(input, key, { old, value, set: change?.set });
  const row: Override = {
    value,
    base: baseOf(files, key, value),
    ...(note !== undefined && { note }),
    ...(revision && { revision }),
    ...(old?.taken && { taken: old.taken }),
  };
  if (other !== undefined) return { ...row, other };
  if (!isChange(row) && !row.taken && (note === undefined || value === null)) return null;
  return old?.base === row.base && isSame(old.value, value) && old.note === note ? old : row;
}

/** The same change on top of the revision that is being rolled out. It is made later, and so wins conflicts. */
function stagedPart(
  { files, view, staged }: EditInput,
  key: ResourceKey,
  {
    old,
    value,
    set,
  }: { readonly old: Override | undefined; readonly value: unknown; readonly set: unknown },
): Override["other"] {
  if (staged === null) return undefined;
  const base = baseOf(staged.files, key, value);
  // An export that says the same as the files in force may have been edited to take a change back.
  const mayUndo =
    old !== undefined &&
    value !== null &&
    staged.files.state.exportNumber !== files.state.exportNumber;
  if (base === baseOf(files, key, value) && !mayUndo) return undefined;
  const stored = staged.overrides.rows.get(keyText(key));
  const row = stored && settleRow({ ...staged, key, fits: true }, stored).row;
  const theirs = row === undefined ? rowValueIn(staged.files, key) : row.value;
  const now = rowValueIn(view, key);
  const began =
    (old?.other?.from === staged.revision && old.other.began) || ([now, theirs] as const);
  const span = { from: staged.revision, until: staged.revision + 1, began };
  // An undo takes the change back in both versions.
  if (set === undefined && isSame(value, began[0]) && !isSame(value, now))
    return { ...span, base: baseOf(staged.files, key, began[1]), value: began[1] };
  const merged = mergeValues(now, value, theirs).value;
  // A field that is named counts also if it is set to what the revision in force has.
  const patch = key.kind === "pools" ? settingsOf(set) : set;
  const isPatched = set !== undefined && key.kind !== "names" && merged !== null;
  const next = value === null ? null : isPatched ? mergePatch(merged, patch) : (merged ?? value);
  return { ...span, base, value: next };
}
