// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { type Addresses, doorsOf, readInterface } from "../../../../src/dataplane/xdp/doors.ts";
import { createFolder } from "../../../support/control.ts";

const HARDWARE = [2, 0, 0, 0, 0, 1];
const address = (text: string, netmask: string, internal = false) => ({
  address: text,
  netmask,
  internal,
  mac: "",
  cidr: null,
  ...(text.includes(":") ? { family: "IPv6" as const, scopeid: 0 } : { family: "IPv4" as const }),
});
const MACHINE: Addresses = {
  lo: [address("127.0.0.1", "255.0.0.0", true), address("::1", "ffff::", true)],
  eth0: [address("192.0.2.53", "255.255.255.128"), address("2001:db8::53", "ffff:ffff::")],
  eth1: [address("198.51.100.1", "255.255.255.255")],
};

test("a door is an address that is listened on, on each interface; loopback has none", () => {
  const listen = ["127.0.0.1", "::1", "192.0.2.53", "2001:db8::53", "203.0.113.9"].map((host) => ({
    host,
    port: 53,
  }));
  const interfaces = [
    { index: 4, hardware: HARDWARE, mtu: 1500, place: 0 },
    { index: 7, hardware: HARDWARE, mtu: 1280, place: 1 },
  ];
  const open = doorsOf(interfaces, listen, MACHINE).filter(({ port }) => port !== 0);
  assert.deepEqual(
    open.map((door) => [door.address, door.family, door.interfaceIndex, door.answerMax]),
    [
      ["192.0.2.53", 4, 4, 1472],
      ["192.0.2.53", 4, 7, 1252],
      ["2001:db8::53", 6, 4, 1452],
      ["2001:db8::53", 6, 7, 1232],
    ],
  );
});

test("a wildcard is what the machine has at the moment", () => {
  const interfaces = [{ index: 4, hardware: HARDWARE, mtu: 1500, place: 0 }];
  const open = (host: string) =>
    doorsOf(interfaces, [{ host, port: 53 }], MACHINE)
      .filter(({ port }) => port !== 0)
      .map(({ address }) => address);
  assert.deepEqual(open("0.0.0.0"), ["192.0.2.53", "198.51.100.1"]);
  assert.deepEqual(open("::"), ["2001:db8::53"]);
});

test("own addresses and broadcasts are nobody else's", () => {
  const own = doorsOf([], [], MACHINE).map((door) => door.address);
  assert.deepEqual(own.sort(), [
    "127.0.0.1",
    "127.255.255.255",
    "192.0.2.127",
    "192.0.2.53",
    "198.51.100.1",
    "2001:db8::53",
    "::1",
  ]);
});

test("an interface is read as the system tells it; what is no Ethernet has none", (t) => {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-net-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const write = (name: string, type: string): void => {
    mkdirSync(join(folder, name));
    const files = { address: "02:00:00:00:00:01\n", ifindex: "12\n", type, mtu: "1500\n" };
    for (const [file, text] of Object.entries(files)) writeFileSync(join(folder, name, file), text);
  };
  write("eth0", "1");
  write("lo", "772");
  assert.deepEqual(readInterface("eth0", 2, folder), {
    index: 12,
    hardware: HARDWARE,
    mtu: 1500,
    place: 2,
  });
  assert.equal(readInterface("lo", 0, folder), null);
  assert.equal(readInterface("eth9", 0, folder), null);
});

test("a bond has doors on its ports, with its own hardware address", (t) => {
  const { folder, write } = createFolder(t);
  for (const [i, name] of ["bond0", "eth0", "eth1"].entries()) {
    const files = {
      address: `02:00:00:00:00:0${i + 1}`,
      ifindex: `${i + 5}`,
      type: "1",
      mtu: "1500",
    };
    for (const [file, text] of Object.entries(files)) write(`${name}/${file}`, text);
  }
  write("bond0/bonding/slaves", "eth0 eth1\n");
  const listen = [{ host: "192.0.2.53", port: 53 }];
  const doors = doorsOf([readInterface("bond0", 1, folder)!], listen, MACHINE);
  assert.deepEqual(
    doors
      .filter(({ port }) => port !== 0)
      .map((one) => [one.interfaceIndex, one.hardware, one.place]),
    [5, 6, 7].map((index) => [index, HARDWARE, 1]),
  );
});
