// SPDX-License-Identifier: Apache-2.0
/**
 * Turns the changes of an API request into rows for the store. A row (`Override`) holds the new value of one
 * resource, and its base: the value that the configuration files had at that time. A pool has one row for its
 * settings, and one for each endpoint.
 *
 * The changes are first applied to a draft of the served values, and the rows are derived from
 * that (edit-rows.ts). prepare.ts checks whether the result is valid.
 */
import { parseEntityTags } from "../../runtime/http/condition.ts";
import { ID_PATTERN } from "../../steering/resource/decode/sections.ts";
import {
  keyText,
  pathOfKey,
  type ResourceKey,
  resourceText,
  toWholeResourceKey,
} from "../../steering/resource/overlay/keys.ts";
import { lacksLoad } from "../../steering/resource/overlay/lists.ts";
import {
  findValueInView,
  putValue,
  readWrittenEndpoints,
  type Sections,
  type Values,
  type View,
  withValues,
} from "../../steering/resource/overlay/view.ts";
import { pathText } from "../../steering/resource/place.ts";
import { suggestionText } from "../../steering/resource/suggest.ts";
import { isMapping, mergePatch } from "../../steering/resource/written.ts";
import type { EditInput } from "./edit-override.ts";
import { deriveRows, type Edit } from "./edit-rows.ts";
import { computeResourceEtag, listResourceKeys, type Readable } from "./read.ts";
import { type Refused, type ResourceChange, refused } from "./types.ts";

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
    // There may be millions of names, so they are not copied.
    names: { get: (text) => (edited.has(text) ? edited.get(text) : view.names.get(text)) },
  };

  const requested = new Map<string, ResourceChange>();
  const isEndpoint = ({ kind }: ResourceKey): number => Number(kind === "endpoints");
  // Endpoints come last, because one may belong to a pool that the same request creates.
  for (const change of changes.toSorted((a, b) => isEndpoint(a) - isEndpoint(b))) {
    const refusal =
      refuseKey(change, requested) ?? refuseCondition(change, findValueInView(view, change));
    if (refusal !== null) return refusal;

    const next = computeNextValue(input, draft, change);
    if ("refusal" in next) return next;
    putIntoDraft(draft, change, next.value);
    requested.set(keyText(change), change);
  }

  return deriveRows(input, draft, changes, requested);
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
  const acceptsAny = ifMatch === undefined || ifMatch.trim() === "*";
  const tags = acceptsAny ? [computeResourceEtag(value)] : parseEntityTags(ifMatch);
  if (tags === null) {
    const detail = 'If-Match must be an ETag, such as "7", or *.';
    return refused(400, detail, [{ field: "If-Match", detail }]);
  }

  if (ifNoneMatch !== undefined && value !== null)
    return refused(412, `${subject} exists already.`);
  if (ifMatch === undefined) return null;
  if (value === null) return refused(412, `${subject} does not exist.`);
  const etag = computeResourceEtag(value);
  if (tags.includes(etag)) return null;
  return refused(412, `${subject} has changed since you read it: its ETag is ${etag} now.`);
}

/** The most ids that are searched for a suggestion, if an id is mistyped. */
const SUGGESTED_MAX = 5000;

export function refuseMissingResource(merged: Readable, key: ResourceKey): Refused {
  const known = listResourceKeys(merged, key.kind, key.parent).filter(
    (other) => other.id !== key.id,
  );
  const suggestion = suggestionText(key.id, new Set(known.take(SUGGESTED_MAX).map(({ id }) => id)));
  const fullStop = key.id.endsWith(".") ? "" : ".";
  return fieldRefusal(404, key, `There is no ${resourceText(key)}${suggestion || fullStop}`);
}

/** Returns the value of a resource after one change. Null deletes the resource. */
function computeNextValue(
  input: EditInput,
  draft: Draft,
  change: ResourceChange,
): { readonly value: unknown } | Refused {
  const { kind, set, reset, ifExists = false } = change;
  const current = findValueInView(draft, change);
  const value = set === undefined ? (change.value ?? null) : mergePatch(current, set);

  // A resource that is not served may still have a row to remove: a suspended one, or that of its deletion.
  const hasRowToReset = reset && input.rows.has(keyText(change));
  const isKnown = current !== null || input.suspended.has(keyText(change)) || hasRowToReset;
  const patchesNothing = set !== undefined && current === null;
  const removesNothing = set === undefined && value === null && !isKnown;
  const isMissing = patchesNothing || (removesNothing && !ifExists);
  if (isMissing) return refuseMissingResource(input, change);

  if (reset) return { value: findValueInView(input.files, change) };
  if (value === null) return { value };
  const lacksPool =
    findValueInView(draft, toWholeResourceKey(change)) === null && kind === "endpoints";
  if (lacksPool) return refuseMissingResource(input, toWholeResourceKey(change));

  if (kind === "names") {
    if (set === undefined || !Array.isArray(current)) return { value };
    const detail = `${change.id} has a list of policies, so single fields cannot be changed: replace the whole list.`;
    return fieldRefusal(400, change, detail);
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
  const detail = `There is no load ${JSON.stringify(load)} in the section \`loads\` of the configuration.`;
  return fieldRefusal(400, key, detail, "load");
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
