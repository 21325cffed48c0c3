// SPDX-License-Identifier: Apache-2.0
/** test/slow/packages/restarts.test.ts has real sockets from systemd. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { selectSockets } from "../../../../../src/app/server/restart/adopt.ts";
import {
  mapDescriptors,
  takeStored,
} from "../../../../../src/app/server/restart/descriptor-store.ts";
import type { OpenSocket } from "../../../../../src/runtime/dataplane/threads.ts";
import type { NodeConfig } from "../../../../../src/state/config/node.ts";

const entry = (address: string, port: number, every = false) => {
  return { address, port, every, family: address.includes(":") ? 6 : 4 };
};

const NODE = {
  listen: [entry("0.0.0.0", 53, true), entry("::1", 5300)],
  tls: { listen: [entry("192.0.2.1", 853)], listenHttps: [entry("192.0.2.1", 443)] },
  proxy: { listen: [] },
} as unknown as NodeConfig;

function select(...lines: readonly string[]): string[] {
  const sockets = lines.map((line, descriptor) => {
    const [role, host, port] = line.split(" ");
    return { role, host, port: Number(port), descriptor } as OpenSocket;
  });
  return selectSockets(sockets, NODE).map(({ descriptor }) => lines[descriptor]!);
}

test("stored sockets are used where they are still configured, in their order", () => {
  const udp = ["udp 192.0.2.7 53", "udp ::1 5300", "udp 192.0.2.7 53"];
  const all = [...udp, "tcp 192.0.2.7 53", "tcp ::1 5300", "tls 192.0.2.1 853"];
  assert.deepEqual(select(...all), all);
});

test("stored sockets with another family, port or role, or TCP without its UDP, are not adopted", () => {
  assert.deepEqual(select("udp ::1 53", "tcp ::1 53"), []);
  assert.deepEqual(select("udp 192.0.2.7 54", "tcp 192.0.2.7 54"), []);
  assert.deepEqual(select("tls 192.0.2.1 443", "quic 192.0.2.1 853"), []);
  assert.deepEqual(select("tcp 192.0.2.7 53"), []);
});

test("a link whose program array was not passed has no dispatcher", () => {
  const links = [10, 20, 30].map((descriptor) => {
    const dispatcher = { id: 7, descriptor: descriptor + 1 };
    return { interfaceIndex: 2, mode: "native", descriptor, dispatcher } as const;
  });
  const passed: Record<number, number> = { 10: 3, 11: 4, 20: 5, 31: 6 };
  assert.deepEqual(mapDescriptors({ sockets: [], links }, (number) => passed[number]).links, [
    { ...links[0], descriptor: 3, dispatcher: { id: 7, descriptor: 4 } },
    { ...links[1], descriptor: 5, dispatcher: undefined },
  ]);
});

test("descriptors for another process, or of a socket unit, are left alone", () => {
  const own = String(process.pid);
  for (const [LISTEN_PID, LISTEN_FDNAMES] of [
    ["1", "azimuth"],
    [own, "dns.socket"],
  ]) {
    const env = { LISTEN_PID, LISTEN_FDNAMES, LISTEN_FDS: "1" };
    assert.equal(takeStored(env), null);
    assert.deepEqual(env, {});
  }
});
