// SPDX-License-Identifier: Apache-2.0
/** Leaders and members; `agreement.test.ts` has what servers promise by whatever way they agree. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { ChangeResult } from "../../../../src/state/revision/documents.ts";
import { skipTls } from "../../../support/certificates.ts";
import { createRaftThreads, type RaftThreads } from "../../../support/cluster/raft-threads.ts";
import { until } from "../../../support/daemon.ts";

/** Changes the configuration to this text and one zone file. */
function change(
  threads: RaftThreads,
  name: string,
  base: number,
  text: string,
): Promise<ChangeResult> {
  const contents = [text, `zone of ${text}`.repeat(9000)].map((one) => Buffer.from(one));
  const [yaml, zone] = contents.map((one) => hash("sha256", one));
  const files = [["azimuth.yaml", yaml!] as const, ["zones/a", zone!] as const];
  const who = { author: "ada", reason: text };
  return threads.ask(name, { kind: "change", base, ...who, files, contents });
}

const textOn = (threads: RaftThreads, name: string): string =>
  readFileSync(join(threads.folder(name), "cluster/config/azimuth.yaml"), "utf8");

const untilOn = (threads: RaftThreads, name: string, text: string) =>
  until(`${name} has ${text}`, () => textOn(threads, name) === text);

test("three servers survive the loss of any of them", {
  skip: skipTls,
}, async (t) => {
  const threads = await createRaftThreads(t, 3);
  const { names, ask } = threads;
  threads.start("ns1");
  threads.start("ns2");
  const alone = await until("ns2 answers", () => ask("ns2", { kind: "fleet" }));
  assert.match(alone.trouble, /begins when all its servers can be reached/);
  threads.start("ns3");
  const leader = await threads.leaderOf(names);
  const [first, second] = names.filter((name) => name !== leader) as [string, string];
  assert.equal((await change(threads, first, 0, "one")).kind, "accepted");

  const reasons = async () =>
    (await ask(first, { kind: "fleet" })).members.flatMap((one) => one.reasons);
  threads.tell(first, { kind: "loaded", revision: 1, inForce: false, reasons: ["no database"] });
  assert.deepEqual(await reasons(), ["no database"]);

  await threads.stop(leader);
  await threads.leaderOf([first, second]);
  assert.equal((await change(threads, first, 1, "two")).kind, "accepted");
  assert.deepEqual(await reasons(), [], "they were about the revision before");

  // What is left is no majority.
  await threads.stop(second);
  await assert.rejects(
    change(threads, first, 2, "never"),
    /does not reach .*revision 2 stays in use/,
  );
  assert.equal((await ask(first, { kind: "history" })).length, 2);

  // A server that has lost its disk gets everything, and counts again.
  rmSync(threads.folder(leader), { recursive: true });
  threads.start(leader);
  threads.start(second);
  await threads.leaderOf([first, second]);
  await untilOn(threads, leader, "two");
  await until("it is a member again", async () => {
    const { members } = await ask(first, { kind: "fleet" });
    return members.every(({ role }) => role === "leader" || role === "follower");
  });
  await threads.stop(second);
  await threads.leaderOf([first, leader]);
  assert.equal((await change(threads, leader, 2, "three")).kind, "accepted");
});

test("a rollout skips no stage and does not end when its leader is lost", {
  skip: skipTls,
}, async (t) => {
  const threads = await createRaftThreads(t, 3);
  const { names, ask, reports, tell } = threads;
  for (const name of names) threads.start(name);
  const leader = await threads.leaderOf(names);
  const others = names.filter((name) => name !== leader);
  const by = others[0]!;
  await change(threads, by, 0, "one");
  const octets = Buffer.from("two");
  const files = [["azimuth.yaml", hash("sha256", octets)] as const];
  const staged = { stages: [5, 30, 100], stageSecs: 3 };
  const wish = { author: "ada", reason: "", files, contents: [octets], staged };
  await ask(by, { kind: "change", base: 1, ...wish });
  const shares = new Set<number>();
  const answer = (some: readonly string[]): void => {
    for (const name of some) {
      const last = reports.get(name)!.findLast((one) => one.kind === "staged")?.staged ?? null;
      if (last === null) continue;
      shares.add(last.share);
      tell(name, { kind: "stage-loaded", ...last, inForce: true, reasons: [], policies: [] });
    }
  };
  await until("the leader has given it to some clients", async () => {
    answer(names);
    return (await ask(by, { kind: "rollout" })).servers.every(({ percent }) => percent >= 5);
  });
  await threads.stop(leader);
  await until("all clients have it", () => {
    answer(others);
    return others.every((name) => textOn(threads, name) === "two");
  });
  assert.deepEqual([...shares], [0.05, 0.3]);
});

