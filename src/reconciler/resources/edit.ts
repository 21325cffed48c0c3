// SPDX-License-Identifier: Apache-2.0
/**
 * Turns the changes of an API request into rows for the store. A row (`Override`) holds the new value of one
 * resource, and its base: the value that the configuration files had at that time. A pool has one row for its
 * settings, and one for each endpoint.
 *
 * The changes are first applied to a draft of the served values, and the rows are derived from
 * that. prepare.ts checks whether the result is valid. An *export* writes the served configuration
 * as new files, which so *take up* the changes of the rows. A *rollout* serves a new revision of
 * the files, the *staged* one, beside the one in force.
 */
import { parseEntityTags } from "../../runtime/http/condition.ts";
import type { Merged } from "../../state/merge/steering/merge.ts";
import { settleRow } from "../../state/merge/steering/settle-row.ts";
import { isSame, mergeValues, rowValueIn } from "../../state/merge/steering/three-way.ts";
import { ID_PATTERN } from "../../steering/resource/decode/decode.ts";
import {
  isChange,
  keyText,
  type Override,
  type Overrides,
  pathOfKey,
  type ResourceKey,
  resourceKeyFromText,
  resourceText,
  toWholeResourceKey,
} from "../../steering/resource/overlay/keys.ts";
import { lacksLoad } from "../../steering/resource/overlay/lists.ts";
import {
  computeOverrideBase,
  findValueInView,
  omitPoolEndpoints,
  putValue,
  readWrittenEndpoints,
  type Sections,
  type Values,
  type View,
  withValues,
  writtenName,
} from "../../steering/resource/overlay/view.ts";
import { decodeName } from "../../steering/resource/overlay/zone-names.ts";
import { pathText, valueAt } from "../../steering/resource/place.ts";
import { suggestionText } from "../../steering/resource/suggest.ts";
import { canonicalText, isMapping, mergePatch } from "../../steering/resource/written.ts";
import { computeResourceEtag, listResourceKeys, type Readable } from "./read.ts";
import { type Refused, type ResourceChange, refused } from "./types.ts";

/**
 * The state that a request is applied to. `view` has the served values, and `files` those of the
 * configuration files alone. `rows` has the stored rows that apply, `resting` those that change
 * nothing at present, and `suspended` those that cannot be served.
 */
export interface EditInput extends Readable, Pick<Merged, "resting"> {
  /** The revision of the files, in a cluster. */
  readonly revision: number | undefined;
  /** The revision that is being rolled out. */
  readonly staged: {
    readonly revision: number;
    readonly files: View;
    /** The rows as they apply to that revision. */
    readonly overrides: Overrides;
  } | null;
}

export interface Edit {
  /** By key; null deletes a row. */
  readonly rows: ReadonlyMap<string, Override | null>;
  /**
   * The held resources that remain: copies that are served because a row needs a resource that the
   * files have removed or changed.
   */
  readonly held: ReadonlyMap<string, unknown>;
}

/** The served values, with the changes of the request applied so far. */
interface Draft extends Values {
  sections: Sections;
  /** The new values of the steered names that this request changes, by `keyText`. */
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
    /**
     * Names are not copied. A name is looked up among this request's edits, or else in the served
     * values.
     */
    names: { get: (text) => (edited.has(text) ? edited : view.names).get(text) },
  };

  const requested = new Map<string, ResourceChange>();
  const isEndpoint = ({ kind }: ResourceKey): number => Number(kind === "endpoints");
  // Endpoints come last, because one may belong to a pool that the same request creates.
  for (const change of changes.toSorted((a, b) => isEndpoint(a) - isEndpoint(b))) {
    const refusal =
      refuseKey(change, requested) ?? refuseCondition(change, findValueInView(view, change));
    const next = refusal ?? computeNextValue(input, draft, change);
    if ("refusal" in next) return next;
    putIntoDraft(draft, change, next.value);
    requested.set(keyText(change), change);
  }

  return deriveRows(input, draft, changes, requested);
}

