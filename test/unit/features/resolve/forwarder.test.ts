// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { PACKET_SLOT_NOW_MS } from "../../../../src/base/layout/gen/slab.ts";
import { monotonicMs } from "../../../../src/base/system/clock.ts";
import { composeQuery } from "../../../../src/dns/protocol/compose.ts";
import type { Message } from "../../../../src/dns/protocol/message.ts";
import { createForwarder } from "../../../../src/features/resolve/forwarder.ts";
import type {
  TransferWanted,
  WantedZone,
} from "../../../../src/runtime/dataplane/transfer-wanted.ts";
import type { TransferContext } from "../../../../src/runtime/threads/transfer/context.ts";
import { type Asked, composeRefusal } from "../../../../src/runtime/threads/transfer/requests.ts";
import { answer } from "../../../../src/serving/answer/answer.ts";
import { observeSettings } from "../../../../src/serving/answer/settings.ts";
import type { ServerAddress } from "../../../../src/steering/resource/server-address.ts";
import type { AccessRule } from "../../../../src/steering/resource/types.ts";
import { until } from "../../../support/daemon.ts";
import { parse } from "../../../support/daemon-client.ts";
import { forwardingWorld } from "../../../support/kernel/forwarding.ts";
import { addressAnswer, startUpstream } from "../../../support/peers/upstreams.ts";
import { freePort } from "../../../support/ports.ts";
import { putRequest } from "../../../support/world.ts";
import { NO_TRANSFER } from "../../../support/zones/no-transfer.ts";

const OWN = { file: "", transfer: NO_TRANSFER, steered: false, flattened: [] };
const LOOPBACK = { prefix: "127.0.0.0/8", key: null, tls: false };

/** A forwarder of `corp.example`, beside `own.corp.example`, which has data here. */
function create(upstreams: readonly ServerAddress[], allow: readonly AccessRule[] = [LOOPBACK]) {
  const forward = { upstreams, allow };
  const { world } = forwardingWorld();
  let zones: readonly WantedZone[] = [
    { ...OWN, apex: "corp.example.", forward },
    { ...OWN, apex: "own.corp.example." },
  ];
  let wanted: TransferWanted = { keys: [], remotes: [], zones };
  const context = {
    memory: world.memory,
    wanted: () => wanted,
    ...{ count: () => {}, report: () => {} },
    zoneOf: (apex: string) => zones.find((one) => one.apex === apex),
  } as TransferContext;
  const forwarder = createForwarder(context, async ({ refuse }) => {
    await refuse(9);
  });
  const ask = async (name: string, client = [127, 0, 0, 1], type = "A"): Promise<Message> => {
    const message = parse(composeQuery({ name, type, id: 5, rd: true }));
    const request = { client: Uint8Array.from(client), family: 4, transport: 0 };
    const { promise, resolve } = Promise.withResolvers<Uint8Array>();
    const reply = async (octets: Uint8Array) => {
      resolve(octets);
      return true;
    };
    await forwarder.handle({
      ...{ job: { request }, message, key: null, room: 512, edns: () => null, reply },
      refuse: (rcode: number) => reply(composeRefusal(message, null, rcode, null)),
    } as unknown as Asked);
    return parse(await promise);
  };
  return {
    ask,
    /** Whether the kernel answers it. */
    isCached(name: string, client = "127.0.0.1") {
      putRequest(world.slab, composeQuery({ name, type: "A" }), { client });
      world.slab.u32[PACKET_SLOT_NOW_MS >> 2] = monotonicMs();
      observeSettings(world.kernel.settings);
      return answer(world.kernel, world.slab, 0) > 0;
    },
    last: async (name: string) => (await ask(name)).answers[0]?.rdata[3],
    add(apex: string, others: readonly ServerAddress[]) {
      zones = [...zones, { ...OWN, apex, forward: { ...forward, upstreams: others } }];
      wanted = { ...wanted, zones };
    },
    reconfigure(next: readonly ServerAddress[]) {
      zones = [{ ...zones[0]!, forward: { ...forward, upstreams: next } }];
      wanted = { ...wanted, zones };
      forwarder.wanted();
    },
  };
}

const server = (t: TestContext, last: number) => startUpstream(t, addressAnswer(last));

test("F1: only listed clients are served, and only for names whose nearest zone is forwarded", async (t) => {
  const upstream = await server(t, 1);
  const { ask, last } = create([upstream]);
  assert.equal((await ask("a.corp.example.", [192, 0, 2, 1])).rcode, 5);
  for (const name of ["a.own.corp.example.", "example.", "a.example.", "a\\.corp.example.", "."]) {
    assert.equal((await ask(name)).rcode, 9, name);
  }
  assert.equal(upstream.queries.length, 0);
  assert.deepEqual([await last("corp.example."), await last("a.b.corp.example.")], [1, 1]);
});

