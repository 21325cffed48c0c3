// SPDX-License-Identifier: Apache-2.0
/** The tree as text: which files there are, and their code without comments and strings. */
import { existsSync, globSync, readdirSync, readFileSync, statSync } from "node:fs";
import { dirname, join, normalize } from "node:path";

export const ROOT = join(import.meta.dirname, "../..");

/**
 * The parts of `src` and their folders, each from the bottom up. A folder imports only what stands before it;
 * ARCHITECTURE.md says why. A part without a list is one folder.
 */
export const PARTS: Readonly<Record<string, readonly string[]>> = {
  base: ["common", "layout", "system"],
  dns: ["protocol", "zone", "formats"],
  steering: [
    "geo",
    "mmdb",
    "resource",
    "translate",
    "health",
    "learn",
    "rules",
    "discovery",
    "planning",
    "plugins",
    "agent",
  ],
  serving: ["table", "answer", "transfer", "forward", "sign", "alias"],
  state: ["raft", "revision", "documents", "files", "store", "config", "merge"],
  runtime: [
    "net",
    "sources",
    "telemetry",
    "dataplane",
    "keys",
    "threads",
    "failover",
    "http",
    "powerdns",
    "terminal",
  ],
  reconciler: [
    "core",
    "review",
    "compile",
    "desired",
    "jobs",
    "reload",
    "live-review",
    "service-host",
    "offline",
    "what-if",
    "impact",
    "resources",
  ],
  cluster: [],
  features: [],
  migrations: [],
  app: ["api", "cli", "console", "server"],
};

/** All folders from the bottom up, as `folderOf` names them. */
export const FOLDERS: readonly string[] = [
  ...Object.entries(PARTS).flatMap(([part, folders]) =>
    folders.length === 0 ? [part] : folders.map((folder) => `${part}/${folder}`),
  ),
  "workers",
];

/** These get time and random numbers as arguments, and do no input or output. */
export const PURE_FOLDERS: readonly string[] = [
  "base/common",
  "base/layout",
  "dns/protocol",
  "dns/zone",
  "steering/geo",
  "steering/resource",
  "steering/health",
  "steering/learn",
  "steering/rules",
  "steering/discovery",
  "steering/planning",
  ...PARTS["serving"]!.map((folder) => `serving/${folder}`),
  "state/raft",
  "state/revision",
  "state/documents",
  "reconciler/core",
  "reconciler/review",
];

/** The place of a folder in FOLDERS, or -1. All features have the same. */
export function rankOf(folder: string): number {
  return FOLDERS.indexOf(folder.startsWith("features/") ? "features" : folder);
}

/** The folder of a path: `src/dns/protocol/names.ts` → `dns/protocol`, `workers/udp/index.ts` → `workers`, else null. */
export function folderOf(path: string): string | null {
  if (path.startsWith("workers/")) return "workers";
  // The row of a probe lies beside its runner, but is a part of the schema and follows its rules.
  if (/^src\/steering\/plugins\/probe-[^/]+\/row\.ts$/.test(path)) return "steering/resource";
  return /^src\/(cluster|migrations|[^/]+\/[^/]+|[^/]+)\//.exec(path)?.[1] ?? null;
}

const NOT_OURS = new Set(["node_modules", ".git", "dist", "build", "state", "results"]);

