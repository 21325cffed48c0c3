// SPDX-License-Identifier: Apache-2.0
/** Settings of BIND, NSD and Knot that Azimuth has too: identity, cookies, limits, source addresses. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { type TestContext, test } from "node:test";
import { parse } from "yaml";
import { loadConfig } from "../../../src/config/load.ts";
import { importConfig } from "../../../src/server/importing.ts";
import { createFolder } from "../../support/control.ts";
import { findDaemon } from "../../support/peers.ts";

const COOKIE = "000102030405060708090a0b0c0d0e0f";
const OLD_COOKIE = "ffffffffffffffffffffffffffffffff";

type Source = "bind" | "knot" | "nsd";

/** The result is one that Azimuth loads. */
function convert(t: TestContext, from: Source, text: string) {
  const { write } = createFolder(t);
  const { yaml, notes } = importConfig(from, write("old.conf", text));
  const loaded = loadConfig(write("azimuth.yaml", yaml!), { defaultCountryFile: "" });
  assert.ok(loaded.value !== null, JSON.stringify(loaded.faults));
  const { node, remotes, zones } = parse(yaml!);
  const { listen: _, ...settings } = node;
  const told = notes.map((one) => one.text).filter((one) => !one.startsWith("no listen address"));
  return { settings, remotes, zones, told };
}

const BIND = `options {
  version none; hostname "ns"; server-id "ns";
  cookie-secret "${COOKIE}"; cookie-secret "${OLD_COOKIE}"; cookie-algorithm siphash24;
  require-server-cookie yes;
  tcp-clients 500; tcp-idle-timeout 250; max-udp-size 1400;
  rate-limit { responses-per-second 10; errors-per-second 10; all-per-second 80;
    exempt-clients { 10/8; 2001:db8::1; }; };
  transfer-source 192.0.2.53; transfer-source-v6 2001:db8::53; notify-source 192.0.2.54;
  allow-transfer { none; }; notify explicit;
};
server 192.0.2.2 { transfer-source 192.0.2.55; };
zone "a.example" { type secondary; primaries { 192.0.2.1; 192.0.2.2; 2001:db8::1; };
  also-notify { 192.0.2.1; }; };
zone "b.example" { type secondary; primaries { 192.0.2.1; }; transfer-source *; };
`;

const NSD = `server:
  hide-version: yes
  identity: "ns"
  nsid: 6e73
  answer-cookie: yes
  cookie-secret: "${COOKIE}"
  server-count: 2
  tcp-count: 250
  tcp-timeout: 25
  ipv4-edns-size: 1400
  ipv6-edns-size: 1400
  rrl-ratelimit: 10
zone:
  name: a.example
  request-xfr: 192.0.2.1 NOKEY
  request-xfr: 2001:db8::1 NOKEY
  outgoing-interface: 2001:db8::53
  outgoing-interface: 192.0.2.53
`;

const KNOT = `server:
  version: ""
  identity: ns
  nsid: 0x6e73
  tcp-max-clients: 500
  tcp-idle-timeout: 1m
  udp-max-payload: 1400
mod-rrl:
  - id: unused
    rate-limit: 99
  - id: all
    rate-limit: 10
    slip: 2
    whitelist: [10.0.0.0/8, 2001:db8::1]
mod-cookies:
  - id: all
    secret: 0x${COOKIE}
remote:
  - id: hidden
    address: [192.0.2.1, 2001:db8::1]
    via: [2001:db8::53, 192.0.2.53]
template:
  - id: default
    global-module: [mod-cookies/all, mod-rrl/all]
zone:
  - domain: a.example
    master: hidden
`;

const identity = { version: "off", serverId: "ns", nsid: "ns" };
const allow = ["10.0.0.0/8", "2001:db8::1/128"];
const v4 = { addresses: ["192.0.2.1:53"], source: "192.0.2.53" };
const v6 = { addresses: ["[2001:db8::1]:53"], source: "2001:db8::53" };

for (const [from, program, text] of [
  ["bind", "named-checkconf", BIND],
  ["nsd", "nsd-checkconf", NSD],
  ["knot", "knotc", KNOT],
] as const) {
  const checker = findDaemon(program);
  test(`${program} takes the sample`, { skip: checker === null && `no ${program} here` }, (t) => {
    const file = createFolder(t).write("old.conf", text);
    const words = from === "knot" ? ["-c", file, "conf-check"] : [file];
    const { status, stdout, stderr } = spawnSync(checker!, words, { encoding: "utf8" });
    assert.equal(status, 0, stdout + stderr);
  });
}

test("the settings of BIND are kept", (t) => {
  const { settings, remotes, zones, told } = convert(t, "bind", BIND);
  const answers = { mode: "on", answersPerSecond: 10, answersAtOnce: 10, slip: 2 };
  const requests = { requestMode: "on", requestsPerAddress: 80, requestsPerNetwork: 80 };
  assert.deepEqual(settings, {
    identity,
    cookies: { demand: true, secrets: [COOKIE, OLD_COOKIE] },
    udpPayloadSizeMax: 1400,
    limits: { tcpConnections: 500, tcpIdleSecs: 25 },
    rateLimit: { ...answers, ...requests, allow },
  });
  const servers = (ids: readonly string[]) => ids.map((id) => remotes[id]);
  const own = { addresses: ["192.0.2.2:53"], source: "192.0.2.55" };
  assert.deepEqual(servers(zones["a.example"].primaries), [v4, own, v6]);
  assert.deepEqual(servers(zones["a.example"].notify), [{ ...v4, source: "192.0.2.54" }]);
  assert.deepEqual(servers(zones["b.example"].primaries), [{ addresses: v4.addresses }]);
  assert.deepEqual(told, []);
});

