// SPDX-License-Identifier: Apache-2.0
/** The server that looks up, on a real store: a stream of changes, a full disk, old rows, a thread that dies. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { createLink, type LinkOptions } from "../../../src/features/discovery/link.ts";
import { createLooker, UNWANTED_MS } from "../../../src/features/discovery/looker.ts";
import { NODE_SIGNING_DEFAULT } from "../../../src/state/config/node/section.ts";
import { readLookups } from "../../../src/state/store/lookup-rows.ts";
import { openStoreReader } from "../../../src/state/store/reader.ts";
import type { Transaction } from "../../../src/state/store/transaction.ts";
import { openStoreWriter } from "../../../src/state/store/writer.ts";
import type { Lookup, Target } from "../../../src/steering/discovery/types.ts";
import { until } from "../../support/daemon.ts";
import { targets } from "../../support/steering/discovery.ts";

const KEY = "host a.";
const WANTED = new Map<string, Lookup>([[KEY, { kind: "host", name: "a." }]]);

/** Creates a looker on a real store, with a mock host and a disk that can be made full. */
function open(t: TestContext) {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-looker-"));
  const [reader, writer] = [openStoreReader(folder), openStoreWriter(folder, false)];
  const book = readLookups(reader);
  const world = { isFull: false, skippedMs: 0, sizes: [] as number[] };
  let version = 0;
  const poll = (): void => {
    const rows = reader.changes(version, 1e6);
    ({ version } = reader.head());
    looker.stored(book.take(rows));
  };
  const store = async ({ transaction }: { transaction?: Transaction }) => {
    if (transaction === undefined) return [];
    if (world.isFull) throw new Error("the disk is full");
    world.sizes.push(transaction.writes.length);
    return writer.apply([transaction])[0];
  };
  const host = {
    now: () => performance.now() + world.skippedMs,
    data: { node: { name: "a" } },
    entries: {},
    loop: { core: { desired: {} } },
    configuration: {
      state: { isConfigured: true, loaded: { node: { signing: NODE_SIGNING_DEFAULT } } },
    },
    store: { head: () => ({ version }), poll },
    transfer: { store },
  } as never;
  let send: LinkOptions["onReports"];
  const connect = ({ onReports }: LinkOptions) => {
    send = onReports;
    return { want() {}, async close() {} };
  };
  const looker = createLooker({
    host,
    book: () => book,
    duty: () => "leader",
    onOwn() {},
    connect,
  });
  const ticks = setInterval(looker.tick, 20);
  t.after(async () => {
    clearInterval(ticks);
    await looker.close();
    for (const one of [reader, writer]) one.close();
    rmSync(folder, { recursive: true });
  });
  looker.want(WANTED);
  const report = (put: readonly Target[], removed?: readonly string[]) =>
    send([{ key: KEY, isWhole: !removed, put, removed: removed ?? [], failure: null }]);
  const stored = () => book.lookups.get(KEY)?.targets;
  return { world, looker, reader, report, stored };
}

test("a long list is written in parts, and a stream of changes in few small batches", async (t) => {
  const { world, report, stored, reader } = open(t);
  report(targets(10_000));
  await until("all are stored", () => stored()?.size === 10_000);
  assert.ok(Math.max(...world.sizes.splice(0)) <= 2001);
  const startedAt = performance.now();
  for (let i = 1; i <= 200; i += 1) {
    report(targets(1, 10_000 + i), [`t${i}`]);
    await pause(10);
  }
  await until("the last is stored", () => stored()!.has("t10200"));
  const { length } = world.sizes;
  assert.ok(length <= 4 + (performance.now() - startedAt) / 1000);
  assert.equal(
    world.sizes.reduce((sum, size) => sum + size),
    200 + length,
  );
  assert.equal(reader.range("lookups", "").length, 10_001);
});

test("with a full disk the server uses its own results until they can be stored", async (t) => {
  const { world, looker, report, stored } = open(t);
  report(targets(2));
  await until("they are stored", () => stored()?.size === 2);
  assert.equal(looker.own(KEY), null);
  world.isFull = true;
  report(targets(3));
  await until("it serves its own", () => looker.own(KEY)?.targets.size === 3);
  assert.deepEqual([looker.whyOwn(), stored()!.size], ["the disk is full", 2]);
  world.isFull = false;
  await until("it is back", () => looker.own(KEY) === null);
  assert.equal(stored()!.size, 3);
});

test("unused rows are removed after a delay", async (t) => {
  const { world, looker, report, stored, reader } = open(t);
  report(targets(2));
  await until("they are stored", () => stored()?.size === 2);
  looker.want(new Map());
  for (const skippedMs of [UNWANTED_MS / 2, UNWANTED_MS]) {
    world.skippedMs = skippedMs;
    looker.tick();
    await pause(20);
  }
  assert.equal(stored()!.size, 2);
  world.skippedMs = 2 * UNWANTED_MS;
  await until("they are gone", () => reader.list("lookups").length === 0 && !stored());
});

test("a thread that dies is started again, with all lookups", async (t) => {
  const code = `import { parentPort as port } from "node:worker_threads";
    port.on("message", ({ start }) => { port.postMessage(start); throw new Error("broken"); });`;
  const seen: unknown[] = [];
  const link = createLink({
    entry: new URL(`data:text/javascript,${encodeURIComponent(code)}`),
    contextOf: () => ({ resolvers: [] }),
    onReports: (started) => seen.push(started.length),
    onDeath: (reason, count) => seen.push(`${reason} ${count}`),
  });
  t.after(link.close);
  link.want(WANTED);
  await until("it has died twice", () => seen.length >= 4);
  assert.deepEqual(seen.slice(0, 4), [1, "broken 1", 1, "broken 2"]);
});
