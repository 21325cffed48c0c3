// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  listMachineAddresses,
  localIpv4,
  localIpv6,
} from "../../../../src/app/server/machine-addresses.ts";

test("only local host routes count as addresses of the machine", () => {
  const trie = `Main:
  +-- 0.0.0.0/0 3 0 5
     |-- 127.0.0.0
        /8 host LOCAL
     |-- 192.0.2.53
        /32 universe UNICAST
        /32 host LOCAL
     |-- 192.0.2.255
        /32 link BROADCAST
`;
  assert.deepEqual(localIpv4(trie), ["192.0.2.53"]);
});

test("an IPv6 address is unusable while it is tentative, and if it is a duplicate", () => {
  const line = (last: string, flags: string) =>
    `20010db8${last.padStart(24, "0")} 02 40 00 ${flags}     eth0\n`;
  assert.deepEqual(localIpv6(line("1", "80") + line("2", "c0") + line("3", "c8")), [
    { host: "2001:db8::1", isUsable: true },
    { host: "2001:db8::2", isUsable: false },
    { host: "2001:db8::3", isUsable: false },
  ]);
});

test("the addresses of this machine include its loopback address once", () => {
  const found = listMachineAddresses().filter(({ host }) => host === "127.0.0.1");
  assert.deepEqual(found, [{ host: "127.0.0.1", family: 4, isActive: true }]);
});
