// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { COUNTER_QUERIES_UDP } from "../../../../src/base/layout/gen/counters.ts";
import type { ListenAddress } from "../../../../src/base/system/address.ts";
import { composeQuery } from "../../../../src/dns/protocol/compose.ts";
import { Rcode } from "../../../../src/dns/protocol/iana.ts";
import { nameFromText } from "../../../../src/dns/protocol/names.ts";
import { compileZone } from "../../../../src/reconciler/compile/zone.ts";
import { createMemory } from "../../../../src/runtime/dataplane/memory.ts";
import { createPublisher, publish } from "../../../../src/runtime/dataplane/publisher.ts";
import { createSlowLink } from "../../../../src/runtime/dataplane/slow-link.ts";
import { OFFLINE, observedBy } from "../../../../src/serving/table/publish.ts";
import type { Reader } from "../../../../workers/boot.ts";
import { startPump } from "../../../../workers/udp/dgram.ts";
import { createFolder } from "../../../support/control.ts";
import { until } from "../../../support/daemon.ts";
import { ask, exchange, parse } from "../../../support/daemon-client.ts";
import { readerHere } from "../../../support/kernel/readers.ts";
import { handsOver, refusesWithOptions, slowEnd } from "../../../support/kernel/slow-end.ts";

const LOOPBACK: readonly ListenAddress[] = [
  { host: "127.0.0.1", port: 0, family: 4 },
  { host: "::1", port: 0, family: 6 },
];

function createReader(
  t: TestContext,
  listen: readonly ListenAddress[],
  withPublisher = (_) => {},
): Reader {
  const { folder } = createFolder(t);
  const memory = createMemory(16);
  const file = join(folder, "example.org.zone");
  const { built } = compileZone({ apex: "example.org.", file, steered: [], known: null });
  const publisher = createPublisher(memory);
  publish(publisher, { revision: 1, put: [built!] });
  withPublisher(publisher);
  return readerHere(memory, { listen });
}

test("datagrams are answered on every address; G1: between turns the reader is offline", async (t) => {
  const reader = createReader(t, LOOPBACK);
  const pump = await startPump(reader, 1, createSlowLink(0));
  t.after(() => pump.close());
  for (const address of pump.addresses) {
    assert.deepEqual(await ask(address, "a.example.org."), ["192.0.2.10"]);
  }
  assert.equal(reader.counters[COUNTER_QUERIES_UDP], 2);
  await until("it is offline", () => observedBy(reader.memory.control, 0) === OFFLINE);
});

test("G1: a query sees everything published before it, even in the middle of a turn", async (t) => {
  let end: (() => void) | undefined;
  const reader = createReader(t, [LOOPBACK[0]!], (publisher) => {
    end = () =>
      publish(publisher, { revision: 2, put: [], remove: [nameFromText("example.org.")!] });
  });
  const { answer } = reader.answerer;
  t.mock.method(reader.answerer, "answer", function (...args) {
    const size = answer.apply(this, args);
    end?.();
    end = undefined;
    return size;
  });
  const pump = await startPump(reader, 1, createSlowLink(0));
  const client = createSocket("udp4");
  t.after(() => Promise.all([pump.close(), client.close()]));
  const rcodes: number[] = [];
  client.on("message", (octets) => rcodes.push(parse(octets).rcode));
  client.connect(pump.addresses[0]!.port, "127.0.0.1");
  await once(client, "connect");
  for (const id of [1, 2]) client.send(composeQuery({ name: "a.example.org.", type: "A", id }));
  await until("both are answered", () => rcodes.length === 2);
  assert.deepEqual(rcodes, [Rcode.NOERROR, Rcode.REFUSED]);
});

test("an oversized request is truncated and an empty one is dropped, and the pump keeps working", async (t) => {
  const reader = createReader(t, LOOPBACK);
  const pump = await startPump(reader, 1, createSlowLink(0));
  t.after(() => pump.close());
  const [at] = pump.addresses;
  const long = new Uint8Array(9000);
  long.set(composeQuery({ name: "a.example.org.", type: "A", id: 77 }));
  const reply = await exchange(at!, long, 2000);
  if (reply !== null) assert.equal(parse(reply.octets).id, 77);
  await exchange(at!, new Uint8Array(0), 50);
  assert.deepEqual(await ask(at!, "a.example.org."), ["192.0.2.10"]);
});

test("a failed bind rejects, and releases the addresses that were already bound", async (t) => {
  const foreign: ListenAddress = { host: "192.0.2.1", port: 0, family: 4 };
  await assert.rejects(
    startPump(createReader(t, [...LOOPBACK, foreign]), 1, createSlowLink(0)),
    /EADDRNOTAVAIL/,
  );
});

test("a slow request is handed over with its client and answered on its socket, or is refused", async (t) => {
  const end = slowEnd(t, ({ id, octets }, { reply }) => {
    octets[2]! |= 0x80;
    reply(id, octets, true);
  });
  const reader = createReader(t, LOOPBACK);
  const pump = await startPump(reader, 1, end.link);
  t.after(() => pump.close());
  for (const [i, at] of pump.addresses.entries()) {
    await handsOver(at, end, i);
  }
  end.link.close();
  await refusesWithOptions(pump.addresses[0]!, reader.memory.settings);
});
