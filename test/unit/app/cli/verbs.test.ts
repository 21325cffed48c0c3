// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { programExamples, verbGroups, verbs } from "../../../../src/app/cli/verbs.ts";
import { exitCodes, exitRows, type VerbRow } from "../../../../src/runtime/terminal/verb-rows.ts";
import { run } from "./fake.ts";

const rows: readonly VerbRow[] = verbs;

test("each command is defined once, and each option once per command", () => {
  assert.equal(new Set(rows.map((row) => row.name)).size, rows.length);
  for (const row of rows) {
    const flags = row.options.flatMap((option) => option.flags.split(" ")[0]!);
    assert.equal(new Set(flags).size, flags.length, row.name);
  }
});

test("every two-word command has a parent group or command, and every group has commands", () => {
  const isVerb = (word: string): boolean => rows.some(({ name }) => name === word);
  const firsts = rows
    .flatMap(({ name }) => (name.includes(" ") ? [name.split(" ")[0]!] : []))
    .filter((first) => !isVerb(first));
  assert.deepEqual(
    [...new Set(firsts)],
    verbGroups.map(({ name }) => name),
  );
  for (const { summary, doc } of verbGroups) {
    assert.match(doc, /\.$/);
    assert.match(summary, /^[a-z].*[^.]$/);
  }
});

test("every exit code is documented once", () => {
  assert.deepEqual(
    exitRows.map(([code]) => code),
    Object.values(exitCodes),
  );
});

test("texts are sentences, summaries are phrases", () => {
  for (const row of rows) {
    assert.match(row.doc, /\.$/, row.name);
    assert.match(row.summary, /^[a-z].*[^.]$/, row.name);
    for (const each of [...row.arguments, ...row.options]) assert.match(each.doc, /^[A-Z].*\.$/);
    if (row.trouble !== undefined) assert.doesNotMatch(row.trouble, /\.$/, row.name);
    if (row.negative !== null) assert.doesNotMatch(row.negative, /\.$/, row.name);
  }
});

test("every example parses", async () => {
  const examples = [...rows.flatMap((row) => row.examples), ...programExamples];
  for (const { line } of examples) {
    const { code, err } = await run(line.replace(/^azimuth /, ""));
    // There is no server and no file here, and everything else about the line is good.
    // For `compare`, 1 means that the servers differ.
    const failure = line.startsWith("azimuth compare ") ? 2 : 1;
    const lacksFile = code === failure && /no such file/.test(err);
    const isInexact = code === 1 && /the import is not exact/.test(err);
    assert.ok(code === 0 || code === 3 || lacksFile || isInexact, `${line}: ${code} ${err}`);
  }
});

test("the help fits a screen, begins with everyday commands, and names all", async () => {
  const { out } = await run("--help");
  const lines = out.trimEnd().split("\n");
  assert.ok(lines.length <= 24, out);
  for (const line of lines) assert.ok(line.length <= 80, line);
  const [everyday = "", others = ""] = out.split(/^Other commands.*/m);
  assert.match(everyday, /^ {2}status +show the state of the running server$/m);
  const named = [...everyday.match(/(?<=^ {2})\S+/gm)!, ...others.trim().split(/\s+/)];
  const all = new Set(verbs.map(({ name }) => name.split(" ")[0]));
  assert.deepEqual(named.toSorted(), [...all].sort());
  assert.equal((await run("help")).out, out);
});

test("the full help lists each command below the heading of its feature", async () => {
  const sections = (await run("help all")).out.split("\n\n");
  for (const { name } of verbs) {
    // One line stands for all commands with the same first word.
    const { heading } = verbs.find((one) => one.name.split(" ")[0] === name.split(" ")[0])!;
    const section = sections.find((one) => one.startsWith(`${heading}:\n`)) ?? "";
    assert.match(section, new RegExp(`^ {2}${name.split(" ")[0]} `, "m"), name);
  }
});
