// SPDX-License-Identifier: Apache-2.0
/** Routes that read and change steering resources. One set of routes serves all kinds. */

import * as z from "zod";
import { deferStrictObject } from "../../base/common/deferred-object.ts";
import { missing } from "../../reconciler/resources/edit.ts";
import { type Readable, resourceIn } from "../../reconciler/resources/read.ts";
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
import { documentOf, listReply } from "./list.ts";
import type { MachineTask } from "./machine-change.ts";
import {
  additionShape,
  MACHINES_PATH,
  machineResultShape,
  replacementShape,
} from "./machine-documents.ts";
import { findChange, nameKey, refusalReply, resultOf, unknownReply } from "./replies.ts";
import { service } from "./service.ts";

const route = routeOf(service);

const PATH = "/api/v1/resources";
/** Changes of one request. */
const CHANGES_MAX = 1000;
/** Characters. The control thread reads them in one turn. */
const YAML_MAX = 16_384;

const RESOURCE = { name: "Resource", shape: resourceShape };
const MISSING = one("Problem", "There is no such resource.", 404);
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

/** A slash in a path would have to be escaped, so endpoints have paths of their own. */
const PLACES = [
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
    handle: (resources, query) => withServed(resources, (served) => listReply(served, query, PATH)),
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
      changeReply(resources, changes, query, request, (i) => `changes.${i}.`),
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
      (await import("./yaml-text.ts")).parsedReply(yaml),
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
      (await import("./name-change.ts")).steerName(resources, body, readStep(query, request)),
  }),
  ...listMachineRoutes(),
  ...PLACES.flatMap(routesAt),
];

type StepQuery = z.infer<typeof stepQuery>;

function readStep({ dryRun, force }: StepQuery, request: RouteRequest) {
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
    (await import("./machine-change.ts")).changeMachine(resources, task, readStep(query, request));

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

function routesAt({ name, what, path, params }: (typeof PLACES)[number]): readonly RouteRow[] {
  const changing = {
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
    const whole = { ...namedBy(request), ...part, ifMatch, ifNoneMatch } as ChangeDocument;
    return changeReply(resources, [whole], query, request, () => "");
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
        withServed(resources, (served) => readReply(served, namedBy(request))),
    }),
    route({
      ...changing,
      id: `put${name}`,
      method: "PUT",
      canCreateOnly: true,
      doc: `Creates or replaces ${what}.`,
      body: z.strictObject({ value }),
      replies: CHANGE_REPLIES,
      handle: change,
    }),
    route({
      ...changing,
      id: `patch${name}`,
      method: "PATCH",
      doc: `Changes some fields of ${what}.`,
      body: z.strictObject({ set }),
      replies: CHANGE_REPLIES,
      handle: change,
    }),
    route({
      ...changing,
      id: `delete${name}`,
      method: "DELETE",
      doc: `Deletes ${what}, even if the files define it.`,
      replies: CHANGE_REPLIES,
      handle: (resources, query, request) => change(resources, query, request, { delete: true }),
    }),
  ];
}

interface Named {
  readonly kind: string;
  readonly id: string;
}

function namedBy({ params: { kind = "endpoints", id, pool, endpoint } }: RouteRequest): Named {
  return { kind, id: id ?? `${pool}/${endpoint}` };
}

function withServed<T>(resources: Resources, reply: (served: Readable) => T): T | Reply {
  const served = resources.served();
  return served === null ? unknownReply() : reply(served);
}

/** `prefix`: of the fields in a refusal. */
function keyFrom(served: Readable, { kind: text, id }: Named, prefix = ""): ResourceKey | Reply {
  const kind = resourceKinds.find((one) => one === text);
  if (kind === undefined) {
    return fieldReply(`${prefix}kind`, `The kind must be one of ${resourceKinds.join(", ")}.`);
  }
  if (kind === "names") return nameKey(served, id, `${prefix}id`);
  if (kind !== "endpoints") return { kind, parent: "", id };
  const [, parent, own] = /^([^/\s]+)\/([^/]+)$/.exec(id) ?? [];
  if (parent !== undefined) return { kind, parent, id: own! };
  return fieldReply(`${prefix}id`, "An endpoint is named with its pool, such as edge/fra1.");
}

function readReply(served: Readable, named: Named): Reply {
  const key = keyFrom(served, named);
  if ("status" in key) return key;
  const found = resourceIn(served, key);
  if (found.value === null && !found.problem) return refusalReply(missing(served, key));
  return { ...jsonReply(documentOf(found)), headers: { etag: found.etag } };
}

function changeOf(served: Readable, asked: ChangeDocument, prefix: string): ResourceChange | Reply {
  const key = keyFrom(served, asked, prefix);
  if ("status" in key) return key;
  const { value = null, set, ifMatch, ifNoneMatch } = asked;
  const given = [value !== null, set !== undefined, asked.delete, asked.reset].filter(Boolean);
  if (given.length !== 1) {
    const detail = "Give one of value, set, delete and reset.";
    return fieldReply(`${prefix}value`, prefix === "" ? "The body needs a value." : detail);
  }
  const change = { ...key, ifMatch, ifNoneMatch };
  if (set === undefined) return asked.reset ? { ...change, reset: true } : { ...change, value };
  return isMapping(set) ? { ...change, set } : fieldReply(`${prefix}set`, "set must be a mapping.");
}

function changeReply(
  resources: Resources,
  asked: readonly ChangeDocument[],
  query: z.infer<typeof changeQuery>,
  { role, caller, user }: RouteRequest,
  prefixOf: (index: number) => string,
): Reply | Promise<Reply> {
  return withServed(resources, async (served) => {
    const changes: ResourceChange[] = [];
    for (const [i, document] of asked.entries()) {
      const change = changeOf(served, document, prefixOf(i));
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
    const all = [...changes, ...firstMap(served, changes)];
    const outcome = await method(all, options);
    if ("refusal" in outcome) return refusalReply(outcome);
    const made = resultOf(outcome);
    if ("status" in made) return made;
    const pruned = made.dryRun ? undefined : outcome.resources[all.length];
    const result = { ...made, ...(pruned && findChange(resources.store.reader, pruned)) };
    const [first] = outcome.resources;
    const hasTag = !result.dryRun && changes.length === 1 && first!.value !== null;
    return hasTag ? { ...jsonReply(result), headers: { etag: first!.etag } } : jsonReply(result);
  });
}

/** The first policy of a server needs a map, and the built-in one is right for nearly everybody. */
function firstMap({ view }: Readable, changes: readonly ResourceChange[]): ResourceChange[] {
  const lacksMap = ({ kind, value }: ResourceChange): boolean =>
    kind === "policies" && isMapping(value) && !("map" in value);
  const hasMap = view.sections.maps.size > 0 || changes.some(({ kind }) => kind === "maps");
  if (hasMap || !changes.some(lacksMap)) return [];
  return [{ kind: "maps", parent: "", ...BUILTIN_MAP, ifNoneMatch: "*" }];
}