test("a server is added, removed, and comes back", { skip: skipTls }, async (t) => {
  const threads = await createRaftThreads(t, 3, 1);
  const { ask } = threads;
  const first = ["ns1", "ns2", "ns3"];
  for (const name of threads.names) threads.start(name);
  await threads.leaderOf(first);
  const order = (by: string, name: string, removed: boolean, address = "") =>
    ask(by, { kind: "server", name, address, removed, author: "ada" });
  const untilIs = (by: string, name: string, role: string | null) =>
    until(`${name} is ${role} for ${by}`, async () => {
      const { members } = await ask(by, { kind: "fleet" });
      const found = members.find((one) => one.name === name)?.role ?? null;
      return (found === "leader" ? "follower" : found) === role;
    });

  assert.match((await ask("ns4", { kind: "fleet" })).trouble, /is not a member .*fleet add ns4/);
  await assert.rejects(order("ns1", "ns4", false), /ns4 needs an address/);
  await order("ns1", "ns4", false, threads.address("ns4"));
  for (const by of threads.names) await untilIs(by, "ns4", "follower");
  assert.equal((await change(threads, "ns4", 0, "one")).kind, "accepted");

  // Any may go, the leader too, and knows it.
  const leader = await threads.leaderOf(threads.names);
  const [other = ""] = first.filter((name) => name !== leader);
  await order(leader, leader, true);
  await untilIs(other, leader, null);
  await until("it knows", async () => {
    return /is not a member/.test((await ask(leader, { kind: "fleet" })).trouble);
  });
  assert.equal((await change(threads, other, 1, "two")).kind, "accepted");
  assert.equal(textOn(threads, leader), "one");

  await order(other, leader, false);
  await untilIs(leader, leader, "follower");
  await untilOn(threads, leader, "two");
});

test("a server catches up under a leader that was added while it was away", {
  skip: skipTls,
}, async (t) => {
  const threads = await createRaftThreads(t, 3, 1);
  for (const name of threads.names) threads.start(name);
  await threads.agree(["ns1", "ns2", "ns3"]);
  await threads.stop("ns3");
  const order = async (name: string, removed: boolean, members: readonly string[]) => {
    await threads.agree(members);
    const address = removed ? "" : threads.address(name);
    await threads.ask("ns1", { kind: "server", name, address, removed, author: "ada" });
  };
  await order("ns4", false, ["ns1", "ns2"]);
  await order("ns2", true, ["ns1", "ns2", "ns4"]);
  await until("ns4 leads", async () => {
    if ((await threads.leaderOf(["ns1", "ns4"])) === "ns4") return true;
    // A leader that stops hands over.
    await threads.stop("ns1");
    threads.start("ns1");
    return false;
  });
  assert.equal((await change(threads, "ns4", 0, "one")).kind, "accepted");
  threads.start("ns3");
  await untilOn(threads, "ns3", "one");
});

test("a server that catches up announces only the latest revision", {
  skip: skipTls,
}, async (t) => {
  const threads = await createRaftThreads(t, 3);
  for (const name of threads.names) threads.start(name);
  await threads.agree(threads.names);
  await change(threads, "ns1", 0, "text 1");
  await untilOn(threads, "ns3", "text 1");
  await threads.stop("ns3");
  await threads.agree(["ns1", "ns2"]);
  // So large that they take several messages.
  for (let i = 2; i <= 8; i += 1) await change(threads, "ns1", i - 1, `text ${i}`);
  const announced = async (): Promise<readonly number[]> => {
    const numbers = () =>
      threads.reports.get("ns3")!.flatMap((one) => (one.kind === "revision" ? one.revision : []));
    threads.start("ns3");
    await until("it has the latest", () => numbers().includes(8));
    await threads.stop("ns3");
    return numbers();
  };
  assert.deepEqual(await announced(), [1, 8]);
  rmSync(join(threads.folder("ns3"), "cluster"), { recursive: true });
  assert.deepEqual(await announced(), [8]);
});
