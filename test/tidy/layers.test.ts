// SPDX-License-Identifier: Apache-2.0
/** The direction of imports (ARCHITECTURE.md, "Direction of imports"), and what the pure core may not contain. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { corePackages, featureImports } from "./import-exceptions.ts";
import {
  codeOf,
  filesIn,
  folderOf,
  type Import,
  importsOf,
  isGenerated,
  PURE_FOLDERS,
  rankOf,
  read,
  sources,
} from "./tree.ts";

/** Rows and runners of probes are imported through generated lists. */
const steeringLists = filesIn("src/steering", ".ts").filter(isGenerated);
const imports: readonly Import[] = [...sources(), ...steeringLists].flatMap(importsOf);
const place = (i: Import) => `${i.from}:${i.line}`;
const list = (lines: readonly string[]) => `\n  ${lines.join("\n  ")}`;
const isCore = (path: string) => PURE_FOLDERS.includes(folderOf(path) ?? "");

test("every file of src lies in a folder of a part", () => {
  const lost = filesIn("src", ".ts").filter((path) => rankOf(folderOf(path) ?? "") < 0);
  assert.equal(lost.length, 0, `outside the parts:${list(lost)}`);
});

test("imports point only to lower layers", () => {
  const wrong: string[] = [];
  for (const i of imports.filter((each) => each.local)) {
    const from = folderOf(i.from)!;
    const to = folderOf(i.to);
    if (to === null) {
      // The shell may read package.json; test support and scripts are nobody's foundation.
      if (!isCore(i.from) && !/^(test|scripts|bench)\//.test(i.to)) continue;
      wrong.push(`${place(i)} imports ${i.to}, which lies in no part`);
    } else if (from !== to && rankOf(to) >= rankOf(from) && !featureImports[from]?.includes(to)) {
      wrong.push(`${place(i)}: ${from} may not import ${to} (${i.to})`);
    }
  }
  assert.equal(wrong.length, 0, list(wrong));
});

/** The files of src/cluster that the table in its README offers to other folders. */
function listClusterEntries(): readonly string[] {
  const firstCells = read("src/cluster/README.md").match(/^\|[^|]*/gm) ?? [];
  return (firstCells.join("").match(/[\w/-]+\.ts/g) ?? []).map((file) => `src/cluster/${file}`);
}

test("the cluster is used through its entry files, and each of them is used", () => {
  const entries = listClusterEntries();
  const insiders = ["cluster", "features/cluster", "workers"];
  const uses = imports.filter(
    (i) => folderOf(i.to) === "cluster" && !insiders.includes(folderOf(i.from)!),
  );

  const wrong = uses
    .filter((i) => !entries.includes(i.to))
    .map((i) => `${place(i)} imports ${i.to}`);
  assert.equal(wrong.length, 0, `not in the table of src/cluster/README.md:${list(wrong)}`);

  const unused = entries.filter((entry) => !uses.some((i) => i.to === entry));
  assert.deepEqual(unused, []);
});

const local = imports.filter((i) => i.local);
const allImports = Map.groupBy(local, (i) => i.from);
const runtimeImports = Map.groupBy(
  local.filter((i) => !i.typeOnly),
  (i) => i.from,
);

/** Files that `start` reaches, each with the file that leads to it. */
function reachedFrom(start: string, next = runtimeImports): Map<string, string> {
  const via = new Map<string, string>();
  const open = [start];
  for (let path = open.pop(); path !== undefined; path = open.pop()) {
    for (const { to } of next.get(path) ?? []) {
      if (via.has(to)) continue;
      via.set(to, path);
      open.push(to);
    }
  }
  return via;
}

function assertNeverReaches(starts: readonly string[], folders: readonly string[]): void {
  assert.ok(starts.length > 0 && folders.every((folder) => rankOf(folder) >= 0));
  const wrong: string[] = [];
  for (const start of starts) {
    for (const [path, via] of reachedFrom(start)) {
      if (folders.includes(folderOf(path) ?? ""))
        wrong.push(`${start} reaches ${path} through ${via}`);
    }
  }
  assert.equal(wrong.length, 0, list(wrong));
}

test("imports form no cycle, not even through types", () => {
  const wrong = sources().flatMap((start) => {
    const via = reachedFrom(start, allImports);
    if (!via.has(start)) return [];
    const circle = [start];
    do circle.unshift(via.get(circle[0]!)!);
    while (circle[0] !== start);
    return [circle.join(" -> ")];
  });
  assert.equal(wrong.length, 0, `circles of imports:${list(wrong)}`);
});

test("the data plane imports no planning, configuration or compiler code", () => {
  const hot = sources().filter(
    (path) => folderOf(path) === "serving/answer" || /^workers\/(udp|stream)\//.test(path),
  );
  assertNeverReaches(hot, [
    "steering/planning",
    "state/documents",
    "reconciler/compile",
    "steering/resource",
    "dns/zone",
    "runtime/http",
    "app/api",
  ]);
});

test("the control plane receives its plug-ins and does not import them", () => {
  assertNeverReaches(
    sources().filter((path) => folderOf(path) === "steering/planning"),
    ["steering/plugins"],
  );
});

test("the prober loads no schemas", () => {
  const loaded = reachedFrom("workers/prober/index.ts");
  assert.ok(loaded.has("src/steering/plugins/probe-dns/run.ts"));
  const wrong = imports
    .filter((i) => i.to === "zod" && !i.typeOnly && loaded.has(i.from))
    .map((i) => `${loaded.get(i.from)} imports ${i.from}, which loads zod`);
  assert.equal(wrong.length, 0, list(wrong));
});

/** Files and packages that are loaded together with the features' files of this name. */
function loadedWith(name: string): readonly string[] {
  const eager = Map.groupBy(
    imports.filter((i) => !i.typeOnly && !i.lazy),
    (i) => i.from,
  );
  const loaded = new Set(sources().filter((path) => partOf(path) === name));
  assert.ok(loaded.size > 0);
  for (const path of loaded) for (const { to } of eager.get(path) ?? []) loaded.add(to);
  return [...loaded];
}

const partOf = (path: string) => /^src\/features\/[^/]+\/(\w+)\.ts$/.exec(path)?.[1] ?? "";

test("commands load no services, and services neither commands nor routes", () => {
  const isOfApi = (path: string) =>
    partOf(path) === "routes" ||
    /^(fastify$|src\/(runtime\/http|state\/documents|state\/revision)\/(schema|route))/.test(path);
  assert.deepEqual(
    loadedWith("commands").filter((path) => isOfApi(path) || partOf(path) === "service"),
    [],
  );
  assert.deepEqual(
    loadedWith("service").filter((path) => isOfApi(path) || partOf(path) === "commands"),
    [],
  );
});

test("the console takes only types and pure basics from the server", () => {
  const wrong = imports
    .filter((i) => i.local && !i.typeOnly && folderOf(i.from) === "app/console")
    .filter((i) => !["app/console", "base/common"].includes(folderOf(i.to) ?? ""))
    .map((i) => `${place(i)} imports ${i.to}`);
  assert.equal(wrong.length, 0, list(wrong));
});

test("the agent imports no server code", () => {
  const helpers = [
    "src/base/system/close-server.ts",
    "src/base/system/file-stamp.ts",
    "src/base/system/http-client.ts",
    "src/base/system/tls-peer.ts",
  ];
  const wrong = imports
    .filter((i) => i.local && folderOf(i.from) === "steering/agent" && !helpers.includes(i.to))
    .filter((i) => !["steering/agent", "base/common"].includes(folderOf(i.to) ?? ""))
    .map((i) => `${place(i)} imports ${i.to}`);
  assert.equal(wrong.length, 0, list(wrong));
});

test("pure folders import only pure folders", () => {
  const wrong = local
    .filter((i) => isCore(i.from) && !isCore(i.to))
    .map((i) => `${place(i)} imports ${i.to}`);
  assert.equal(wrong.length, 0, list(wrong));
});

test("the core imports no package, except the pure ones that are listed", () => {
  const wrong = imports
    .filter((i) => !i.local && isCore(i.from))
    .filter((i) => !(corePackages[folderOf(i.from)!] ?? []).includes(i.to.split("/")[0]!))
    .map((i) => `${place(i)} imports ${i.to}`);
  assert.equal(wrong.length, 0, list(wrong));
});

const BANNED: readonly (readonly [RegExp, string])[] = [
  [/(?<![.\w$])Date\b/, "time comes as an argument"],
  [/\bMath\.random\b/, "chance comes as an argument"],
  [/\basync\b|\bawait\b|\bPromise\b/, "the core is a function: waiting is an event"],
  [/\b(setTimeout|setInterval|setImmediate|queueMicrotask)\b/, "waiting is an event"],
  [/(?<![.\w$])process\s*\./, "the process is outside"],
  [/(?<![.\w$])console\s*\./, "the core reports values, the shell prints them"],
  [/(?<![.\w$])performance\s*\./, "time comes as an argument"],
  [/(?<![\w$])Buffer\b/, "Uint8Array works everywhere, Buffer only in Node"],
];

test("the core uses no clock, no randomness and no I/O", () => {
  const wrong: string[] = [];
  for (const path of sources().filter(isCore)) {
    codeOf(read(path))
      .split("\n")
      .forEach((line, index) => {
        for (const [word, reason] of BANNED) {
          const found = word.exec(line);
          if (found !== null) wrong.push(`${path}:${index + 1} says "${found[0]}": ${reason}`);
        }
      });
  }
  assert.equal(wrong.length, 0, list(wrong));
});

test("native code includes generated headers from native/gen only", () => {
  const wrong = filesIn("native", ".cc", ".hh").flatMap((path) =>
    [...read(path).matchAll(/^#include "(.*(?:layout|limits|counters|iana)\.hh)"/gm)]
      .filter((match) => !match[1]!.startsWith("gen/"))
      .map((match) => `${path} includes ${match[1]}`),
  );
  assert.equal(wrong.length, 0, list(wrong));
});

test("features see the core through its read-only view", () => {
  const wrong = sources()
    .filter((path) => path.startsWith("src/features/"))
    .filter((path) => /\bControlCore\b/.test(codeOf(read(path))));
  assert.deepEqual(wrong, []);
});

test("no file uses a private module of Node.js, and none saves in V8's format alone", () => {
  const findUsers = (pattern: RegExp) =>
    sources().filter((path) => pattern.test(codeOf(read(path), true)));

  const privateUsers = findUsers(/"(node:)?_(http|tls|stream)_|process\.binding\b/);
  assert.deepEqual(privateUsers, []);

  const serializers = findUsers(/\b(serialize|Serializer)\b[^;]*"node:v8"/);
  const unportable = serializers.filter((path) => !read(path).includes("encodePortable("));
  assert.deepEqual(unportable, []);
});
