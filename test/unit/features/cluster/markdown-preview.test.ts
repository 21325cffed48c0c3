// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { diffTexts } from "../../../../src/features/cluster/line-diff.ts";
import { MarkdownPreview, SIZE_MAX } from "../../../../src/features/cluster/markdown-preview.ts";
import { createFolder } from "../../../support/control.ts";
import { run } from "../../app/cli/fake.ts";
import { clusterOf } from "../../app/cli/fake-cluster.ts";

/** The lines that CommonMark §4.5 reads outside of code blocks. */
function listProse(markdown: string): string[] {
  let fence = 0;
  const prose = markdown.split(/\r\n|\r|\n/).filter((line) => {
    const [, ticks = "", info] = /^ {0,3}(`{3,})([^`]*)$/.exec(line) ?? [];
    if (fence === 0 && ticks === "") return line !== "";
    if (fence === 0) fence = ticks.length;
    else if (ticks.length >= fence && info.trim() === "") fence = 0;
    return false;
  });
  assert.equal(fence, 0, "a block is open");
  return prose;
}

test("only-fenced: no text of a file or a warning leaves its code block", () => {
  for (const text of ["```", "`".repeat(2000), "a\r```\r@all", "~~~", "</pre>[x](y)\u202e\u001b"]) {
    const preview = new MarkdownPreview();
    preview.addNotes(`${text}\n@all\n`);
    preview.addFile(`${text}\n# a`, [...diffTexts(`${text}\nold\n`, `${text}\n@all\n`)]);

    const markdown = preview.text(true);
    assert.deepEqual(listProse(markdown), [
      "### DNS preview: passed",
      "Changed files: 1. Lines added: 1, removed: 1.",
    ]);
    assert.ok(!markdown.includes("\u202e") && !markdown.includes("\u001b"));
  }
});

test("bounded: a huge change keeps its refusal, and says what is left out", () => {
  const preview = new MarkdownPreview();
  const lines = `${"`".repeat(499)}${"€".repeat(600)}\n`.repeat(300);
  preview.addNotes(`${lines}azimuth: nothing was changed\n`);
  preview.addFile("long", [...diffTexts("", "a\n".repeat(1000))]);
  for (let i = 0; i < 50; i += 1) preview.addFile(`wide${i}`, [...diffTexts("", lines)]);

  const markdown = preview.text(false);
  assert.ok(Buffer.byteLength(markdown) <= SIZE_MAX);
  assert.match(markdown, /nothing was changed.*800 more lines of this file.*wide0/s);
  assert.match(listProse(markdown).join("\n"), /Lines not shown: \d+.*only in part: 50\./s);
});

test("apply --markdown changes nothing, and reports a refusal too", async () => {
  const { actions, texts } = clusterOf(["a\n"], "b\n");
  const passed = await run("apply --force --socket s --yes --markdown", actions);
  assert.match(passed.out, /^### DNS preview: passed\n.*\n-a\n\+b\n```\n$/s);
  assert.deepEqual([passed.code, texts.length], [0, 1]);

  const failed = await run("apply --force --socket s --markdown --base 7", actions);
  assert.match(failed.out, /^### DNS preview: failed\n.*revision 1 is in force, not 7/s);
  assert.equal(failed.code, 1);
  assert.equal((await run("apply --force --socket s --markdown --json", actions)).code, 2);
});

test("apply --markdown prints the reason if it cannot reach the server", async () => {
  const { actions } = clusterOf(["a\n"], "b\n");
  const openRemote = async () => "ci.token: no such file";

  const words = "apply new.yaml --markdown --server";
  const withoutToken = await run(`${words} https://ns1.example.net`, { ...actions, openRemote });
  assert.match(withoutToken.out, /^### DNS preview: failed\n.*ci\.token: no such file/s);
  assert.equal(withoutToken.code, 1);

  const mistyped = await run(`${words} ftp://ns1.example.net`, actions);
  assert.match(mistyped.out, /^### DNS preview: failed\n.*is not a server/s);
  assert.equal(mistyped.code, 2);
});

test("a secret that no revision has is named, and nothing is applied", async () => {
  const { actions, texts } = clusterOf(
    ["zones: {}\n"],
    "keys: { a: { secret: kept-on-servers } }\n",
  );
  const { code, err } = await run("apply --force --socket s --yes", actions);
  assert.match(err, /key a has `secret: kept-on-servers`, but the revision in force has no secret/);
  assert.deepEqual([code, texts.length], [1, 1]);
});

test("before the first revision a secret comes from the file of the server", async (t) => {
  const own = "keys: { a: { secret: YWJj } }\n";
  const config = createFolder(t).write("azimuth.yaml", own);
  const { actions, asked } = clusterOf([], own.replace("YWJj", "kept-on-servers"));
  assert.match((await run("apply --force --socket s --yes", actions)).err, /has no revision yet/);

  await run(`apply new.yaml -c ${config} --yes --force`, {
    ...actions,
    controlSocket: async () => "/s",
  });
  const change = asked.find((question) => question.kind === "change");
  assert.equal(Buffer.from(change.contents[0]).toString(), own);
});
