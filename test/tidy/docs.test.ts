// SPDX-License-Identifier: Apache-2.0
/** The documentation tells the truth: paths exist, links lead somewhere, faults are documented. */
import assert from "node:assert/strict";
import { dirname, join, normalize, relative } from "node:path";
import { test } from "node:test";
import { faults } from "../../src/base/common/faults.ts";
import { loadConfigText } from "../../src/state/config/load.ts";
import { exists, filesIn, read } from "./tree.ts";

const list = (lines: readonly string[]) => `\n  ${lines.join("\n  ")}`;
const pages = filesIn(".", ".md").filter((path) => !path.startsWith("test/"));

/** Folders whose name at the start of a word in backticks makes it a path of this tree. */
const FOLDER = "src|test|workers|docs|native|bench|k6|deploy|scripts|examples|bin|\\.ci";
const PATH = new RegExp(
  `^(?:${FOLDER})/[\\w./*-]*$|^[A-Z]{3,}\\.md$|^(?:CMakeLists\\.txt|Dockerfile)$`,
);

/** Names of generated or local folders that are paths, but not of the checked-in tree. */
const UNTRACKED = /^(?:native\/(?:build|prebuilt)|bench\/results)\//;

interface Mention {
  readonly where: string;
  readonly path: string;
  /** The line says that it is to come. */
  readonly toCome: boolean;
}

