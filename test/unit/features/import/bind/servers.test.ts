// SPDX-License-Identifier: Apache-2.0
/** Other servers keep the port and the key that BIND speaks to them with. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { parse } from "yaml";
import { importConfig } from "../../../../../src/features/import/offline.ts";
import { createFolder } from "../../../../support/control.ts";

const key = (name: string): string =>
  `key ${name} { algorithm hmac-sha512; secret "MTIzNDU2Nzg5MDEyMzQ1Njc4OTA="; };`;

function serversOf(t: TestContext, text: string, primaries: string) {
  const zone = `zone x.example { type secondary; primaries { ${primaries} }; };`;
  const file = createFolder(t).write("named.conf", `${key("k")}${key("all")}\n${text}\n${zone}`);
  const { yaml, notes } = importConfig("bind", file);
  const { remotes = {} } = parse(yaml!);
  return { remotes: Object.values(remotes), told: notes.map((one) => one.text).join("\n") };
}

test("lists of servers are converted with their ports and keys", (t) => {
  const two = "primaries Two port 54 { 192.0.2.1; 192.0.2.2 port 55; };";
  const { remotes, told } = serversOf(t, two, "two key k; ::1; 192.0.2.9 tls t;");
  assert.deepEqual(remotes, [
    { addresses: ["192.0.2.1:54"], key: "k" },
    { addresses: ["192.0.2.2:55"], key: "k" },
    { addresses: ["[::1]:53"] },
  ]);
  assert.match(told, /192\.0\.2\.9 is left out: add tls/);
});

test("the port from options applies where none is given", (t) => {
  const { remotes } = serversOf(t, "options { port 5353; };", "192.0.2.1; 192.0.2.2 port 53;");
  assert.deepEqual(remotes, [{ addresses: ["192.0.2.1:5353"] }, { addresses: ["192.0.2.2:53"] }]);
});

test("a server gets the key of the most specific server statement", (t) => {
  const peers = `server 192.0.2.0/24 { keys all; };
server 192.0.2.1 { keys { "k"; }; request-ixfr no; };
server 2001:db8::/32 { keys md5; };`;
  const found = serversOf(t, peers, "192.0.2.1; 192.0.2.2; 192.0.2.3 key k; ::1; 2001:db8::1;");
  assert.deepEqual(found.remotes, [
    { addresses: ["192.0.2.1:53"], key: "k" },
    { addresses: ["192.0.2.2:53"], key: "all" },
    { addresses: ["192.0.2.3:53"], key: "k" },
    { addresses: ["[::1]:53"] },
  ]);
  assert.match(found.told, /^server 192\.0\.2\.1: request-ixfr is not mapped$/m);
  assert.match(found.told, /^server 2001:db8::1 is left out: key md5 does not exist$/m);
});
