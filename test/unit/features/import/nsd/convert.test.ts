// SPDX-License-Identifier: Apache-2.0
/** An nsd.conf as azimuth.yaml: the same zones, servers and rules, and a note for all the rest. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { parse } from "yaml";
import { importConfig } from "../../../../../src/features/import/offline.ts";
import { loadConfig } from "../../../../../src/state/config/load.ts";
import { createFolder } from "../../../../support/control.ts";
import { findDaemon } from "../../../../support/peers/peers.ts";

/** The default of NSD. */
const rateLimit = { mode: "on", answersPerSecond: 200, answersAtOnce: 200, slip: 2 };

const SECRET = "MTIzNDU2Nzg5MDEyMzQ1Njc4OTA=";

const MAIN = `# a comment
server:
  ip-address: 127.0.0.1@5311
  ip-address: ::1
  port: 5312
  zonesdir: "ZONES"
  verbosity: 2
key: name: "k1" algorithm: hmac-sha256 secret: "${SECRET}"
key:
  name: old
  algorithm: hmac-sha224
  secret: "${SECRET}"
pattern:
  name: fetched
  request-xfr: AXFR 192.0.2.1@5353 k1
  allow-notify: 192.0.2.1 k1
pattern:
  name: given
  provide-xfr: 192.0.2.0/24 k1
  provide-xfr: 2001:db8::1 NOKEY
  notify: 2001:db8::1@5353 NOKEY
include: "more/*.conf"
`;

const MORE = `zone:
  name: Example.org.
  zonefile: "%1/%z/%s.zone" # of the first letter
  include-pattern: given
zone:
  name: example.net
  zonefile: kept
  include-pattern: "fetched"
zone:
  name: closed.example
  zonefile: closed
  provide-xfr: 192.0.2.0/24 NOKEY
  provide-xfr: 192.0.2.66 BLOCKED
  multi-master-check: yes
zone:
  name: sha224.example
  request-xfr: 192.0.2.9 old
zone:
  name: ranges.example
  zonefile: ra'ng#es
  provide-xfr: 192.0.2.1-192.0.2.9 NOKEY
`;

test("zones, keys, servers and rules of an nsd.conf are converted", (t) => {
  const { folder, write } = createFolder(t);
  mkdirSync(join(folder, "more"));
  const file = write("nsd.conf", MAIN.replace("ZONES", folder));
  write("more/a.conf", MORE);
  const { yaml, notes } = importConfig("nsd", file);
  assert.deepEqual(parse(yaml!), {
    node: { listen: ["127.0.0.1:5311", "[::1]:5312"], rateLimit },
    keys: { k1: { algorithm: "hmac-sha256", secret: SECRET } },
    remotes: {
      "server-1": { addresses: ["[2001:db8::1]:5353"] },
      "server-2": { addresses: ["192.0.2.1:5353"], key: "k1" },
    },
    zones: {
      "example.org": {
        file: join(folder, "E/org/Example.org..zone"),
        notify: ["server-1"],
        allowTransfer: [{ prefix: "192.0.2.0/24", key: "k1" }, "2001:db8::1"],
      },
      "example.net": {
        primaries: ["server-2"],
        allowNotify: [{ prefix: "192.0.2.1/32", key: "k1" }],
      },
      "closed.example": { file: join(folder, "closed") },
      "ranges.example": { file: join(folder, "ra'ng#es") },
    },
  });
  const told = notes.map(({ line, text }) => `${line} ${text}`).join("\n");
  for (const part of [
    "7 server: verbosity",
    "9 key old is left out: hmac-sha224",
    "14 zone closed.example: multi-master-check",
    "13 zone closed.example: every provide-xfr is left out, because one is BLOCKED, and access lists of Azimuth have no exceptions",
    "17 server 192.0.2.9 is left out: key old does not exist",
    "15 zone sha224.example is left out",
    "21 zone ranges.example: provide-xfr 192.0.2.1-192.0.2.9 is left out",
  ]) {
    assert.ok(told.includes(part), `${part} in\n${told}`);
  }
  assert.equal(notes.length, 7, told);
  assert.ok(!told.includes(SECRET));
  const loaded = loadConfig(write("azimuth.yaml", yaml!), { defaultCountryFile: "/none" });
  assert.deepEqual(loaded.faults, []);
  assert.equal(loaded.value?.state.zones.length, 4);
});

const checkconf = findDaemon("nsd-checkconf");
const noCheckconf = checkconf === null && "no nsd-checkconf here: scripts/install-peers.sh";

