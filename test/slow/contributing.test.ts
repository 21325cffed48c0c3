// SPDX-License-Identifier: Apache-2.0
/** Follows the steps of CONTRIBUTING.md for a feature and a kind of probe, in a copy of the tree. */
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { cpSync, readFileSync, symlinkSync } from "node:fs";
import { join, relative } from "node:path";
import { test } from "node:test";
import { createSite, httpRequest, launcherEnv, type Site, until } from "../support/daemon.ts";
import { ROOT, read } from "../tidy/tree.ts";

const GUIDE = read("CONTRIBUTING.md");

/** The code blocks that begin with the path of their file. */
const EXAMPLES = [...GUIDE.matchAll(/^```ts\n\/\/ (\S+)\n(.*?)^```/gms)].map(([, path, text]) => ({
  path: path!,
  text: text!,
}));

const NOT_COPIED = /^(\.git|node_modules|dist|release|tmp|native\/build|test\/(released|fuzz))$/;

function addExamples(site: Site): void {
  const insertAfter = (path: string, anchor: string, line: string): void => {
    const text = readFileSync(site.path(path), "utf8");
    assert.ok(GUIDE.includes(path) && text.includes(anchor), path);
    site.write(path, text.replace(anchor, `${anchor}\n${line},`));
  };

  for (const { path, text } of EXAMPLES) site.write(path, text);
  insertAfter("src/base/common/probe-kinds.ts", "sentKinds = [", '"redis"');
  insertAfter("src/features/index.ts", "features = [", '"greetings"');
  const [, metric] = /`(azimuth_greetings_total: .*?)`/.exec(GUIDE)!;
  insertAfter("src/runtime/telemetry/metric-rows/server.ts", "serverRows = {", metric!);
  site.write(
    "src/steering/plugins/probe-redis/README.md",
    `**Description** **Options** **Examples** **Metrics** **Faults**
| \`port\` |
| \`role\` |
| \`invert\` |
\`\`\`yaml
probes: { primary: { kind: redis, role: master } }
\`\`\``,
  );
}

test("the examples of CONTRIBUTING.md work", async (t) => {
  const site = createSite(t, { node: { name: "ns1" }, zones: {} });
  const filter = (path: string): boolean => !NOT_COPIED.test(relative(ROOT, path));
  cpSync(ROOT, site.folder, { recursive: true, filter });
  symlinkSync(join(ROOT, "node_modules"), site.path("node_modules"));

  const options = { cwd: site.folder, env: { ...launcherEnv(), NODE_TEST_CONTEXT: undefined } };
  const runNode = (...args: readonly string[]): string => {
    const { status, stdout, stderr } = spawnSync(process.execPath, args, options);
    assert.equal(status, 0, `${args.join(" ")}\n${stdout}${stderr}`);
    return String(stdout);
  };
  addExamples(site);
  runNode("scripts/gen.ts");

  await t.test("they pass the type check", () => {
    const files = EXAMPLES.map(({ path }) => path).filter((path) => path.startsWith("src/"));
    site.write("examples.json", JSON.stringify({ extends: "./tsconfig.json", include: [], files }));
    runNode("node_modules/.bin/tsc", "-p", "examples.json");
  });

  await t.test("the probe passes its test", () => {
    const { path } = EXAMPLES.find(({ path }) => path.endsWith(".test.ts"))!;
    assert.match(runNode("--test-reporter=tap", path), /^# pass 2$/m);
  });

  await t.test(
    "the command of the feature prints the greeting, and the metric counts it",
    async () => {
      const server = spawn(process.execPath, ["bin/azimuth.mjs", "serve", site.configFile], {
        ...options,
        stdio: ["ignore", "ignore", "inherit"],
      });
      const ended = once(server, "exit");
      site.atEnd(() => {
        server.kill("SIGKILL");
        return ended;
      });
      const readMetrics = () => httpRequest("http://localhost/metrics", "GET", site.socket);
      await until("the server listens", () => server.exitCode !== null || readMetrics());

      assert.equal(runNode("bin/azimuth.mjs", "greet"), "Hello from ns1\n");
      assert.match((await readMetrics()).text, /^azimuth_greetings_total 1$/m);
    },
  );
});
