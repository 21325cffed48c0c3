// SPDX-License-Identifier: Apache-2.0
/** The threads of a cluster through a recovery. test/slow/cluster/recovery.test.ts has whole servers. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { askCluster } from "../../../../src/cluster/client.ts";
import { readMark } from "../../../../src/cluster/store/mark.ts";
import { skipTls } from "../../../support/certificates.ts";
import { createRaftThreads } from "../../../support/cluster/raft-threads.ts";
import { until } from "../../../support/daemon.ts";
import { skipUnlessLong } from "../../../support/long.ts";

const SERVERS = ["ns1", "ns2", "ns3"];

test("a survivor keeps history and drains; old servers step down, and rejoin when emptied", {
  skip: skipTls || skipUnlessLong,
}, async (t) => {
  const threads = await createRaftThreads(t, 3, 1);
  const { ask } = threads;
  const change = async (name: string, base: number, text: string): Promise<void> => {
    const files = [["azimuth.yaml", hash("sha256", text)] as const];
    const wish = { base, author: "", reason: "", files, contents: [Buffer.from(text)] };
    assert.equal((await ask(name, { kind: "change", ...wish })).kind, "accepted");
  };
  const recover = async (name: string): Promise<string> => {
    const order = { author: "ops", raises: [] };
    const socket = join(threads.folder(name), "control.sock");
    const reply = await askCluster(socket, { kind: "recover", revisionMin: 0, order });
    return reply.kind === "answer" ? "" : reply.detail;
  };
  const numbers = async (name: string): Promise<string> =>
    (await ask(name, { kind: "history" })).map(({ number }) => number).join();
  const says = (name: string, text: RegExp) =>
    until(`${name} says ${text}`, async () =>
      text.test((await ask(name, { kind: "fleet" })).trouble),
    );
  for (const name of SERVERS) threads.start(name);
  await threads.agree(SERVERS);
  threads.follow("ns4", SERVERS);
  await change("ns1", 0, "one");
  await ask("ns1", { kind: "forced", subject: "pop:fra", state: { until: null } });
  assert.match(await recover("ns1"), /has a majority/);

  // The follower gets a revision that the survivor never sees.
  await threads.stop("ns1");
  await threads.agree(["ns2", "ns3"]);
  await change("ns2", 1, "lost");
  await until("the follower has it", async () => (await numbers("ns4")) === "2");
  await Promise.all(["ns2", "ns3"].map(threads.stop));
  threads.start("ns1");
  await says("ns1", /no majority/);
  assert.equal(await recover("ns1"), "");
  await until("it is recovered", async () => (await numbers("ns1")) === "1,1000");
  await threads.agree(["ns1"]);
  const { index, list } = await ask("ns1", { kind: "forced-list" });
  assert.equal(list[0]!.subject, "pop:fra");
  // The store belongs to the new log from its beginning.
  assert.equal(readMark(threads.folder("ns1"))?.fence, index);
  await until("the follower has it", async () => (await numbers("ns4")) === "1000");

  // Together they were a majority. They stay down also without the server that told them.
  for (const name of ["ns2", "ns3"]) threads.start(name);
  for (const name of ["ns2", "ns3"]) await says(name, /recovered without/);
  await Promise.all(SERVERS.map(threads.stop));
  for (const name of ["ns2", "ns3"]) threads.start(name);
  await says("ns2", /recovered without ns2, and continues with ns1/);
  assert.match(await recover("ns2"), /continue without it/);

  // Added with their old folders, they do not outvote it.
  threads.start("ns1");
  await threads.agree(["ns1"]);
  for (const name of ["ns2", "ns3"]) {
    await ask("ns1", { kind: "server", name, address: "", removed: false, author: "" });
  }
  await until("it sees both", async () => {
    const { members } = await ask("ns1", { kind: "fleet" });
    return members.filter(({ reasons }) => /another cluster/.test(`${reasons}`)).length === 2;
  });
  await change("ns1", 1000, "two");
  await threads.stop("ns2");
  rmSync(join(threads.folder("ns2"), "cluster"), { recursive: true });
  threads.start("ns2");
  await threads.agree(["ns1", "ns2"]);
  await until("it has the history", async () => (await numbers("ns2")) === "1,1000,1001");
});
