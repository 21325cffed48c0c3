// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createFolder } from "../../../support/control.ts";
import { convert } from "../../../support/migration/import-settings.ts";

test("a hidden name stays hidden, also in the NSID", (t) => {
  const hidden = { serverId: "off", nsid: "off" };
  assert.deepEqual(convert(t, "bind", "options { hostname none; };").settings.identity, hidden);
  assert.deepEqual(convert(t, "nsd", "server: hide-identity: yes").settings.identity, hidden);
  assert.deepEqual(convert(t, "knot", "server:\n  identity:\n  nsid:").settings.identity, hidden);
  const binary = convert(t, "nsd", "server: nsid: ff00");
  assert.deepEqual(binary.settings.identity, { nsid: "off" });
  assert.deepEqual(binary.told, ["server: nsid is not mapped: it is not text"]);
});

test("a value that Azimuth does not accept gets a note, without the secret", (t) => {
  const text = 'options { max-udp-size 100; tcp-clients many; cookie-secret "0123456789abcdef"; };';
  const { settings, told } = convert(t, "bind", text);
  assert.deepEqual(settings, { udpPayloadSizeMax: 512 });
  assert.deepEqual(told, [
    "options: max-udp-size: node.udpPayloadSizeMax cannot be 100, and is set to 512",
    "options: tcp-clients is not mapped: node.limits.tcpConnections does not take this value",
    "options: cookie-secret is not mapped: node.cookies.secrets does not take this value",
  ]);
});

test("lists are truncated to the length that Azimuth accepts", (t) => {
  const lines = Array.from({ length: 65 }, (_, i) => `request-xfr: 192.0.2.${i + 1} NOKEY`);
  const { zones, told } = convert(t, "nsd", `zone: name: a.example ${lines.join(" ")}`);
  assert.equal(zones["a.example"].primaries.length, 64);
  assert.deepEqual(told, ["zone a.example: primaries: only the first 64 of 65 entries are kept"]);
});

test("a zone of type native is a primary, and one that BIND signs gets a warning", (t) => {
  const native = convert(t, "bind", 'zone "a.example" IN { type native; file "/a"; };');
  assert.deepEqual([native.zones, native.told], [{ "a.example": { file: "/a" } }, []]);
  const signed = (policy: string) =>
    convert(t, "bind", `zone "a.example" { type native; file "/a"; dnssec-policy ${policy}; };`)
      .told;
  assert.match(signed("default").join(), /not served until its keys are imported/);
  assert.deepEqual(signed("none"), []);
});

test("Knot's clear drops the sections before it, also from an included file", (t) => {
  const left = (pattern: string) => {
    const included = createFolder(t).write("more.conf", `clear: ${pattern}\n`);
    const before = "server:\n  version: x\nzone:\n  - domain: a.example\n";
    const text = `${before}include: ${included}\nzone:\n  - domain: b.example\n`;
    const { settings, zones } = convert(t, "knot", text);
    return [...Object.keys(settings), ...Object.keys(zones)].join(" ");
  };
  for (const others of ["!(zone)", '"[!z]*"']) assert.equal(left(others), "a.example b.example");
  for (const zones of ["zone", "@(zone|template)"]) assert.equal(left(zones), "identity b.example");
  assert.equal(left("mod-*"), "identity a.example b.example");
  assert.equal(left("*"), "b.example");
});
