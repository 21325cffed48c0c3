// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { test } from "node:test";
import { encode } from "@msgpack/msgpack";
import type { Published, Signed } from "../../../../src/cluster/follow/frames.ts";
import {
  createReceiver,
  type ReceiverOptions,
  type RevisionMessage,
} from "../../../../src/cluster/follow/receiver.ts";
import { openSavedState } from "../../../../src/cluster/follow/saved.ts";
import { openStore } from "../../../../src/cluster/thread/store.ts";
import type { FollowedReport } from "../../../../src/runtime/threads/cluster-messages.ts";
import { NOTHING_SAVED } from "../../../../src/state/revision/changes.ts";
import { createFolder } from "../../../support/control.ts";

const sign = (published: Published, author = "ns1"): Signed => ({
  ...{ kind: "signed", author, certificates: [], signature: new Uint8Array(0) },
  payload: encode(published),
});

const table = (revision: number, term: number, tick: number, statuses = "u"): Signed =>
  sign({
    kind: "table",
    generation: { revision, term, tick },
    beliefs: { digest: "1-a", statuses, loads: null },
  });

const change = (index: number, number = 9): Signed =>
  sign({ kind: "revision", saved: { ...NOTHING_SAVED, index, revisions: [{ number }] as never } });

/** A start with this state folder. */
function start(folder: string, index = 7, more: Partial<ReceiverOptions> = {}) {
  const announced: FollowedReport[] = [];
  const forwarded: Signed[] = [];
  const installed: number[] = [];
  const reported: string[] = [];
  const stored = openSavedState(folder, index, (text) => reported.push(text));
  let fails = false;
  const receiver = createReceiver({
    saved: stored,
    verify: ({ author }) => (author === "ns1" ? "" : `${author} is a stranger`),
    install: async ({ published }: RevisionMessage) => {
      if (fails) throw new Error("no room on the disk");
      installed.push(published.saved.index);
    },
    announce: (report) => announced.push(report),
    forward: (signed) => forwarded.push(signed),
    alive: () => {},
    onRefused: (reason) => reported.push(reason),
    onReset: () => reported.push("reset"),
    ...more,
  });
  const last = (): string => announced.at(-1)?.beliefs.statuses ?? "";
  const fail = (next: boolean): void => {
    fails = next;
  };
  return { stored, receiver, announced, forwarded, installed, reported, last, fail };
}

const turn = () => new Promise(setImmediate);

test("a message of another server can be compared without being accepted", async (t) => {
  const { folder } = createFolder(t);
  await openStore(folder);
  const { receiver, announced, reported } = start(folder);
  receiver.take(table(2, 1, 5));
  const isNewer = receiver.newerThanNow();
  receiver.take(table(2, 1, 7));
  assert.deepEqual([table(2, 1, 5), table(2, 1, 6), table(2, 1, 7), change(9)].map(isNewer), [
    false,
    true,
    true,
    false,
  ]);
  const strange = { ...table(3, 1, 1), author: "edge9" };
  assert.deepEqual([isNewer(strange), isNewer({ kind: "files", files: [] })], [false, false]);
  assert.deepEqual([announced.length, reported], [2, []]);
});

test("a server that was only behind causes no warning once it has caught up", async (t) => {
  const { folder } = createFolder(t);
  await openStore(folder);
  const { receiver } = start(folder);
  receiver.take(change(7));
  await turn();
  for (const caughtUp of [change(7), table(2, 1, 1)]) {
    receiver.take(change(6, 1));
    assert.match(receiver.refused().reason, /is older.*catches up automatically/);
    receiver.take(caughtUp);
    assert.equal(receiver.refused().reason, "");
  }
});

test("R2: no older state is accepted, also after a restart, unless an operator allows it", async (t) => {
  const { folder } = createFolder(t);
  // The folder of the cluster is there as soon as the store is.
  await openStore(folder);
  const first = start(folder);
  first.receiver.take(table(2, 1, 5, "d"));
  first.receiver.take(table(2, 1, 5, "u"));
  first.receiver.take(table(1, 9, 9, "u"));
  assert.equal(first.last(), "d");
  assert.equal(first.forwarded.length, 1);
  first.receiver.take(change(7));
  await turn();
  first.receiver.take(change(6));
  assert.deepEqual(first.installed, [7]);
  assert.deepEqual([first.receiver.refused().count, first.reported.length], [2, 2]);
  assert.match(
    first.receiver.refused().reason,
    /change 6 is older than change 7.*cluster\/generation/,
  );
  first.receiver.take(table(2, 1, 6, "ud"));

  // R4: killed, with no more than what was written with each message.
  const second = start(folder);
  assert.notEqual(second.stored.content.revision, null);
  second.receiver.begin();
  assert.equal(second.last(), "ud");
  second.receiver.take(table(2, 1, 4));
  second.receiver.take(change(6));
  await turn();
  assert.deepEqual(
    [second.last(), second.installed, second.receiver.refused().count],
    ["ud", [], 2],
  );
  rmSync(second.stored.marksFile);
  second.receiver.take(table(1, 1, 1, "u"));
  second.receiver.take(change(2));
  await turn();
  assert.deepEqual([second.last(), second.installed], ["u", [2]]);
  assert.equal(second.receiver.refused().reason, "");
  const resets = (): number => second.reported.filter((one) => one === "reset").length;
  assert.equal(resets(), 1);
  // Also if what comes next would be accepted anyway.
  rmSync(second.stored.marksFile);
  second.receiver.take(table(1, 1, 2, "d"));
  assert.deepEqual([second.last(), second.stored.marks().index, resets()], ["d", 0, 2]);
});