test("NSD accepts the sample", { skip: noCheckconf }, (t) => {
  const { folder, write } = createFolder(t);
  mkdirSync(join(folder, "more"));
  const file = write("nsd.conf", MAIN.replace("ZONES", folder).replace("more/", `${folder}/more/`));
  write("more/a.conf", MORE);
  const { status, stderr } = spawnSync(checkconf!, [file], { encoding: "utf8" });
  assert.equal(status, 0, stderr);
});

test("a file that is no nsd.conf is reported with its line, and gives nothing", (t) => {
  const { write } = createFolder(t);
  const cases: readonly (readonly [string, number, RegExp])[] = [
    ['server:\n  zonesdir: "x\n', 2, /quote/],
    ["zone:\n name: a\n include-pattern: none\n", 3, /pattern none/],
    ["\nname: a\n", 2, /outside any section/],
    ["word\n", 1, /has no key before it/],
    ["server:\ninclude: nowhere.conf\n", 2, /nowhere\.conf/],
    ["server:\ninclude: x.conf\n", 2, /includes itself/],
    ["pattern:\nname: p\ninclude-pattern: p\nzone:\nname: a\ninclude-pattern: p\n", 3, /pattern p/],
  ];
  for (const [text, line, wanted] of cases) {
    const { yaml, notes } = importConfig("nsd", write("x.conf", text));
    assert.equal(yaml, null, text);
    assert.match(notes.at(-1)!.text, wanted);
    assert.equal(notes.at(-1)!.line, line, text);
  }
});

test("Debian's default nsd.conf is imported", {
  skip: !existsSync("/etc/nsd/nsd.conf") && "no /etc/nsd/nsd.conf here",
}, () => {
  const { yaml } = importConfig("nsd", "/etc/nsd/nsd.conf");
  assert.deepEqual(parse(yaml!), { node: { listen: ["*:53"], rateLimit }, zones: {} });
});

test("a catalog's member pattern is the default, and other patterns with primaries become groups", (t) => {
  const { write: put } = createFolder(t);
  const source = `pattern:
  name: common
  request-xfr: 192.0.2.1 NOKEY
pattern:
  name: public
  include-pattern: common
  provide-xfr: 192.0.2.0/24 NOKEY
pattern:
  name: file
  zonefile: "%s.zone"
zone:
  name: cat.example
  request-xfr: 192.0.2.1 NOKEY
  provide-xfr: 0.0.0.0/0 NOKEY
  catalog: consumer
  catalog-member-pattern: common
zone:
  name: bare.example
  request-xfr: 192.0.2.1 NOKEY
  catalog: consumer
zone:
  name: made.example
  zonefile: made
  catalog: producer
`;
  const { yaml, notes } = importConfig("nsd", put("nsd.conf", source));
  const { zones } = parse(yaml!);
  const members = { primaries: ["server-1"], notify: [], allowTransfer: [], allowNotify: [] };
  assert.deepEqual(zones["cat.example"], {
    primaries: ["server-1"],
    allowTransfer: ["0.0.0.0/0"],
    catalog: { members, groups: { public: { ...members, allowTransfer: ["192.0.2.0/24"] } } },
  });
  assert.equal(zones["bare.example"].catalog ?? zones["made.example"].catalog, undefined);
  assert.deepEqual(
    notes.map(({ line, text }) => `${line} ${text}`),
    [
      "20 zone bare.example: its catalog is not mapped: no pattern of its members has primaries",
      "24 zone made.example: catalog producer is not mapped",
    ],
  );
  const loaded = loadConfig(put("azimuth.yaml", yaml!), { defaultCountryFile: "/none" });
  assert.deepEqual(loaded.faults, []);
});

function imported(t: TestContext, text: string) {
  const { yaml, notes } = importConfig("nsd", createFolder(t).write("nsd.conf", text));
  return { ...parse(yaml!), told: notes.map((one) => `${one.line} ${one.text}`).join("\n") };
}

test("short or missing algorithm names map to the full names", (t) => {
  const key = (name: string, more: string) => `key: name: ${name} ${more} secret: "${SECRET}"\n`;
  const text = key("a", "algorithm: SHA512") + key("b", "") + key("c", "algorithm: sha224");
  const { keys, told } = imported(t, text);
  assert.deepEqual(keys, {
    a: { algorithm: "hmac-sha512", secret: SECRET },
    b: { algorithm: "hmac-sha256", secret: SECRET },
  });
  assert.match(told, /3 key c is left out: hmac-sha224/);
});

