// SPDX-License-Identifier: Apache-2.0
/** With the addon and with the real systemd-notify, and a socket in the place of systemd. */
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { connectDescriptorStore } from "../../../../src/app/server/restart/descriptor-store.ts";
import { connectServiceManager } from "../../../../src/app/server/systemd.ts";
import { datagramDescriptor } from "../../../../src/base/system/descriptors.ts";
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

const skip = skipSystemd || (addon === null && reason);
const READY = "READY=1 STATUS=Answering queries";

test("messages wait in order while the queue of systemd is full", { skip }, async (t) => {
  const { path, all, clog } = await receiveNotices(t);
  const socket = createSocket("udp4").bind(0, "127.0.0.1");
  await once(socket, "listening");
  t.after(() => socket.close());
  const descriptor = datagramDescriptor(socket);
  const open = { role: "udp", ...socket.address(), host: "127.0.0.1", descriptor } as const;

  const resume = await clog(addon!);
  let refusals = 0;
  const counting: NonNullable<typeof addon> = {
    ...addon!,
    sendNotice(...args) {
      const error = addon!.sendNotice(...args);
      if (error !== 0) refusals += 1;
      return error;
    },
  };
  const env = { NOTIFY_SOCKET: path };
  const store = connectDescriptorStore(env, assert.fail, counting);
  const manager = connectServiceManager(env, assert.fail, counting);
  const outdated = store.replace({ sockets: [], links: [], tuning: "" });
  const ready = manager.ready([], true);
  await until("the queue has refused a message", () => refusals > 0);
  const stored = store.replace({ sockets: [open], links: [], tuning: "" });
  resume();

  await Promise.all([outdated, ready, stored]);
  await until("three messages have arrived", () => all().length >= 3);
  assert.deepEqual(all(), [
    `MAINPID=${process.pid} ${READY}`,
    "FDSTOREREMOVE=1 FDNAME=azimuth",
    "FDSTORE=1 FDNAME=azimuth FDPOLL=0 2",
  ]);
});

test("a full queue does not hold up a stop, and nothing is sent later", { skip }, async (t) => {
  const { path, all, clog } = await receiveNotices(t);
  const resume = await clog(addon!);
  const env = { NOTIFY_SOCKET: path };
  await connectServiceManager(env, assert.fail, addon).stopping();
  resume();

  await connectServiceManager(env, assert.fail, addon).ready([]);
  await until("a message has arrived", () => all().length > 0);
  assert.deepEqual(all(), [READY]);
});

test("systemd-notify is run again if the queue stays full", { skip }, async (t) => {
  const { path, all, clog } = await receiveNotices(t);
  const resume = await clog(addon!);
  const env = { ...process.env, NOTIFY_SOCKET: path };
  let runs = 0;
  const onRun = () => ++runs === 2 && resume();
  subscribe("child_process", onRun);
  t.after(() => unsubscribe("child_process", onRun));

  await connectServiceManager(env, assert.fail, null).ready([]);
  await until("a message has arrived", () => all().length > 0);
  assert.equal(all()[0], READY);
});
