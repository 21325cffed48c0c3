// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import type { ListenAddress } from "../../../src/base/system/address.ts";
import type { ReaderSockets } from "../../../src/runtime/dataplane/threads.ts";
import { createSocketSet } from "../../../workers/sockets.ts";
import { bindUdpSocket } from "../../../workers/udp/dgram.ts";

test("sockets of removed addresses stay open, up to a limit", async (t) => {
  let report = (_: ReaderSockets): void => {};
  const set = createSocketSet((message) => report(message));
  t.after(set.close);
  let opened = 0;
  const open = async (address: ListenAddress) => {
    const socket = await bindUdpSocket(address, 0, () => {});
    opened += 1;
    return { role: "udp", ...address, descriptor: 0, close: () => socket.close() } as const;
  };
  const follow = async (...numbers: readonly number[]) => {
    const wanted = numbers.map((n) => ({ host: `127.0.0.${n}`, port: 0, family: 4 as const }));
    const { sockets } = await new Promise<ReaderSockets>((resolve) => {
      report = resolve;
      set.follow("udp", wanted, open);
    });
    return sockets.map(({ host }) => Number(host.split(".")[3]));
  };
  assert.deepEqual(await follow(1, 2), [1, 2]);
  assert.deepEqual(await follow(3), [1, 2, 3]);
  assert.deepEqual([await follow(1), opened], [[1, 2, 3], 3]);
  const many = Array.from({ length: 40 }, (_, i) => i + 1);
  await follow(...many);
  assert.deepEqual(await follow(1), [1, ...many.slice(-32)]);
});