/** Builds the rows of all changed resources from the finished draft. `requested` has the changes by key. */
function deriveRows(
  input: EditInput,
  draft: Draft,
  changes: readonly ResourceChange[],
  requested: ReadonlyMap<string, ResourceChange>,
): Edit {
  const rows = new Map<string, Override | null>();
  const held = new Map(input.held);
  // A changed endpoint is handled with its whole pool, so each resource is visited once.
  for (const resourceKeyText of new Set(
    changes.map((change) => keyText(toWholeResourceKey(change))),
  )) {
    const key = resourceKeyFromText(resourceKeyText);
    const poolValues = key.kind === "pools" ? listPoolValues(input, draft, key, requested) : null;
    const values = poolValues ?? [[key, normalizeValue(input, draft, key)] as const];

    for (const [rowKey, value] of values) {
      const change = requested.get(keyText(rowKey));
      // A reset returns to the value of the files, so it deletes the row. The reset of a pool
      // covers its endpoints. A value of null is a deletion, which needs a row.
      const isReset = (change ?? requested.get(resourceKeyText))?.reset === true;
      const needsRow = !isReset && value !== undefined;
      rows.set(keyText(rowKey), needsRow ? createOverride(input, rowKey, value, change) : null);
    }

    if (poolValues !== null) forgetDeletion(input, key, rows);
    // A resource that the request changes is no longer served from a held copy.
    held.delete(resourceKeyText);
  }
  return { rows, held };
}

const findStoredRow = ({ rows, resting }: EditInput, key: ResourceKey): Override | undefined =>
  rows.get(keyText(key)) ?? resting.get(keyText(key));

/**
 * Handles a change of a pool that the API once deleted and the files have added again. A row's
 * `taken` lists its earlier changes that exported files have taken up, so that a rollback of the
 * files can serve them again. The deletion is dropped from that list, so that no rollback repeats
 * it. The rows of the pool's endpoints are treated alike. The altered rows are put into `rows`.
 */
function forgetDeletion(
  input: EditInput,
  pool: ResourceKey,
  rows: Map<string, Override | null>,
): void {
  // Drops the deletion from one row, and returns whether it has. It does so if the row has a value
  // that equals the files, and the last change in `taken` is a deletion that the files in force
  // have seen (not `isAhead`).
  const dropDeletion = (key: ResourceKey): boolean => {
    const row = rows.has(keyText(key)) ? rows.get(keyText(key)) : findStoredRow(input, key);
    const lastTaken = row?.taken?.at(-1);
    if (
      !row ||
      row.value === null ||
      isChange(row) ||
      lastTaken?.value !== null ||
      lastTaken.isAhead
    )
      return false;

    rows.set(keyText(key), { ...row, taken: row.taken!.slice(0, -1) });
    return true;
  };

  if (dropDeletion(pool))
    for (const key of listResourceKeys(input, "endpoints", pool.id)) dropDeletion(key);
}

/**
 * Returns a refusal for the field of this resource. `below` continues the path inside the resource.
 */
function fieldRefusal(status: 400 | 404, key: ResourceKey, detail: string, ...below: string[]) {
  const field = pathText([...pathOfKey(key), ...below]);
  return refused(status, detail, [{ field, detail }]);
}

/** Refuses a malformed id, and a resource that is already in `requested`. */
function refuseKey(
  change: ResourceChange,
  requested: ReadonlyMap<string, unknown>,
): Refused | null {
  const { kind, id } = change;
  if (kind !== "names" && !ID_PATTERN.test(id)) {
    const detail = `${JSON.stringify(id)} is not an id: use letters, digits, dot, hyphen and underscore.`;
    return fieldRefusal(400, change, detail);
  }
  if (!requested.has(keyText(change))) return null;
  return fieldRefusal(400, change, `The ${resourceText(change)} appears twice in the request.`);
}

