// SPDX-License-Identifier: Apache-2.0
/**
 * Parses the changes of resources that a route has received (routes.ts), makes them together, and
 * builds the reply.
 */
import * as z from "zod";
import { deferStrictObject } from "../../base/common/deferred-object.ts";
import type { Readable } from "../../reconciler/resources/read.ts";
import type { Resources } from "../../reconciler/resources/service.ts";
import type { ResourceChange } from "../../reconciler/resources/types.ts";
import { fieldReply, jsonReply, type Reply } from "../../runtime/http/problem.ts";
import { nameAuthor, type RouteRequest } from "../../runtime/http/route.ts";
import { ID_DOC, kindField, writtenField } from "../../state/documents/schema-resources.ts";
import { type ResourceKey, resourceKinds } from "../../steering/resource/overlay/keys.ts";
import { BUILTIN_MAP, isMapping } from "../../steering/resource/written.ts";
import {
  buildResourceResult,
  findChange,
  findSteeredNameKey,
  refusalReply,
  resourcesUnknownReply,
} from "./replies.ts";

export const flag = z.enum(["true", "false"]).default("false");
export const changeQuery = deferStrictObject(() => ({
  dryRun: flag.describe("Change nothing, only return which clients would move."),
  force: flag.describe("Make the change even if names lose their addresses."),
  replace: flag.describe("Delete the records that conflict with a steered name."),
  prune: flag.describe(
    "Also delete the policies, pools, probes and POPs that nothing uses afterwards.",
  ),
}));

export const value = writtenField("The resource as in azimuth.yaml.");
export const set = writtenField("Fields to change, as a JSON merge patch: null removes a field.");

export const changeShape = deferStrictObject(() => ({
  kind: kindField,
  id: z.string().max(1024).describe(ID_DOC),
  value: value.optional(),
  set: set.optional(),
  delete: z.boolean().optional().describe("Deletes it."),
  reset: z
    .boolean()
    .optional()
    .describe("Discards its changes by API, so that the files apply again."),
  ifMatch: z.string().max(1024).optional().describe("Works like the header If-Match."),
  ifNoneMatch: z.enum(["*"]).optional().describe("`*`: it must not exist yet."),
}));
export type ChangeDocument = z.infer<typeof changeShape>;

export interface KindAndId {
  readonly kind: string;
  readonly id: string;
}

export function withServed<T>(resources: Resources, reply: (served: Readable) => T): T | Reply {
  const served = resources.served();
  return served === null ? resourcesUnknownReply() : reply(served);
}

/**
 * Converts a kind and an id to the key of a resource, or to an error reply. `prefix` precedes the
 * field names in that reply.
 */
export function parseResourceKey(
  served: Readable,
  { kind: text, id }: KindAndId,
  prefix = "",
): ResourceKey | Reply {
  const kind = resourceKinds.find((known) => known === text);
  if (kind === undefined) {
    return fieldReply(`${prefix}kind`, `The kind must be one of ${resourceKinds.join(", ")}.`);
  }

  if (kind === "names") return findSteeredNameKey(served, id, `${prefix}id`);
  if (kind !== "endpoints") return { kind, parent: "", id };

  const [, parent, endpointId] = /^([^/\s]+)\/([^/]+)$/.exec(id) ?? [];
  if (parent !== undefined) return { kind, parent, id: endpointId! };
  return fieldReply(`${prefix}id`, "An endpoint is named with its pool, such as edge/fra1.");
}

function parseChange(
  served: Readable,
  document: ChangeDocument,
  prefix: string,
): ResourceChange | Reply {
  const key = parseResourceKey(served, document, prefix);
  if ("status" in key) return key;

  const { value = null, set, ifMatch, ifNoneMatch } = document;
  const operations = [value !== null, set !== undefined, document.delete, document.reset].filter(
    Boolean,
  );
  if (operations.length !== 1) {
    const detail = "Give one of value, set, delete and reset.";
    return fieldReply(`${prefix}value`, prefix === "" ? "The body needs a value." : detail);
  }

  const change = { ...key, ifMatch, ifNoneMatch };
  // For `delete` the value is null, which deletes the resource.
  if (set === undefined) return document.reset ? { ...change, reset: true } : { ...change, value };
  return isMapping(set) ? { ...change, set } : fieldReply(`${prefix}set`, "set must be a mapping.");
}

export function applyChanges(
  resources: Resources,
  documents: readonly ChangeDocument[],
  query: z.infer<typeof changeQuery>,
  { role, caller, user }: RouteRequest,
  prefixOf: (index: number) => string,
): Reply | Promise<Reply> {
  return withServed(resources, async (served) => {
    const changes: ResourceChange[] = [];
    for (const [i, document] of documents.entries()) {
      const change = parseChange(served, document, prefixOf(i));
      if ("status" in change) return change;
      changes.push(change);
    }

    const method = query.dryRun === "true" ? resources.dryRun : resources.change;
    const options = {
      role,
      author: { by: nameAuthor({ caller, user }) },
      force: query.force === "true",
      replacesRecords: query.replace === "true",
      prunes: query.prune === "true",
    };
    const allChanges = [...changes, ...addDefaultMap(served, changes)];
    const outcome = await method(allChanges, options);
    if ("refusal" in outcome) return refusalReply(outcome);

    const baseResult = buildResourceResult(outcome);
    if ("status" in baseResult) return baseResult;

    // Resources that were pruned follow the requested ones in the outcome. If there is one, the
    // reply also names the stored change that has deleted it.
    const pruned = baseResult.dryRun ? undefined : outcome.resources[allChanges.length];
    const result = { ...baseResult, ...(pruned && findChange(resources.store.reader, pruned)) };
    const [first] = outcome.resources;
    const hasTag = !result.dryRun && changes.length === 1 && first!.value !== null;
    return hasTag ? { ...jsonReply(result), headers: { etag: first!.etag } } : jsonReply(result);
  });
}

/**
 * Adds the built-in map if the server has no map and a new policy names none. It suits nearly all
 * users.
 */
function addDefaultMap({ view }: Readable, changes: readonly ResourceChange[]): ResourceChange[] {
  const lacksMap = ({ kind, value }: ResourceChange): boolean =>
    kind === "policies" && isMapping(value) && !("map" in value);
  const hasMap = view.sections.maps.size > 0 || changes.some(({ kind }) => kind === "maps");
  if (hasMap || !changes.some(lacksMap)) return [];
  return [{ kind: "maps", parent: "", ...BUILTIN_MAP, ifNoneMatch: "*" }];
}
