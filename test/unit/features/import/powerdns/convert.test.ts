// SPDX-License-Identifier: Apache-2.0
/** With replies in the form of PowerDNS 4.7; test/slow/migration/powerdns.test.ts imports a real one. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { type TestContext, test } from "node:test";
import { parse } from "yaml";
import { importPowerDns } from "../../../../../src/features/import/powerdns/convert.ts";
import {
  dynamicContent,
  KEY,
  poolOf,
  replace,
  SERVER,
} from "../../../../support/migration/powerdns-client.ts";

const SECRET = Buffer.alloc(32, 1).toString("base64");
const soa = (name: string) => replace(name, "SOA", "ns.test. ops.test. 1 7200 1800 604800 60");
const listOf = (rows: object, key: string, value: string) =>
  Object.entries(rows).map(([name, one]) => ({ [key]: name, [value]: one }));

interface Zone {
  readonly kind: string;
  readonly metadata?: Readonly<Record<string, readonly string[]>>;
  readonly [field: string]: unknown;
}

async function importOf(t: TestContext, config: object, zones: Record<string, Zone>, key = KEY) {
  const replies = new Map<string, unknown>([
    ["/config", listOf({ "local-address": "192.0.2.53, [::1]:5300", ...config }, "name", "value")],
    ["/tsigkeys", [{ id: "k." }, { id: "old." }]],
    ["/tsigkeys/k.", { name: "k", algorithm: "hmac-sha256", key: SECRET }],
    ["/tsigkeys/old.", { name: "old", algorithm: "hmac-sha224", key: SECRET }],
  ]);
  const list = Object.entries(zones).map(([name, { metadata = {}, ...zone }]) => {
    const id = name.replaceAll("/", "=2F");
    replies.set(`/zones/${id}`, { rrsets: [soa(name)], ...zone });
    replies.set(`/zones/${id}/metadata`, listOf(metadata, "kind", "metadata"));
    replies.set(`/zones/${id}?rrsets=false`, zone);
    return { id, name, ...zone, catalog: "" };
  });
  replies.set("/zones?dnssec=false", list);
  const server = createServer(({ url = "", headers }, response) => {
    const reply = replies.get(url.slice(SERVER.length));
    response.statusCode = headers["x-api-key"] !== KEY ? 401 : reply === undefined ? 404 : 200;
    response.end(JSON.stringify(reply));
  }).listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/api/v1/`;
  const {
    yaml,
    notes,
    files = [],
  } = await importPowerDns({ url, key, keyFile: null, ca: null }, "/z");
  return { made: yaml && parse(yaml), notes: notes.map(({ text }) => text).join("\n"), files };
}

test("Z1: each record is in the file, or is a comment there and a note", async (t) => {
  const rule = (geo: string) =>
    dynamicContent("A", { a: poolOf("192.0.2.1") }, [{ pool: "a", geos: [geo] }, { pool: "a" }]);
  const name = "0/25.test.";
  const rrsets = [
    {
      ...replace(`a.${name}`, "A", "192.0.2.1"),
      comments: [{ account: "ops", content: "x\n$INCLUDE y" }],
    },
    { ...replace(`off.${name}`, "A"), records: [{ content: "192.0.2.2", disabled: true }] },
    replace(name, "ALIAS", "example.net."),
    replace(`a.${name}`, "ALIAS", "example.net."),
    replace(`bad.${name}`, "A", "192.0.2.3\n$INCLUDE y"),
    replace("other.test.", "A", "192.0.2.4"),
    replace(name, "RRSIG", "any"),
    replace(`us.${name}`, "LUA", rule("NA-US-CA")),
    replace(`eu.${name}`, "LUA", rule("EU")),
    soa(name),
  ];
  const zone = { kind: "Native", rrsets, dnssec: true, edited_serial: 77 };
  const { made, notes, files } = await importOf(t, {}, { [name]: zone });
  assert.deepEqual(
    files.map(({ path }) => path),
    ["/z/0=2F25.test.zone"],
  );
  const lines = files[0]!.text.trimEnd().split("\n");
  assert.deepEqual(
    lines.filter((line) => !line.startsWith(";")),
    [
      `${name} 60 IN SOA ns.test. ops.test. 77 7200 1800 604800 60`,
      `${name} 60 IN ALIAS example.net.`,
      `a.${name} 60 IN A 192.0.2.1`,
    ],
  );
  assert.equal(lines.filter((line) => line.startsWith("; left out")).length, 6);
  assert.equal(notes.match(/zone 0\/25.test: (a record|each).* is left out/g)?.length, 6);
  assert.match(notes, /it is signed, .*azimuth dnssec import 0\/25.test KEYS --from 192.0.2.53:53/);
  assert.deepEqual(made.signing[made.zones["0/25.test"].dnssec], { imported: true });
  const { policy } = made.zones["0/25.test"].steer[`eu.${name}`];
  assert.deepEqual(Object.keys(made.policies[policy].match), ["EU", "default"]);
  assert.deepEqual(made.node.listen, ["192.0.2.53:53", "[::1]:5300"]);
});

test("kinds, primaries and access rules are converted, and none allows more", async (t) => {
  const config = {
    primary: "yes",
    dnsupdate: "yes",
    "allow-axfr-ips": "127.0.0.0/8",
    "only-notify": "0.0.0.0/0,::/0",
  };
  const metadata = {
    "ALLOW-AXFR-FROM": ["AUTO-NS", "192.0.2.0/24"],
    "TSIG-ALLOW-AXFR": ["k.", "old."],
    "ALSO-NOTIFY": ["192.0.2.9:5353"],
    "ALLOW-DNSUPDATE-FROM": ["10.0.0.0/8"],
  };
  const masters = ["192.0.2.1"];
  const { made, notes } = await importOf(t, config, {
    "master.test.": {
      kind: "Master",
      catalog: "list.test.",
      metadata: { ...metadata, "TSIG-ALLOW-DNSUPDATE": ["k"] },
    },
    "native.test.": { kind: "Native", metadata: { ...metadata, "LUA-AXFR-SCRIPT": ["x"] } },
    "slave.test.": { kind: "Slave", masters, metadata: { "AXFR-MASTER-TSIG": ["k."] } },
    "weak.test.": { kind: "Slave", masters, metadata: { "AXFR-MASTER-TSIG": ["old."] } },
    "in.test.": { kind: "Consumer", masters },
    "member.test.": { kind: "Slave", masters, catalog: "in.test." },
    "out.test.": { kind: "Producer" },
    "list.test.": { kind: "Producer" },
    "empty.test.": { kind: "Master", rrsets: [] },
  });
  const { zones, remotes } = made;
  assert.deepEqual(Object.keys(zones), ["in.test", "master.test", "native.test", "slave.test"]);
  const allowTransfer = ["127.0.0.0/8", "192.0.2.0/24", { key: "k" }];
  const { notify, ...master } = zones["master.test"];
  const allowUpdate = [{ prefix: "10.0.0.0/8", key: "k" }];
  assert.deepEqual(master, {
    file: "/z/master.test.zone",
    allowTransfer,
    allowUpdate,
    notifyNs: true,
  });
  assert.deepEqual(remotes[notify[0]], { addresses: ["192.0.2.9:5353"] });
  assert.deepEqual(zones["native.test"], { file: "/z/native.test.zone", allowTransfer });
  assert.deepEqual(remotes[zones["slave.test"].primaries[0]], {
    addresses: ["192.0.2.1:53"],
    key: "k",
  });
  assert.ok(zones["in.test"].catalog);
  const listed = { zones: ["master.test"], allowTransfer: ["127.0.0.0/8"] };
  assert.deepEqual(made.catalogs, { "list.test": listed });
  for (const note of [
    "key old",
    "AUTO-NS",
    "without a key",
    "LUA-AXFR",
    "weak.",
    "out.",
    "empty.",
  ]) {
    assert.ok(notes.includes(note), note);
  }
  assert.ok(!notes.includes(SECRET));
});

test("P1: after a failed request there is no result", async (t) => {
  const failureOf = async (...given: [object, Record<string, Zone>, string?]) => {
    const { made, notes, files } = await importOf(t, ...given);
    assert.deepEqual([made, files], [null, []]);
    return notes;
  };
  assert.equal(await failureOf({}, {}, "wrong"), "GET /config: the key is refused");
  assert.match(await failureOf({}, {}, ""), /--key-file or PDNS_API_KEY/);
  const zones = { "a.test.": { kind: "Native" }, "b.test.": { kind: "Native", rrsets: [{}] } };
  assert.match(
    await failureOf({}, zones),
    /^GET \/zones\/b.test.: rrsets.0.name does not have the format/,
  );
});
