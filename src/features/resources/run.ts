// SPDX-License-Identifier: Apache-2.0
/** The handlers of the commands for steering resources. */
import { stringify } from "yaml";

import { normaliseAddress } from "../../base/common/address.ts";
import { apiCall, type BodyOf, type QueryOf } from "../../base/common/api.ts";
import { hasError } from "../../base/common/faults.ts";
import type { Refusal } from "../../runtime/terminal/actions.ts";
import {
  type Call,
  type Outcome,
  resolveArgumentPath,
  withServer,
} from "../../runtime/terminal/command.ts";
import { askForChange, type ChangeFlags } from "../../runtime/terminal/confirm.ts";
import { refuse } from "../../runtime/terminal/context.ts";
import { ask } from "../../runtime/terminal/request.ts";
import { cell, tableText } from "../../runtime/terminal/table.ts";
import { readConfigFile } from "../../state/config/load.ts";
import { parseYaml } from "../../state/config/yaml.ts";
import type { ResourceDocument, ResultDocument } from "../../state/documents/schema-resources.ts";
import type { ResourceKind } from "../../steering/resource/overlay/keys.ts";
import { isMapping, mergePatch, type Written } from "../../steering/resource/written.ts";
import { runAddMachine, runPrune, runRemoveMachine } from "./machine-run.ts";
import { type NameOptions, runSteer } from "./name-run.ts";
import { type DoneVerb, linesText, resultText, titleOf } from "./result-text.ts";
import { createValueSummarizer } from "./value-summary.ts";

export type Action = "show" | "add" | "set" | "remove" | "reset";

interface ChangeOptions extends NameOptions {
  readonly replace?: true;
  readonly prune?: true;
  readonly ifMatch?: string;
  readonly file?: string;
}

export interface ResourceActions {
  readYaml(file: string): Promise<ReturnType<typeof readYaml>>;
}

export type ChangeCall = Call<ChangeOptions, ResourceActions>;

type Change = BodyOf<"changeResources">["changes"][number];

export async function runAction(
  call: ChangeCall,
  action: Action,
  fixedKind: ResourceKind | null,
): Promise<Outcome> {
  // The parser gives the fields as one list.
  const words = call.args.flat();
  const [kind, id, ...pairs] = (fixedKind === null ? words : [fixedKind, ...words]) as [
    ResourceKind,
    ...string[],
  ];
  if (action === "show")
    return id === undefined ? runList(call, { kind }) : showResource(call, kind, id);

  const addressOutcome = runAddressForm(call, action, fixedKind, id!, pairs);
  if (addressOutcome !== null) return addressOutcome;

  const { file, ifMatch, prune } = call.options;
  // The quotes of an ETag are restored, since a shell removes them.
  const target = { kind, id: id!, ...(ifMatch && { ifMatch: ifMatch.replace(/^\w+$/, '"$&"') }) };
  if (action === "remove" && prune) return runPrune(call, { ...target, delete: true });
  if (action === "remove") return sendChanges(call, [{ ...target, delete: true }]);
  if (action === "reset") return sendChanges(call, [{ ...target, reset: true }], "Reset");

  if (pairs.length === 0 && file === undefined) {
    return { misuse: "give fields as key=value, or a file with --file" };
  }
  const patch = parseFieldPatch(pairs);
  if (typeof patch === "string") return { misuse: patch };
  if (action === "set" && file === undefined)
    return sendChanges(call, [{ ...target, set: patch }], "Changed");

  const base =
    file === undefined
      ? { value: {} }
      : await call.actions.readYaml(resolveArgumentPath(call, file));
  if ("error" in base) return refuse(call, base);
  const value = pairs.length === 0 ? base.value : mergePatch(base.value, patch);
  // `ifNoneMatch: "*"` refuses the change if the resource exists.
  if (action === "add") return sendChanges(call, [{ ...target, value, ifNoneMatch: "*" }], "Added");
  return sendChanges(call, [{ ...target, value }]);
}

/**
 * With addresses instead of fields, some verbs change several resources in one step. Returns null
 * if the call is about one resource.
 */
function runAddressForm(
  call: ChangeCall,
  action: Action,
  fixedKind: ResourceKind | null,
  id: string,
  pairs: string[],
): Outcome | Promise<Outcome> | null {
  const { file, ifMatch, probe, pool } = call.options;
  const hasFields = file !== undefined || pairs.some((word) => word.includes("="));

  if (fixedKind === "names" && action === "add") {
    if (!hasFields) return runSteer(call, id, pairs);
    if (probe !== undefined)
      return {
        misuse: "--probe can be used only with addresses, not with key=value fields or --file",
      };
    if (pool !== undefined)
      return { misuse: "--pool cannot be used with key=value fields or --file" };
  }
  if (fixedKind === "endpoints" && action === "add" && !hasFields && !id.includes("/"))
    return runAddMachine(call, id, pairs);
  if (fixedKind === "endpoints" && action === "remove" && normaliseAddress(id) !== null) {
    if (ifMatch !== undefined)
      return {
        misuse: "--if-match cannot be used with an address: name one endpoint, as pool/endpoint",
      };
    return runRemoveMachine(call, id);
  }
  return null;
}

