// SPDX-License-Identifier: Apache-2.0
/** The filter for addresses from outside. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  findAddressRefusal,
  findOwnKind,
  removeRefusedAddresses,
} from "../../../../src/steering/discovery/addresses.ts";

test("special addresses are refused in every form, and others pass", () => {
  const kinds = {
    loopback: ["127.0.0.2", "::1", "::ffff:127.0.0.1", "64:ff9b::7f00:1", "2002:7f00:1::1"],
    "link-local": ["169.254.0.7", "fe80::1", "::ffff:0:169.254.0.7"],
    private: ["10.1.2.3", "172.31.255.255", "192.168.0.1", "fd00::1", "2002:a00:1::"],
    "shared (CGNAT)": ["100.64.0.1", "100.127.255.255"],
    multicast: ["224.0.0.1", "ff02::1"],
    unspecified: ["0.0.0.0", "::"],
    reserved: ["255.255.255.255", "::10.0.0.1", "64:ff9b:1::1"],
  };
  for (const [kind, all] of Object.entries(kinds)) {
    for (const address of all) assert.equal(findAddressRefusal(address), kind, address);
  }
  for (const address of ["192.0.2.1", "172.32.0.1", "2001:db8::1", "64:ff9b::c000:201"]) {
    assert.equal(findAddressRefusal(address), null, address);
  }
});

test("a target keeps the addresses that are allowed", () => {
  const all = [
    { id: "a", v4: "10.0.0.1", v6: "fd00::1" },
    { id: "b", v4: "10.1.0.1" },
  ];
  const found = { targets: new Map(all.map((one) => [one.id, one])) };
  const allowed = ["10.0.0.0/16"];
  const part = removeRefusedAddresses(found, allowed);
  assert.deepEqual([...part.targets.values()], [{ id: "a", v4: "10.0.0.1" }]);
  assert.deepEqual(part.refusals, ["fd00::1 is private", "10.1.0.1 is private"]);
  assert.equal(removeRefusedAddresses(found).targets.size, 0);
  assert.equal(removeRefusedAddresses(found, allowed), part);
});

test("the addresses that lead to this machine are found in every form", () => {
  const own = new Set(["192.0.2.53", "2001:db8::53"]);
  const local = ["127.1.2.3", "::1", "0.0.0.0", "::", "169.254.1.1", "fe80::1", "::ffff:127.0.0.1"];
  for (const address of [...local, ...own, "::ffff:192.0.2.53", "2001:DB8:0::53"])
    assert.notEqual(findOwnKind(address, own), null, address);
  for (const address of ["192.0.2.54", "10.0.0.1", "2001:db8::54", "www.example.org."])
    assert.equal(findOwnKind(address, own), null, address);
});