/** Checks If-Match and If-None-Match against the present value. */
function refuseCondition(change: ResourceChange, value: unknown): Refused | null {
  const { ifMatch, ifNoneMatch } = change;
  const subject = `The ${resourceText(change)}`;
  // The ETags that the caller accepts, or null if the header is malformed. Without the header, or
  // with `*`, the present one is accepted.
  const tags =
    ifMatch === undefined || ifMatch.trim() === "*"
      ? [computeResourceEtag(value)]
      : parseEntityTags(ifMatch);
  if (tags === null) {
    const detail = 'If-Match must be an ETag, such as "7", or *.';
    return refused(400, detail, [{ field: "If-Match", detail }]);
  }

  if (ifNoneMatch !== undefined && value !== null)
    return refused(412, `${subject} exists already.`);
  if (ifMatch === undefined) return null;
  if (value === null) return refused(412, `${subject} does not exist.`);
  if (tags.includes(computeResourceEtag(value))) return null;
  return refused(
    412,
    `${subject} has changed since you read it: its ETag is ${computeResourceEtag(value)} now.`,
  );
}

/** The most ids that are searched for a suggestion, if an id is mistyped. */
const SUGGESTED_MAX = 5000;

export function refuseMissingResource(merged: Readable, key: ResourceKey): Refused {
  const known = listResourceKeys(merged, key.kind, key.parent).filter(
    (other) => other.id !== key.id,
  );
  const suggestion = suggestionText(key.id, new Set(known.take(SUGGESTED_MAX).map(({ id }) => id)));
  return fieldRefusal(
    404,
    key,
    `There is no ${resourceText(key)}${suggestion || (key.id.endsWith(".") ? "" : ".")}`,
  );
}

/**
 * Returns the value of a resource after one change. A change has `set` (a merge patch), `reset`
 * (back to the files), or a whole `value`. Null deletes the resource.
 */
function computeNextValue(
  input: EditInput,
  draft: Draft,
  change: ResourceChange,
): { readonly value: unknown } | Refused {
  const { kind, set, reset, ifExists = false } = change;
  const current = findValueInView(draft, change);
  const value = set === undefined ? (change.value ?? null) : mergePatch(current, set);

  // When the resource counts as missing depends on the change. A patch needs a served value. A
  // deletion needs a served value or a suspended row, and for a reset any stored row will do. With
  // `ifExists`, a deletion or reset needs nothing. A whole value may always create the resource.
  const isStored = [input.rows, input.suspended].some((rows) => rows.has(keyText(change)));
  const isKnown = current !== null || input.suspended.has(keyText(change)) || (reset && isStored);
  const isMissing = set !== undefined ? current === null : value === null && !isKnown && !ifExists;
  if (isMissing) return refuseMissingResource(input, change);

  if (reset) return { value: findValueInView(input.files, change) };
  if (value === null) return { value };
  // An endpoint needs its pool.
  if (findValueInView(draft, toWholeResourceKey(change)) === null && kind === "endpoints") {
    return refuseMissingResource(input, toWholeResourceKey(change));
  }

  if (kind === "names") {
    if (set === undefined || !Array.isArray(current)) return { value };
    return fieldRefusal(
      400,
      change,
      `${change.id} has a list of policies, so single fields cannot be changed: replace the whole list.`,
    );
  }
  return refuseShape(input.view, change, value) ?? { value };
}

