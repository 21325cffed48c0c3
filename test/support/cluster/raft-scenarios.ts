// SPDX-License-Identifier: Apache-2.0
/**
 * Situations that chance hardly ever makes: each message and each write comes when the script says so.
 * Every one holds for the core, and some of its wrong variants break none but one of these.
 */
import assert from "node:assert/strict";
import { currentMembersOf, lastIndex } from "../../../src/state/raft/log.ts";
import type { Raft } from "../../../src/state/raft/state.ts";
import type { Entry, HardState, Message, Ready } from "../../../src/state/raft/types.ts";
import type { RaftCore } from "./raft-world.ts";

const TIMING = { electionMs: 100, spreadMs: 100, heartbeatMs: 30, snapshotMs: 1000 };

/** Servers `a/1`, `b/1` …, whose messages lie in `mail` until they are passed on. */
export function createTable(core: RaftCore, names: string) {
  const ids = [...names].map((name) => `${name}/1`);
  const founding = core.foundingEntry(ids);
  const disks = new Map<string, { hardState: HardState; entries: readonly Entry[] }>();
  const nodes = new Map<string, Raft>();
  const writes = new Map<string, Ready[]>();
  let mail: Message[] = [];
  let now = 0;
  const start = (id: string): void => {
    const kept = disks.get(id)!;
    const snapshot = { index: 0, term: 0, members: { voters: [], learners: [] } };
    const random = (): number => 0.5;
    nodes.set(id, core.createRaft({ id, timing: TIMING, random, snapshot, ...kept, now }));
    writes.set(id, []);
  };
  for (const id of ids) {
    disks.set(id, { hardState: { term: 1, vote: "" }, entries: [founding] });
    start(id);
  }
  const node = (name: string): Raft => nodes.get(`${name}/1`)!;
  /** Takes what the server wants to be done; nothing is written yet. */
  const collect = (name: string): void => {
    for (let ready = core.takeReady(node(name)); ready; ready = core.takeReady(node(name))) {
      mail.push(...ready.messages);
      writes.get(`${name}/1`)!.push(ready);
    }
  };
  const table = {
    node,
    collect,
    get mail(): readonly Message[] {
      return mail;
    },
    /** Finishes all writes of a server, or only so many. */
    write(name: string, count = Number.POSITIVE_INFINITY): void {
      const id = `${name}/1`;
      collect(name);
      for (const ready of writes.get(id)!.splice(0, count)) {
        const disk = disks.get(id)!;
        const first = ready.entries[0]?.index ?? Number.POSITIVE_INFINITY;
        const entries = [...disk.entries.filter(({ index }) => index < first), ...ready.entries];
        disks.set(id, { hardState: ready.hardState ?? disk.hardState, entries });
        core.persisted(node(name), ready.written, now);
        for (const message of ready.afterWrite) {
          if (message.to === id) core.step(node(name), message, now);
          else mail.push(message);
        }
      }
      collect(name);
    },
    /** Hands over what `from` has sent to `to`. */
    pass(from: string, to: string): void {
      const isIt = (one: Message) => one.from === `${from}/1` && one.to === `${to}/1`;
      const own = mail.filter(isIt);
      mail = mail.filter((one) => !isIt(one));
      for (const message of own) core.step(node(to), message, now);
      collect(to);
    },
    drop(): void {
      mail = [];
    },
    /** Writes and passes on among these until all is quiet. */
    settle(among: string): void {
      for (let round = 0; round < 20; round += 1) {
        for (const name of among) table.write(name);
        for (const from of among) for (const to of among) if (from !== to) table.pass(from, to);
      }
    },
    restart: (name: string) => start(`${name}/1`),
    /** Has it begin a new term, whoever leads. */
    campaign(name: string): void {
      const { id, term } = node(name);
      core.step(node(name), { kind: "campaign", from: id, to: id, term }, now);
      collect(name);
    },
    wait(ms: number): number {
      now += ms;
      return now;
    },
  };
  return table;
}