test("the settings of NSD are kept", (t) => {
  const { settings, remotes, told } = convert(t, "nsd", NSD);
  assert.deepEqual(settings, {
    identity,
    cookies: { enabled: true, secrets: [COOKIE] },
    udpPayloadSizeMax: 1400,
    limits: { tcpConnections: 500, tcpIdleSecs: 25 },
    rateLimit: { mode: "on", answersPerSecond: 10, answersAtOnce: 10, slip: 2 },
  });
  assert.deepEqual(Object.values(remotes), [v4, v6]);
  assert.deepEqual(told, ["server: server-count is not mapped"]);
  const secretFile = createFolder(t).write("secrets", `${OLD_COOKIE}\n`);
  const inFile = convert(t, "nsd", `${NSD}server:\n  cookie-secret-file: "${secretFile}"\n`);
  assert.deepEqual(inFile.settings.cookies, { enabled: true, secretFile });
});

test("the settings of Knot are kept, with the modules that are in use", (t) => {
  const { settings, remotes, zones, told } = convert(t, "knot", KNOT);
  assert.deepEqual(settings, {
    identity,
    cookies: { demand: true, secrets: [COOKIE] },
    udpPayloadSizeMax: 1400,
    limits: { tcpConnections: 500, tcpIdleSecs: 60 },
    rateLimit: { mode: "on", answersPerSecond: 10, slip: 2, allow },
  });
  assert.deepEqual(Object.values(remotes), [v4, v6]);
  assert.deepEqual([zones["a.example"].primaries, told], [Object.keys(remotes), []]);
  const unused = convert(t, "knot", KNOT.replace(/.*global-module.*\n/, ""));
  assert.deepEqual([unused.settings.rateLimit, unused.settings.cookies], [undefined, undefined]);
});

test("a hidden name stays hidden, also in the NSID", (t) => {
  const hidden = { serverId: "off", nsid: "off" };
  assert.deepEqual(convert(t, "bind", "options { hostname none; };").settings.identity, hidden);
  assert.deepEqual(convert(t, "nsd", "server: hide-identity: yes").settings.identity, hidden);
  assert.deepEqual(convert(t, "knot", "server:\n  identity:\n  nsid:").settings.identity, hidden);
  const binary = convert(t, "nsd", "server: nsid: ff00");
  assert.deepEqual(binary.settings.identity, { nsid: "off" });
  assert.deepEqual(binary.told, ["server: nsid is not mapped: it is not text"]);
});

test("a value that Azimuth does not take gets a note, without the secret", (t) => {
  const text = 'options { max-udp-size 100; tcp-clients many; cookie-secret "0123456789abcdef"; };';
  const { settings, told } = convert(t, "bind", text);
  assert.deepEqual(settings, { udpPayloadSizeMax: 512 });
  assert.deepEqual(told, [
    "options: max-udp-size: node.udpPayloadSizeMax cannot be 100, and is 512",
    "options: tcp-clients is not mapped: node.limits.tcpConnections does not take this value",
    "options: cookie-secret is not mapped: node.cookies.secrets does not take this value",
  ]);
});

test("lists are cut to the length that Azimuth takes", (t) => {
  const lines = Array.from({ length: 17 }, (_, i) => `request-xfr: 192.0.2.${i + 1} NOKEY`);
  const { zones, told } = convert(t, "nsd", `zone: name: a.example ${lines.join(" ")}`);
  assert.equal(zones["a.example"].primaries.length, 16);
  assert.deepEqual(told, ["zone a.example: primaries: only the first 16 of 17 entries are kept"]);
});

test("a zone of type native is a primary, and one that BIND signs gets a warning", (t) => {
  const native = convert(t, "bind", 'zone "a.example" IN { type native; file "/a"; };');
  assert.deepEqual([native.zones, native.told], [{ "a.example": { file: "/a" } }, []]);
  const signed = (policy: string) =>
    convert(t, "bind", `zone "a.example" { type native; file "/a"; dnssec-policy ${policy}; };`)
      .told;
  assert.match(signed("default").join(), /does not sign zones.*DS record/);
  assert.deepEqual(signed("none"), []);
});

test("clear of Knot drops the sections before it, also from an included file", (t) => {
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

test("the networks of a blackhole are in no access list and no list of servers", (t) => {
  const of = (blackhole: string, allowed: string) =>
    convert(
      t,
      "bind",
      `key k { algorithm hmac-sha256; secret "${OLD_COOKIE}"; };
      acl bogus { 10/9; 192.0.2.2; }; options { blackhole { ${blackhole} }; };
      zone "a.example" { type secondary; primaries { 192.0.2.1; 192.0.2.2; }; notify no;
        allow-transfer { ${allowed} }; };`,
    );
  const { zones, remotes, told } = of("!10.64/10; bogus;", "10/8; 192.0.2.2; 192.0.2.3;");
  assert.deepEqual(zones["a.example"].allowTransfer, ["10.64.0.0/10", "10.128.0.0/9", "192.0.2.3"]);
  assert.deepEqual(Object.values(remotes), [{ addresses: v4.addresses }]);
  assert.match(told[0]!, /blackhole: .* Azimuth answers their queries/);
  assert.deepEqual(
    of("192/2;", "key k;").zones["a.example"],
    undefined,
    "its primaries are in the blackhole",
  );
  const keyed = ["64.0.0.0/2", "128.0.0.0/1", "::/0"].map((prefix) => ({ prefix, key: "k" }));
  assert.deepEqual(of("0/2;", "key k;").zones["a.example"].allowTransfer, keyed);
  assert.equal(of("localnets;", "any;").zones["a.example"].allowTransfer, undefined);
});
