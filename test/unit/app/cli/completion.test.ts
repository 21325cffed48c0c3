// SPDX-License-Identifier: Apache-2.0
/** The scripts in the shells that they are for, as far as those are installed. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { completionScript, type Shell } from "../../../../src/app/cli/completion.ts";
import { verbGroups, verbs } from "../../../../src/app/cli/verbs.ts";
import { longTest } from "../../../support/long.ts";

const table = { verbs, groups: verbGroups };
const missing = (shell: Shell) =>
  spawnSync(shell, ["--version"]).status === 0 ? false : `${shell} is not installed`;

/** Runs the script and then `code`; gives the words that it prints. */
function complete(shell: Shell, code: string): readonly string[] {
  const script = `${completionScript(shell, table)}\n${code}\n`;
  // The script is too long for an argument, and bash takes a socket on its input for a remote login.
  const run = spawnSync("sh", ["-c", `cat | ${shell}`], {
    encoding: "utf8",
    input: script,
    timeout: 30_000,
  });
  assert.deepEqual([run.status, run.stderr], [0, ""]);
  return run.stdout.split("\n").filter((line) => line !== "");
}

/** What is typed, and some of what is offered or not; `!` stands before the latter. */
const cases: readonly (readonly [string, readonly string[]])[] = [
  ["", ["serve", "zone", "completion", "!check-zone", "!--version"]],
  ["st", ["status", "stop", "!serve"]],
  ["--v", ["--version"]],
  ["zone ", ["check", "diff", "!serve"]],
  ["zone ch", ["check", "!diff"]],
  ["zone check --s", ["--strict", "!--socket"]],
  ["check --", ["--config", "--json", "!--strict"]],
  ["fleet --json --", ["--config"]],
  ["import ", ["bind", "knot", "nsd"]],
  ["completion f", ["fish", "!bash"]],
];

function assertOffers(offered: readonly string[], wanted: readonly string[], line: string): void {
  for (const word of wanted) {
    const isUnwanted = word.startsWith("!");
    const plain = isUnwanted ? word.slice(1) : word;
    assert.equal(offered.includes(plain), !isUnwanted, `${line}: ${word} in ${offered.join(" ")}`);
  }
}

test("bash completes verbs, options and values", { skip: missing("bash") }, () => {
  for (const [line, wanted] of cases) {
    const words = ["azimuth", ...line.split(" ")].map((word) => `'${word}'`);
    const code = `COMP_WORDS=(${words.join(" ")}); COMP_CWORD=${words.length - 1}; _azimuth
printf '%s\\n' "\${COMPREPLY[@]}"`;
    assertOffers(complete("bash", code), wanted, line);
  }
});

longTest("zsh completes verbs, options and values", { skip: missing("zsh") }, () => {
  for (const [line, wanted] of cases) {
    const typed = ["azimuth", ...line.split(" ")];
    const current = typed.at(-1)!;
    // What the completion system gives to a function, and what it does with its words.
    const code = `
_describe() { local each; for each in \${(P)2}; do
  [[ "$each" == "$PREFIX"* ]] && print -r -- "\${each%%:*}"; done; return 0 }
words=(${typed.map((word) => `'${word}'`).join(" ")}); CURRENT=${typed.length}; PREFIX='${current}'
_azimuth`;
    const script = `compdef() { : }\n${completionScript("zsh", table)}${code}\n`;
    const run = spawnSync("zsh", ["-f"], { input: script, encoding: "utf8" });
    assert.equal(run.stderr, "", line);
    assertOffers(run.stdout.split("\n"), wanted, line);
  }
});

longTest("fish completes verbs, options and values", { skip: missing("fish") }, () => {
  for (const [line, wanted] of cases) {
    const offered = complete("fish", `complete -C 'azimuth ${line}'`);
    assertOffers(
      offered.map((one) => one.split("\t")[0]!),
      wanted,
      line,
    );
  }
});
