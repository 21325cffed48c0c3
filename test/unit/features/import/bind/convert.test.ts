// SPDX-License-Identifier: Apache-2.0
/** A named.conf as azimuth.yaml: never wider than it was, and a note for all that was left out. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { parse } from "yaml";
import { importConfig } from "../../../../../src/features/import/offline.ts";
import { loadConfig } from "../../../../../src/state/config/load.ts";
import { createFolder } from "../../../../support/control.ts";
import { findDaemon } from "../../../../support/peers/peers.ts";

const SECRET = "MTIzNDU2Nzg5MDEyMzQ1Njc4OTA=";

const MAIN = `// three
# kinds /* of
/* comments // { " */
key "K1." { algorithm HMAC-SHA256; secret "${SECRET}"; };
acl inside { 10/8; 2001:db8::/32; };
acl odd { !key k1; 10/8; };
primaries hidden port 5353 { 192.0.2.1 key k1; 2001:db8::1; };
options {
  directory "ZONES";
  listen-on port 5300 { 127.0.0.1; };
  listen-on-v6 { none; };
  allow-transfer { inside; key k1; };
  recursion no;
};
include "zones.conf";
`;

const ZONES = `zone "Example.org" IN {
  type master;
  file "org.zone";
  also-notify { hidden; 192.0.2.7 port 54; };
  allow-update { key k1; };
};
zone "example.net" {
  type secondary;
  primaries { hidden; };
  file "net.kept";
  allow-transfer { none; };
  allow-notify { localhost; };
};
zone "odd.example" { type primary; file "odd.zone"; notify no; allow-transfer { odd; };
  also-notify { 192.0.2.8; }; dnssec-policy default; inline-signing yes; };
zone "up.example" { type primary; file "up.zone"; allow-update { 192.0.2.1; }; };
zone "." { type hint; file "root"; };
zone "fwd.example" { type forward; forwarders { 192.0.2.1; }; };
`;

function write(t: Parameters<typeof createFolder>[0]) {
  const made = createFolder(t);
  const file = made.write(
    "named.conf",
    MAIN.replace("ZONES", made.folder).replace('"zones.conf"', `"${made.folder}/zones.conf"`),
  );
  made.write("zones.conf", ZONES);
  return { ...made, file };
}

test("zones, keys, servers and rules of a named.conf are converted", (t) => {
  const made = write(t);
  const { yaml, notes } = importConfig("bind", made.file);
  const all = ["10.0.0.0/8", "2001:db8::/32", { key: "k1" }];
  const inFolder = (name: string) => join(made.folder, name);
  assert.deepEqual(parse(yaml!), {
    node: { listen: ["127.0.0.1:5300"] },
    keys: { k1: { algorithm: "hmac-sha256", secret: SECRET } },
    remotes: {
      "server-1": { addresses: ["192.0.2.1:5353"], key: "k1" },
      "server-2": { addresses: ["[2001:db8::1]:5353"] },
      "server-3": { addresses: ["192.0.2.7:54"] },
    },
    signing: { "from-bind": { imported: true } },
    zones: {
      "example.org": {
        file: inFolder("org.zone"),
        notify: ["server-1", "server-2", "server-3"],
        allowTransfer: all,
        notifyNs: true,
        allowUpdate: [{ key: "k1" }],
      },
      "example.net": {
        primaries: ["server-1", "server-2"],
        allowNotify: ["127.0.0.1", "::1"],
        notifyNs: true,
      },
      "odd.example": { file: inFolder("odd.zone"), dnssec: "from-bind" },
      "up.example": { file: inFolder("up.zone"), allowTransfer: all, notifyNs: true },
    },
  });
  const told = notes.map(({ line, text }) => `${line} ${text}`).join("\n");
  for (const part of [
    "12 zone example.net: allow-notify: localhost",
    "14 zone odd.example: allow-transfer is left out as a whole: its exceptions",
    "16 zone up.example: allow-update: a rule without a key",
    "17 zone . is left out: type hint",
    "18 zone fwd.example is left out: BIND forwards nothing",
  ]) {
    assert.ok(told.includes(part), `${part} in\n${told}`);
  }
  assert.doesNotMatch(told, /recursion/, "without recursion nothing differs");
  assert.ok(!told.includes(SECRET));
  const loaded = loadConfig(made.write("azimuth.yaml", yaml!), { defaultCountryFile: "/none" });
  assert.deepEqual(loaded.faults, []);
  assert.equal(loaded.value?.state.zones.length, 4);
});

const checkconf = findDaemon("named-checkconf");
const noCheckconf = checkconf === null && "no named-checkconf here: scripts/install-peers.sh";

test("BIND accepts the sample", { skip: noCheckconf }, (t) => {
  const { file } = write(t);
  const { status, stdout } = spawnSync(checkconf!, [file], { encoding: "utf8" });
  assert.equal(status, 0, stdout);
});

test("catalogs: members have the lists of the options, and nothing of the catalog's own", (t) => {
  const { write: put, folder } = createFolder(t);
  const file = put(
    "named.conf",
    `primaries hidden { 192.0.2.1; };
