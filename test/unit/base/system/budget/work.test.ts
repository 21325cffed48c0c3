// SPDX-License-Identifier: Apache-2.0
/** The test stands in for the main thread, and says how much memory is available. Sizes are so large that its own do not count. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { Ledger, SlotState } from "../../../../../src/base/system/budget/ledger.ts";
import {
  RECORD_NAME,
  readRecord,
  writeRecord,
} from "../../../../../src/base/system/budget/record.ts";
import { findRefusal, requireRoom } from "../../../../../src/base/system/budget/room.ts";
import { forgetSetbacks, listSetbacks } from "../../../../../src/base/system/budget/setbacks.ts";
import { sendSignal } from "../../../../../src/base/system/budget/signals.ts";
import { beginWork, runStoppable } from "../../../../../src/base/system/budget/work.ts";

const GIB = 2 ** 30;
const BUILD = { kind: "the build of", subject: "example.org.", input: "1" };

function startLedger(availableGiB = 100, limitGiB = 200): Ledger {
  const ledger = new Ledger();
  const resident = process.memoryUsage.rss();
  ledger.setMeasurement({ limit: limitGiB * GIB, available: availableGiB * GIB, resident });
  ledger.share();
  return ledger;
}

const isRefusal = (kind: string) => (error: unknown) => findRefusal(error)?.kind === kind;

async function isWaiting(work: Promise<unknown>): Promise<boolean> {
  return Promise.race([work.then(() => false), nextTurn(true)]);
}

test("work waits until there is memory for it, and small work may overtake it", async () => {
  startLedger();
  const endFirst = await beginWork({ stage: "intake", need: 60 * GIB });
  const second = beginWork({ stage: "intake", need: 60 * GIB });
  assert.equal(await isWaiting(second), true);

  for (const need of [1000, 30 * GIB]) (await beginWork({ stage: "intake", need }))();
  endFirst();
  (await second)();
});

test("a job does not wait for the request that it belongs to", async () => {
  startLedger();
  const endRequest = await beginWork({ stage: "intake", need: 90 * GIB });
  assert.equal(await runStoppable({ stage: "job", need: 90 * GIB }, async () => "built"), "built");
  endRequest();
});

test("a request that has waited long enough is refused as busy", async () => {
  startLedger();
  const end = await beginWork({ stage: "job", need: 60 * GIB });
  await assert.rejects(
    beginWork({ stage: "intake", need: 60 * GIB, waitMsMax: 1 }),
    isRefusal("busy"),
  );
  end();
});

test("a request does not wait for a transfer, and does not end one", async () => {
  startLedger();
  await runStoppable({ stage: "transfer", need: 0 }, async (transfer) => {
    transfer.grow(GIB);
    // Its need is a bound that never fits, as that of a large body.
    const end = await beginWork({ stage: "intake", need: 500 * GIB, needMin: GIB, waitMsMax: 1 });
    transfer.grow(2 * GIB);
    end();
  });
});

test("work that lacks the memory of a transfer waits for it, unless that would not be enough", async () => {
  for (const stage of ["intake", "change"] as const) {
    const ledger = startLedger();
    const setAvailable = (gib: number) => {
      const resident = process.memoryUsage.rss();
      ledger.setMeasurement({ limit: 110 * GIB, available: gib * GIB, resident });
    };
    const endTransfer = await beginWork({ stage: "transfer", need: 60 * GIB });
    setAvailable(40);
    await assert.rejects(beginWork({ stage, need: 50 * GIB, waitMsMax: 1 }), isRefusal("busy"));
    await assert.rejects(
      beginWork({ stage, need: 105 * GIB, waitMsMax: 1 }),
      isRefusal("shortage"),
    );

    const waiting = beginWork({ stage, need: 50 * GIB });
    setAvailable(100);
    endTransfer();
    (await waiting)();
  }
});

test("work that cannot fit is refused with its need, and keeps no slot", async () => {
  const ledger = startLedger();
  for (const need of [150, 400]) {
    const message = new RegExp(
      `^it needs ${need * 1024} MiB of memory or more, but only \\d+ of the server's 204800 MiB`,
    );
    await assert.rejects(beginWork({ stage: "change", need: need * GIB }), { message });
  }
  assert.deepEqual(ledger.listSlots(SlotState.RUNNING), []);
});

test("stopped work is retried once, and refused after a second stop", async () => {
  startLedger();
  let attempts = 0;
  const run = () =>
    runStoppable({ name: BUILD, stage: "job", need: GIB }, async ({ signal }) => {
      attempts += 1;
      setImmediate(sendSignal, "stop");
      await once(signal, "abort");
      signal.throwIfAborted();
    });

  for (const _ of ["tried", "remembered"]) await assert.rejects(run(), isRefusal("shortage"));
  assert.equal(attempts, 2);
});

test("refused work is tried again when its input changes, or memory is free", async () => {
  const ledger = startLedger();
  const run = (input: string, need: number) =>
    runStoppable({ name: { ...BUILD, input }, stage: "job", need: 0 }, async () =>
      requireRoom(need),
    );

  await assert.rejects(run("1", 300 * GIB), isRefusal("shortage"));
  await assert.rejects(run("1", 0), isRefusal("shortage"));
  await run("2", 0);

  await assert.rejects(run("3", 300 * GIB), isRefusal("shortage"));
  const resident = process.memoryUsage.rss();
  ledger.setMeasurement({ limit: 200 * GIB, available: 400 * GIB, resident });
  await run("3", 300 * GIB);
  assert.deepEqual(listSetbacks(), []);
});

function createStateFolder(t: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-record-"));
  t.after(() => rmSync(folder, { recursive: true }));
  return folder;
}

/** A new process with this state folder. Returns what was running at an unclean end of the last one. */
function restart(folder: string, limitGiB?: number): readonly string[] | undefined {
  const ledger = startLedger(100, limitGiB);
  const incident = readRecord(ledger, folder);
  writeRecord(ledger, folder, true);
  return incident?.running;
}

