// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { closeSync, openSync } from "node:fs";
import { test } from "node:test";
import { createInheritance } from "../../../../../src/app/server/upgrade/inheritance.ts";
import type { ListenAddress } from "../../../../../src/base/system/address.ts";
import type { OpenSocket } from "../../../../../src/runtime/dataplane/threads.ts";

const V4: ListenAddress = { host: "192.0.2.1", port: 53, family: 4 };
const V6: ListenAddress = { host: "2001:db8::1", port: 53, family: 6 };
const udp = (host: string, descriptor: number, port = 53): OpenSocket => ({
  role: "udp",
  host,
  port,
  descriptor,
});
const descriptors = (list: readonly ListenAddress[]) => list.map((one) => one.descriptor ?? null);

test("I1 I2 the same number of threads inherit one socket each, and a restarted thread binds its own", () => {
  const sockets = [udp(V4.host, 4), udp(V6.host, 5), udp(V4.host, 6), udp(V6.host, 7)];
  const { share } = createInheritance(sockets, {});
  assert.deepEqual(descriptors(share("udp", [V4, V6], 0, 2)), [4, 5]);
  assert.deepEqual(descriptors(share("udp", [V4, V6], 1, 2)), [6, 7]);
  assert.deepEqual(share("udp", [V4, V6], 1, 2), [V4, V6]);
});

test("I2 fewer threads also inherit the surplus sockets, and additional threads bind new ones", () => {
  const sockets = [4, 5, 6].map((one) => udp(V4.host, one));
  const fewer = createInheritance(sockets, {}).share("udp", [V4, V6], 0, 1);
  assert.deepEqual(fewer, [
    { ...V4, descriptor: 4 },
    V6,
    { ...V4, descriptor: 5 },
    { ...V4, descriptor: 6 },
  ]);
  const more = createInheritance(sockets, {});
  assert.deepEqual(
    [0, 1, 2, 3].map((i) => descriptors(more.share("udp", [V4], i, 4))),
    [[4], [5], [6], [null]],
  );
});

test("a port that the system chose is kept, and sockets for another purpose are not taken", () => {
  const anyPort = { ...V4, port: 0 };
  const given = createInheritance([udp(V4.host, 4, 5300)], {});
  assert.deepEqual(given.unbound("udp", [anyPort, V4, V6]), [V4, V6]);
  assert.deepEqual(given.unbound("tcp", [anyPort]), [anyPort]);
  assert.deepEqual(given.share("udp", [anyPort], 0, 1), [{ ...V4, port: 5300, descriptor: 4 }]);
});

test("inherited sockets that are no longer configured are closed", () => {
  const descriptor = openSync("/dev/null", "r");
  const given = createInheritance([udp("192.0.2.9", descriptor)], {});
  given.share("udp", [V4], 0, 1);
  given.closeRest();
  assert.throws(() => closeSync(descriptor), { code: "EBADF" });
});
