// SPDX-License-Identifier: Apache-2.0
/**
 * Defines the commands that read and change steering resources, such as `azimuth endpoint add`.
 * Each kind has the same five verbs (show, add, set, remove, reset), and endpoints also have
 * `replace`.
 */

import {
  type Verb as AnyVerb,
  type Commands,
  lazy,
  withActions,
} from "../../runtime/terminal/command.ts";
import { type ArgumentRow, type OptionRow, ofServer } from "../../runtime/terminal/verb-rows.ts";
import { type ResourceKind, resourceKinds } from "../../steering/resource/overlay/keys.ts";
import type { Action, ChangeCall, ResourceActions } from "./run.ts";

const run = lazy(async () => (await import("./run.ts")).runAction);
const runChanges = lazy(async () => (await import("./run.ts")).runChanges);
const runList = lazy(async () => (await import("./run.ts")).runList);
const runReplace = lazy(async () => (await import("./machine-run.ts")).runReplaceMachine);

const actions: ResourceActions = {
  readYaml: lazy(async () => (await import("./run.ts")).readYaml),
};

type Verb = AnyVerb<ResourceActions>;

interface Subject {
  readonly name: string;
  /** Null if the command's first argument names the kind. */
  readonly kind: ResourceKind | null;
  readonly one: string;
  readonly many: string;
  /** The argument of the examples. */
  readonly id: string;
  /** Example arguments of `add` and of `set`, and a description of the latter. */
  readonly examples: readonly [add: string, set: string, doc: string];
}

const subjects: readonly Subject[] = [
  {
    name: "endpoint",
    kind: "endpoints",
    one: "an endpoint",
    many: "endpoints",
    id: "edge/fra1",
    examples: ["edge/fra2 pop=fra v4=192.0.2.12", "weight=50", "halve its share of the clients"],
  },
  {
    name: "pool",
    kind: "pools",
    one: "a pool",
    many: "pools",
    id: "edge",
    examples: ["spare --file spare.yaml", "minUpRatio=0.5", "require half of its weight to be up"],
  },
  {
    name: "policy",
    kind: "policies",
    one: "a policy",
    many: "policies",
    id: "web",
    examples: ["video pool=edge ttlSecs=60", "match.EU=spare", "send Europe to another pool"],
  },
  {
    name: "steer",
    kind: "names",
    one: "a steered name",
    many: "steered names",
    id: "www.example.org",
    examples: ["video.example.org policy=web", "policy=video", "answer it by another policy"],
  },
  {
    name: "resource",
    kind: null,
    one: "a resource of any kind",
    many: "steering resources of any kind, such as POPs, probes and maps",
    id: "pops fra",
    examples: ["pops ams latitude=52.4 longitude=4.9", "capacity=5000", "change its capacity"],
  },
];

const changeOptions: readonly OptionRow[] = [
  { flags: "--dry-run", doc: "Change nothing, only show which clients would move." },
  { flags: "--force", doc: "Make the change even if names lose their addresses." },
];
const ifMatch: OptionRow = {
  flags: "--if-match <etag>",
  doc: "Make the change only if the resource still has this ETag, as printed by `show`.",
};
const replace: OptionRow = {
  flags: "--replace",
  doc: "Delete the records that conflict with a steered name, in the same step. A secondary only hides them.",
};
const yes: OptionRow = { flags: "-y, --yes", doc: "Do not ask for confirmation." };
const prune: OptionRow = {
  flags: "--prune",
  doc: "Also delete the policies, pools, probes and POPs that nothing else uses. Lists them, and asks for confirmation.",
};
const file: OptionRow = {
  flags: "--file <file>",
  doc: "YAML or JSON file with the whole resource. Fields on the command line change it.",
};
const fields: ArgumentRow = {
  name: "fields",
  required: false,
  isRepeated: true,
  doc: "Each is key=value, with the keys and values of azimuth.yaml. Dots separate nested keys, and an empty value removes the key.",
};

const REFUSED = "the change was refused, or a server does not serve it";

