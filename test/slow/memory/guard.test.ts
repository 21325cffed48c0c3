// SPDX-License-Identifier: Apache-2.0
/** Memory that is taken by other things than the work on an input. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { runAzimuth, until } from "../../support/daemon.ts";
import { lacksCgroups } from "../../support/memory/cgroup.ts";
import { keepAsking, startLimitedServer } from "../../support/memory/limited-server.ts";

test("the threads that take input are restarted before the kernel kills the server", {
  skip: lacksCgroups(),
}, async (t) => {
  const server = await startLimitedServer(t, 512);
  const { site, sections } = server;
  const trigger = site.path("trigger");
  // An operator's strategy runs in a thread of the control thread, and no estimate knows of it.
  // It stays just below the limit, so the result does not depend on how soon a busy machine runs the guard.
  site.write(
    "strategies/greedy.mjs",
    `import { existsSync, readFileSync, rmSync } from "node:fs";
    const kept = [];
    const readMiB = () => /RssAnon:\\s+(\\d+)/.exec(readFileSync("/proc/self/status", "latin1"))[1] / 1024;
    setInterval(() => {
      if (!existsSync(${JSON.stringify(trigger)})) return;
      rmSync(${JSON.stringify(trigger)});
      setInterval(() => readMiB() < 500 && kept.push(Buffer.alloc(2 ** 20, 1)), 2);
    }, 50);
    export default { name: "greedy", score: () => 1 };`,
  );
  sections.node.strategies = "./strategies";
  sections.policies.www.strategy = "greedy";
  site.configure(sections);
  await server.restart("SIGTERM");
  const countLost = await keepAsking(server);

  // The first request and the start of the transfer thread take some MiB, which the strategy would not leave.
  const change = async (address: string) => {
    const record = { ttl: 5, data: [address] };
    const changed = await server.api("PUT", "/zones/example.org/records/a.example.org/A", record);
    assert.equal(changed.status, 200, changed.text);
  };
  await change("192.0.2.8");
  assert.equal(await server.findTrouble("memory-low"), null);
  site.write("trigger", "");
  await until("the restart is a trouble", () => server.findTrouble("memory-low"));
  await change("192.0.2.9");
  assert.equal(await countLost(), 0);
  assert.equal(server.cgroup.kills(), 0);
});

test("an upgrade is refused without room for the second program", {
  skip: lacksCgroups(),
}, async (t) => {
  const { site, cgroup, isServed } = await startLimitedServer(t, 512);
  const upgrade = async () => {
    const command = runAzimuth(site, ["upgrade", "-c", site.configFile]);
    return { code: await command.ended, text: command.stdout() + command.stderr() };
  };

  await until("the garbage of the start is collected", () => cgroup.usedMiB() < 150);
  cgroup.setLimit(176);
  const refused = await upgrade();
  assert.equal(refused.code, 1, refused.text);
  assert.match(refused.text, /cannot start beside this one: it needs .*MiB/);
  assert.equal(cgroup.kills(), 0);
  assert.ok(await isServed("www.example.org."));
});