test("an include expands braces, and skips folders", (t) => {
  const { write, folder } = createFolder(t);
  for (const name of ["a", "b", "c"]) {
    write(`${name}.zones`, `zone: name: ${name}.example zonefile: x\n`);
  }
  mkdirSync(join(folder, "d.zones"));
  const { yaml } = importConfig("nsd", write("nsd.conf", `include: "${folder}/{a,b,d}.zones"\n`));
  assert.deepEqual(Object.keys(parse(yaml!).zones), ["a.example", "b.example"]);
});

test("listeners for TLS and PROXY do not become plain ones", (t) => {
  const addresses = ["192.0.2.1", "192.0.2.1@853", "192.0.2.1@854", "192.0.2.1@5353"];
  const server = (more: string) =>
    `server:\n${addresses.map((one) => `  ip-address: ${one}\n`).join("")}${more}`;
  const all = imported(t, server("  tls-port: 853\n"));
  assert.equal(all.node.listen.length, 4, "without a key there is no TLS");
  const more = "  tls-service-key: k\n  tls-auth-port: 854\n  proxy-protocol-port: 5353\n";
  const { node, told } = imported(t, server(more));
  assert.deepEqual(node.listen, ["192.0.2.1:53"]);
  assert.match(told, /^3 192\.0\.2\.1 port 853 is left out: add TLS by hand/m);
  assert.match(told, /^5 192\.0\.2\.1 port 5353 is left out: add PROXY by hand/m);
  const secure = "server:\n  ip-address: ::1@853\n  tls-service-key: k\n";
  assert.deepEqual(imported(t, secure).node.listen, ["127.0.0.1:53"]);
});

test("allow-query is converted; a zone with BLOCKED, and transfers for certificates, are left out", (t) => {
  const zone = (name: string, ...rules: readonly string[]) =>
    `zone:\n  name: ${name}.example\n  zonefile: x\n  provide-xfr: 10.0.0.1 NOKEY\n` +
    rules.map((one) => `  allow-query: ${one}\n`).join("");
  const everybody = ["0.0.0.0/0 NOKEY", "::0/0 NOKEY"];
  const text =
    zone("a") +
    zone("b", ...everybody) +
    zone("c", "10.0.0.0/8 NOKEY") +
    zone("d", ...everybody, "192.0.2.1 BLOCKED") +
    zone("e", "0.0.0.0/0 k1", "::/0 NOKEY");
  const { zones, told } = imported(t, text);
  assert.deepEqual(Object.keys(zones), ["a.example", "b.example", "c.example", "e.example"]);
  assert.equal(zones["b.example"].allowQuery, undefined);
  assert.deepEqual(zones["c.example"].allowQuery, ["10.0.0.0/8"]);
  assert.deepEqual(zones["e.example"].allowQuery, ["::/0"], "there is no key k1");
  assert.match(told, /zone d\.example is left out: allow-query restricts queries/);
  assert.deepEqual(zones["a.example"].allowTransfer, ["10.0.0.1"]);
  const certified = imported(t, `server:\n  tls-auth-xfr-only: yes\n${text}`);
  assert.equal(certified.zones["a.example"].allowTransfer, undefined);
  assert.match(certified.told, /provide-xfr is left out: with tls-auth-xfr-only/);
});

test("a family that NSD does not serve is not listened on", (t) => {
  const listen = (more: string) => imported(t, `server:\n  port: 54\n${more}`).node.listen;
  assert.deepEqual(listen(""), ["*:54"]);
  assert.deepEqual(listen("  do-ip6: no\n"), ["0.0.0.0:54"]);
  assert.deepEqual(listen("  ip4-only: yes\n"), ["0.0.0.0:54"]);
  assert.deepEqual(listen("  ip6-only: yes\n"), ["[::]:54"]);
  assert.deepEqual(listen("  do-ip4: no\n"), ["[::]:54"]);
  assert.deepEqual(listen("  do-ip4: no\n  do-ip6: no\n"), ["127.0.0.1:53"]);
});

test("a rule that gives neither a key nor NOKEY allows no client", (t) => {
  const text = "zone:\n  name: a.example\n  zonefile: x\n  provide-xfr: 10.0.0.1\n";
  const { zones, told } = imported(t, text);
  assert.equal(zones["a.example"].allowTransfer, undefined);
  assert.match(told, /^4 zone a\.example: provide-xfr 10\.0\.0\.1 is left out/m);
});
