// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { type AddressInfo, connect, createServer as createProxy, type Socket } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { createEtcdClient, type EtcdEvent } from "../../../../src/cluster/etcd/client.ts";
import { skipTls } from "../../../support/certificates.ts";
import { skipEtcd, startEtcd } from "../../../support/cluster/etcd.ts";
import { until } from "../../../support/daemon.ts";
import { freePort } from "../../../support/ports.ts";

const octets = (text: string): Uint8Array => new TextEncoder().encode(text);

test("transactions, watches, leases and users work with a real etcd", {
  skip: skipEtcd,
}, async (t) => {
  const etcd = await startEtcd(t);
  // The first does not answer.
  const endpoints = [`http://127.0.0.1:${await freePort()}`, etcd.url];
  const passwordFile = join(etcd.folder, "password");
  const settings = { ...etcd.config, endpoints, passwordFile };
  const client = createEtcdClient(settings);
  t.after(() => client.close());

  const put = (key: string, value: string, modified: number) =>
    client.change({ compare: { key, modified }, puts: [{ key, value: octets(value) }] });
  assert.equal(await put("/a/1", "one", 0), true);
  assert.equal(await put("/a/1", "two", 0), false);
  const [found] = (await client.get("/a/1")).keys;
  assert.equal(Buffer.from(found!.value).toString(), "one");
  assert.equal(await put("/a/1", "two", found!.modified), true);

  const heard: EtcdEvent[] = [];
  const stop = new AbortController();
  const watching = client.watch(
    "/a/",
    found!.modified,
    (events) => void heard.push(...events),
    stop.signal,
  );
  const lease = await client.grant(60);
  await client.change({ puts: [{ key: "/a/2", value: octets("leased"), lease }] });
  await client.change({ puts: [{ key: "/b", value: octets("of others") }] });
  assert.equal(await client.keepAlive(lease), true);
  await client.revoke(lease);
  assert.equal(await client.keepAlive(lease), false);
  await until("it has heard all", () => heard.length === 4);
  assert.deepEqual(
    heard.map(({ key, value, isRemoved }) => `${key} ${isRemoved ? "-" : Buffer.from(value)}`),
    ["/a/1 one", "/a/1 two", "/a/2 leased", "/a/2 -"],
  );
  stop.abort();
  await assert.rejects(watching);

  etcd.ctl("compact", String((await client.list("/a/")).revision));
  await assert.rejects(
    client.watch("/a/", 1, () => {}, new AbortController().signal),
    /compacted/,
  );

  for (const args of ["add root:pw", "grant-role root root", "add azimuth:secret"]) {
    etcd.ctl("user", ...args.split(" "));
  }
  etcd.ctl("auth", "enable");
  await assert.rejects(client.get("/a/1"), /requires `user` and `passwordFile`/);
  const named = createEtcdClient({ ...settings, user: "azimuth" });
  t.after(() => named.close());
  writeFileSync(passwordFile, "wrong");
  await assert.rejects(named.get("/a/1"), (error: Error) => {
    assert.match(error.message, /^etcd refuses user azimuth with the password in .*password$/);
    return true;
  });
  // The file is read again.
  writeFileSync(passwordFile, "secret\n");
  await assert.rejects(named.get("/a/1"), /does not allow user azimuth/);
  etcd.ctl("--user=root:pw", "role", "add", "writer");
  etcd.ctl(
    "--user=root:pw",
    "role",
    "grant-permission",
    "writer",
    "--prefix=true",
    "readwrite",
    "/a",
  );
  etcd.ctl("--user=root:pw", "user", "grant-role", "azimuth", "writer");
  assert.equal((await named.list("/a/", true)).keys.length, 1);
  // Its tokens are forgotten.
  await etcd.kill();
  await etcd.start();
  assert.equal((await named.list("/a/")).keys.length, 1);
});

test("E4: a watch does not wait at an endpoint that is frozen", { skip: skipEtcd }, async (t) => {
  const { url, config } = await startEtcd(t);
  const sockets: Socket[] = [];
  let isFrozen = false;
  const proxy = createProxy((socket) => {
    const other = connect(Number(new URL(url).port), "127.0.0.1");
    for (const one of [socket, other]) sockets.push(one.on("error", () => {}));
    if (!isFrozen) socket.pipe(other).pipe(socket);
  });
  await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", resolve));
  const first = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const client = createEtcdClient({ ...config, endpoints: [first, url] });
  t.after(() => {
    client.close();
    for (const socket of sockets) socket.destroy();
    proxy.close();
  });
  await client.get("/a");
  const watches = Promise.withResolvers<void>();
  const ended = assert.rejects(
    client.watch("/a", 1, () => watches.resolve(), new AbortController().signal),
    /connection to etcd has ended/,
  );
  await watches.promise;
  isFrozen = true;
  for (const socket of sockets) socket.unpipe().pause();
  assert.equal((await client.get("/a")).keys.length, 0);
  await ended;
});

test("certificates of both sides are checked", { skip: skipTls || skipEtcd }, async (t) => {
  const { config } = await startEtcd(t, true);
  const refusal = async (files: object): Promise<string> => {
    const client = createEtcdClient({ ...config, ...files });
    t.after(() => client.close());
    return client.get("a").then(
      () => "",
      (error: Error) => error.message,
    );
  };
  assert.equal(await refusal({}), "");
  const nobody = { certificate: "", key: "" };
  assert.match(await refusal(nobody), /requires another `certificate` with its `key`/);
  assert.match(await refusal({ ...nobody, ca: "" }), /not signed by an authority in `ca`/);
  assert.match(await refusal({ ca: "/nowhere" }), /\/nowhere: no such file/);
});

test("E5: refusals of each version, and of a server that is no etcd, are errors", async (t) => {
  let reply: readonly [number, string] = [200, ""];
  const server = createServer((_, response) => void response.writeHead(reply[0]).end(reply[1]));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  t.after(() => server.close());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const files = { ca: "", certificate: "", key: "", passwordFile: "" };
  const client = createEtcdClient({ endpoints: [url], user: "", ...files });
  t.after(() => client.close());
  const message = "etcdserver: no space";
  const refused = /^Error: etcd refuses the request: no space$/;
  const cases: readonly (readonly [number, unknown, RegExp])[] = [
    [429, { error: message, message, code: 8 }, refused],
    [429, { message, code: 8 }, refused],
    [200, { error: { message, grpc_code: 8 } }, refused],
    [200, { error: { message, code: 8 } }, refused],
    [503, { message, code: 14 }, /etcd does not answer/],
    [502, { message: "bad gateway" }, /status 502, and no answer of etcd v3/],
    [200, null, /status 200, and no answer of etcd v3/],
    [404, "<html>", /status 404, and no answer of etcd v3; set `enable-grpc-gateway/],
  ];
  for (const [status, body, expected] of cases) {
    reply = [status, JSON.stringify(body)];
    await assert.rejects(client.change({ puts: [] }), expected);
  }
});
