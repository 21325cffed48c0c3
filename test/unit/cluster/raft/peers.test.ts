// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect as connectTcp } from "node:net";
import { type TestContext, test } from "node:test";
import { type ConnectionOptions, connect, createSecureContext, createServer } from "node:tls";
import { PROTOCOL } from "../../../../src/cluster/protocol.ts";
import { createLink } from "../../../../src/cluster/raft/link.ts";
import { openPeers } from "../../../../src/cluster/raft/peers.ts";
import { receiveFrames, sendFrame } from "../../../../src/runtime/net/frames.ts";
import type { RaftCluster } from "../../../../src/state/config/node/cluster.ts";
import { newAuthority, skipTls } from "../../../support/certificates.ts";
import { createFolder } from "../../../support/control.ts";
import { freePort } from "../../../support/ports.ts";

/** ns1 of a cluster with ns2; gives what it answers to a caller with these options. */
async function openServer(t: TestContext) {
  const { write } = createFolder(t);
  const authority = newAuthority(["ns1", "ns2", "ns3"]);
  const own = authority.servers.get("ns1")!;
  const address = (port: number) =>
    ({ family: 4, address: "127.0.0.1", port, every: false }) as const;
  const port = await freePort();
  const cluster: RaftCluster = {
    listen: address(port),
    servers: [
      { name: "ns1", address: address(port) },
      { name: "ns2", address: address(await freePort()) },
    ],
    files: {
      certificate: write("cert", own.certificate),
      key: write("key", own.key),
      ca: write("ca", authority.ca),
    },
    profile: "wan",
    verdicts: "majority",
  };
  const peers = await openPeers({
    ...{ name: "ns1", cluster, statusQuestion: "?", onMessage: () => {}, onTrouble: () => {} },
    onLeft: () => {},
    onQuestion: async (name, question) => `${name} asks ${question}`,
  });
  t.after(() => peers.close());
  const ask = (name: string, options: ConnectionOptions): Promise<unknown> =>
    new Promise((resolve) => {
      const common = { host: "127.0.0.1", port, ca: authority.ca, servername: "ns1" };
      const socket = connect({ ...common, ...options });
      socket.on("error", () => {});
      socket.on("close", () => resolve("refused"));
      receiveFrames(socket, 10_000, (frame) => {
        const { kind, value = kind } = frame as { readonly kind: string; readonly value?: unknown };
        resolve(value);
        socket.destroy();
      });
      sendFrame(socket, { kind: "hello", protocol: PROTOCOL, name });
      sendFrame(socket, { kind: "ask", id: 1, question: "this" });
    });
  const identityOf = ({ servers }: typeof authority, name: string): ConnectionOptions => {
    const { certificate, key } = servers.get(name)!;
    return { cert: certificate, key };
  };
  return { ask, identityOf, authority, peers, port };
}

test("C1: a peer is accepted only with a certificate for its name from the CA", {
  skip: skipTls,
}, async (t) => {
  const { ask, identityOf, authority } = await openServer(t);
  const ns2 = identityOf(authority, "ns2");
  assert.equal(await ask("ns2", ns2), "ns2 asks this");
  assert.equal(await ask("ns2", {}), "refused", "without a certificate");
  assert.equal(await ask("ns2", identityOf(authority, "ns3")), "refused", "of another name");
  assert.equal(await ask("ns3", identityOf(authority, "ns3")), "stranger", "not of this cluster");
  const foreign = identityOf(newAuthority(["ns2"]), "ns2");
  assert.equal(await ask("ns2", foreign), "refused", "of another authority");
  assert.equal(await ask("ns2", { ...ns2, servername: "" }), "refused", "without a server name");
});

test("a server that stops does not wait for a peer that is in its handshake", {
  skip: skipTls,
}, async (t) => {
  const { ask, identityOf, authority, peers, port } = await openServer(t);
  const ns2 = identityOf(authority, "ns2");
  const socket = connectTcp(port, "127.0.0.1");
  await once(socket, "connect");
  // Connections are accepted in order, so after this reply the server has the first one.
  await ask("ns2", ns2);

  const closed = peers.close();
  assert.equal(await ask("ns2", { ...ns2, socket }), "refused");
  await closed;
});

test("a peer that has connected is called back at once, regardless of the retry delay", {
  skip: skipTls,
}, async (t) => {
  const { ca, servers } = newAuthority(["ns2"]);
  const { certificate, key } = servers.get("ns2")!;
  const port = await freePort();
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const link = createLink(
    { name: "ns2", address: { family: 4, address: "127.0.0.1", port, every: false } },
    {
      ...{ name: "ns1", statusQuestion: "?", onRefused: () => {}, onTrouble: () => {} },
      context: () => createSecureContext({ ca }),
      onStatus: (_, status) => status === null && failed.resolve(),
    },
  );
  const failed = Promise.withResolvers<void>();
  t.after(() => link.close());
  await failed.promise;
  const server = createServer({ cert: certificate, key }).listen(port, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  link.callNow();
  const [socket] = await once(server, "secureConnection");
  socket.destroy();
});

test("a server whose certificate is not in the CA file is reported", {
  skip: skipTls,
}, async (t) => {
  const { certificate, key } = newAuthority(["ns2"]).servers.get("ns2")!;
  const server = createServer({ cert: certificate, key }).listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const { ca } = newAuthority(["ns2"]);
  const trouble = Promise.withResolvers<string>();
  const link = createLink(
    { name: "ns2", address: { family: 4, address: "127.0.0.1", port, every: false } },
    {
      ...{ name: "ns1", statusQuestion: "?", onStatus: () => {}, onRefused: () => {} },
      context: () => createSecureContext({ ca }),
      onTrouble: (name, text) => trouble.resolve(`${name}: ${text}`),
    },
  );
  t.after(() => link.close());
  assert.match(await trouble.promise, /^ns2: neither its certificate nor its authority is in/);
});
