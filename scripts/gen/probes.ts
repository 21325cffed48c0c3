// SPDX-License-Identifier: Apache-2.0
/**
 * Collects the folders of probe plug-ins into three files, so that each reader loads only what it needs: plain
 * facts for everybody, the rows for the configuration, and the runners for the prober.
 */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { type KindFacts, type KindRow, type SentKind, sentKinds } from "../../src/base/common/probe-kinds.ts";
import type { ProbeRow } from "../../src/steering/resource/probe-row.ts";

const FOLDER = "src/steering/plugins";
const HEAD = `// Generated from ${FOLDER}/probe-*/row.ts by \`npm run gen\`. Do not edit.`;

const TLS_KEYS = ["host", "forceHost", "sni", "verify", "ca"];
const HEADER_KEYS = ["host", "forceHost", "headers", "headerFiles", "tokenFile", "trustedHosts"];
const REQUEST_KEYS = {
  http: [...HEADER_KEYS, "requestsPerConnection", "method", "path", "statuses", "expect"],
  grpc: [...HEADER_KEYS, "requestsPerConnection", "service"],
};

interface Plugin {
  /** The name of its folder, without `probe-`. */
  readonly name: string;
  readonly row: ProbeRow;
  readonly kinds: readonly SentKind[];
}

export async function files(): Promise<Record<string, string>> {
  const plugins = await readPlugins();
  for (const plugin of plugins) checkPlugin(plugin, plugins);

  const writeLines = (lines: readonly string[]) => [HEAD, ...lines, ""].join("\n");
  return {
    "src/base/common/gen/probe-facts.ts": writeLines(printFacts(plugins)),
    "src/steering/resource/gen/probe-rows.ts": writeLines(printRows(plugins)),
    [`${FOLDER}/gen/probe-plugins.ts`]: writeLines(printPlugins(plugins)),
  };
}

/** Sorted by name. */
function readPlugins(): Promise<Plugin[]> {
  const entries = readdirSync(join(import.meta.dirname, "../..", FOLDER), { withFileTypes: true });
  const folders = entries.filter((entry) => entry.isDirectory() && entry.name.startsWith("probe-"));
  const names = folders.map(({ name }) => name.slice("probe-".length)).sort();
  return Promise.all(
    names.map(async (name) => {
      const { row } = await import(`../../${FOLDER}/probe-${name}/row.ts`);
      if (row === undefined) throw new Error(`${FOLDER}/probe-${name}/row.ts must export \`row\``);
      return { name, row, kinds: Object.keys(row.kinds) as SentKind[] };
    }),
  );
}

/** Refuses the mistakes that the compiler cannot see. */
function checkPlugin(plugin: Plugin, plugins: readonly Plugin[]): void {
  const { name, row, kinds } = plugin;
  const refuse = (text: string): never => {
    throw new Error(`${FOLDER}/probe-${name}/row.ts: ${text}`);
  };
  const others = plugins.filter((other) => other !== plugin);

  if (kinds[0] !== name) refuse(`its first kind must be ${name}, like its folder`);
  for (const kind of kinds) {
    if (!/^[a-z][a-z0-9]*$/.test(kind)) refuse(`${kind} must have only small letters and digits`);
    if (!sentKinds.includes(kind)) refuse(`add ${kind} to src/base/common/probe-kinds.ts`);
    if (others.some((other) => other.kinds.includes(kind))) refuse(`another row has the kind ${kind}`);

    const { keys, needs = [] } = deriveFacts(row, kind);
    const unknown = needs.flat().find((key) => !keys.includes(key));
    if (unknown !== undefined) refuse(`${kind} needs ${unknown}, but has no such key`);
  }

  for (const [key, { schema }] of Object.entries(row.keys ?? {})) {
    if (others.some((other) => other.row.keys?.[key])) refuse(`another row has the key ${key}`);
    if (schema.safeParse(undefined).success) refuse(`the schema of ${key} must not be optional or have a default`);
  }
}

function findPlugin(plugins: readonly Plugin[], kind: SentKind): Plugin {
  const plugin = plugins.find(({ kinds }) => kinds.includes(kind));
  if (plugin === undefined) throw new Error(`no row in ${FOLDER}/probe-* has the kind ${kind}`);
  return plugin;
}

function deriveFacts(row: ProbeRow, kind: SentKind): KindFacts {
  const { dialogue = [], ...facts }: KindRow = row.kinds[kind]!;
  const { usesTls, requests, port = usesTls ? 443 : 80 } = facts;
  const ownKeys = Object.keys(row.keys ?? {});
  const keys = new Set([
    ...(port === 0 ? [] : ["port"]),
    ...(usesTls ? TLS_KEYS : []),
    ...(requests ? REQUEST_KEYS[requests] : []),
    ...dialogue,
    ...ownKeys,
  ]);
  return { ...facts, port, keys: [...keys], ...(ownKeys.length > 0 && { ownKeys }) };
}

function printFacts(plugins: readonly Plugin[]): string[] {
  const printKind = (kind: SentKind) => JSON.stringify(deriveFacts(findPlugin(plugins, kind).row, kind));
  return [
    "export const probeFacts = {",
    ...sentKinds.map((kind) => `  ${kind}: ${printKind(kind)},`),
    "} as const;",
    "",
    "export const kindsByPlugin = {",
    ...plugins.map(({ name, kinds }) => `  ${name}: ${JSON.stringify(kinds)},`),
    "} as const;",
  ];
}

function printRows(plugins: readonly Plugin[]): string[] {
  // The description of `kind` names each plug-in at the place of its last kind.
  const findPlace = ({ kinds }: Plugin) => sentKinds.findLastIndex((kind) => kinds.includes(kind));
  const ordered = plugins.toSorted((a, b) => findPlace(a) - findPlace(b));
  return [
    ...plugins.map(({ name }) => `import { row as ${name}Row } from "../../plugins/probe-${name}/row.ts";`),
    'import type { ProbeRow } from "../probe-row.ts";',
    "",
    "export const probeRows: readonly ProbeRow[] = [",
    ...ordered.map(({ name }) => `  ${name}Row,`),
    "];",
    "",
    "export const ownKeys = {",
    ...plugins.flatMap(({ name, row }) => Object.keys(row.keys ?? {}).map((key) => `  ${key}: ${name}Row.keys.${key},`)),
    "};",
  ];
}

function printPlugins(plugins: readonly Plugin[]): string[] {
  const nameExport = ({ name }: Plugin) => `probe${name[0]!.toUpperCase()}${name.slice(1)}`;
  return [
    'import type { SentKind } from "../../../base/common/probe-kinds.ts";',
    'import type { ProbePlugin } from "../probe.ts";',
    ...plugins.map((plugin) => `import { ${nameExport(plugin)} } from "../probe-${plugin.name}/index.ts";`),
    "",
    "export const probePlugins: readonly ProbePlugin[] = [",
    ...plugins.map((plugin) => `  ${nameExport(plugin)},`),
    "];",
    "",
    "export const probePluginOf: Readonly<Record<SentKind, ProbePlugin>> = {",
    ...sentKinds.map((kind) => `  ${kind}: ${nameExport(findPlugin(plugins, kind))},`),
    "};",
  ];
}
