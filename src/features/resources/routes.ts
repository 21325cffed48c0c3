// SPDX-License-Identifier: Apache-2.0
/** Routes that read and change steering resources. One set of routes serves all kinds. */

import * as z from "zod";
import { deferStrictObject } from "../../base/common/deferred-object.ts";
import { refuseMissingResource } from "../../reconciler/resources/edit.ts";
import { type Readable, readResource } from "../../reconciler/resources/read.ts";
import type { Resources } from "../../reconciler/resources/service.ts";
import { type ResourceChange } from "../../reconciler/resources/types.ts";
import { pageQuery } from "../../runtime/http/paging.ts";
import { fieldReply, jsonReply, type Reply } from "../../runtime/http/problem.ts";
import {
  CHANGED,
  list,
  nameAuthor,
  noQuery,
  one,
  type RouteRequest,
  type RouteRow,
  routeOf,
} from "../../runtime/http/route.ts";
import {
  ID_DOC,
  kindField,
  resourceShape,
  resultShape,
  writtenField,
} from "../../state/documents/schema-resources.ts";
import {
  NAMES_PATH,
  nameRequestShape,
  nameResultShape,
} from "../../state/documents/schema-steered-name.ts";
import { type ResourceKey, resourceKinds } from "../../steering/resource/overlay/keys.ts";
import { BUILTIN_MAP, isMapping } from "../../steering/resource/written.ts";
import { buildResourceListReply, resourceToDocument } from "./list.ts";
import type { MachineTask } from "./machine-change.ts";
import {
  additionShape,
  MACHINES_PATH,
  machineResultShape,
  replacementShape,
} from "./machine-documents.ts";
import {
  buildResourceResult,
  findChange,
  findSteeredNameKey,
  refusalReply,
  resourcesUnknownReply,
} from "./replies.ts";
import { service } from "./service.ts";

const route = routeOf(service);

const PATH = "/api/v1/resources";
/** The most changes in one request. */
const CHANGES_MAX = 1000;
/** The most characters of YAML in a request, since the control thread parses it without a pause. */
const YAML_MAX = 16_384;

const RESOURCE = { name: "Resource", shape: resourceShape };
const MISSING = one("Problem", "There is no such resource.", 404);
/** The order matters: other routes reuse the last two, 422 and 503, by `slice(-2)`. */
const CHANGE_REPLIES = [
  one(
    { name: "ResourceResult", shape: resultShape },
    "The change is served. With `dryRun`, this is what would change.",
  ),
  MISSING,
  CHANGED,
  one("Problem", "The result would not be valid, or names would lose addresses.", 422),
  one("Problem", "The change cannot be stored, or a server does not serve it.", 503),
];

const flag = z.enum(["true", "false"]).default("false");
const changeQuery = deferStrictObject(() => ({
  dryRun: flag.describe("Change nothing, only return which clients would move."),
  force: flag.describe("Make the change even if names lose their addresses."),
  replace: flag.describe("Delete the records that conflict with a steered name."),
  prune: flag.describe(
    "Also delete the policies, pools, probes and POPs that nothing uses afterwards.",
  ),
}));
/**
 * The query of the routes that make several changes in one step: those for steered names and for
 * machines.
 */
const stepQuery = changeQuery.pick({ dryRun: true, force: true });
const listQuery = pageQuery.extend({
  kind: kindField.optional(),
  changed: flag.describe("Only resources that differ from the files, deleted ones too."),
});

const value = writtenField("The resource as in azimuth.yaml.");
const set = writtenField("Fields to change, as a JSON merge patch: null removes a field.");