test("a start with damaged or lost files fetches everything again, and accepts nothing older", async (t) => {
  const { folder, write } = createFolder(t);
  await openStore(folder);
  const first = start(folder);
  first.receiver.take(table(2, 1, 5));
  first.receiver.take(change(7));
  await turn();
  for (const octets of [
    new Uint8Array(99),
    encode({ table: { payload: new Uint8Array([193]) } }),
  ]) {
    write("cluster/followed", octets);
    const next = start(folder, 0);
    next.receiver.begin();
    assert.equal(next.last(), "");
    next.receiver.take(change(6));
    next.receiver.take(change(7));
    await turn();
    assert.deepEqual(next.installed, [7]);
  }
  write("cluster/generation", "nonsense");
  const last = start(folder);
  last.receiver.take(change(3));
  await turn();
  assert.deepEqual(last.installed, [3]);
});

test("Z3: health updates continue when nothing can be written", async (t) => {
  const { folder, write } = createFolder(t);
  // A file instead of the folder: each write fails, also for a privileged user.
  const obstacle = write("cluster", "");
  const { receiver, stored, reported, last } = start(folder);
  for (const [i, status] of ["u", "d", "u", "d"].entries()) {
    receiver.take(table(1, 1, i + 1, status));
    assert.equal(last(), status);
    stored.save();
  }
  assert.deepEqual(
    reported.map((one) => /cluster\/\w+ could not be saved/.exec(one)?.[0]),
    ["cluster/followed could not be saved", "cluster/generation could not be saved"],
  );
  rmSync(obstacle);
  await openStore(folder);
  receiver.take(table(1, 1, 9));
  stored.save();
  assert.equal(stored.checkReset(), false);
  assert.deepEqual(start(folder).stored.marks().generation, { revision: 1, term: 1, tick: 9 });
});

test("R1: an unsigned message changes nothing, and is reported once", async (t) => {
  const { folder } = createFolder(t);
  await openStore(folder);
  const { receiver, announced, reported } = start(folder);
  for (let i = 1; i < 5; i += 1) receiver.take({ ...table(9, 9, i), author: "edge1" });
  assert.deepEqual([announced.length, receiver.refused().count, reported.length], [0, 4, 1]);
  receiver.take(table(1, 1, 1));
  assert.deepEqual([announced.length, receiver.refused().reason], [1, ""]);
});

test("alternating refusals are reported once for each kind, and last until a message is accepted", async (t) => {
  const { folder } = createFolder(t);
  await openStore(folder);
  const { receiver, reported } = start(folder);
  receiver.take(change(9));
  receiver.take(table(5, 1, 1));
  await turn();
  for (let i = 1; i < 5; i += 1) {
    receiver.take(change(8));
    receiver.take(table(3, 2, i));
  }
  assert.deepEqual([receiver.refused().count, reported.length], [8, 2]);
  receiver.take(table(5, 2, 1));
  assert.match(receiver.refused().reason, /^configuration: change 8 is older than change 9/);
});

test("a revision that could not be applied is applied when it arrives again", async (t) => {
  const { folder } = createFolder(t);
  await openStore(folder);
  const { receiver, installed, stored, fail } = start(folder);
  fail(true);
  receiver.take(change(3));
  await turn();
  assert.equal(stored.marks().index, 0);
  assert.match(receiver.refused().reason, /no room on the disk/);
  fail(false);
  receiver.take(change(3));
  await turn();
  assert.deepEqual([installed, stored.marks().index, receiver.refused().reason], [[3], 3, ""]);
});

test("a revision sent meanwhile by another server is accepted when the first server is gone", async (t) => {
  const { folder } = createFolder(t);
  await openStore(folder);
  const { receiver, installed, fail } = start(folder);
  fail(true);
  receiver.take(change(3));
  fail(false);
  receiver.take(change(3));
  await turn();
  assert.deepEqual([installed, receiver.refused().reason], [[3], ""]);
});

test("R5: a server that sends health but not the revision counts as silent", (t) => {
  let [now, signs] = [0, 0];
  t.mock.method(performance, "now", () => now);
  const alive = (): void => {
    signs += 1;
  };
  const { receiver } = start(createFolder(t).folder, 7, { alive, revision: () => 8 });
  const signsBy = (revision: number): number => {
    now += 60_000;
    signs = 0;
    receiver.take(table(revision, 1, now));
    return signs;
  };
  assert.deepEqual([8, 8, 9, 9].map(signsBy), [1, 1, 1, 0]);
});
