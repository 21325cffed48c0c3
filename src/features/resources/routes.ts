// SPDX-License-Identifier: Apache-2.0
/** Routes that read and change steering resources. One set of routes serves all kinds. */

import * as z from "zod";
import { deferStrictObject } from "../../base/common/deferred-object.ts";
import { refuseMissingResource } from "../../reconciler/resources/edit.ts";
import { type Readable, readResource } from "../../reconciler/resources/read.ts";
import type { Resources } from "../../reconciler/resources/service.ts";
import { pageQuery } from "../../runtime/http/paging.ts";
import { jsonReply, type Reply } from "../../runtime/http/problem.ts";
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
} from "../../state/documents/schema-resources.ts";
import { nameRequestShape, nameResultShape } from "../../state/documents/schema-steered-name.ts";
import { resourceKinds } from "../../steering/resource/overlay/keys.ts";
import { buildResourceListReply, resourceToDocument } from "./list.ts";
import type { MachineTask } from "./machine-change.ts";
import { additionShape, machineResultShape, replacementShape } from "./machine-documents.ts";
import { refusalReply } from "./replies.ts";
import {
  applyChanges,
  type ChangeDocument,
  changeQuery,
  changeShape,
  flag,
  type KindAndId,
  parseResourceKey,
  set,
  value,
  withServed,
} from "./requested-changes.ts";
import { service } from "./service.ts";

const route = routeOf(service);

const PATH = "/api/v1/resources";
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
/**
 * The query of the routes that make several changes in one step: those for steered names and for
 * machines.
 */
const stepQuery = changeQuery.pick({ dryRun: true, force: true });
const listQuery = pageQuery.extend({
  kind: kindField.optional(),
  changed: flag.describe("Only resources that differ from the files, deleted ones too."),
});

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
    path: "/api/v1/steered-names",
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
    path: "/api/v1/machines/:address",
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
      path: "/api/v1/machines",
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

function readKindAndId({
  params: { kind = "endpoints", id, pool, endpoint },
}: RouteRequest): KindAndId {
  return { kind, id: id ?? `${pool}/${endpoint}` };
}

function readReply(served: Readable, named: KindAndId): Reply {
  const key = parseResourceKey(served, named);
  if ("status" in key) return key;

  const resource = readResource(served, key);
  if (resource.value === null && !resource.problem)
    return refusalReply(refuseMissingResource(served, key));
  return { ...jsonReply(resourceToDocument(resource)), headers: { etag: resource.etag } };
}