const changeShape = deferStrictObject(() => ({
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
type ChangeDocument = z.infer<typeof changeShape>;

/**
 * The two kinds of path to a resource. The slash in an endpoint's id would have to be escaped, so
 * endpoints have their own.
 */
const RESOURCE_PATHS = [
  {
    name: "Resource",
    what: "a POP, probe, map, pool, policy or steered name",
    path: `${PATH}/:kind/:id`,
    params: { kind: `One of ${resourceKinds.join(", ")}.`, id: ID_DOC },
  },
  {
    name: "EndpointResource",
    what: "an endpoint",
    path: `${PATH}/endpoints/:pool/:endpoint`,
    params: { pool: "Id of the pool.", endpoint: "Id of the endpoint." },
  },
] as const;

export const routes: readonly RouteRow[] = [
  route({
    id: "listResources",
    method: "GET",
    role: "read",
    path: PATH,
    doc: "POPs, probes, maps, pools, endpoints, policies and steered names, as they are written.",
    query: listQuery,
    replies: [list(RESOURCE, "The resources.")],
    handle: (resources, query) =>
      withServed(resources, (served) => buildResourceListReply(served, query, PATH)),
  }),
  route({
    id: "changeResources",
    needsMember: true,
    method: "POST",
    role: "operate",
    path: PATH,
    doc: "Changes several resources together: all of them or none.",
    query: changeQuery,
    body: deferStrictObject(() => ({
      changes: z
        .array(changeShape)
        .min(1)
        .max(CHANGES_MAX)
        .describe("Each has one of `value`, `set`, `delete` and `reset`."),
    })),
    replies: CHANGE_REPLIES.filter((row) => row !== CHANGED),
    handle: (resources, query, request, { changes }) =>
      applyChanges(resources, changes, query, request, (i) => `changes.${i}.`),
  }),
  route({
    id: "parseResource",
    method: "POST",
    role: "operate",
    path: `${PATH}/parse`,
    doc: "Turns the YAML of a resource into the value that a change takes. Changes nothing.",
    query: noQuery,
    body: z.strictObject({ yaml: z.string().max(YAML_MAX).describe("As in azimuth.yaml.") }),
    replies: [one({ name: "ParsedResource", shape: z.looseObject({ value }) }, "The value.")],
    handle: async (_resources, _query, _request, { yaml }) =>
      (await import("./yaml-text.ts")).parseYamlToReply(yaml),
  }),
  route({
    id: "steerName",
    needsMember: true,
    method: "POST",
    role: "operate",
    path: NAMES_PATH,
    doc: "Steers a name to the nearest healthy address of a list. One change creates its POPs, probe, pool and policy, and deletes conflicting records.",
    query: stepQuery,
    body: nameRequestShape,
    replies: [
      one(
        { name: "SteerNameResult", shape: nameResultShape },
        "The name is served. With `dryRun`, this is what would change.",
      ),
      one("Problem", "The name is in no zone of the server.", 404),
      one("Problem", "The name is steered already.", 409),
      ...CHANGE_REPLIES.slice(-2),
    ],
    handle: async (resources, query, request, body) =>
      (await import("./name-change.ts")).steerName(
        resources,
        body,
        readStepOptions(query, request),
      ),
  }),
  ...listMachineRoutes(),
  ...RESOURCE_PATHS.flatMap(listResourceRoutes),
];

type StepQuery = z.infer<typeof stepQuery>;

function readStepOptions({ dryRun, force }: StepQuery, request: RouteRequest) {
  const author = { by: nameAuthor(request) };
  return { role: request.role, author, dryRun: dryRun === "true", force: force === "true" };
}

function listMachineRoutes(): readonly RouteRow[] {
  const replies = [
    one(
      { name: "MachineResult", shape: machineResultShape },
      "The change is served. With `dryRun`, this is what would change.",
    ),
    ...CHANGE_REPLIES.slice(-2),
  ];
  const common = { needsMember: true, role: "operate", query: stepQuery } as const;
  const existing = {
    ...common,
    path: `${MACHINES_PATH}/:address`,
    params: { address: "IPv4 or IPv6 address of the machine." },
    replies: [...replies, one("Problem", "No endpoint is configured with this address.", 404)],
  };
  const run = async (
    resources: Resources,
    query: StepQuery,
    request: RouteRequest,
    task: MachineTask,
  ): Promise<Reply> =>
    (await import("./machine-change.ts")).changeMachine(
      resources,
      task,
      readStepOptions(query, request),
    );

  return [
    route({
      ...common,
      id: "addMachine",
      method: "POST",
      path: MACHINES_PATH,
      doc: "Adds addresses to a pool. If a place has no POP yet, the same change creates one.",
      body: additionShape,
      replies,
      handle: (resources, query, request, add) => run(resources, query, request, { add }),
    }),
    route({
      ...existing,
      id: "replaceMachine",
      method: "PUT",
      doc: "Replaces the endpoints with an address in all pools. The new ones have the same settings, new ids and no drain.",
      body: replacementShape,
      handle: (resources, query, request, by) =>
        run(resources, query, request, { replace: request.params["address"]!, by }),
    }),
    route({
      ...existing,
      id: "removeMachine",
      method: "DELETE",
      doc: "Deletes the endpoints with an address in all pools, and a POP that only they use.",
      handle: (resources, query, request) =>
        run(resources, query, request, { remove: request.params["address"]! }),
    }),
  ];
}

function listResourceRoutes({
  name,
  what,
  path,
  params,
}: (typeof RESOURCE_PATHS)[number]): readonly RouteRow[] {
  const changeRouteFields = {
    needsMember: true,
    path,
    params,
    role: "operate",
    tagOf: "own",
    query: changeQuery,
  } as const;
  const change = (
    resources: Resources,
    query: z.infer<typeof changeQuery>,
    request: RouteRequest,
    part: Partial<ChangeDocument>,
  ): Promise<Reply> | Reply => {
    const { ifMatch, ifNoneMatch } = request;
    const whole = { ...readKindAndId(request), ...part, ifMatch, ifNoneMatch } as ChangeDocument;
    // A single change needs no prefix for the field names in errors.
    return applyChanges(resources, [whole], query, request, () => "");
  };
  return [
    route({
      id: `get${name}`,
      method: "GET",
      role: "read",
      path,
      params,
      doc: `Shows ${what} as it is written, with its source.`,
      query: noQuery,
      replies: [one(RESOURCE, "The resource."), MISSING],
      handle: (resources, _, request) =>
        withServed(resources, (served) => readReply(served, readKindAndId(request))),
    }),
    route({
      ...changeRouteFields,
      id: `put${name}`,
      method: "PUT",
      canCreateOnly: true,
      doc: `Creates or replaces ${what}.`,
      body: z.strictObject({ value }),
      replies: CHANGE_REPLIES,
      handle: change,
    }),
    route({
      ...changeRouteFields,
      id: `patch${name}`,
      method: "PATCH",
      doc: `Changes some fields of ${what}.`,
      body: z.strictObject({ set }),
      replies: CHANGE_REPLIES,
      handle: change,
    }),
    route({
      ...changeRouteFields,
      id: `delete${name}`,
      method: "DELETE",
      doc: `Deletes ${what}, even if the files define it.`,
      replies: CHANGE_REPLIES,
      handle: (resources, query, request) => change(resources, query, request, { delete: true }),
    }),
  ];
}

interface KindAndId {
  readonly kind: string;
  readonly id: string;
}

/** The path of an endpoint has no `kind` and `id`, but `pool` and `endpoint`. */
function readKindAndId({
  params: { kind = "endpoints", id, pool, endpoint },
}: RouteRequest): KindAndId {
  return { kind, id: id ?? `${pool}/${endpoint}` };
}

function withServed<T>(resources: Resources, reply: (served: Readable) => T): T | Reply {
  const served = resources.served();
  return served === null ? resourcesUnknownReply() : reply(served);
}

/**
 * Converts a kind and an id to the key of a resource, or to an error reply. `prefix` precedes the
 * field names in that reply.
 */
function parseResourceKey(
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

function readReply(served: Readable, named: KindAndId): Reply {
  const key = parseResourceKey(served, named);
  // A value with `status` is an error reply.
  if ("status" in key) return key;

  const resource = readResource(served, key);
  if (resource.value === null && !resource.problem)
    return refusalReply(refuseMissingResource(served, key));
  return { ...jsonReply(resourceToDocument(resource)), headers: { etag: resource.etag } };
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

/** Makes the requested changes together, or their dry run, and builds the reply. */
function applyChanges(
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
    // An ETag is sent only for a single real change whose resource still exists.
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