/** Paths of the tree below `folder`, from the top of the tree, sorted. */
export function filesIn(folder: string, ...endings: readonly string[]): readonly string[] {
  const found: string[] = [];
  const walk = (path: string): void => {
    for (const entry of readdirSync(join(ROOT, path), { withFileTypes: true })) {
      const at = path === "." ? entry.name : `${path}/${entry.name}`;
      if (entry.isDirectory()) {
        if (!NOT_OURS.has(entry.name) || /^(src|test\/unit)\//.test(at)) walk(at);
      } else if (endings.length === 0 || endings.some((ending) => entry.name.endsWith(ending))) {
        found.push(at);
      }
    }
  };
  if (existsSync(join(ROOT, folder))) walk(folder);
  return found.sort();
}

/** Source files of the program: the parts and the entries of threads, generated ones left out. */
export function sources(): readonly string[] {
  return [...filesIn("src", ".ts", ".tsx"), ...filesIn("workers", ".ts")].filter(
    (p) => !isGenerated(p),
  );
}

export function isGenerated(path: string): boolean {
  return path.includes("/gen/");
}

export function read(path: string): string {
  return readFileSync(join(ROOT, path), "utf8");
}

/** Whether a path or glob of the documentation names something that is there. */
export function exists(path: string): boolean {
  if (path.includes("*")) return globSync(path, { cwd: ROOT }).length > 0;
  return existsSync(join(ROOT, path));
}

export function isFolder(path: string): boolean {
  return exists(path) && statSync(join(ROOT, path)).isDirectory();
}

/** Keywords after which a slash begins a regular expression and does not divide. */
const BEFORE_REGEX =
  /(?:^|[(,=:[!&|?{};+\-*%~^<>]|\b(?:return|typeof|case|of|in|void|yield|else))$/;

/**
 * TypeScript with comments blanked, and the insides of strings and regular expressions too unless
 * `keepStrings`. Line numbers stay. Template literals keep the code of their `${}`.
 */
export function codeOf(text: string, keepStrings = false): string {
  let out = "";
  let at = 0;
  // Depth of braces at which each open `${` ends.
  const templates: number[] = [];
  let depth = 0;
  const blank = (from: string) => from.replace(/[^\n]/g, " ");
  const take = (end: number, hide: boolean): void => {
    const piece = text.slice(at, end);
    out += hide ? blank(piece) : piece;
    at = end;
  };
  const template = (from: number): void => {
    let end = from;
    while (end < text.length && text[end] !== "`" && !text.startsWith("${", end)) {
      end += text[end] === "\\" ? 2 : 1;
    }
    const opens = text.startsWith("${", end);
    take(Math.min(end + (opens ? 2 : 1), text.length), !keepStrings);
    if (opens) templates.push(depth);
  };
  while (at < text.length) {
    const rest = text.slice(at, at + 2);
    const char = text[at]!;
    if (rest === "//") {
      const end = text.indexOf("\n", at);
      take(end < 0 ? text.length : end, true);
    } else if (rest === "/*") {
      const end = text.indexOf("*/", at + 2);
      take(end < 0 ? text.length : end + 2, true);
    } else if (char === '"' || char === "'") {
      take(endOfQuoted(text, at, char), !keepStrings);
    } else if (char === "`") {
      template(at + 1);
    } else if (char === "}" && templates.at(-1) === depth) {
      templates.pop();
      template(at);
    } else if (
      char === "/" &&
      rest !== "/>" &&
      text[at - 1] !== "<" &&
      BEFORE_REGEX.test(out.trimEnd().slice(-12))
    ) {
      take(endOfRegex(text, at), !keepStrings);
    } else {
      if (char === "{") depth += 1;
      if (char === "}") depth -= 1;
      take(at + 1, false);
    }
  }
  return out;
}

/** At the end of the line at the latest: text in JSX may have a lone apostrophe. */
function endOfQuoted(text: string, at: number, quote: string): number {
  let end = at + 1;
  while (end < text.length && text[end] !== quote && text[end] !== "\n")
    end += text[end] === "\\" ? 2 : 1;
  return Math.min(end + 1, text.length);
}

function endOfRegex(text: string, at: number): number {
  let end = at + 1;
  let inClass = false;
  while (end < text.length && text[end] !== "\n" && (inClass || text[end] !== "/")) {
    if (text[end] === "[") inClass = true;
    if (text[end] === "]") inClass = false;
    end += text[end] === "\\" ? 2 : 1;
  }
  return Math.min(end + 1, text.length);
}

/** One import of one file. `to` is a path of the tree if `local`, else a package or `node:` name. */
export interface Import {
  readonly from: string;
  readonly to: string;
  readonly local: boolean;
  /** Erased before it runs: it reaches nothing, but still binds two files. */
  readonly typeOnly: boolean;
  /** `import()`: it is loaded only when that call runs. */
  readonly lazy: boolean;
  readonly line: number;
}

const IMPORT =
  /\b(?:import|export)\s+(?<clause>(?:type\s+)?[\w*${}\s,]*?)\s*from\s*["'](?<from>[^"'\n]+)["']|\bimport\s*\(?\s*["'](?<bare>[^"'\n]+)["']/g;

/** All imports of a file, re-exports and dynamic ones included. */
export function importsOf(path: string): readonly Import[] {
  const code = codeOf(read(path), true);
  return [...code.matchAll(IMPORT)].map((match) => {
    const { clause = "", from, bare } = match.groups!;
    const target = from ?? bare!;
    const local = target.startsWith(".");
    return {
      from: path,
      to: local ? normalize(join(dirname(path), target)) : target,
      local,
      typeOnly: from !== undefined && isTypeOnly(clause),
      lazy: /^import\s*\(/.test(match[0]),
      line: code.slice(0, match.index).split("\n").length,
    };
  });
}

/** `type { A }`, or `{ type A, type B }`. */
function isTypeOnly(clause: string): boolean {
  if (/^type\b/.test(clause)) return true;
  const names = /^\{([\s\S]*)\}$/.exec(clause)?.[1];
  if (names === undefined) return false;
  const list = names.split(",").map((name) => name.trim());
  return list.every((name) => name === "" || name.startsWith("type "));
}