async function endTwiceDuringBuild(folder: string): Promise<void> {
  assert.equal(restart(folder), undefined);
  for (const _ of ["first", "second"]) {
    await beginWork({ name: BUILD, stage: "job", need: GIB });
    assert.deepEqual(restart(folder), ["the build of example.org."]);
  }
  await assert.rejects(beginWork({ name: BUILD, stage: "job", need: GIB }), isRefusal("set-aside"));
}

test("work that is set aside runs again when it is asked for, or with more memory", async (t) => {
  for (const mend of [
    () => forgetSetbacks("example.org."),
    (folder: string) => restart(folder, 300),
  ]) {
    const folder = createStateFolder(t);
    await endTwiceDuringBuild(folder);
    mend(folder);
    (await beginWork({ name: BUILD, stage: "job", need: GIB }))();
  }
});

test("work that was running at a crash is retried alone, and success clears the suspicion", async (t) => {
  const folder = createStateFolder(t);
  restart(folder);
  await beginWork({ name: BUILD, stage: "job", need: GIB });
  restart(folder);

  const endOther = await beginWork({ stage: "job", need: GIB });
  const suspect = beginWork({ name: BUILD, stage: "job", need: GIB });
  assert.equal(await isWaiting(suspect), true);
  endOther();
  (await suspect)();

  assert.deepEqual(restart(folder), []);
  assert.deepEqual(listSetbacks(), []);
});

test("a damaged record does not stop a start", async (t) => {
  const folder = createStateFolder(t);
  await endTwiceDuringBuild(folder);
  const file = join(folder, RECORD_NAME);
  const whole = readFileSync(file);

  for (const damaged of [
    whole.subarray(0, 1000),
    whole.map((octet, at) => (at % 512 < 4 ? octet : 0xff)),
  ]) {
    writeFileSync(file, damaged);
    restart(folder);
    assert.deepEqual(listSetbacks(), []);
  }
});