const steerAdd: Partial<Verb> = {
  summary: "steer a name to the nearest healthy address",
  doc: "Shows which clients get which address, tries the probe, and asks for confirmation. One change then creates the POPs, probe, pool and policy of the name, and deletes its address records; `azimuth undo` takes it back. With `policy=ID` in place of addresses, an existing policy answers for the name.",
  arguments: [
    { name: "name", required: true, doc: "Such as www.example.org." },
    {
      name: "addresses",
      required: false,
      isRepeated: true,
      doc: "IPv4 or IPv6, each with @ and its city, airport code or POP. Without a place, the built-in database locates the address. Or fields such as policy=web.",
    },
  ],
  options: [
    {
      flags: "--probe <url>",
      doc: "Check each address: /health, http://:8080/health, https:///health or tcp://:443.",
    },
    {
      flags: "--pool <pool>",
      doc: "In place of addresses: use the machines and the settings of another steered name, or the machines of a pool.",
    },
    yes,
    file,
    { ...replace, doc: `With a policy: ${replace.doc.replace("Delete", "delete")}` },
    ...changeOptions,
    ...ofServer,
  ],
  examples: [
    {
      line: "azimuth steer add www.example.org 192.0.2.1@Frankfurt 198.51.100.1@IAD --probe /health",
      doc: "two places, with failover",
    },
    {
      line: "azimuth steer add img.example.org --pool www.example.org",
      doc: "use the machines of another name",
    },
    { line: "azimuth steer add video.example.org policy=web", doc: "use an existing policy" },
  ],
};

const endpointAdd: Partial<Verb> = {
  summary: "add a machine to a pool, and its POP",
  doc: "With addresses, it shows which clients would move, tries the probes, and asks for confirmation. If the place has no POP yet, the same change creates one. With fields, it creates one endpoint at once. Returns when every server serves the change.",
  arguments: [
    {
      name: "id",
      required: true,
      doc: "For addresses: a steered name, or a pool. For fields: such as edge/fra1.",
    },
    {
      ...fields,
      doc: `Addresses, each with @ and its city, airport code or POP. Or fields. ${fields.doc}`,
    },
  ],
  options: [yes, file, ...changeOptions, ...ofServer],
  examples: [
    {
      line: "azimuth endpoint add www.example.org 203.0.113.11@Singapore",
      doc: "add a machine in a new city",
    },
    { line: "azimuth endpoint add edge/fra2 pop=fra v4=192.0.2.12", doc: "create one endpoint" },
  ],
};

const endpointRemove: Partial<Verb> = {
  summary: "delete an endpoint, or a machine in all pools",
  doc: "Also works for an endpoint that the files define. With an address, it lists the endpoints with that address and a POP that only they use, and asks for confirmation. Returns when every server serves the change.",
  arguments: [{ name: "id", required: true, doc: "Such as edge/fra1, or an IP address." }],
  examples: [
    { line: "azimuth endpoint remove edge/fra1", doc: "delete it" },
    { line: "azimuth endpoint remove 192.0.2.11", doc: "delete a machine in all pools" },
  ],
};

const endpointReplace: Verb = {
  name: "endpoint replace",
  summary: "replace a machine in all pools",
  doc: "Tries the probes on the new machine, and asks for confirmation. The new endpoints have the settings of the old ones, but new ids and no drain.",
  arguments: [
    { name: "old", required: true, doc: "An IP address of the old machine." },
    {
      name: "new",
      required: true,
      isRepeated: true,
      doc: "One address for each family that the old endpoints have. Add @ and a city if the place changes.",
    },
  ],
  options: [yes, ...changeOptions, ...ofServer],
  negative: REFUSED,
  examples: [{ line: "azimuth endpoint replace 192.0.2.11 192.0.2.12", doc: "at the same POP" }],
  run: (call: ChangeCall) => runReplace(call),
};