options { directory "${folder}"; allow-transfer { 10.0.0.0/8; }; catalog-zones {
  zone "Cat.example" default-primaries port 54 { hidden; 192.0.2.2; } in-memory yes;
  zone "bare.example" zone-directory "x";
  zone "none.example" default-masters { 192.0.2.1; };
}; };
zone "cat.example" { type secondary; primaries { hidden; }; allow-transfer { any; }; };
zone "bare.example" { type secondary; primaries { hidden; }; };
`,
  );
  const { yaml, notes } = importConfig("bind", file);
  const { zones, remotes } = parse(yaml!);
  const primaries = ["server-1", "server-2"];
  assert.deepEqual(zones["cat.example"], {
    allowQuery: ["any"],
    primaries: ["server-1"],
    allowTransfer: ["any"],
    notifyNs: true,
    catalog: {
      members: {
        allowQuery: ["any"],
        primaries,
        notify: [],
        notifyNs: true,
        allowTransfer: ["10.0.0.0/8"],
        allowNotify: [],
      },
    },
  });
  assert.deepEqual(remotes["server-2"], { addresses: ["192.0.2.2:54"] });
  assert.equal(zones["bare.example"].catalog, undefined);
  const told = notes.map(({ line, text }) => `${line} ${text}`).join("\n");
  assert.match(told, /^4 catalog bare\.example is not mapped: it has no default-primaries/m);
  assert.match(told, /^5 catalog none\.example is not mapped: there is no such zone/m);
  assert.doesNotMatch(told, /catalog-zones/);
  const loaded = loadConfig(put("azimuth.yaml", yaml!), { defaultCountryFile: "/none" });
  assert.deepEqual(loaded.faults, []);
});

test("the first of several views is imported", (t) => {
  const { write: put, folder } = createFolder(t);
  const view = (name: string) =>
    `view ${name} { zone a.example { type primary; file "${name}"; }; };`;
  const { yaml, notes } = importConfig(
    "bind",
    put("named.conf", `${view("in")}\n${view("out")}\n`),
  );
  assert.deepEqual(parse(yaml!).zones, {
    "a.example": { file: join(folder, "in"), notifyNs: true },
  });
  assert.ok(notes.some(({ line, text }) => line === 2 && /view out is not mapped/.test(text)));
});

test("a file that is no named.conf is reported with its line, and gives nothing", (t) => {
  const { write: put } = createFolder(t);
  const cases: readonly (readonly [string, number, RegExp])[] = [
    ["options {\n", 1, /\{ without \}/],
    ["\n}\n", 2, /\} without \{/],
    ["a b", 1, /; is missing/],
    ['a\n"b', 2, /not closed/],
    ["x; /* y", 1, /not closed/],
    ["\ninclude nowhere;", 2, /nowhere/],
    ['include "named.conf";', 1, /nowhere|includes itself/],
  ];
  for (const [text, line, wanted] of cases) {
    const { yaml, notes } = importConfig("bind", put("named.conf", text));
    assert.equal(yaml, null, text);
    assert.match(notes.at(-1)!.text, wanted, text);
    assert.equal(notes.at(-1)!.line, line, text);
  }
});

test("Debian's default named.conf is imported", {
  skip: !existsSync("/etc/bind/named.conf") && "no /etc/bind/named.conf here",
}, () => {
  const { yaml, notes } = importConfig("bind", "/etc/bind/named.conf");
  assert.ok("localhost" in parse(yaml!).zones);
  assert.deepEqual(parse(yaml!).node.listen, ["[::]:53", "0.0.0.0:53"]);
  assert.ok(notes.some(({ text }) => text === "zone . is left out: type hint"));
});

test("each value of notify, in any case, gives the right NOTIFY targets", (t) => {
  const { write: put } = createFolder(t);
  const rest = "also-notify { 192.0.2.1; };";
  const cases: readonly (readonly [string, readonly string[]])[] = [
    ...["no", "FALSE", "0"].map((word) => [word, []] as const),
    ...["yes", "True", "1", "explicit"].map((word) => [word, ["p", "s"]] as const),
    ...["primary-only", "Master-Only"].map((word) => [word, ["p"]] as const),
  ];
  for (const [word, telling] of cases) {
    const text = `options { notify ${word}; ${rest} };
