// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { Signed } from "../../../../src/cluster/follow/frames.ts";
import { openSources } from "../../../../src/cluster/follow/sources.ts";
import { createFollowerBoard } from "../../../../src/cluster/publish/followers.ts";
import { listenToPeers } from "../../../../src/cluster/raft/listener.ts";
import { createTlsContextCache } from "../../../../src/runtime/net/authorities.ts";
import type { NamedAddress } from "../../../../src/state/config/listen.ts";
import { newAuthority, skipTls } from "../../../support/certificates.ts";
import { createFolder } from "../../../support/control.ts";
import { until } from "../../../support/daemon.ts";
import { freePort } from "../../../support/ports.ts";

/** Servers that may be followed, and a follower of them. */
async function createPlace(t: TestContext) {
  const { write } = createFolder(t);
  const names = ["relay", "ns1", "edge1"];
  const { ca, servers } = newAuthority(names);
  const authority = write("ca", ca);
  const contextOf = (name: string) => {
    const { certificate, key } = servers.get(name)!;
    const files = [write(`${name}.cert`, certificate), write(`${name}.key`, key)] as const;
    const found = createTlsContextCache()(authority, ...files);
    if (typeof found === "string") throw new Error(found);
    return found;
  };
  const addresses = new Map<string, NamedAddress>();
  for (const name of names) {
    const port = await freePort();
    const address = { family: 4, address: "127.0.0.1", port, every: false } as const;
    addresses.set(name, { name, address });
  }
  const store = { has: () => false, piece: () => Promise.reject(new Error("nothing is here")) };
  const open = async (name: string) => {
    const board = createFollowerBoard(name, store);
    const options = {
      ...{ name, cluster: { listen: addresses.get(name)!.address }, onFollower: board.add },
      ...{ onMessage: () => {}, onLeft: () => {}, onQuestion: async () => null },
    };
    const server = await listenToPeers(
      () => contextOf(name),
      options,
      () => false,
    );
    t.after(server.close);
    return { ...server, board };
  };
  return {
    open,
    address: (name: string) => addresses.get(name)!,
    context: () => contextOf("edge1"),
  };
}

const SIGNED: Signed = {
  ...{ kind: "signed", author: "ns1", certificates: [] },
  ...{ signature: new Uint8Array(0), payload: new Uint8Array(1) },
};

test("a follower switches from a silent relay to the cluster, and reports if both are gone", {
  skip: skipTls,
}, async (t) => {
  const { open, address, context } = await createPlace(t);
  const [relay, ns1] = [await open("relay"), await open("ns1")];
  const troubles: string[] = [];
  let got = 0;
  const sources = openSources({
    ...{ name: "edge1", context, index: () => 0, ownTrouble: () => "" },
    newerThanNow: () => () => false,
    relays: [address("relay")],
    follow: [address("ns1")],
    onTrouble: (text) => troubles.push(text),
    onFrame() {
      got += 1;
      sources.alive();
    },
  });
  t.after(sources.close);
  await until("the relay is first", () => relay.board.count() === 1);
  assert.equal(sources.link()?.server, "relay");
  relay.board.table(SIGNED);
  await until("it has sent something", () => got === 1);
  // From now on it is silent.
  await until("the next one is asked", () => ns1.board.count() === 1);
  await until("the relay has one less", () => relay.board.count() === 0);
  assert.deepEqual(troubles, []);
  await Promise.all([relay.close(), ns1.close()]);
  await until("nobody can be reached", () => troubles.length > 0);
  assert.match(troubles[0]!, /no server of the cluster sends updates; ns1(, |: .*; )relay: /);
  assert.equal(sources.link(), null);
});

test("a follower returns to a relay once it has newer state, and misses nothing meanwhile", {
  skip: skipTls,
}, async (t) => {
  const { open, address, context } = await createPlace(t);
  const ns1 = await open("ns1");
  const isNews = ({ payload }: Signed): boolean => payload[0] === 1;
  const used: (string | undefined)[] = [];
  const sources = openSources({
    ...{ name: "edge1", context, index: () => 0, ownTrouble: () => "" },
    relays: [address("relay")],
    follow: [address("ns1")],
    newerThanNow: () => (frame) => frame.kind === "signed" && isNews(frame),
    onTrouble: () => {},
    onFrame() {
      const server = sources.link()?.server;
      if (server !== used.at(-1)) used.push(server);
      // A server ends connections that are silent for 5 s, and the relay may be checked later.
      sources.link()?.report([]);
      sources.alive();
    },
  });
  t.after(sources.close);
  const publish = setInterval(() => ns1.board.table(SIGNED), 200);
  t.after(() => clearInterval(publish));
  await until("the cluster is asked", () => used.at(-1) === "ns1");

  // They start together, and the relay is later. At first it has only what it has kept.
  const relay = await open("relay");
  relay.board.table({ ...SIGNED, payload: new Uint8Array(1) });
  await until("the relay is looked at", () => relay.board.count() === 1);
  assert.equal(sources.link()?.server, "ns1");
  const pass = setInterval(() => relay.board.table({ ...SIGNED, payload: Uint8Array.of(1) }), 200);
  t.after(() => clearInterval(pass));
  await until("it is used", () => used.at(-1) === "relay");
  assert.deepEqual(used, ["ns1", "relay"]);
  await until("the cluster has one less", () => ns1.board.count() === 0);
});

test("a stalled follower reads its connection before it treats the server as silent", {
  skip: skipTls,
}, async (t) => {
  const { open, address, context } = await createPlace(t);
  const ns1 = await open("ns1");
  const troubles: string[] = [];
  let got = 0;
  const sources = openSources({
    ...{ name: "edge1", context, index: () => 0, ownTrouble: () => "" },
    newerThanNow: () => () => false,
    relays: [],
    follow: [address("ns1")],
    onTrouble: (text) => troubles.push(text),
    onFrame() {
      got += 1;
      sources.alive();
    },
  });
  t.after(sources.close);
  await until("it is connected", () => ns1.board.count() === 1 && sources.link() !== null);
  const link = sources.link();

  // From here the event loop runs its timers before it reads sockets.
  await new Promise(setImmediate);
  ns1.board.table(SIGNED);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3200);

  await until("the table has arrived", () => got > 0);
  assert.deepEqual(troubles, []);
  assert.equal(sources.link(), link);
});