export const scenarios: Readonly<Record<string, (core: RaftCore) => void>> = {
  "a server that restarts before its vote is on disk has not voted": (core) => {
    const table = createTable(core, "abc");
    for (const name of "ab") table.campaign(name);
    for (const name of "ab") table.write(name);
    table.pass("a", "c");
    table.restart("c");
    voteAndCount(table);
  },
  "a server that restarts after its vote has voted": (core) => {
    const table = createTable(core, "abc");
    for (const name of "ab") table.campaign(name);
    for (const name of "ab") table.write(name);
    table.pass("a", "c");
    table.write("c");
    table.restart("c");
    voteAndCount(table);
  },
  "an entry of an earlier term is not committed by counting": (core) => {
    const table = createTable(core, "abcde");
    table.campaign("a");
    table.settle("abcde");
    assert.equal(table.node("a").commit, 2);
    // Too large to travel with the entry behind it.
    core.propose(table.node("a"), new Uint8Array(300_000), table.wait(1));
    table.collect("a");
    table.pass("a", "b");
    table.write("a");
    table.write("b");
    table.drop();
    table.campaign("e");
    for (const name of "ecd") table.write(name);
    for (const name of "cd") table.pass("e", name);
    for (const name of "cd") table.write(name);
    for (const name of "cd") table.pass(name, "e");
    assert.equal(table.node("e").role, "leader");
    table.drop();
    for (const _ of "34") {
      table.restart("a");
      table.campaign("a");
      table.write("a");
    }
    table.settle("ab");
    table.pass("a", "c");
    table.write("c");
    table.pass("c", "a");
    assert.equal(table.node("a").role, "leader");
    table.settle("ab");
    // Until c has taken the old entry, and nothing behind it.
    for (let step = 0; step < 4 && lastIndex(table.node("c").log) < 3; step += 1) {
      table.write("a");
      table.pass("a", "c");
      table.write("c");
      table.pass("c", "a");
    }
    assert.equal(lastIndex(table.node("c").log), 3);
    assert.ok(table.node("a").commit < 3);
  },
  "who lacks entries is not elected": (core) => {
    const table = createTable(core, "abc");
    table.campaign("a");
    table.settle("abc");
    core.propose(table.node("a"), new Uint8Array(1), table.wait(1));
    table.settle("ab");
    table.drop();
    table.campaign("c");
    table.settle("bc");
    assert.equal(table.node("c").role, "candidate");
  },
  "an old message takes nothing back": (core) => {
    const table = createTable(core, "abc");
    for (const until of [3, 2]) {
      const entries = [2, 3].map((index): Entry => ({ index, term: 2, kind: "empty" }));
      append(core, table, 2, { entries: entries.filter(({ index }) => index <= until) });
    }
    assert.equal(lastIndex(table.node("c").log), 3);
  },
  "what a leader has committed says nothing about entries that it has not sent": (core) => {
    const table = createTable(core, "abc");
    append(core, table, 2, { entries: [{ index: 2, term: 2, kind: "empty" }] });
    append(core, table, 3, { commit: 2 });
    assert.equal(table.node("c").commit, 1);
  },
  "a snapshot that comes late takes nothing back": (core) => {
    const table = createTable(core, "abc");
    table.campaign("a");
    table.settle("abc");
    for (let i = 0; i < 5; i += 1) core.propose(table.node("a"), new Uint8Array(1), table.wait(1));
    table.settle("abc");
    const { log, commit, term } = table.node("b");
    assert.equal(commit, 7);
    const snapshot = { index: 3, term: log.entries[2]!.term, members: currentMembersOf(log) };
    const message = { kind: "snapshot", from: "a/1", to: "b/1", term, snapshot } as const;
    core.step(table.node("b"), message, table.wait(1));
    assert.equal(table.node("b").commit, 7);
    assert.equal(lastIndex(table.node("b").log), 7);
  },
  "a server that lost its disk learns before it votes": (core) => {
    const table = createTable(core, "abc");
    table.campaign("a");
    table.settle("ab");
    const leader = table.node("a");
    const present = ["a/1", "b/1", "c/2"];
    assert.equal(core.nextMembers(leader, present, table.wait(1)), null, "c/1 was heard just now");
    for (const _ of "12") {
      core.tick(leader, table.wait(TIMING.electionMs));
      table.settle("ab");
    }
    const without = core.nextMembers(leader, present, table.wait(1));
    assert.deepEqual(without, { voters: ["a/1", "b/1"], learners: [] });
    assert.equal(core.proposeMembers(leader, without, table.wait(1)), null);
    table.settle("ab");
    const learning = core.nextMembers(leader, present, table.wait(1));
    assert.deepEqual(learning, { voters: ["a/1", "b/1"], learners: ["c/2"] });
  },
  "members change one after the other": (core) => {
    const table = createTable(core, "abc");
    table.campaign("b");
    table.settle("abc");
    table.campaign("a");
    const leader = table.node("a");
    table.write("a");
    table.pass("a", "b");
    table.write("b");
    table.pass("b", "a");
    assert.equal(leader.role, "leader");
    const without = { voters: ["a/1", "b/1"], learners: [] };
    assert.equal(core.proposeMembers(leader, without, 1), "the leader was just elected");
    table.settle("abc");
    const two = { voters: ["a/1"], learners: [] };
    assert.equal(core.proposeMembers(leader, two, 1), "only one voter can change at a time");
    assert.equal(core.proposeMembers(leader, without, 1), null);
    assert.match(core.proposeMembers(leader, two, 1) ?? "", /another change/);
  },
  "the disk is not believed about entries that were replaced meanwhile": (core) => {
    const table = createTable(core, "abc");
    for (const [term, entryTerm] of [
      [2, 2],
      [3, 3],
      [4, 2],
    ] as const) {
      append(core, table, term, { entries: [{ index: 2, term: entryTerm, kind: "empty" }] });
    }
    table.write("c", 1);
    // On disk is what the second write makes of it, and not yet what the third will.
    assert.equal(table.node("c").log.stable, 1);
    table.write("c");
    assert.equal(table.node("c").log.stable, 2);
  },
  "a server that was cut off does not replace a leader that works": (core) => {
    const table = createTable(core, "abc");
    table.campaign("a");
    table.settle("abc");
    const { term } = table.node("a");
    for (let i = 0; i < 9; i += 1) {
      core.tick(table.node("c"), table.wait(TIMING.electionMs));
      table.collect("c");
      table.drop();
      core.tick(table.node("a"), table.wait(1));
      table.collect("a");
      table.settle("ab");
    }
    core.tick(table.node("c"), table.wait(TIMING.electionMs - 1));
    table.settle("abc");
    assert.equal(table.node("c").leader, "a/1");
    assert.deepEqual([table.node("a").role, table.node("a").term], ["leader", term]);
  },
  "at rest most heartbeats need no answer, and the leader stays": (core) => {
    const table = createTable(core, "abc");
    table.campaign("a");
    table.settle("abc");
    table.drop();
    let answers = 0;
    for (let beat = 0; beat < 12; beat += 1) {
      core.tick(table.node("a"), table.wait(TIMING.heartbeatMs));
      table.collect("a");
      for (const name of "bc") {
        table.pass("a", name);
        table.write(name);
        answers += table.mail.filter(({ from }) => from === `${name}/1`).length;
        table.pass(name, "a");
      }
    }
    assert.equal(answers, 8);
    assert.equal(table.node("a").role, "leader");
    assert.equal(table.node("b").leader, "a/1");
  },
  "a leader that nobody answers steps down": (core) => {
    const table = createTable(core, "abc");
    table.campaign("a");
    table.settle("abc");
    core.tick(table.node("a"), table.wait(3 * TIMING.electionMs));
    assert.equal(table.node("a").role, "follower");
    assert.equal(core.propose(table.node("a"), new Uint8Array(1), table.wait(1)), null);
  },
  "leadership is handed over to who has everything": (core) => {
    const table = createTable(core, "abc");
    table.campaign("a");
    table.settle("abc");
    core.propose(table.node("a"), new Uint8Array(1), table.wait(1));
    core.transfer(table.node("a"), "b/1", table.wait(1));
    assert.equal(core.propose(table.node("a"), new Uint8Array(1), table.wait(1)), null);
    table.settle("abc");
    assert.equal(table.node("b").role, "leader");
    assert.equal(table.node("a").leader, "b/1");
    assert.equal(table.node("a").commit, 4);
  },
};

/** The leader of a term, a or b, sends c what follows the first entry. */
function append(
  core: RaftCore,
  table: ReturnType<typeof createTable>,
  term: number,
  given: { readonly entries?: readonly Entry[]; readonly commit?: number },
): void {
  const from = term % 2 === 0 ? "a/1" : "b/1";
  const rest = {
    ...{ prevIndex: 1, prevTerm: 1, entries: [], commit: 1, round: 0, quiet: false },
    ...given,
  };
  const message = { kind: "append", from, to: "c/1", term, ...rest } as const;
  core.step(table.node("c"), message, table.wait(1));
  table.collect("c");
}

/** c has a vote for one of the two: they must not both lead. */
function voteAndCount(table: ReturnType<typeof createTable>): void {
  table.pass("b", "c");
  table.write("c");
  table.pass("c", "a");
  table.pass("c", "b");
  const leaders = [..."ab"].filter((name) => table.node(name).role === "leader");
  assert.equal(leaders.length, 1, "one leader in a term");
}
