// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:net";
import { test } from "node:test";
import { composeMessage } from "../../../../src/dns/protocol/compose.ts";
import { EdnsOption, Rcode, Type } from "../../../../src/dns/protocol/iana.ts";
import type { Message } from "../../../../src/dns/protocol/message.ts";
import {
  type Answered,
  createResolver,
  RUNNING_MAX,
} from "../../../../src/runtime/net/resolver.ts";
import { printServer } from "../../../../src/steering/resource/server-address.ts";
import { until } from "../../../support/daemon.ts";
import { framed, parse } from "../../../support/daemon-client.ts";
import { addressAnswer, type Behaviour, startUpstream } from "../../../support/peers/upstreams.ts";
import { record } from "../../../support/steering/hosts.ts";

const ASKED = { name: "lb.test.", type: Type.A };
const lastOctets = (result: Answered | string) =>
  typeof result === "string" ? result : result.rdatas.map((one) => one[3]);
const subnetOption = ({ edns }: Message) =>
  edns!.options.find(({ code }) => code === EdnsOption.ECS);

test("a resolver that is silent, or answers another id or question, is passed over", async (t) => {
  const good = await startUpstream(t, addressAnswer(1));
  const wrong: readonly Behaviour[] = [
    () => null,
    (query) => ({ ...addressAnswer(66)(query, 0), id: query.id ^ 1 }),
    (query) => ({
      ...addressAnswer(66)(query, 0),
      questions: [{ ...query.questions[0]!, type: Type.MX }],
    }),
  ];
  const results = wrong.map(async (behaviour) => {
    const bad = await startUpstream(t, behaviour);
    const result = await createResolver([bad, good].map(printServer))(ASKED);
    return [lastOctets(result), bad.queries.length > 0];
  });
  assert.deepEqual(
    await Promise.all(results),
    wrong.map(() => [[1], true]),
  );
});

test("errors name the resolver, and the system's list is the default", async (t) => {
  const upstream = await startUpstream(t, () => ({ rcode: Rcode.REFUSED }));
  const address = printServer(upstream);
  const resolve = createResolver([], () => [address]);
  assert.equal(await resolve(ASKED), `resolver ${address}: it returned REFUSED`);
  upstream.behave(() => ({ rcode: Rcode.SERVFAIL }));
  assert.equal(await resolve(ASKED), `resolver ${address}: it returned SERVFAIL`);
});

test("a huge answer comes over TCP after truncation", async (t) => {
  const upstream = await startUpstream(t, () => ({ tc: true }));
  const answers = Array.from({ length: 500 }, (_, i) =>
    record("lb.test.", `198.18.${i >> 8}.${i & 255}`),
  );
  const server = createServer((socket) => {
    socket.on("error", () => {});
    socket.once("data", (frame: Buffer) => {
      socket.end(
        framed(composeMessage({ ...parse(frame.subarray(2)), qr: true, ra: true, answers })),
      );
    });
  });
  t.after(() => server.close());
  const isListening = await once(server.listen(upstream.port, upstream.host), "listening").catch(
    () => null,
  );
  if (isListening === null) return t.skip("the port is taken for TCP");
  assert.equal(lastOctets(await createResolver([printServer(upstream)])(ASKED)).length, 500);
});

test("RFC 7871: the scope is read, another subnet is ignored, and REFUSED is asked again without", async (t) => {
  const echo =
    (at: number, value: number): Behaviour =>
    (query) => {
      const data = subnetOption(query)!.data.with(at, value);
      return {
        ...addressAnswer(at)(query, 0),
        edns: { ...query.edns!, options: [{ code: EdnsOption.ECS, data }] },
      };
    };
  const [other, upstream] = [
    await startUpstream(t, echo(4, 203)),
    await startUpstream(t, echo(3, 20)),
  ];
  const subnet = {
    family: 1,
    source: 24,
    scope: 0,
    address: Uint8Array.of(198, 51, 100, 0),
  } as const;
  const scoped = (await createResolver([other, upstream].map(printServer))({
    ...ASKED,
    subnet,
  })) as Answered;
  assert.deepEqual([lastOctets(scoped), scoped.scope], [[3], 20]);
  upstream.behave((query) =>
    subnetOption(query) ? { rcode: Rcode.REFUSED } : addressAnswer(9)(query, 0),
  );
  const plain = (await createResolver([printServer(upstream)])({ ...ASKED, subnet })) as Answered;
  assert.deepEqual([lastOctets(plain), plain.scope], [[9], 0]);
});

test("concurrent queries are limited, and cancelled ones are not sent", async (t) => {
  const upstream = await startUpstream(t, (query, count) =>
    count > RUNNING_MAX ? addressAnswer(1)(query, 0) : null,
  );
  const resolve = createResolver([printServer(upstream)]);
  const stop = new AbortController();
  const all = Array.from({ length: RUNNING_MAX + 10 }, (_, i) =>
    resolve({ ...ASKED, name: `n${i}.test.`, signal: stop.signal }),
  );
  await until("the first ones are sent", () => upstream.queries.length >= RUNNING_MAX);
  stop.abort();
  await Promise.all(all);
  const names = new Set(upstream.queries.map(({ questions }) => questions[0]!.name.join()));
  assert.equal(names.size, RUNNING_MAX);
});

test("a new resolver of the system is used after 49.7 days of uptime", async (t) => {
  let uptimeSecs = Math.floor(2 ** 32 / 1000) - 1;
  t.mock.method(process, "hrtime", () => [uptimeSecs, 0]);
  let upstream = await startUpstream(t, addressAnswer(1));
  const resolve = createResolver([], () => [printServer(upstream)]);
  assert.deepEqual(lastOctets(await resolve(ASKED)), [1]);

  upstream = await startUpstream(t, addressAnswer(2));
  uptimeSecs += 138;
  assert.deepEqual(lastOctets(await resolve(ASKED)), [2]);
});
