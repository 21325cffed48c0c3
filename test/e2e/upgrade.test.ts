// SPDX-License-Identifier: Apache-2.0
/** One program hands over to the next: as processes, with clients that ask all the while. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import type { BoundAddress } from "../../src/base/system/address.ts";
import type { UpgradeStatus } from "../../src/state/documents/documents.ts";
import {
  createSite,
  httpRequest,
  parseMetrics,
  runAzimuth,
  type Site,
  startProcess,
  until,
  zoneText,
} from "../support/daemon.ts";
import { ask, frame, openStream, rdataOf, startLoad } from "../support/daemon-client.ts";

const QUERY = { name: "a.example.org", type: "A" };

/** The process that has the state folder; the one that is started by another one must be ended. */
const ownerOf = (site: Site): number =>
  Number(readFileSync(site.path("state/azimuth.pid"), "utf8").split(" ", 1)[0]);

function endOwner(site: Site): void {
  try {
    process.kill(ownerOf(site), "SIGKILL");
  } catch {
    // It has ended.
  }
}

/** Asks on one connection after the other until `isOver`, and gives the answers. Rejects if one is lost. */
async function askOverTcp(at: BoundAddress, each: number, isOver: () => boolean): Promise<number> {
  let answers = 0;
  for (; !isOver(); answers += each) {
    const { socket, got } = await openStream(at);
    for (let id = 0; id < each; id += 1) {
      socket.write(frame({ ...QUERY, id }));
      assert.deepEqual(rdataOf((await got(id + 1))[id]!.answers), ["192.0.2.10"]);
      await pause(5);
    }
    socket.destroy();
  }
  return answers;
}

test("an upgrade loses no query, and a program that fails does not take over", async (t) => {
  const site = createSite(t, {
    node: { log: { level: "info" } },
    zones: { "example.org": { file: "example.org.zone" } },
  });
  site.write("example.org.zone", zoneText(1, "a A 192.0.2.10"));
  const old = await startProcess(site);
  site.atEnd(async () => endOwner(site));
  await until("it serves", async () => (await ask(old.v4, QUERY.name)).length > 0);
  const exited = once(old.child, "exit");
  const load = startLoad(old.v4, {
    clients: 4,
    query: QUERY,
    check: ({ answers }) => assert.deepEqual(rdataOf(answers), ["192.0.2.10"]),
  });
  site.atEnd(() => load.stop());
  const api = async (method: string, path = "") =>
    (await httpRequest(`http://azimuth/api/v1/upgrade${path}`, method, site.socket)).body;
  const outcome = (id: string): Promise<UpgradeStatus> =>
    until("the upgrade is over", async () => {
      const status = (await api("GET")) as UpgradeStatus;
      return status.id === id && status.state !== "running" && status;
    });

  site.write(
    "lower.mjs",
    `import { Socket } from "node:net";
     const old = new Socket({ fd: 3 });
     old.write('{"kind":"prepared","version":"0.0.1","stateFormat":1}\\n');
     old.on("data", (text) => /"yours"/.test(text) && process.exit(7));`,
  );
  const refused = await outcome((await api("POST", `?program=${site.path("lower.mjs")}`)).id);
  assert.match(refused.reason, /^version 0\.0\.1 cannot read the state folder/);

  // It ends when it has the state folder, the worst moment.
  site.write(
    "bad.mjs",
    `import { Socket } from "node:net";
     const old = new Socket({ fd: 3 });
     old.write('{"kind":"prepared","version":"9.9.9","stateFormat":999}\\n');
     old.on("data", (text) => {
       if (!/"yours"/.test(text)) return;
       process.stderr.write("this is why");
       process.exit(7);
     });`,
  );
  const { id } = await api("POST", `?program=${site.path("bad.mjs")}`);
  const failed = await outcome(id);
  assert.deepEqual([failed.state, failed.to], ["failed", "9.9.9"]);
  assert.match(failed.reason, /^the new program ended; the log has its reason$/);
  await until("the log has it", () => old.stderr().includes("this is why"));
  assert.equal(ownerOf(site), old.child.pid);
  // Its control thread works again.
  site.write("example.org.zone", zoneText(2, "a A 192.0.2.10", "b A 192.0.2.11"));
  await until(
    "it serves a changed zone",
    async () => (await ask(old.v4, "b.example.org")).length > 0,
  );

  const stream = await openStream(old.v4);
  const counted = async () => {
    const { text } = await httpRequest("http://azimuth/metrics", "GET", site.socket);
    return parseMetrics(text).get('azimuth_queries_total{transport="udp"}')!;
  };
  const before = await counted();
  const hasEnded = (): boolean => old.child.exitCode !== null || t.signal.aborted;
  const overTcp = Promise.all([1, 10].map((each) => askOverTcp(old.v4, each, hasEnded)));
  const upgrade = runAzimuth(site, ["upgrade", "--socket", site.socket]);
  assert.equal(await upgrade.ended, 0, upgrade.stderr());
  assert.match(upgrade.stdout(), /^Version \S+ has taken over from \S+\.\n$/);
  assert.notEqual(ownerOf(site), old.child.pid);
  assert.ok((await counted()) >= before);
  // An idle connection holds the old one up for a second.
  await stream.closed;
  assert.deepEqual(await exited, [0, null]);
  for (const answers of await overTcp) assert.ok(answers > 0);
  await load.stop();
  assert.equal(load.lost(), 0);
  await until(
    "nothing counted by the old one is missing",
    async () => (await counted()) >= load.answered(),
  );
});