/** Checks the structure that a value needs before it can be split into rows. */
function refuseShape(view: View, key: ResourceKey, value: unknown): Refused | null {
  if (!isMapping(value))
    return fieldRefusal(400, key, `The ${resourceText(key)} must be a mapping.`);
  if (key.kind !== "pools") return null;

  const { endpoints = {}, load } = value;
  if (!isMapping(endpoints)) {
    return fieldRefusal(400, key, "The endpoints must be a mapping.", "endpoints");
  }
  for (const [id, endpoint] of Object.entries(endpoints)) {
    const endpointKey = { kind: "endpoints", parent: key.id, id } as const;
    const refusal = refuseKey(endpointKey, new Map()) ?? refuseShape(view, endpointKey, endpoint);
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

/**
 * Sets the value of a resource in the draft; null removes it. An endpoint is set by replacing its
 * pool.
 */
function putIntoDraft(draft: Draft, key: ResourceKey, value: unknown): void {
  const { kind, parent, id } = key;
  if (kind === "names") draft.edited.set(keyText(key), value);
  else if (kind !== "endpoints") draft.sections = withValues(draft.sections, [{ kind, id, value }]);
  else {
    const pool = draft.sections.pools.get(parent);
    if (!isMapping(pool)) return;
    const endpoints = readWrittenEndpoints(pool);
    putValue(endpoints, id, value);
    putIntoDraft(draft, toWholeResourceKey(key), {
      ...pool,
      endpoints: Object.fromEntries(endpoints),
    });
  }
}

/**
 * Returns the value to store: a steered name in the form that the files use, and a policy with its
 * map filled in.
 */
function normalizeValue({ files }: EditInput, draft: Draft, key: ResourceKey): unknown {
  const value = findValueInView(draft, key);
  if (key.kind === "names" && value !== null) return writtenName(decodeName(key, value)) ?? value;
  if (key.kind !== "policies" || !isMapping(value) || "map" in value) return value;

  // A policy that the files have without a map stays without one.
  const written = findValueInView(files, key);
  if (written !== null && valueAt(written, ["map"]) === undefined) return value;
  // If there is only one map, it is written into the policy, which must stay valid when more maps
  // are added.
  const [soleMap] = [files, draft].flatMap(({ sections: { maps } }) =>
    maps.size === 1 ? [...maps.keys()] : [],
  );
  return soleMap === undefined ? value : { map: soleMap, ...value };
}

/**
 * Returns the values of those settings and endpoints of a pool whose row changes. A value of null
 * is a deletion, and undefined means that no row is needed.
 */
function listPoolValues(
  input: EditInput,
  draft: Draft,
  key: ResourceKey,
  requested: ReadonlyMap<string, ResourceChange>,
): (readonly [ResourceKey, unknown])[] {
  const [before, pool] = [findValueInView(input.view, key), findValueInView(draft, key)];
  // If the pool is deleted, the endpoints that the staged revision gives it are deleted too.
  const stagedPool =
    pool === null && input.staged ? findValueInView(input.staged.files, key) : null;
  // The ids of all endpoints that the pool has in any version: served or stored, after the change,
  // in the files, or staged.
  const ids = new Set([
    ...listResourceKeys(input, "endpoints", key.id).map(({ id }) => id),
    ...[pool, findValueInView(input.files, key), stagedPool].flatMap((version) => [
      ...readWrittenEndpoints(version).keys(),
    ]),
  ]);
  const endpoints = [...ids].map((id) => ({ kind: "endpoints", parent: key.id, id }) as const);

  if (pool === null) {
    // An endpoint gets a deletion row if the files in force or the staged ones have it, or if an
    // export once took it up. Without that row, older files could bring it back after the pool is
    // added again. Other endpoints need no row.
    const wasEverInFiles = (endpoint: ResourceKey): boolean =>
      findValueInView(input.files, endpoint) !== null ||
      readWrittenEndpoints(stagedPool).has(endpoint.id) ||
      findStoredRow(input, endpoint)?.taken !== undefined;
    const rows = endpoints.map(
      (endpoint) => [endpoint, wasEverInFiles(endpoint) ? null : undefined] as const,
    );
    return [[key, null], ...rows];
  }

  // All rows are written if the pool is new, is served only as a held copy, or is reset.
  const rewritesAllRows =
    before === null || input.held.has(keyText(key)) || requested.get(keyText(key))?.reset;
  // The first entry is for the settings of the pool, without its endpoints.
  const rows = [
    { key, old: omitPoolEndpoints(before), value: omitPoolEndpoints(pool) },
    ...endpoints.map((endpoint) => {
      return {
        key: endpoint,
        old: findValueInView(input.view, endpoint),
        value: findValueInView(draft, endpoint),
      };
    }),
  ];
  return rows
    .filter(({ key: rowKey, old, value }) => {
      const isChanged = old !== value && canonicalText(old) !== canonicalText(value);
      return rewritesAllRows || isChanged || requested.has(keyText(rowKey));
    })
    .map((row) => [row.key, row.value]);
}

/**
 * Builds the row for a value. Returns null if the files have the same value and there is nothing
 * else to keep, and the old row if nothing changes.
 */
function createOverride(
  input: EditInput,
  key: ResourceKey,
  value: unknown,
  change: ResourceChange | undefined,
): Override | null {
  const { files, revision } = input;
  const old = findStoredRow(input, key);
  const note = change?.note;
  // Set only if the staged revision needs another base or value than the one in force.
  const other = applyToStagedRevision(input, key, { old, value, set: change?.set });

  const row: Override = {
    value,
    base: computeOverrideBase(files, key, value),
    ...(note !== undefined && { note }),
    ...(revision && { revision }),
    ...(old?.taken && { taken: old.taken }),
  };

  if (other !== undefined) return { ...row, other };
  // `isChange` is false if the value equals the base. Such a row is needed only for its history
  // (`taken`) or its note.
  if (!isChange(row) && !row.taken && (note === undefined || value === null)) return null;
  return old?.base === row.base && isSame(old.value, value) && old.note === note ? old : row;
}

/**
 * Applies the same change to the staged revision, and returns the result as `Override.other`. The
 * change is newer than that revision, so it wins conflicts. Returns undefined if there is no
 * rollout, or one row serves both versions. `old` is the stored row, `value` the new value for the
 * revision in force, and `set` the patch of the request, if it has one.
 */
function applyToStagedRevision(
  { files, view, staged }: EditInput,
  key: ResourceKey,
  {
    old,
    value,
    set,
  }: { readonly old: Override | undefined; readonly value: unknown; readonly set: unknown },
): Override["other"] {
  if (staged === null) return undefined;

  const base = computeOverrideBase(staged.files, key, value);
  // With equal bases, one row serves both revisions, with one exception: the staged files are
  // another export, and the operator may have edited it to undo the stored row.
  const exportMayUndoRow =
    old !== undefined &&
    value !== null &&
    staged.files.state.exportNumber !== files.state.exportNumber;
  if (base === computeOverrideBase(files, key, value) && !exportMayUndoRow) return undefined;

  // `stagedValue` is what the staged revision would serve without this change. `settleRow` decides
  // between the stored row and the staged files, and gives no row if the files win.
  const stored = staged.overrides.rows.get(keyText(key));
  const row = stored && settleRow({ ...staged, key, fits: true }, stored).row;
  const stagedValue = row === undefined ? rowValueIn(staged.files, key) : row.value;
  const valueInForce = rowValueIn(view, key);
  // The pair [value in force, staged value] before the first change during this rollout. Later
  // changes take it over from the stored row.
  const began =
    (old?.other?.from === staged.revision && old.other.began) ||
    ([valueInForce, stagedValue] as const);
  // The result holds for the staged revision only.
  const span = { from: staged.revision, until: staged.revision + 1, began };

  // A whole value that returns to the one from before the first change is an undo. The staged
  // revision then returns to its own former value.
  if (set === undefined && isSame(value, began[0]) && !isSame(value, valueInForce))
    return { ...span, base: computeOverrideBase(staged.files, key, began[1]), value: began[1] };

  // A three-way merge: the fields that the change alters, from `valueInForce` to `value`, are put
  // into `stagedValue`.
  const merged = mergeValues(valueInForce, value, stagedValue).value;
  // A field that the patch names is set in the staged value too, even if the revision in force
  // already has that value.
  const patch = key.kind === "pools" ? omitPoolEndpoints(set) : set;
  const isPatched = set !== undefined && key.kind !== "names" && merged !== null;
  if (value === null) return { ...span, base, value: null };
  // `merged` is null if the merge leaves no resource. The new value is then used as it is.
  return { ...span, base, value: isPatched ? mergePatch(merged, patch) : (merged ?? value) };
}