function buildVerbs({ name, kind, one, many, id, examples }: Subject): readonly Verb[] {
  const idRow = { name: "id", required: true, doc: `Such as ${id.split(" ").at(-1)}.` };
  const kindRow = { name: "kind", required: true, values: resourceKinds, doc: "Kind of resource." };
  const withKindArgument = (row: ArgumentRow): ArgumentRow[] =>
    kind === null ? [kindRow, row] : [row];

  // Builds a verb with the options of a change. `line` has the arguments of its example. The list
  // below overrides what differs for each verb.
  const buildVerb = (
    action: Action,
    summary: string,
    doc: string,
    line: string,
    exampleDoc: string,
  ): Verb => ({
    name: `${name} ${action}`,
    summary,
    doc,
    arguments: withKindArgument(idRow),
    options: [yes, ...changeOptions, ifMatch, ...ofServer],
    negative: REFUSED,
    examples: [{ line: `azimuth ${name} ${action} ${line}`, doc: exampleDoc }],
    run: (call: ChangeCall) => run(call, action, kind),
  });

  const nameOptions = kind === "names" ? [replace] : [];
  const waitDoc = "Returns when every server serves the change.";
  const showDoc =
    "Prints it as in azimuth.yaml, with its source: the files or the API. Without an id, it lists all.";
  const resetDoc =
    "Discards the changes that commands or the API made to the resource. If the files do not define it, it is deleted.";

  return [
    {
      ...buildVerb("show", `show ${many} as they are written`, showDoc, id, "print it"),
      arguments: withKindArgument({ ...idRow, required: false }),
      options: ofServer,
      negative: "there is no such resource",
    },
    {
      ...buildVerb("add", `create ${one}`, waitDoc, examples[0], "create it"),
      arguments: [...withKindArgument(idRow), fields],
      options: [yes, file, ...nameOptions, ...changeOptions, ...ofServer],
      ...(kind === "names" && steerAdd),
      ...(kind === "endpoints" && endpointAdd),
    },
    {
      ...buildVerb(
        "set",
        `change ${one}`,
        `Other fields stay as they are. ${waitDoc}`,
        `${id} ${examples[1]}`,
        examples[2],
      ),
      arguments: [...withKindArgument(idRow), fields],
      options: [yes, file, ...nameOptions, ...changeOptions, ifMatch, ...ofServer],
    },
    ...(kind === "endpoints" ? [endpointReplace] : []),
    {
      ...buildVerb(
        "remove",
        `delete ${one}`,
        `Also works if the files define it. ${waitDoc}`,
        id,
        "delete it",
      ),
      options: [prune, yes, ...changeOptions, ifMatch, ...ofServer],
      ...(kind === "endpoints" && endpointRemove),
    },
    buildVerb(
      "reset",
      `reset ${one} to the files`,
      resetDoc,
      id,
      "serve it as the files define it",
    ),
  ];
}

const crossKindVerbs: readonly Verb[] = [
  {
    name: "resource changes",
    summary: "list the resources that differ from the files",
    doc: "Lists what was created, changed or deleted by API.",
    arguments: [],
    options: ofServer,
    negative: null,
    examples: [{ line: "azimuth resource changes", doc: "list them" }],
    run: (call) => runList(call, { changed: true }),
  },
  {
    name: "resource apply",
    summary: "change several resources together",
    doc: `The file has the kinds as sections (${resourceKinds.join(", ")}), and in them whole resources by id. An id without a value is deleted. All changes are made, or none.`,
    arguments: [{ name: "file", required: true, doc: "YAML or JSON file." }],
    options: [yes, replace, ...changeOptions, ...ofServer],
    negative: REFUSED,
    examples: [
      { line: "azimuth resource apply video.yaml --dry-run", doc: "show what it would move" },
    ],
    run: (call: ChangeCall) => runChanges(call),
  },
];

export const commands: Commands = {
  heading: "Clients and endpoints",
  groups: subjects.map(({ name, many }) => ({
    name,
    summary: `show and change ${many}`,
    doc: `Shows and changes ${many} on a running server or cluster. A later edit of the files overrides only the fields that it changes.`,
  })),
  verbs: withActions(actions, [...subjects.flatMap(buildVerbs), ...crossKindVerbs]),
};