/** Every path in backticks, with line; what is inside fenced code is an example and left out. */
function mentions(page: string): readonly Mention[] {
  let fenced = false;
  return read(page)
    .split("\n")
    .flatMap((line, index) => {
      if (line.startsWith("```")) fenced = !fenced;
      if (fenced) return [];
      const toCome = /\bto come\b/.test(line);
      return [...line.matchAll(/`([^`\s]+)`/g)]
        .map((match) => match[1]!)
        .filter((word) => PATH.test(word) && !UNTRACKED.test(word))
        .map((path) => ({ where: `${page}:${index + 1}`, path: path, toCome }));
    });
}

test("every path in the documentation exists, unless it is marked as planned", () => {
  const wrong = pages
    .flatMap(mentions)
    .filter(({ path, toCome, where }) => {
      if (toCome) return false;
      // A folder's README may name its own files without their folder.
      return !exists(path) && !exists(normalize(join(dirname(where.split(":")[0]!), path)));
    })
    .map(({ where, path }) => `${where} names ${path}`);
  assert.equal(wrong.length, 0, list(wrong));
});

test("the documentation shows where to make the most common changes", () => {
  const section = /^### Where to change …$([\s\S]*?)^#/m.exec(read("ARCHITECTURE.md"))![1]!;
  const rows = [...section.matchAll(/^\| (.+?) \| (.+?) \| (.+?) \|$/gm)].slice(1);
  const questions = [/TTL/, /idle TCP/, /metric/, /RR type/, /probe/, /API route/, /NOTIFY/];
  for (const question of questions) assert.ok(rows.some(([, what]) => question.test(what!)));
  const quoted = (cell: string) => [...cell.matchAll(/`([^`]+)`/g)].map((match) => match[1]!);
  const wrong = rows.flatMap(([, what, files, names]) => {
    const texts = quoted(files!).map(read);
    const has = (text: string, name: string) => new RegExp(`\\b${name}\\b`).test(text);
    const isFound = (name: string) => texts.some((text) => has(text, name));
    const isUseful = (text: string) => quoted(names!).some((name) => has(text, name));
    return quoted(names!).every(isFound) && texts.every(isUseful) ? [] : [what!];
  });
  assert.equal(wrong.length, 0, list(wrong));
});

test("a path that is marked as planned does not exist yet", () => {
  const byLine = Map.groupBy(
    pages.flatMap(mentions).filter((mention) => mention.toCome),
    (mention) => mention.where,
  );
  const wrong = [...byLine]
    .filter(([, named]) => named.every(({ path }) => exists(path)))
    .map(([where, named]) => `${where}: ${named.map((each) => each.path).join(", ")} has come`);
  assert.equal(wrong.length, 0, list(wrong));
});

test("every relative link leads to a file", () => {
  const wrong: string[] = [];
  for (const page of pages) {
    for (const match of read(page).matchAll(/\]\((?!https?:|mailto:|#)([^)#\s]+)[^)]*\)/g)) {
      const target = normalize(join(dirname(page), match[1]!));
      if (!exists(target)) wrong.push(`${page} links to ${target}`);
    }
  }
  assert.equal(wrong.length, 0, list(wrong));
});

/** What GitHub makes of a heading. */
function anchorsOf(page: string): ReadonlySet<string> {
  const text = read(page).replaceAll(/^```[\s\S]*?^```/gm, "");
  const headings = [...text.matchAll(/^#+ (.*)$/gm)].map((match) => match[1]!.toLowerCase());
  return new Set(
    headings.map((one) => one.replaceAll(/[^\p{L}\p{N} _-]/gu, "").replaceAll(" ", "-")),
  );
}

test("every link to a heading points to an existing heading", () => {
  const wrong: string[] = [];
  for (const page of pages) {
    for (const [, path = "", anchor = ""] of read(page).matchAll(/\]\(([^):#\s]*)#([^)\s]+)\)/g)) {
      const target = path === "" ? page : normalize(join(dirname(page), path));
      if (!anchorsOf(target).has(anchor)) wrong.push(`${page} links to ${target}#${anchor}`);
    }
  }
  assert.equal(wrong.length, 0, list(wrong));
});

test("the index of the manual lists every page", () => {
  assert.ok(read("README.md").includes("(docs/README.md)"));
  const index = read("docs/README.md");
  const wrong = filesIn("docs", ".md").filter((page) => {
    const inList = /^docs\/internals\/decisions\/\d/.test(page);
    return !inList && page !== "docs/README.md" && !index.includes(`(${relative("docs", page)})`);
  });
  // Offsets are for readers of the page on the table format.
  assert.deepEqual(wrong, ["docs/reference/gen/memory.md"]);
});

test("the manual explains every alert", () => {
  const page = read("docs/monitor.md");
  const alerts = read("deploy/prometheus-alerts.yaml").match(/(?<=alert: Azimuth)\w+/g)!;
  assert.deepEqual(
    alerts.filter((name) => !page.includes(`\`${name}\``)),
    [],
  );
});

test("every result that a page cites exists", () => {
  const cited = pages.flatMap(
    (page) => read(page).match(/\b\d{4}-\d\d-\d\dT\d{6}-[\w-]+\.json\b/g) ?? [],
  );
  assert.ok(cited.length > 0);
  assert.deepEqual(
    cited.filter((name) => !exists(`bench/results/${name}`)),
    [],
  );
});

test("metrics, commands and options of the node in the manual exist", () => {
  const [metrics, cli, config] = ["metrics", "cli", "config"].map((name) =>
    read(`docs/reference/gen/${name}.md`),
  );
  const options = /^## node$([\s\S]*?)^## /m.exec(config!)![1]!;
  const isKnown = (text: string): boolean => {
    // The series of a histogram have names of their own.
    const metric = text.replace(/_(bucket|sum|count)$/, "");
    // A name that ends with `_` stands for all that begin with it.
    if (text.startsWith("azimuth_"))
      return metrics!.includes(`\`${metric}${text.endsWith("_") ? "" : "`"}`);
    if (text.startsWith("node.")) return options.includes(`| \`${text.slice(5)}`);
    return new RegExp(`^##+ ${text.slice("azimuth ".length)}\\b`, "m").test(cli!);
  };
  const wrong = pages
    .filter((page) => page.startsWith("docs/") && !page.includes("/gen/"))
    .flatMap((page) => {
      const text = read(page);
      const named = [
        ...(text.match(/\bazimuth_\w+\b(?!=)/g) ?? []),
        ...(text.match(/(?<=`)azimuth [a-z]+\b/g) ?? []),
        ...[...text.matchAll(/`(node\.[\w.]+)/g)].map((match) => match[1]!),
      ];
      return named.filter((one) => !isKnown(one)).map((one) => `${page} names ${one}`);
    });
  assert.equal(wrong.length, 0, list(wrong));
});

test("every decision is listed in numerical order", () => {
  const decisions = filesIn("docs/internals/decisions", ".md").filter((path) =>
    /\/\d{4}-/.test(path),
  );
  const numbers = decisions.map((path) => Number(/\/(\d{4})-/.exec(path)![1]));
  assert.deepEqual(
    numbers,
    numbers.map((_, index) => index + 1),
  );
  const index = read("docs/internals/decisions/README.md");
  const wrong = decisions.filter((path) => !index.includes(path.split("/").at(-1)!));
  assert.equal(wrong.length, 0, `not in docs/internals/decisions/README.md:${list(wrong)}`);
});

test("every complete configuration in a page loads without a finding", () => {
  let count = 0;
  for (const page of pages) {
    for (const [, text = ""] of read(page).matchAll(/^```yaml\n([\s\S]*?)^```/gm)) {
      if (!/^zones:/m.test(text)) continue;
      const octets = new TextEncoder().encode(text);
      const { value, faults: found } = loadConfigText(page, octets, {
        defaultCountryFile: "/country.mmdb",
      });
      count += 1;
      assert.deepEqual(found, [], page);
      assert.notEqual(value, null, page);
    }
  }
  assert.ok(count > 0, "the guide holds no configuration any more");
});

test("every fault is documented, raised somewhere and tested somewhere", () => {
  const page = exists("docs/reference/gen/faults.md") ? read("docs/reference/gen/faults.md") : "";
  const textOf = (paths: readonly string[]) => paths.map(read).join("\n");
  const program = textOf(
    [...filesIn("src", ".ts"), ...filesIn("workers", ".ts")].filter(
      (p) => p !== "src/base/common/faults.ts",
    ),
  );
  const tests = textOf(filesIn("test", ".ts").filter((path) => !path.startsWith("test/tidy/")));
  const wrong: string[] = [];
  for (const [key, row] of Object.entries(faults)) {
    const named = (text: string) => new RegExp(`\\b${key}\\b`).test(text);
    if (!/^[A-Z][A-Z0-9_]*$/.test(key)) wrong.push(`${key} is no code`);
    if (/\.$/.test(row.text)) wrong.push(`${key}: the text ends with a full stop`);
    if (!page.includes(key)) wrong.push(`${key} is not in docs/reference/gen/faults.md`);
    if (!named(program)) wrong.push(`${key} is never raised`);
    if (!named(tests)) wrong.push(`${key} has no test`);
  }
  assert.equal(wrong.length, 0, list(wrong));
});
