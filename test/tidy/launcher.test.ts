// SPDX-License-Identifier: Apache-2.0
/** bin/azimuth.mjs in a tree of its own, with a command line that tells how it was started. */
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { ROOT } from "./tree.ts";

/**
 * Says which file ran, in which process, with which arguments; `wait` waits for a signal. A server that
 * takes over says so to the one before.
 */
const mainOf = (name: string) => `
  import { writeSync } from "node:fs";
  if (process.env.AZIMUTH_HANDOVER !== undefined) writeSync(3, "here");
  export async function main(args${name === "source" ? ": readonly string[]" : ""}) {
    const ended = new Promise${name === "source" ? "<void>" : ""}((done) => {
      if (args[0] !== "wait") return done();
      const timer = setInterval(() => {}, 1000);
      process.on("SIGTERM", () => { console.log("asked to end"); clearInterval(timer); done(); });
    });
    // Only now: whoever reads this line may send the signal at once.
    console.log(JSON.stringify({ name: "${name}", pid: process.pid, args }));
    await ended;
    return Number(args.at(-1));
  }`;

/** Makes the running Node look old to the launcher. */
const OLD = `data:text/javascript,${encodeURIComponent(
  'Object.defineProperty(process,"versions",{value:{...process.versions,node:"20.9.0"}})',
)}`;

function tree(
  t: TestContext,
  parts: { source?: true; dist?: true; node?: true },
  below = "",
): string {
  const top = mkdtempSync(join(tmpdir(), "azimuth-launcher-"));
  t.after(() => rmSync(top, { recursive: true }));
  const folder = join(top, below);
  const put = (path: string, text: string) => {
    mkdirSync(join(folder, path, ".."), { recursive: true });
    writeFileSync(join(folder, path), text);
  };
  put("package.json", '{ "type": "module" }');
  cpSync(join(ROOT, "bin"), join(folder, "bin"), { recursive: true });
  if (parts.source) put("src/app/server/main.ts", mainOf("source"));
  if (parts.dist) put("dist/src/server/main.js", mainOf("compiled"));
  if (parts.node) {
    mkdirSync(join(folder, "node_modules/node/bin"), { recursive: true });
    symlinkSync(process.execPath, join(folder, "node_modules/node/bin/node"));
  }
  return join(folder, "bin/azimuth.mjs");
}

const run = (...args: readonly string[]) =>
  spawnSync(process.execPath, args, { encoding: "utf8", env: { PATH: process.env["PATH"] } });
const said = (stdout: string) =>
  JSON.parse(stdout.split("\n", 1)[0]!) as { name: string; pid: number; args: string[] };

test("the command line runs in this process, with its arguments and its exit code", (t) => {
  const result = run(tree(t, { source: true }), "check", "7");
  const { name, pid, args } = said(result.stdout);
  assert.equal(name, "source");
  assert.deepEqual(args, ["check", "7"]);
  assert.equal(pid, result.pid);
  assert.equal(result.status, 7);
});

test("sources take precedence over compiled code, which may be older", (t) => {
  assert.equal(said(run(tree(t, { source: true, dist: true }), "0").stdout).name, "source");
  assert.equal(said(run(tree(t, { dist: true }), "0").stdout).name, "compiled");
  // Node reads no types there.
  const installed = tree(t, { source: true, dist: true }, "node_modules/azimuth-dns");
  assert.equal(said(run(installed, "0").stdout).name, "compiled");
});

test("an old Node starts the packaged Node and passes on its exit code", (t) => {
  const result = run("--import", OLD, tree(t, { source: true, node: true }), "5");
  assert.notEqual(said(result.stdout).pid, result.pid);
  assert.equal(result.status, 5);
});

test("descriptors inherited in a takeover are passed on to the packaged Node", (t) => {
  const script = tree(t, { source: true, node: true });
  const { output } = spawnSync(process.execPath, ["--import", OLD, script, "0"], {
    stdio: ["ignore", "pipe", "inherit", "pipe"],
    env: { PATH: process.env["PATH"], AZIMUTH_HANDOVER: "1" },
  });
  assert.equal(String(output[3]), "here");
});

test("an old Node without a packaged one prints what to do", (t) => {
  const refusal = (script: string): string => {
    const result = run("--import", OLD, script, "0");
    assert.deepEqual([result.status, result.stdout], [1, ""]);
    return result.stderr;
  };
  const needs = /^azimuth: needs Node 22\.18(, 23\.6)? or later, but this is [\d.]+: run /;
  const checkout = refusal(tree(t, { source: true }));
  assert.match(checkout, needs);
  assert.match(checkout, /: run "npm ci" in \S+\n$/);
  const installed = tree(t, { dist: true }, "home/node_modules/azimuth-dns");
  const home = installed.split("/node_modules/")[0]!;
  assert.match(refusal(installed), needs);
  assert.match(refusal(installed), /: run "npm install --global node@24"\n$/);
  writeFileSync(join(home, "package.json"), "{}");
  assert.ok(refusal(installed).endsWith(`: run "npm install node@24" in ${home}\n`));
  // It is new enough for what is compiled, and reads no types.
  const typeless = "--no-experimental-strip-types";
  assert.match(run(typeless, tree(t, { source: true }), "0").stderr, needs);
  assert.equal(run(typeless, tree(t, { dist: true }), "0").status, 0);
});

test("a tree without the command line gives an explanation, not a stack trace", (t) => {
  const result = run(tree(t, {}), "0");
  assert.equal(result.status, 1);
  assert.match(
    result.stderr,
    /^azimuth: neither .*main\.js nor .*main\.ts exists: install Azimuth again\n$/,
  );
});

test("signals are forwarded to the packaged Node", async (t) => {
  const script = tree(t, { source: true, node: true });
  const child = spawn(process.execPath, ["--import", OLD, script, "wait", "3"], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  const closed = once(child, "close");
  let text = "";
  child.stdout.setEncoding("utf8");
  for await (const chunk of child.stdout) {
    if (text === "") child.kill("SIGTERM");
    text += chunk;
  }
  const [code] = (await closed) as [number];
  assert.match(text, /\nasked to end\n$/);
  assert.equal(code, 3);
});

test("the packaged Node exits when the launcher is killed", async (t) => {
  const script = tree(t, { source: true, node: true });
  const child = spawn(process.execPath, ["--import", OLD, script, "wait", "3"], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  let text = "";
  child.stdout.setEncoding("utf8");
  // The pipe closes when the last process that has it ends.
  for await (const chunk of child.stdout) {
    if (text === "") child.kill("SIGKILL");
    text += chunk;
  }
  assert.match(text, /\nasked to end\n$/);
});
