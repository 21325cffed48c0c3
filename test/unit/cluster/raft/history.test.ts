// SPDX-License-Identifier: Apache-2.0
/** Whole clusters in which a server gets a state folder that is old, or not its own. */
import assert from "node:assert/strict";
import {
  cpSync,
  globSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import {
  findResumePoint,
  type History,
  isForeign,
  mayElect,
} from "../../../../src/cluster/raft/history.ts";
import { openStore } from "../../../../src/cluster/thread/store.ts";
import { createLog } from "../../../../src/state/raft/log.ts";
import { skipTls } from "../../../support/certificates.ts";
import { createRaftThreads } from "../../../support/cluster/raft-threads.ts";
import { useClusterStore } from "../../../support/cluster/store.ts";
import { changeFiles } from "../../../support/cluster.ts";
import { until } from "../../../support/daemon.ts";

/** A cluster whose revision 1 is `text`. */
async function start(t: TestContext, text: string, count = 3, others = 0) {
  const all = await createRaftThreads(t, count, others);
  const threads = { ...all, names: all.names.slice(0, count) };
  const at = (name: string, path = ""): string => join(threads.folder(name), "cluster", path);
  const change = (name: string, base: number, next: string) =>
    changeFiles(threads, name, base, { "azimuth.yaml": next });
  const textOn = (name: string): string => readFileSync(at(name, "config/azimuth.yaml"), "utf8");
  const has = (name: string, wanted: string) =>
    until(`${name} has ${wanted}`, () => textOn(name) === wanted);
  const says = (name: string, form: RegExp) =>
    until(`${name} says ${form}`, async () => {
      return form.test(JSON.stringify(await threads.ask(name, { kind: "fleet" })));
    });
  /** Starts it again with a copy of another folder, or without any. */
  const restore = async (name: string, from: string | null): Promise<void> => {
    await threads.stop(name);
    rmSync(at(name), { recursive: true });
    if (from !== null) cpSync(from, at(name), { recursive: true });
    threads.start(name);
  };
  /** Of a server that is stopped meanwhile. */
  const backUp = async (name: string): Promise<string> => {
    await threads.stop(name);
    const backup = join(threads.folder(name), "backup");
    cpSync(at(name), backup, { recursive: true });
    threads.start(name);
    await threads.agree(threads.names);
    return backup;
  };
  for (const name of threads.names) threads.start(name);
  await threads.agree(threads.names);
  await change("ns1", 0, text);
  for (const name of threads.names) await has(name, text);
  return { ...threads, at, change, textOn, has, says, restore, backUp };
}

const cases: Record<string, (t: TestContext) => Promise<void>> = {
  async "a server with an old backup gets again what it had confirmed"(t) {
    const cluster = await start(t, "one");
    const backup = await cluster.backUp("ns3");
    await cluster.change("ns3", 1, "two");
    await cluster.restore("ns3", backup);
    await cluster.has("ns3", "two");
    const old = readFileSync(join(backup, "log/origin"), "utf8");
    await until("it counts", () => readFileSync(cluster.at("ns3", "log/origin"), "utf8") !== old);
  },

  async "H3: it makes no majority with a server that has missed the same change"(t) {
    const cluster = await start(t, "one");
    const backup = await cluster.backUp("ns3");
    await cluster.stop("ns2");
    await cluster.agree(["ns1", "ns3"]);
    await cluster.change("ns1", 1, "two");
    await cluster.stop("ns1");
    await cluster.restore("ns3", backup);
    cluster.start("ns2");
    await cluster.says("ns3", /the Raft log of ns3 was copied.*remove cluster\/log\/origin/);
    await assert.rejects(cluster.change("ns3", 1, "another two"), /was copied or truncated/);
    cluster.start("ns1");
    for (const name of cluster.names) await cluster.has(name, "two");
  },

  async "H3: the same goes for a log that has lost its end, within a record or between two"(t) {
    const cluster = await start(t, "one");
    const log = (): string => globSync(cluster.at("ns3", "log/*.log"))[0]!;
    const { size } = statSync(log());
    await cluster.change("ns3", 1, "two");
    for (const name of cluster.names) await cluster.stop(name);
    const whole = readFileSync(log());
    for (const octets of [Buffer.concat([whole, whole.subarray(0, 5)]), whole.subarray(0, size)]) {
      await cluster.stop("ns3");
      rmSync(cluster.at("ns3", "log/origin"));
      writeFileSync(log(), octets);
      cluster.start("ns3");
      await cluster.says("ns3", /was copied or truncated/);
    }
    for (const name of ["ns1", "ns2"]) cluster.start(name);
    await cluster.agree(cluster.names);
    await cluster.change("ns3", 2, "three");
  },

  async "H4: revisions that only a server with a shortened log has reach the others"(t) {
    const cluster = await start(t, "one");
    await cluster.stop("ns2");
    await cluster.agree(["ns1", "ns3"]);
    const log = globSync(cluster.at("ns3", "log/*.log"))[0]!;
    const { size } = statSync(log);
    await cluster.change("ns3", 1, "two");
    for (const name of ["ns3", "ns1"]) await cluster.stop(name);
    truncateSync(log, size);
    for (const name of ["ns2", "ns3"]) cluster.start(name);
    await cluster.says("ns3", /was copied or truncated/);
    rmSync(cluster.at("ns3", "log/origin"));
    await cluster.has("ns2", "two");
    await cluster.agree(["ns2", "ns3"]);
    await cluster.change("ns2", 2, "three");
    cluster.start("ns1");
    for (const name of cluster.names) await cluster.has(name, "three");
  },

  async "H4: a cluster of one with a shortened log takes the next change"(t) {
    const cluster = await start(t, "one", 1);
    const log = globSync(cluster.at("ns1", "log/*.log"))[0]!;
    const { size } = statSync(log);
    for (const base of [1, 2, 3]) await cluster.change("ns1", base, `${base}`);
    await cluster.stop("ns1");
    const savedIndex = async () => (await openStore(cluster.folder("ns1"))).state.index;
    const before = await savedIndex();
    truncateSync(log, size);
    cluster.start("ns1");
    await cluster.agree(["ns1"]);
    await useClusterStore(t, cluster.folder).backend("ns1").confirm();
    await cluster.change("ns1", 4, "five");
    await cluster.stop("ns1");
    assert.equal(cluster.textOn("ns1"), "five");
    // The entry of the new leader, the begin of the store, the file, the list of files, the change:
    // none was sent twice.
    assert.equal(await savedIndex(), before + 5);
  },

  async "H1: followers get nothing from a server that has not met its cluster"(t) {
    const cluster = await start(t, "one", 3, 1);
    for (const name of cluster.names) await cluster.stop(name);
    cluster.start("ns1");
    cluster.follow("ns4", ["ns1"], ["ns1"]);
    await cluster.says("ns4", /has not yet reached its cluster/);
    assert.equal((await cluster.ask("ns4", { kind: "fleet" })).revision, 0);
    cluster.start("ns2");
    await cluster.has("ns4", "one");
  },

  async "an operator accepts the backup if the others are gone for good"(t) {
    const cluster = await start(t, "one");
    const backup = await cluster.backUp("ns3");
    for (const name of cluster.names) await cluster.stop(name);
    await cluster.restore("ns3", backup);
    cluster.start("ns2");
    await cluster.says("ns3", /was copied or truncated/);
    rmSync(cluster.at("ns3", "log/origin"));
    await cluster.agree(["ns2", "ns3"]);
    await cluster.change("ns3", 1, "two");
  },

  async "H1: a server with the folder of another cluster stays out, and says what to do"(t) {
    const [ours, theirs] = await Promise.all([start(t, "ours"), start(t, "theirs")]);
    for (const base of [1, 2]) await theirs.change("ns3", base, "theirs");
    for (const name of theirs.names) await theirs.stop(name);
    await ours.restore("ns3", theirs.at("ns3"));
    await ours.says("ns3", /another cluster than that of ns1, ns2\. To join them, stop ns3/);
    await ours.says("ns1", /its state folder belongs to another cluster/);
    await ours.agree(["ns1", "ns2"]);
    await ours.change("ns1", 1, "two");
    assert.equal(ours.textOn("ns3"), "theirs");

    // Also without the log, and with more revisions than the others.
    await ours.stop("ns3");
    await ours.says("ns1", /^(?!.*another cluster)/);
    rmSync(ours.at("ns3", "log"), { recursive: true });
    ours.start("ns3");
    await ours.says("ns1", /its state folder belongs to another cluster/);
    await ours.restore("ns3", null);
    await ours.has("ns3", "two");
  },

  async "a new log is not begun over the revisions of an old one"(t) {
    const cluster = await start(t, "one", 1);
    const restartWithout = async (path: string): Promise<void> => {
      await cluster.stop("ns1");
      rmSync(cluster.at("ns1", path), { recursive: true });
      cluster.start("ns1");
    };
    await restartWithout("log");
    await cluster.says("ns1", /earlier cluster on ns1/);
    await assert.rejects(cluster.change("ns1", 1, "two"), /azimuth fleet recover/);
    await restartWithout("revisions");
    await cluster.agree(["ns1"]);
    await cluster.change("ns1", 0, "two");
    await cluster.has("ns1", "two");
  },
};

test("a cluster handles a server with an outdated or foreign state folder", {
  skip: skipTls,
  concurrency: true,
}, async (t) => {
  await Promise.all(Object.entries(cases).map(([name, run]) => t.test(name, run)));
});

const history: History = {
  ids: ["ns1/a", "ns2/b"],
  committed: { index: 7, term: 3 },
  revisions: [{ number: 2, request: "r2" }],
  hasState: true,
};

test("H1: members and revisions identify the cluster that a server belongs to", () => {
  const state = { index: 7, revisions: history.revisions } as never;
  const differs = (other: Partial<History>) => isForeign({ ...history, ...other }, history, state);
  assert.equal(differs({ ids: ["ns2/b", "ns3/c"] }), false);
  assert.equal(differs({ ids: [], revisions: [] }), false);
  assert.equal(differs({ revisions: [{ number: 3, request: "r3" }] }), false);
  assert.equal(differs({ ids: ["ns1/x", "ns2/y"], revisions: [] }), true);
  assert.equal(differs({ revisions: [{ number: 2, request: "other" }] }), true);
  assert.equal(isForeign(undefined, history, state), false);
});

test("H2: a log that lacks a committed entry gets no vote", () => {
  const statuses = new Map(Object.entries({ ns1: { history }, ns2: {} }));
  const may = (lastTerm: number, lastIndex: number, index = 0): boolean =>
    mayElect(
      { lastTerm, lastIndex },
      { raft: {} as never, state: { index }, statuses, isSuspect: false },
    );
  assert.deepEqual([may(3, 6), may(2, 9), may(3, 7), may(4, 8)], [false, false, true, true]);
  assert.deepEqual([may(4, 8, 8), may(4, 8, 9)], [true, false], "H4");
});

test("H4: the log continues with the members of the saved state, and only if its end was lost", () => {
  const of = (...voters: string[]) => ({ voters, learners: [] });
  const log = createLog({ index: 5, term: 1, members: of("ns1/a", "ns2/b") }, []);
  const snapshot = { index: 9, term: 2, members: of("ns1/a", "ns2/b", "ns3/c") };
  const raft = { id: "ns1/a", leader: "", log } as never;
  const view = { raft, state: { index: 9, snapshot }, statuses: new Map(), isSuspect: false };
  assert.equal(findResumePoint(view, 9), snapshot);
  assert.equal(findResumePoint(view, 5), null, "the state has come from a leader");
  assert.equal(findResumePoint({ ...view, isSuspect: true }, 9), null);
  const ahead = { history: { ...history, committed: { index: 9, term: 2 } } };
  assert.equal(findResumePoint({ ...view, statuses: new Map([["ns2", ahead]]) }, 9), null);
});
