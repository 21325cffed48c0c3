// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { found, foundingEntry, nextMembers, serverOf } from "../../../../src/state/raft/members.ts";
import {
  createRaft,
  forgetLeader,
  NO_SNAPSHOT,
  step,
  wakeAt,
} from "../../../../src/state/raft/raft.ts";
import { becomeLeader } from "../../../../src/state/raft/replication.ts";

const TIMING = { electionMs: 100, spreadMs: 100, heartbeatMs: 30, snapshotMs: 1000 };

/** The core of ns1 among these. */
function coreOf(...names: readonly string[]) {
  const kept = { hardState: { term: 0, vote: "" }, snapshot: NO_SNAPSHOT, entries: [], now: 0 };
  const raft = createRaft({ id: "ns1/a", timing: TIMING, random: () => 0.5, ...kept });
  const ids = names.map((name) => `${name}/a`);
  found(raft, ids, 0);
  return { raft, ids };
}

test("Q1: all servers bootstrap the same cluster, in whatever order they meet", () => {
  const entry = foundingEntry(["ns2/b", "ns1/a", "ns3/c"]);
  assert.deepEqual(entry, foundingEntry(["ns3/c", "ns2/b", "ns1/a"]));
  assert.deepEqual([entry.index, entry.term], [1, 1]);
});

test("an id identifies its server, whatever the server's name", () => {
  assert.equal(serverOf("ns1.example.org/5f2c"), "ns1.example.org");
  assert.equal(serverOf("a/b/5f2c"), "a/b");
});

test("Q3: a leaving server stays as long as the others would lack a quorum without it", () => {
  const { raft, ids } = coreOf("ns1", "ns2", "ns3");
  becomeLeader(raft, 0);
  assert.equal(nextMembers(raft, ids, 0), null);
  assert.deepEqual(nextMembers(raft, ids, 0, ["ns2"])?.voters, ["ns1/a", "ns3/a"]);
  raft.peers.get("ns3/a")!.lastContactAt = -1000;
  assert.equal(nextMembers(raft, ids, 0, ["ns2"]), null);
  assert.deepEqual(nextMembers(raft, ids, 0, ["ns3"])?.voters, ["ns1/a", "ns2/a"]);
  const alone = coreOf("ns1");
  becomeLeader(alone.raft, 0);
  assert.equal(nextMembers(alone.raft, alone.ids, 0, ["ns1"]), null);
});

test("a follower whose leader has disconnected waits less, and grants its vote to others", () => {
  const { raft } = coreOf("ns1", "ns2", "ns3");
  const about = { to: "ns1/a", term: 2 };
  const beat = {
    round: 1,
    kind: "append",
    prevIndex: 1,
    prevTerm: 1,
    entries: [],
    commit: 1,
    quiet: false,
  };
  step(raft, { ...about, from: "ns2/a", ...beat } as Parameters<typeof step>[1], 1000);
  assert.equal(wakeAt(raft), 1150);
  const ask = { kind: "prevote", lastIndex: 1, lastTerm: 1 } as const;
  step(raft, { from: "ns3/a", to: "ns1/a", term: 3, ...ask }, 1010);
  assert.equal(raft.messages.length, 0);
  forgetLeader(raft, 1010);
  assert.equal(wakeAt(raft), 1060);
  step(raft, { from: "ns3/a", to: "ns1/a", term: 3, ...ask }, 1011);
  const [reply] = raft.messages;
  assert.ok(reply?.kind === "prevoteReply" && reply.granted);
});
