// SPDX-License-Identifier: Apache-2.0
/** The pump in the thread of its test: both sleep in one event loop, and neither starves the other. */
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { globSync, statSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { MessageChannel } from "node:worker_threads";
import { READER_TURNS } from "../../../../src/base/layout/gen/control.ts";
import { COUNTER_QUERIES_UDP } from "../../../../src/base/layout/gen/counters.ts";
import { BATCH_MAX } from "../../../../src/base/layout/limits.ts";
import type { BoundAddress } from "../../../../src/base/system/address.ts";
import { composeQuery } from "../../../../src/dns/protocol/compose.ts";
import { Rcode } from "../../../../src/dns/protocol/iana.ts";
import { isMessage, readMessage } from "../../../../src/dns/protocol/message.ts";
import { createDatagramEnd } from "../../../../src/runtime/dataplane/slow-datagrams.ts";
import { createSlowLink } from "../../../../src/runtime/dataplane/slow-link.ts";
import type { UdpSettings } from "../../../../src/runtime/dataplane/threads.ts";
import { type SlowJob, serveReader } from "../../../../src/runtime/threads/transfer/slow-jobs.ts";
import { OFFLINE, observedBy } from "../../../../src/serving/table/publish.ts";
import { type Reader, readerWord } from "../../../../workers/boot.ts";
import { startPump } from "../../../../workers/udp/native.ts";
import { until } from "../../../support/daemon.ts";
import { exchange, parse } from "../../../support/daemon-client.ts";
import { readerData, readerHere } from "../../../support/kernel/readers.ts";
import {
  handsOver,
  notify,
  refusesWithOptions,
  slowEnd,
} from "../../../support/kernel/slow-end.ts";
import { nativeForTests } from "../../../support/native.ts";
import { createWorld } from "../../../support/world.ts";

const { addon, reason: skip } = nativeForTests();
const READER = 4;
const ZONE = "@ 60 SOA n h 1 2 3 4 5\n@ 60 NS n.example.\n* 60 A 192.0.2.1\n";

function newReader(kernel: "ts" | "native" = "ts", udp: Partial<UdpSettings> = {}): Reader {
  const { memory } = createWorld({ zones: { "t.": ZONE } });
  const listen = [{ host: "127.0.0.1", port: 0, family: 4 as const }];
  return readerHere(memory, {
    reader: READER,
    listen,
    dataPlane: { kernel, pump: "native" },
    udp: { ...readerData(memory).udp, ...udp },
  });
}

/** A client that sends at once and collects the ids of sound answers. */
async function connectClient(t: TestContext, to: BoundAddress) {
  const socket = createSocket("udp4");
  t.after(() => socket.close());
  socket.connect(to.port, to.host);
  await once(socket, "connect");
  socket.setRecvBufferSize(4 << 20);
  const ids = new Set<number>();
  let wake = (): void => {};
  socket.on("message", (octets) => {
    const message = readMessage(octets);
    assert.ok(isMessage(message) && message.qr && message.answers.length === 1);
    ids.add(message.id);
    wake();
  });
  return {
    send: (id: number) => socket.send(composeQuery({ name: `n${id}.t.`, type: "A", id })),
    got: async (count: number) => {
      while (ids.size < count) {
        await new Promise<void>((resolve) => {
          wake = resolve;
        });
      }
    },
  };
}

const settings = [
  {},
  { spinMicros: 100 },
  { spread: "program" },
  { spread: "incoming-cpu" },
] as const;
for (const kernel of ["ts", "native"] as const) {
  for (const udp of settings) turns(kernel, udp);
}

function turns(kernel: "ts" | "native", udp: Partial<UdpSettings>): void {
  const title = `kernel ${kernel} answers between turns of the event loop ${JSON.stringify(udp)}`;
  test(title, { skip }, async (t) => {
    const reader = newReader(kernel, udp);
    const pump = await startPump(reader, 1, createSlowLink(0));
    const client = await connectClient(t, pump.addresses[0]!);
    for (let id = 0; id < 20; id += 1) {
      client.send(id);
      await client.got(id + 1);
      assert.equal(observedBy(reader.memory.control, READER), OFFLINE);
    }
    await pump.close();
    assert.equal(reader.counters[COUNTER_QUERIES_UDP], 20);
    assert.ok(reader.memory.control[readerWord(READER, READER_TURNS)]! > 0);
  });
}

test("requests received before shutdown are answered, even if they fill several batches", {
  skip,
}, async (t) => {
  const reader = newReader();
  const pump = await startPump(reader, 1, createSlowLink(0));
  const client = await connectClient(t, pump.addresses[0]!);
  const count = 3 * BATCH_MAX + 5;
  // Nothing lets the event loop run before the end is asked for.
  for (let id = 0; id < count; id += 1) client.send(id);
  await pump.close();
  assert.equal(reader.counters[COUNTER_QUERIES_UDP], count);
  await client.got(count);
});

test("an address that is not ours is refused", { skip }, async () => {
  const reader = newReader();
  const listen = [{ host: "192.0.2.1", port: 5300, family: 4 as const }];
  await assert.rejects(
    startPump({ ...reader, data: { ...reader.data, listen } }, 1, createSlowLink(0)),
    {
      message: "bind EADDRNOTAVAIL 192.0.2.1:5300",
    },
  );
});

for (const kernel of ["ts", "native"] as const) {
  const title = `kernel ${kernel}: what is slow is handed over and answered later; or refused`;
  test(title, { skip }, async (t) => {
    const end = slowEnd(t, ({ id, octets }, { reply }) => {
      octets[2]! |= 0x80;
      reply(id, octets, true);
    });
    const listen = [
      { host: "127.0.0.1", port: 0, family: 4 as const },
      { host: "::1", port: 0, family: 6 as const },
    ];
    const reader = newReader(kernel);
    const pump = await startPump({ ...reader, data: { ...reader.data, listen } }, 1, end.link);
    for (const [i, at] of pump.addresses.entries()) await handsOver(at, end, i);
    end.link.close();
    await refusesWithOptions(pump.addresses[1]!, reader.memory.settings);
    await pump.close();
  });
}

for (const kernel of ["ts", "native"] as const) {
  test(`kernel ${kernel}: slow requests are all refused, also more than a turn keeps`, {
    skip,
  }, async (t) => {
    const pump = await startPump(newReader(kernel), 1, createSlowLink(0));
    t.after(() => pump.close());
    const client = createSocket({ type: "udp4", recvBufferSize: 4 << 20 });
    t.after(() => client.close());
    const rcodes: number[] = [];
    client.on("message", (octets) => rcodes.push(parse(octets).rcode));
    client.connect(pump.addresses[0]!.port, "127.0.0.1");
    await once(client, "connect");

    const count = addon!.slowMax + BATCH_MAX;
    for (let id = 0; id < count; id += 1) client.send(notify(id));
    await until("all are answered", () => rcodes.length === count);
    assert.deepEqual(new Set(rcodes), new Set([Rcode.NOTIMP]));
  });
}

/** A pump on both families, whose jobs wait for `finish`. */
async function startWithJobs(t: TestContext, waitingMax = 2) {
  const { port1, port2 } = new MessageChannel();
  const link = createSlowLink(waitingMax);
  link.connect(port1);
  const offered = once(port1, "message");
  const jobs: { job: SlowJob; finish(): void }[] = [];
  const handle = (job: SlowJob) => new Promise<void>((finish) => jobs.push({ job, finish }));
  serveReader(port2, handle, ({ octets }) => respondTo(octets), createDatagramEnd(addon!));
  await offered;
  const piped = once(port2, "message");

  const listen = [
    { host: "127.0.0.1", port: 0, family: 4 as const },
    { host: "::1", port: 0, family: 6 as const },
  ];
  const reader = newReader("native");
  const pump = await startPump({ ...reader, data: { ...reader.data, listen } }, 1, link);
  t.after(() => link.close());
  await piped;
  return { pump, link, jobs, port2 };
}

const respondTo = (query: Uint8Array): Uint8Array => query.with(2, query[2]! | 0x80);

test("L3, K2: the transfer thread replies from the pump's sockets, within the limit", {
  skip,
}, async (t) => {
  const { pump, link, jobs } = await startWithJobs(t);
  t.after(() => pump.close());
  const replies = pump.addresses.map((at, i) => exchange(at, notify(0xfffe + i), 5000));
  await until("both have arrived", () => jobs.length === 2);
  assert.deepEqual([link.waiting, link.repliesDue], [2, 0]);
  const refused = await exchange(pump.addresses[0]!, notify(3), 5000);
  assert.equal(parse(refused!.octets).rcode, Rcode.NOTIMP);

  // The second handler ends without a reply, so `onFailure` provides it.
  await jobs[0]!.job.send(respondTo(jobs[0]!.job.request.octets), true);
  for (const { finish } of jobs) finish();
  for (const [i, reply] of (await Promise.all(replies)).entries())
    assert.deepEqual(Uint8Array.from(reply!.octets), respondTo(notify(0xfffe + i)));
  assert.equal(link.waiting, 0);
});

test("a burst of all sizes arrives whole, and the pipe ends with the link", { skip }, async (t) => {
  const listPipeEnds = () =>
    globSync("/proc/self/fd/*")
      .map((path) => statSync(path, { throwIfNoEntry: false }))
      .flatMap((stats) => (stats?.isFIFO() ? [stats.ino] : []));
  const before = listPipeEnds();
  const countNewEnds = () => listPipeEnds().filter((inode) => !before.includes(inode)).length;
  const { pump, link, jobs } = await startWithJobs(t, 100);
  t.after(() => pump.close());
  const client = createSocket("udp4");
  t.after(() => client.close());

  // The largest is too long for the pipe.
  const sent = [0, 1, 2, 3, 4030, 500, 7].map((size, id) =>
    notify(id, { options: [{ code: 65_001, data: new Uint8Array(size) }] }),
  );
  for (const octets of sent) client.send(octets, pump.addresses[0]!.port, "127.0.0.1");
  await until("all have arrived", () => jobs.length === sent.length);
  const received = jobs.map(({ job }) => job.request.octets).sort((a, b) => a[1]! - b[1]!);
  assert.deepEqual(received, sent);
  assert.equal(countNewEnds(), 2);

  link.close();
  await until("the pipe is closed", () => countNewEnds() === 0);
});

test("a late reply is not sent from the socket that has taken over a descriptor", {
  skip,
}, async (t) => {
  const { pump, jobs } = await startWithJobs(t);
  const client = createSocket("udp4");
  t.after(() => client.close());
  client.send(notify(1), pump.addresses[0]!.port, "127.0.0.1");
  await until("it has arrived", () => jobs.length === 1);
  await pump.close();
  const next = await startPump(newReader(), 1, createSlowLink(0));
  t.after(() => next.close());

  await jobs[0]!.job.send(respondTo(notify(1)), true);
  client.send(
    composeQuery({ name: "a.t.", type: "A", id: 2 }),
    next.addresses[0]!.port,
    "127.0.0.1",
  );
  assert.equal(parse((await once(client, "message"))[0]).id, 2);
});

test("the datagrams of a transfer thread that has ended are no longer pending", {
  skip,
}, async (t) => {
  const { pump, link, jobs, port2 } = await startWithJobs(t);
  t.after(() => pump.close());
  const client = await connectClient(t, pump.addresses[0]!);
  void exchange(pump.addresses[0]!, notify(1), 1);
  await until("it has arrived", () => jobs.length === 1);
  port2.close();
  await until("it is forgotten", () => link.waiting === 0 && jobs[0]!.job.isGone());
  client.send(2);
  await client.got(1);
});
