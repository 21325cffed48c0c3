// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  countConnections,
  cpuShare,
  memoryShare,
  parseCpuTimes,
  parseInterfaceTraffic,
} from "../../../../src/steering/agent/proc.ts";

test("CPU time counts everything but idle time and I/O wait", () => {
  const first = parseCpuTimes("cpu  100 0 50 800 40 5 5 0 30 0\ncpu0 1 2 3 4\n")!;
  assert.deepEqual(first, { busy: 160, total: 1000 });
  const second = parseCpuTimes("cpu  150 0 75 900 60 5 10 0 60 0\n")!;
  assert.equal(cpuShare(first, second), 80 / 200);
  assert.equal(cpuShare(first, first), null);
  assert.equal(parseCpuTimes(""), null);
});

test("used memory is the memory that is not available to programs", () => {
  const text = "MemTotal:       1000 kB\nMemFree:         100 kB\nMemAvailable:    250 kB\n";
  assert.equal(memoryShare(text), 0.75);
  assert.equal(memoryShare("MemTotal: 5 kB\n"), null);
});

test("octets are counted for each interface", () => {
  const text = `Inter-|   Receive                                                |  Transmit
 face |bytes    packets errs drop fifo frame compressed multicast|bytes    packets errs drop fifo colls carrier compressed
    lo: 24088 24689    0    0    0     0          0         0 24088 24689    0    0    0     0       0          0
enp1s0:1000       1    0    0    0     0          0         0     7000       3    0    0    0     0       0          0
`;
  assert.deepEqual(parseInterfaceTraffic(text).get("enp1s0"), { received: 1000, sent: 7000 });
  assert.deepEqual([...parseInterfaceTraffic(text).keys()], ["lo", "enp1s0"]);
});

const HEADING =
  "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n";
const line = (n: number, port: string, state: string, address = "0100007F") =>
  `${String(n).padStart(4)}: ${address}:${port} ${address}:C350 ${state} 00000000:00000000 00:00000000 00000000     0        0 1 1 0 20 4 30 10 -1\n`;

test("established connections to the ports are counted, in input chunks of any size", () => {
  const v6 = "00000000000000000000000001000000";
  const text = [
    HEADING,
    line(0, "0050", "0A"),
    line(1, "0050", "01"),
    line(2, "01BB", "01"),
    line(3, "01BB", "06"),
    line(4, "1F90", "01"),
    line(12_345, "01BB", "01", v6),
  ].join("");
  const octets = new TextEncoder().encode(text);
  for (const size of [200, 257, 4096]) {
    const counter = countConnections(new Set([80, 443]));
    const buffer = new Uint8Array(size);
    let left = 0;
    for (let at = 0; at < octets.length; ) {
      const piece = octets.subarray(at, at + size - left);
      buffer.set(piece, left);
      at += piece.length;
      left = counter.take(buffer, left + piece.length);
    }
    assert.equal(counter.count(), 3, `pieces of ${size}`);
    assert.equal(left, 0);
  }
});
