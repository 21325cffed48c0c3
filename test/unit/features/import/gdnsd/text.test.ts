// SPDX-License-Identifier: Apache-2.0
/** The language of gdnsd's configuration: what it allows, and what is wrong with its line. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ImportError, type ReadText } from "../../../../../src/features/import/draft.ts";
import {
  parseGdnsdConfig,
  readGdnsdConfig,
  type Value,
} from "../../../../../src/features/import/gdnsd/text.ts";
import { createFolder } from "../../../../support/control.ts";

const none: ReadText = () => ({ error: "no such file or folder" });

function plain(value: Value): unknown {
  if (value.kind === "text") return value.text;
  if (value.kind === "array") return value.items.map(plain);
  return Object.fromEntries([...value.entries].map(([key, one]) => [key, plain(one)]));
}

const read = (text: string, files = none) => plain(parseGdnsdConfig("/c/config", text, files));

test("hashes, arrays, both arrows, optional commas and comments are parsed", () => {
  const text = `; one comment
a => { b = 1, "c d" => [ x y, [ z ] ] } # another
e={f=>[]g=>{}}`;
  assert.deepEqual(read(text), { a: { b: "1", "c d": ["x", "y", ["z"]] }, e: { f: [], g: {} } });
  assert.deepEqual(read(""), {});
  assert.deepEqual(read("a => 1\r\nb => 2\r\n"), { a: "1", b: "2" });
});

test("escapes mean the same in quotes and without", () => {
  for (const text of ["example", '"example"', String.raw`ex\097mpl\e`, String.raw`"ex\097mpl\e"`]) {
    assert.deepEqual(read(`a => ${text}`), { a: "example" });
  }
  for (const text of [String.raw`"\\==="`, String.raw`\092\=\=\=`, String.raw`"\092==="`]) {
    assert.deepEqual(read(`a => ${text}`), { a: String.raw`\===` });
  }
  assert.deepEqual(read(String.raw`a => "Z\195\188rich"`), { a: "Zürich" });
  assert.deepEqual(read('a => "two\nlines"\nb => 1'), { a: "two\nlines", b: "1" });
});

test("includes stand for a value, or for keys of one or many files", (t) => {
  const { write, folder } = createFolder(t);
  write("list", "[ 127.0.0.1 ]");
  write("d/one", "x => 1");
  write("d/two", "y => $include{ three }");
  write("d/three", "z => 3");
  const texts: Record<string, string> = {
    [`${folder}/config`]: 'a => $include{list}, $include{"d"}, b => { $include{d/t*} }',
    [`${folder}/list`]: "[ 127.0.0.1 ]",
    [`${folder}/d/one`]: "x => 1",
    [`${folder}/d/two`]: "y => $include{ three }",
    [`${folder}/d/three`]: "z => 3",
  };
  const files: ReadText = (file) => ({ text: texts[file]! });
  const made = plain(readGdnsdConfig(`${folder}/config`, files));
  const inner = { y: { z: "3" }, z: "3" };
  assert.deepEqual(made, { a: ["127.0.0.1"], x: "1", ...inner, b: inner });
  assert.throws(() => read(`a => $include{${folder}/d}`, files), /must name one file here/);
  assert.throws(() => read(`$include{${folder}/none*}`, files), /finds no file/);
});

const BROKEN: readonly (readonly [string, number, RegExp])[] = [
  ["a => {\nb => 1", 1, /\{ is not closed/],
  ["\na => [ 1\n", 2, /\[ is not closed/],
  ["a => 1 }", 1, /"\}" is not expected here/],
  ["a\n=> 1,\n\nb 2", 4, /"b" needs => and a value/],
  ["a =>", 1, /ends where a value is expected/],
  ["a => 1,\n, b => 2", 2, /expected a key, not ","/],
  ['a => 1\nb => "x', 2, /a quote is not closed/],
  ["a => 1\na => 2", 2, /"a" appears twice/],
  ["a => $x", 1, /must be in quotes/],
  ["a => $include{x", 1, /\$include needs a path in braces/],
  ["\na => $include{x}", 2, /\/c\/x: no such file/],
  ["[ 1 ]", 1, /keys with values, not an array/],
];

test("an error is reported with its line", () => {
  for (const [text, line, message] of BROKEN) {
    assert.throws(
      () => read(text),
      (error) => {
        assert.ok(error instanceof ImportError, text);
        assert.match(error.message, message);
        assert.equal(error.at.line, line, text);
        return true;
      },
    );
  }
});

test("deep nesting, include cycles and long input are handled safely", () => {
  assert.throws(() => read("a => {".repeat(100_000)), /more than 64 nested hashes/);
  assert.throws(() => read(`a => ${"[".repeat(100_000)}`), /more than 64 nested arrays/);
  assert.throws(() => read("a => $include{config}", () => ({ text: "a => $include{config}" })), {
    message: "the file includes itself",
  });
  assert.throws(() => read(`a => "${"x".repeat(5_000_000)}`), /a quote is not closed/);
  const rows = Array.from({ length: 50_000 }, (_, i) => `10.${i >> 8}.${i & 255}.0/24 => [ a, b ]`);
  assert.equal(Object.keys(read(rows.join("\n")) as object).length, rows.length);
});
