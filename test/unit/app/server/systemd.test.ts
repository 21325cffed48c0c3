// SPDX-License-Identifier: Apache-2.0
/** With the addon and with the real systemd-notify, and a socket in the place of systemd. */
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { connectServiceManager } from "../../../../src/app/server/systemd.ts";
import { until } from "../../../support/daemon.ts";
import { nativeForTests } from "../../../support/native.ts";
import { receiveNotices, skipSystemd } from "../../../support/packages/systemd.ts";

const { addon, reason } = nativeForTests();

test("the watchdog is notified only while the server answers", { skip: skipSystemd }, async (t) => {
  const { path, said } = await receiveNotices(t);
  const server = createSocket("udp4");
  server.bind(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => server.close());
  let [isSilent, asked] = [true, 0];
  server.on("message", (query, { port }) => {
    asked += 1;
    if (!isSilent) server.send(query, port);
  });
  const addresses = [{ host: "0.0.0.0", port: (server.address() as AddressInfo).port }];
  const env = { ...process.env, NOTIFY_SOCKET: path, WATCHDOG_USEC: "120000" };
  const [begin, end] = [
    "READY=1 STATUS=Answering queries",
    "STOPPING=1 STATUS=Sending the last answers",
  ];

  const unheard = connectServiceManager(env, assert.fail, null);
  await unheard.ready(addresses);
  await until("several queries had no answer", () => asked > 4);
  await unheard.stopping();
  assert.deepEqual(said(), [begin, end]);

  isSilent = false;
  const heard = connectServiceManager(env, assert.fail);
  await heard.ready(addresses);
  await until("it is fed twice", () => said().filter((line) => line === "WATCHDOG=1").length >= 2);
  await heard.stopping();
  assert.equal(said()[2], begin);
});

test("a watchdog meant for another process is not notified; a failure is reported once", async () => {
  const errors: string[] = [];
  const env = { PATH: "/nonexistent", NOTIFY_SOCKET: "/nonexistent", WATCHDOG_PID: "1" };
  const manager = connectServiceManager(env, (text) => errors.push(text), null);
  await manager.ready([{ host: "127.0.0.1", port: 1 }]);
  await manager.stopping();
  assert.equal(errors.length, 1);
  assert.match(errors[0]!, /^systemd cannot be notified: .*ENOENT/);
});

test("the addon reports a missing notification socket", {
  skip: addon === null && reason,
}, async () => {
  const errors: string[] = [];
  const env = { NOTIFY_SOCKET: "/nonexistent/notify", WATCHDOG_PID: "1" };
  const manager = connectServiceManager(env, (text) => errors.push(text), addon);
  await manager.ready([{ host: "127.0.0.1", port: 1 }]);
  await manager.stopping();
  assert.deepEqual(errors, ["systemd cannot be notified: no such file or directory"]);
  for (const path of ["", "x".repeat(108)])
    assert.notEqual(addon!.sendNotice(path, "x", new Int32Array()), 0);
});
