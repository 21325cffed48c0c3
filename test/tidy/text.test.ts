// SPDX-License-Identifier: Apache-2.0
/** How a file looks (STYLE.md): licence line, head, a README per folder. Lengths only get warnings. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  codeOf,
  exists,
  filesIn,
  folderOf,
  isFolder,
  isGenerated,
  PARTS,
  read,
  sources,
} from "./tree.ts";

const FILE_LINES_MAX = 400;
const FUNCTION_LINES_MAX = 70;
const README_LINES_MAX = 30;
const SPDX = "// SPDX-License-Identifier: Apache-2.0";

const list = (lines: readonly string[]) => `\n  ${lines.join("\n  ")}`;
const lineCount = (path: string) => read(path).trimEnd().split("\n").length;
const ours = filesIn(".", ".ts", ".tsx", ".mjs", ".js", ".cc", ".hh").filter(
  (p) => !isGenerated(p),
);

test("every source file names its licence in the first line", () => {
  const wrong = ours.filter((path) => {
    const lines = read(path).split("\n", 2);
    return (lines[0]!.startsWith("#!") ? lines[1] : lines[0]) !== SPDX;
  });
  assert.equal(wrong.length, 0, `without "${SPDX}":${list(wrong)}`);
});

test("every source file has a head comment", () => {
  const wrong = sources().filter((path) => !/^\/\/ SPDX[^\n]*\n\/\*\* ?\S?/.test(read(path)));
  assert.equal(wrong.length, 0, `no /** */ after the licence line:${list(wrong)}`);
});

interface Span {
  readonly name: string;
  readonly lines: number;
}

/** Named functions of a file, and how long each is; the formatter puts its end below its beginning. */
function functionsIn(text: string): readonly Span[] {
  const lines = codeOf(text).split("\n");
  const start =
    /^(\s*)(?:export )?(?:async )?(?:function (\w+)|const (\w+) = (?:async )?(?=[(<]|\w+ =>)|(\w+)\([^=]*$)/;
  return lines.flatMap((line, at) => {
    const found = start.exec(line);
    if (found === null) return [];
    const end = lines.findIndex(
      (one, i) =>
        i > at &&
        /^\s*\S/.test(one) &&
        one.search(/\S/) <= found[1]!.length &&
        !/^\s*[):]/.test(one),
    );
    const closes = end > at && lines[end]!.slice(found[1]!.length).startsWith("}");
    return closes ? [{ name: found[2] ?? found[3] ?? found[4]!, lines: end - at + 1 }] : [];
  });
}

test("long files, functions and READMEs are found, and get a warning", (t) => {
  const sample = "export function f(\n  a: number,\n): void {\n  const g = () => {\n  };\n}\n";
  assert.deepEqual(functionsIn(sample), [
    { name: "f", lines: 6 },
    { name: "g", lines: 2 },
  ]);
  const warn = (name: string, lines: number, max: number): void => {
    if (lines > max) t.diagnostic(`${name} has ${lines} lines`);
  };
  for (const path of ours) warn(path, lineCount(path), FILE_LINES_MAX);
  for (const path of readmes().filter(exists)) warn(path, lineCount(path), README_LINES_MAX);
  for (const path of sources()) {
    for (const { name, lines } of functionsIn(read(path))) {
      warn(`${name} in ${path}`, lines, FUNCTION_LINES_MAX);
    }
  }
});

/** Lines with `...{ a, b }` or `...[a, b]`: a spread of a literal, with no call or index after it. */
function literalSpreadsIn(text: string): readonly number[] {
  const code = codeOf(text);
  return [...code.matchAll(/\.\.\.[{[]/g)].flatMap(({ index }) => {
    let end = index + "...".length;
    let depth = 0;
    do {
      if ("{[".includes(code[end]!)) depth += 1;
      if ("}]".includes(code[end]!)) depth -= 1;
      end += 1;
    } while (depth > 0 && end < code.length);
    return /^\s*[,)}\]]/.test(code.slice(end)) ? [code.slice(0, index).split("\n").length] : [];
  });
}

test("no literal is spread only to keep the formatter from wrapping it", () => {
  const sample = "f({\n...{ a, b: [1] },\n...c,\n}, [\n...[1].map(g),\n...[2, 3]]);";
  assert.deepEqual(literalSpreadsIn(sample), [2, 6]);
  const wrong = sources().flatMap((path) =>
    literalSpreadsIn(read(path)).map((line) => `${path}:${line}`),
  );
  assert.equal(wrong.length, 0, `write the elements out:${list(wrong)}`);
});

function readmes(): readonly string[] {
  const inSrc = new Set(sources().map((path) => `src/${folderOf(path)}`));
  const folders = [
    ...inSrc,
    ...Object.keys(PARTS).map((part) => `src/${part}`),
    "workers",
    "native",
    "bench",
    "k6",
    "deploy",
  ];
  return folders.filter(isFolder).map((folder) => `${folder}/README.md`);
}

test("every source folder has a README", () => {
  const missing = readmes().filter((path) => !exists(path));
  assert.deepEqual(missing, []);
});

test("TODOs are in docs/reference/features.md and not in comments", () => {
  const word = new RegExp(`\\b(${["TO" + "DO", "FIX" + "ME", "HA" + "CK"].join("|")})\\b`);
  const wrong = ours.filter((path) => word.test(read(path)));
  assert.equal(wrong.length, 0, list(wrong));
});
