// SPDX-License-Identifier: Apache-2.0
/** Every option, route, gRPC field, verb, flag and metric of the last release still exists, or is listed here. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import protobuf from "protobufjs";
import { LAST_COMMIT, LAST_RELEASE, lacksCommit } from "../support/packages/earlier-version.ts";

const ROOT = join(import.meta.dirname, "../..");

const git = (...words: readonly string[]): string =>
  spawnSync("git", words, { cwd: ROOT, encoding: "utf8", maxBuffer: 2 ** 26 }).stdout;

/** A generated page of a commit, or of the working tree. */
function page(name: string, commit?: string): string {
  const path = `docs/reference/gen/${name}`;
  return commit ? git("show", `${commit}:${path}`) : readFileSync(join(ROOT, path), "utf8");
}

// biome-ignore lint/suspicious/noExplicitAny: JSON Schema has no fixed shape.
type Json = any;

/** The paths of all keys of a JSON Schema, and the words that they allow: `*` for any. */
function keysOf(root: Json, schema: Json, path: string, depth = 0): string[] {
  if (typeof schema !== "object" || schema === null || depth > 12) return [];
  const below = (one: Json, at = path) => keysOf(root, one, at, depth + 1);
  const steps: string[] = schema.$ref?.split("/").slice(1) ?? [];
  return [
    path,
    ...(schema.type === "string" && !(schema.enum ?? schema.const) ? [`${path} = *`] : []),
    ...(steps.length > 0 ? below(steps.reduce((one, key) => one[key], root)) : []),
    ...[schema.enum ?? [], schema.const ?? []].flat().map((word) => `${path} = ${word}`),
    ...[schema.anyOf, schema.oneOf, schema.allOf].flat().flatMap((one) => below(one)),
    ...[schema.items, schema.additionalProperties].flatMap((one) => below(one, `${path}.*`)),
    ...Object.entries(schema.properties ?? {}).flatMap(([key, one]) =>
      below(one, `${path}.${key}`),
    ),
  ];
}

function routesOf(api: Json): string[] {
  const operations = Object.entries<Json>(api.paths).flatMap(([path, methods]) =>
    Object.entries<Json>(methods).map(([method, one]) => [`${method} ${path}`, one] as const),
  );
  const json = (part: Json): Json => part?.content?.["application/json"]?.schema;
  return operations.flatMap(([route, { parameters = [], requestBody, responses }]) => [
    route,
    ...parameters.map(({ name }: Json) => `${route} ${name}`),
    ...keysOf(api, json(requestBody), `${route} body`),
    ...keysOf(api, json(responses?.["200"]), `${route} reply`),
  ]);
}

function fieldsOf(item: protobuf.ReflectionObject): string[] {
  if (item instanceof protobuf.Type) {
    return item.fieldsArray.map(
      ({ name, id, type, repeated }) => `${item.name}.${name} ${id} ${type} ${repeated}`,
    );
  }
  if (item instanceof protobuf.Service) return item.methodsArray.map(({ fullName }) => fullName);
  return item instanceof protobuf.Namespace ? item.nestedArray.flatMap(fieldsOf) : [];
}

const KINDS: Readonly<Record<string, (commit?: string) => readonly string[]>> = {
  options(commit) {
    const schema = JSON.parse(page("azimuth.schema.json", commit));
    return keysOf(schema, schema, "");
  },
  routes: (commit) => routesOf(JSON.parse(page("openapi.json", commit))),
  "gRPC fields": (commit) => fieldsOf(protobuf.parse(page("azimuth.proto", commit)).root),
  "verbs and flags"(commit) {
    const parts = page("cli.md", commit).split(/^#+ /m);
    const flagsIn = (part: string) => part.match(/(?<=^\| `(?:-\w, )?)--[\w-]+/gm) ?? [];
    const common = flagsIn(parts.find((part) => part.startsWith("Common options")) ?? "");
    return parts.flatMap((part) => {
      const [, verb] = /^(.*)\n+`azimuth /.exec(part) ?? [];
      const [, taken = ""] = /^\[Common options\]\S+ (.*)\.$/m.exec(part) ?? [];
      const shared = common.filter((flag) => taken === "all" || taken.includes(`\`${flag}\``));
      const flags = [...flagsIn(part), ...shared];
      return verb === undefined ? [] : [verb, ...flags.map((flag) => `${verb} ${flag}`)];
    });
  },
  metrics: (commit) => page("metrics.md", commit).match(/azimuth_\w+/g) ?? [],
};

/** What this version removes on purpose. Each has a step in the changelog. */
const REMOVED: Readonly<Record<string, RegExp>> = {
  routes: /^(get|post) \/api\/v1\/upgrade reply\.(differences|isComparing)\b/,
  "gRPC fields": /^(Upgrade\.(differences|isComparing) |UpgradeDifferences\.)/,
  "verbs and flags": / --keep-addresses$/,
  metrics: /_(octets|microseconds)(_total)?$/,
};

for (const [kind, namesOf] of Object.entries(KINDS)) {
  test(`the ${kind} of ${LAST_RELEASE} exist`, { skip: lacksCommit(LAST_COMMIT) }, () => {
    const released = new Set(namesOf(LAST_COMMIT));
    assert.ok(released.size > 10, "they are found");

    const present = new Set(namesOf());
    const gone = [...released.difference(present)].filter(
      (name) => !present.has(name.replace(/ = .*/, " = *")) && !REMOVED[kind]?.test(name),
    );
    assert.deepEqual(gone, []);
  });
}
