// SPDX-License-Identifier: Apache-2.0
/** The cache of forwarded zones between threads: while it is written, across reloads, and when its writer dies. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Worker } from "node:worker_threads";
import { FORWARD_RING_OLDEST } from "../../../src/base/layout/gen/forward.ts";
import { PACKET_SLOT_SIZE } from "../../../src/base/layout/gen/slab.ts";
import { composeQuery } from "../../../src/dns/protocol/compose.ts";
import { createAnswerer } from "../../../src/runtime/dataplane/answerer.ts";
import { entryAt } from "../../../src/serving/table/cache-entries.ts";
import { createSite, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { ask, askUdp, frame, openStream } from "../../support/daemon-client.ts";
import { NAMES, sizeOf } from "../../support/kernel/cache-writer.ts";
import { forwardingWorld } from "../../support/kernel/forwarding.ts";
import { nativeForTests } from "../../support/native.ts";
import { addressAnswer, startUpstream } from "../../support/peers/upstreams.ts";
import { putRequest } from "../../support/world.ts";

const WRITER = new URL("../../support/kernel/cache-writer.ts", import.meta.url);
const ANSWERS = 3000;
const { reason } = nativeForTests();

for (const kind of ["ts", "native"] as const) {
  const skip = kind === "native" && reason;

  test(`${kind}: no answer is torn by a writer that overwrites it, or dies`, {
    skip,
  }, async (t) => {
    const { memory, slab, kernel } = forwardingWorld().world;
    const own = { ...memory, counters: kernel.counters, planRows: 0 };
    const answerer = createAnswerer(kind, own, { udpSizeMax: 1232 });
    answerer.root = kernel.root;
    const torn: number[] = [];
    const isAnswered = (n: number): boolean => {
      putRequest(slab, composeQuery({ name: `n${n}.corp.example.`, type: "A" }), { tcp: true });
      const end = PACKET_SLOT_SIZE + answerer.answer(slab, 0);
      if (end === PACKET_SLOT_SIZE) return false;
      const data = slab.u8.subarray(end - sizeOf(n), end);
      if (!Buffer.alloc(sizeOf(n), n & 255).equals(data)) torn.push(n);
      return true;
    };
    /** The name that is overwritten next, or soon. */
    const oldest = (): number => {
      const at = entryAt(Atomics.load(memory.forwarded.i32, FORWARD_RING_OLDEST >> 2));
      const text = Buffer.from(memory.forwarded.u8.slice(at, at + 128)).toString("latin1");
      return (Number(/n(\d+).corp/.exec(text)?.[1] ?? 0) + (answers % 3)) % NAMES;
    };
    let answers = 0;
    for (let round = 1; round <= 2; round += 1) {
      const writer = new Worker(WRITER, { workerData: memory.shared.forwarded });
      t.after(() => writer.terminate());
      const start = Atomics.load(memory.forwarded.i32, FORWARD_RING_OLDEST >> 2);
      await until("the ring is full", () => {
        const passed = Atomics.load(memory.forwarded.i32, FORWARD_RING_OLDEST >> 2) - start;
        return Math.abs(passed) > 2 * memory.forwarded.u8.length;
      });
      await until("enough were answered", () => {
        for (let i = 0; i < ANSWERS; i += 1) if (isAnswered(oldest())) answers += 1;
        return answers >= round * ANSWERS;
      });
      await writer.terminate();
      for (let n = 0; n < NAMES; n += 1) isAnswered(n);
    }
    assert.deepEqual(torn, []);
  });
}

test("the threads that answer use the cache, and follow reloads and the writer's end", async (t) => {
  const first = await startUpstream(t, addressAnswer(1));
  const second = await startUpstream(t, addressAnswer(2));
  const to = ({ port }: { port: number }) => ({ forward: [`127.0.0.1:${port}`] });
  const site = createSite(t, { zones: { "corp.example": to(first) } });
  site.write("corp.zone", zoneText(1, "www A 192.0.2.9"));
  const { v4, api, metrics, daemon } = await startTestDaemon(site);
  const query = { name: "www.corp.example", type: "A" };
  const address = async () => (await ask(v4, query.name)).join();
  const rcode = async () => (await askUdp(v4, query)).message.rcode;
  const counted = async (metric: string) => (await metrics()).get(metric) ?? 0;
  const reload = async (zone: object): Promise<void> => {
    // The other zone keeps forwarding turned on.
    const zones = { "corp.example": zone, "other.example": to(first) };
    site.configure({ remotes: { first: { addresses: to(first).forward } }, zones });
    await api("/api/v1/reload", "POST");
  };
  const isCached = (expected: string) =>
    until(`${expected} comes from the cache`, async () => {
      const before = await counted("azimuth_slow_total");
      return (await address()) === expected && (await counted("azimuth_slow_total")) === before;
    });

  await isCached("192.0.2.1");
  const slow = await counted("azimuth_slow_total");
  const stream = await openStream(v4);
  stream.socket.write(frame(query));
  assert.equal((await stream.got(1))[0]!.answers[0]!.rdata[3], 1);
  stream.socket.destroy();
  assert.equal(await counted("azimuth_slow_total"), slow);
  assert.ok((await counted('azimuth_forwarded_total{result="cached"}')) >= 2);

  await reload(to(second));
  await isCached("192.0.2.2");
  const asked = second.queries.length;
  await reload({ ...to(second), allowForward: ["192.0.2.0/24"] });
  await until("the client is refused", async () => (await rcode()) === 5);
  await reload(to(second));
  await isCached("192.0.2.2");
  assert.equal(second.queries.length, asked, "another access list keeps the answers");

  second.behave(addressAnswer(3));
  await daemon.threads.get("transfer")!.terminate();
  assert.notEqual(await address(), "192.0.2.2");
  await isCached("192.0.2.3");

  // In the table a secondary without data looks like a forwarded zone.
  await reload({ primaries: ["first"] });
  await until("the secondary has no data", async () => (await rcode()) === 2);
  await reload({ file: "corp.zone" });
  await until("the zone has data", async () => (await address()) === "192.0.2.9");
});
