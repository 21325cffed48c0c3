// SPDX-License-Identifier: Apache-2.0
/**
 * Commands in the documentation can be typed as they stand: verbs and options exist, and nothing that a
 * verb needs is left out. They are parsed and not carried out.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createProgram } from "../../src/app/cli/program.ts";
import { verbGroups, verbs } from "../../src/app/cli/verbs.ts";
import { fakeActions, fakeTerminal } from "../unit/app/cli/fake.ts";
import { filesIn, read } from "./tree.ts";

interface Written {
  readonly where: string;
  readonly line: string;
  /** In a sentence, where a verb may be named without its arguments. */
  readonly inText: boolean;
}

/** The commands of a page, without what a shell takes from them. */
function commandsOf(page: string): readonly Written[] {
  const text = read(page).replaceAll(/\\\n\s*/g, (joint) => joint.replace("\\", " "));
  let fenced = false;
  return text.split("\n").flatMap((row, i) => {
    if (/^\s*```/.test(row)) fenced = !fenced;
    const found = fenced
      ? [...row.matchAll(/(?:^(?:\$ )?(?:sudo )?|'|&& )azimuth ([a-z][^'#>|&]*)/g)]
      : [...row.matchAll(/`azimuth ([a-z][^`#>|&]*(?:<[^`]*)?)`/g)];
    return found.map(([, line = ""]) => ({ where: `${page}:${i + 1}`, line, inText: !fenced }));
  });
}

/** Words as a shell would give them; `<name>`, `$name` and `[--for 1h]` stand for what they say, `…` for a time. */
function wordsOf(line: string): readonly string[] {
  const plain = line
    .replaceAll(/<[^>]+>|\$[a-z]+/g, "1")
    .replaceAll(/\[|\]/g, "")
    .replaceAll("…", "2026-12-24");
  return [...plain.matchAll(/"([^"]*)"|(\S+)/g)].map(([, quoted, word]) => quoted ?? word!);
}

/** Why the command line would be refused; "" if it would not. */
async function refusalOf({ line, inText }: Written): Promise<string> {
  const words = wordsOf(line);
  const name = [words.slice(0, 2).join(" "), words[0]!].find((one) =>
    verbs.some((verb) => verb.name === one),
  );
  if (name === undefined) {
    const isGroup = words.length === 1 && verbGroups.some((group) => group.name === words[0]);
    return isGroup ? "" : "there is no such command";
  }
  const more = words.slice(name.split(" ").length);
  if (inText && (more[0] ?? "--").startsWith("--")) {
    const { options } = verbs.find((verb) => verb.name === name)!;
    const isKnown = (word: string) =>
      options.some(({ flags }) => flags.split(/[ ,]+/).includes(word));
    return more.filter((word) => word.startsWith("--") && !isKnown(word)).join(" ");
  }
  const terminal = fakeTerminal();
  const program = createProgram(fakeActions(), terminal, { verbs, groups: verbGroups });
  for (const verb of program.commands) {
    for (const one of [verb, ...verb.commands]) if (one.commands.length === 0) one.action(() => {});
  }
  try {
    await program.parseAsync(words, { from: "user" });
    return "";
  } catch {
    return terminal.output.err.split("\n")[0]!;
  }
}

const pages = ["README.md", ...filesIn("docs", ".md"), ...filesIn("examples", ".md")];

test("every command in the documentation parses as written", async () => {
  const written = pages.filter((page) => !page.includes("/gen/")).flatMap(commandsOf);
  assert.ok(written.filter(({ inText }) => !inText).length > 50, "commands are no longer found");
  const wrong: string[] = [];
  for (const one of written) {
    const refusal = await refusalOf(one);
    if (refusal !== "") wrong.push(`${one.where}: azimuth ${one.line}: ${refusal}`);
  }
  assert.equal(wrong.length, 0, `\n  ${wrong.join("\n  ")}`);
});

test("a command with missing or extra arguments is detected", async () => {
  const refused = [
    ...["select _sip._udp.example.org SRV", "stauts", "drain fra --fro 2h", "drain --untill"],
    ...["explain www.example.org --at soon", "zone chek example.org"],
  ];
  for (const line of refused) {
    assert.notEqual(await refusalOf({ where: "", line, inText: true }), "", line);
  }
});
