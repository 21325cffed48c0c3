// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { start } from "../../../../src/app/server/launch.ts";
import { main } from "../../../../src/app/server/main.ts";
import { createFolder } from "../../../support/control.ts";
import { createSite, startTestDaemon, until, zoneText } from "../../../support/daemon.ts";
import { LAUNCHER, listLoadedScripts, listScripts, readScript } from "../../../support/program.ts";
import { runVerb } from "../../../support/verbs.ts";

test("the server does not start with a configuration that has errors", async (t) => {
  const { write } = createFolder(t);
  await assert.rejects(start(write("azimuth.yaml", "zones: [\n")), /azimuth\.yaml has errors/);
});

test("the command line is reached, and its exit codes come back", async (t) => {
  const { write } = createFolder(t);
  const config = write("azimuth.yaml", 'node: { listen: ["127.0.0.1:0"], nonsense: 1 }\n');
  const before = process.exitCode;
  await main(["check", "--json", config]);
  assert.equal(process.exitCode, 1);
  process.exitCode = before;
});

test("a command loads neither other commands, nor a schema, nor the server", async (t) => {
  const site = createSite(t, { zones: { "example.org": { file: "example.org.zone" } } });
  site.write("example.org.zone", zoneText(1));
  await startTestDaemon(site);

  const text = (await listLoadedScripts(["transitions", "--config", site.configFile])).join();
  const words = ["runTransitions", "runAcmeAdd", "ZodObject", "startDaemon"];
  assert.deepEqual(
    words.filter((word) => text.includes(word)),
    ["runTransitions"],
  );
});

test("the start of a server loads no feature that it may not need", () => {
  const text = listScripts("run-").map(readScript).join();
  const words = ["createLatencyService", "createRevisions", "createExplainer", "createDatabases"];
  assert.deepEqual(
    [...words, "createForcedService"].filter((word) => text.includes(`function ${word}(`)),
    ["createForcedService"],
  );
});

test("the first request is answered after an upgrade has removed the program's files", async (t) => {
  const site = createSite(t, { zones: { "example.org": { file: "example.org.zone" } } });
  site.write("example.org.zone", zoneText(1));
  execFileSync("cp", ["-a", join(LAUNCHER, "../.."), site.path("program")]);
  const args = [site.path("program/bin/azimuth.mjs"), "serve", site.configFile];
  const server = spawn(process.execPath, args, { stdio: "ignore" });
  const ended = once(server, "exit");
  site.atEnd(async () => {
    server.kill("SIGKILL");
    await ended;
  });

  await until("the control socket exists", () => existsSync(site.socket));
  rmSync(site.path("program/dist/src/shared"), { recursive: true });
  const { code, out, err } = await runVerb(site, "zones");
  assert.equal(code, 0, err);
  assert.match(out, /example\.org/);
});