/** Parses the `key=value` arguments into a JSON merge patch. A string is the usage error. */
export function parseFieldPatch(pairs: readonly string[]): Written | string {
  const patch: Record<string, unknown> = Object.create(null);
  for (const pair of pairs) {
    const [, path, text] = /^([^=]+)=(.*)$/s.exec(pair) ?? [];
    if (path === undefined) return `${JSON.stringify(pair)} is not key=value`;

    const keys = path.split(".");
    let parent = patch;
    // `match.EU=spare` becomes `{ match: { EU: "spare" } }`. The objects have no prototype, so that
    // any key is safe.
    for (const key of keys.slice(0, -1)) {
      parent[key] = Object.assign(Object.create(null), isMapping(parent[key]) && parent[key]);
      parent = parent[key] as typeof patch;
    }

    // YAML would read an IPv6 address that ends with a colon as the key of a mapping.
    const { value, faults } = /^[\da-f:]+:$/i.test(text!)
      ? { value: text, faults: [] }
      : parseYaml(path!, Buffer.from(text!));
    if (hasError(faults)) return `the value of ${path} is not valid YAML`;
    parent[keys.at(-1)!] = value;
  }
  return patch;
}

export function readYaml(file: string): { readonly value: unknown } | Refusal {
  const read = readConfigFile(file);
  const { value, faults } = read.value === null ? read : parseYaml(file, read.value);
  if (hasError(faults)) return { error: `${file} has errors`, faults };
  return value === null ? { error: `${file} is empty` } : { value };
}

export async function runChanges(call: ChangeCall): Promise<Outcome> {
  const file = resolveArgumentPath(call, call.args[0]!);
  const read = await call.actions.readYaml(file);
  if ("error" in read) return refuse(call, read);
  if (!isMapping(read.value) || !Object.values(read.value).every(isMapping)) {
    return refuse(call, { error: `${file} must have sections such as pools, each a mapping` });
  }

  const changes = Object.entries(read.value).flatMap(([kind, rows]) =>
    Object.entries(rows as Written).map(([id, value]) => {
      return value === null ? { kind, id, delete: true } : { kind, id, value };
    }),
  );
  // The server checks the names of the sections.
  return sendChanges(call, changes as Change[]);
}

function sendChanges(
  call: ChangeCall,
  changes: readonly Change[],
  verb: DoneVerb = "Saved",
): Promise<Outcome> {
  const { replace, yes } = call.options;
  const buildCall = ({ dryRun, force }: ChangeFlags) =>
    apiCall("changeResources", { query: { dryRun, force, replace }, body: { changes } });
  const print = (result: ResultDocument, colour: boolean) => resultText(result, colour, verb);
  return withServer(call, (server) =>
    yes
      ? ask(server, buildCall(call.options), { print })
      : askForChange(server, call.options, buildCall, { print }),
  );
}

function showResource(call: Call, kind: string, id: string): Promise<Outcome> {
  return withServer(call, (server) =>
    ask(server, apiCall("getResource", { params: { kind, id } }), {
      print: (resource) => {
        const head = `# ${titleOf(resource)}, source ${resource.source}, ETag ${resource.etag}`;
        const problem = resource.problem === undefined ? [] : [`# Not served: ${resource.problem}`];
        const lines = [head, ...problem, ...stringify(resource.value).trimEnd().split("\n")];
        return linesText(lines);
      },
    }),
  );
}

export function runList(call: Call, query: QueryOf<"listResources">): Promise<Outcome> {
  return withServer(call, (server) =>
    ask(server, apiCall("listResources", { query }), {
      print: formatResourceList,
    }),
  );
}

function formatResourceList(resources: readonly ResourceDocument[], colour: boolean): string {
  if (resources.length === 0) return "There are no such resources.\n";
  const summarize = createValueSummarizer();
  const rows = resources.map((resource) => {
    const value = resource.value === null ? "deleted" : summarize(resource.value);
    const valueCell =
      resource.problem === undefined ? cell(value) : cell(`not served: ${resource.problem}`, "bad");
    return [cell(titleOf(resource), "bold"), cell(resource.source), valueCell];
  });
  return tableText(
    [{ heading: "RESOURCE" }, { heading: "SOURCE" }, { heading: "VALUE" }],
    rows,
    colour,
  );
}
