// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { start } from "../../../../src/app/server/launch.ts";
import { main } from "../../../../src/app/server/main.ts";
import { createFolder } from "../../../support/control.ts";
import { createSite, startTestDaemon, zoneText } from "../../../support/daemon.ts";
import { listLoadedScripts } from "../../../support/program.ts";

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