zone p { type primary; file x; }; zone s { type secondary; primaries { 192.0.2.2; }; };`;
    const { yaml } = importConfig("bind", put("named.conf", text));
    const zones = Object.entries<{ notify?: unknown; notifyNs?: unknown }>(parse(yaml!).zones);
    const found = zones.filter(([, zone]) => zone.notify !== undefined).map(([apex]) => apex);
    assert.deepEqual(found, telling, word);
    const toNs = zones.filter(([, zone]) => zone.notifyNs === true).map(([apex]) => apex);
    assert.deepEqual(toNs, word === "explicit" ? [] : telling, word);
  }
});

test("NOTIFY to the NS records keeps its port, its source and the keys of servers", (t) => {
  const text = `key k { algorithm hmac-sha256; secret "${SECRET}"; }; server 192.0.2.1 { keys k; };
options { port 54; notify-to-soa yes; notify-source 192.0.2.9; }; zone p { type primary; file x; };`;
  const { zones, remotes } = parse(importConfig("bind", createFolder(t).write("c", text)).yaml!);
  assert.deepEqual(zones.p.notifyNs, { port: 54, primary: true, sources: ["192.0.2.9"] });
  const remote = { addresses: ["192.0.2.1:54"], key: "k", source: "192.0.2.9" };
  assert.deepEqual(Object.values(remotes), [remote]);
});

test("TLS-only transfers stay TLS-only, for zones and for the members of catalogs", (t) => {
  const { write: put } = createFolder(t);
  const text = `options { allow-transfer port 853 transport tls { any; };
  catalog-zones { zone c.example default-primaries { 192.0.2.1; }; }; };
zone c.example { type secondary; primaries { 192.0.2.1; }; };
zone tcp.example { type primary; file x; allow-transfer transport tcp { any; }; };`;
  const { yaml, notes } = importConfig("bind", put("named.conf", text));
  const { zones } = parse(yaml!);
  assert.deepEqual(zones["c.example"].allowTransfer, [{ tls: true }]);
  assert.deepEqual(zones["c.example"].catalog.members.allowTransfer, [{ tls: true }]);
  assert.equal(zones["tcp.example"].allowTransfer, undefined);
  assert.ok(notes.some((one) => /tcp\.example: allow-transfer is left out/.test(one.text)));
  const loaded = loadConfig(put("azimuth.yaml", yaml!), { defaultCountryFile: "/none" });
  assert.deepEqual(loaded.faults, []);
});

test("an include is resolved from the directory that was set before it", (t) => {
  const { write: put, folder } = createFolder(t);
  mkdirSync(join(folder, "etc"));
  mkdirSync(join(folder, "zones"));
  const zone = (name: string) => `zone ${name}.example { type primary; file x; };`;
  put("zones/inner.conf", zone("inner"));
  put("etc/beside.conf", zone("beside"));
  const options = `options { DIRECTORY "${folder}/zones"; };`;
  const text = `${options}\nInclude "inner.conf"; include "inn*.conf2"; include "beside.conf";`;
  const { yaml } = importConfig("bind", put("etc/named.conf", text));
  assert.deepEqual(Object.keys(parse(yaml!).zones), ["inner.example", "beside.example"]);
});

test("update-policy replaces the global allow-update, and a zone with a template is left out", (t) => {
  const text = `key k { algorithm hmac-sha256; secret "${SECRET}"; };
options { allow-update { key k; }; notify no; };
zone a.example { type primary; file a; update-policy { grant k name x.a.example A; }; };
zone b.example { type primary; file b; };
zone c.example { template shut; type primary; file c; };`;
  const { yaml } = importConfig("bind", createFolder(t).write("named.conf", text));
  const { zones, keys } = parse(yaml!);
  assert.deepEqual(Object.keys(zones), ["a.example", "b.example"]);
  assert.deepEqual(keys.k.rights[0], { zones: ["a.example"], names: ["x"], types: ["A"] });
  assert.deepEqual(zones["b.example"].allowUpdate, [{ key: "k" }]);
});