test("F3: clients that wait for one zone do not fail a zone with other resolvers", async (t) => {
  const { add, last } = create([await server(t, 1)]);
  add("other.example.", [await server(t, 2)]);
  // All in one turn, so none of them has its answer when the last one asks.
  const crowd = Array.from({ length: 1000 }, () => last("a.corp.example."));
  assert.equal(await last("a.other.example."), 2);
  assert.equal((await Promise.all(crowd)).filter((one) => one === 1).length, 800);
});

test("a DS query for a local zone goes to the forwarded parent zone", async (t) => {
  const { ask } = create([await server(t, 1)]);
  const client = [127, 0, 0, 1];
  assert.equal((await ask("own.corp.example.", client, "DS")).rcode, 0);
  assert.equal((await ask("a.own.corp.example.", client, "DS")).rcode, 9);
  assert.equal((await ask("corp.example.", client, "DS")).rcode, 0);
});

test("F2: equal questions are asked once, and then answered from the cache", async (t) => {
  const upstream = await server(t, 1);
  const { last, reconfigure } = create([upstream]);
  const names = ["a.corp.example.", "A.corp.example.", "a.corp.example."];
  assert.deepEqual(await Promise.all(names.map(last)), [1, 1, 1]);
  assert.equal(await last(names[0]!), 1);
  assert.equal(upstream.queries.length, 1);
  reconfigure([await server(t, 2)]);
  assert.equal(await last(names[0]!), 2);
});

test("F1, F4: the kernel answers clients that need no key, until the zone changes", async (t) => {
  const { host, port, queries } = await server(t, 1);
  const upstream = { host, port };
  const signed = { prefix: null, key: "one", tls: false };
  const { last, isCached, reconfigure } = create([upstream], [signed, LOOPBACK]);
  const name = "a.corp.example.";
  assert.equal(isCached(name), false);
  await last(name);
  assert.deepEqual([isCached(name), isCached(name, "192.0.2.1")], [true, false]);
  reconfigure([upstream]);
  assert.equal(isCached(name), false);
  await last(name);
  assert.deepEqual([isCached(name), queries.length], [true, 1]);
});

test("a late answer of an upstream that was replaced is not kept", async (t) => {
  const [old, next] = [await server(t, 1), await server(t, 2)];
  const { last, reconfigure } = create([old]);
  const late = last("a.corp.example.");
  reconfigure([next]);
  assert.deepEqual(await Promise.all([late, last("b.corp.example.")]), [1, 2]);
  assert.equal(await last("a.corp.example."), 2);
});

test("the next upstream is tried if one is unreachable, fails, or answers another question", async (t) => {
  const gone = { host: "127.0.0.1", port: await freePort() };
  const failing = await startUpstream(t, () => ({ rcode: 2 }));
  const lying = await startUpstream(t, (query, count) => {
    const other = parse(composeQuery({ name: "bank.example.", type: "A" }));
    return { ...addressAnswer(66)(query, count), questions: other.questions };
  });
  const good = await server(t, 4);
  const { last } = create([gone, failing, lying, good]);
  assert.equal(await last("a.corp.example."), 4);
  assert.deepEqual([failing.queries.length, lying.queries.length], [1, 1]);
  const alone = create([failing]);
  assert.equal((await alone.ask("a.corp.example.")).rcode, 2);
  const nobody = create([gone]);
  assert.equal((await nobody.ask("a.corp.example.")).rcode, 2);
});

test("a name that was deleted does not return as an old answer", async (t) => {
  const upstream = await startUpstream(t, (query, count) => {
    const [record] = addressAnswer(1)(query, count)!.answers!;
    return { answers: [{ ...record!, ttl: 1 }] };
  });
  const { ask, last } = create([upstream]);
  assert.equal(await last("a.corp.example."), 1);
  upstream.behave(({ questions }) => {
    const soa = { owner: questions[0]!.name, type: 6, class: 1, ttl: 0, rdata: new Uint8Array(22) };
    return { rcode: 3, authorities: [soa] };
  });
  await until("it is gone", async () => (await ask("a.corp.example.")).rcode === 3);
  upstream.behave(() => ({ rcode: 2 }));
  const { rcode, answers } = await ask("a.corp.example.");
  assert.deepEqual([rcode, answers], [2, []]);
});
