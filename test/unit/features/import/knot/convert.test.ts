// SPDX-License-Identifier: Apache-2.0
/** A knot.conf as azimuth.yaml: the same zones, servers and rules, and a note for all the rest. */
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

const MAIN = `server:
    listen: [ 127.0.0.1@5311, ::1 ]
    automatic-acl: on
    identity: "ns1"
log:
  - target: syslog
    any: info
key:
  - id: K1.
    algorithm: hmac-sha256
    secret: ${SECRET}
  - id: old
    algorithm: hmac-sha224
    secret: ${SECRET}
remote:
  - id: hidden
    address: [ 192.0.2.1@5353, 2001:db8::1 ]
    key: k1.
  - id: Upper
    address: 192.0.2.2
  - id: weak
    address: 192.0.2.3
    key: old
  - id: quiet
    address: 192.0.2.4
    automatic-acl: off
    no-edns: on
remotes:
  - id: both
    remote: [ Upper, quiet ]
acl:
  - id: nets
    address: [ 192.0.2.0/24, 2001:db8::9, 192.0.2.1-192.0.2.9 ]
    key: k1
    action: [ transfer, notify ]
  - id: never
    address: 192.0.2.66
    deny: on
  - id: change
    key: k1
    action: update
  - id: some
    key: k1
    action: update
    update-type: A
  - id: peers
    remote: hidden
    action: transfer
  - id: query
    address: 192.0.2.0/24
include: more.conf
`;

const MORE = `template:
  - id: default
    storage: FOLDER
    file: %s.zone
    semantic-checks: on
    dnssec-signing: off
  - id: fetched
    storage: FOLDER
    master: hidden
    acl: nets
  - id: quiet
    master: Upper
  - id: hashed
    storage: FOLDER
    file: "%c[0]/%c[0-1]/%l[0]/%l[9]%%%s"
zone:
  - domain: Example.org.
    notify: both
    acl: [ peers, change, query ]
  - domain: example.net
    template: fetched
  - domain: hash.example
    template: hashed
    dnssec-signing: on
  - domain: closed.example
    acl: [ nets, never ]
  - domain: some.example
    acl: some
  - domain: weak.example
    master: weak
  - domain: catalog.example
    template: fetched
    catalog-role: interpret
    catalog-template: fetched
  - domain: other.example
    master: Upper
    catalog-role: interpret
    catalog-template: [fetched, quiet]
  - domain: half.example
    master: Upper
    catalog-role: interpret
    catalog-template: [fetched, default]
  - domain: made.example
    catalog-role: generate
`;

function write(t: Parameters<typeof createFolder>[0]) {
  const made = createFolder(t);
  made.write("more.conf", MORE.replaceAll("FOLDER", made.folder));
  return { ...made, file: made.write("knot.conf", MAIN) };
}

test("zones, keys, servers and rules of a knot.conf are converted", (t) => {
  const made = write(t);
  const { yaml, notes } = importConfig("knot", made.file);
  const keyed = (prefix: string) => ({ prefix, key: "k1" });
  const nets = [keyed("192.0.2.0/24"), keyed("2001:db8::9/128")];
  const fetched = { primaries: ["hidden"], allowTransfer: nets, allowNotify: nets };
  const members = { ...fetched, notify: [], allowQuery: ["any"] };
  const rights = [
    { zones: ["example.org"] },
    { zones: ["some.example"], types: ["A"] },
    { zones: ["some.example"], types: ["ANY"], deny: true },
  ];
  const quiet = {
    primaries: ["server-1"],
    notify: [],
    allowTransfer: [],
    allowNotify: [],
    allowQuery: ["any"],
  };
  assert.deepEqual(parse(yaml!), {
    node: { listen: ["127.0.0.1:5311", "[::1]:53"], identity: { serverId: "ns1" } },
    keys: { k1: { algorithm: "hmac-sha256", secret: SECRET, rights } },
    remotes: {
      "server-1": { addresses: ["192.0.2.2:53"] },
      quiet: { addresses: ["192.0.2.4:53"] },
      hidden: { addresses: ["192.0.2.1:5353", "[2001:db8::1]:53"], key: "k1" },
    },
    signing: { "from-knot": { imported: true, zskDays: 30 } },
    zones: {
      "example.org": {
        file: join(made.folder, "example.org.zone"),
        notify: ["server-1", "quiet"],
        allowTransfer: ["192.0.2.2", keyed("192.0.2.1/32"), keyed("2001:db8::1/128")],
        allowUpdate: [{ key: "k1" }],
      },
      "example.net": fetched,
      "hash.example": {
        file: join(made.folder, "h/ha/example/%hash.example"),
        dnssec: "from-knot",
      },
      "closed.example": { file: join(made.folder, "closed.example.zone") },
      "some.example": {
        file: join(made.folder, "some.example.zone"),
        allowUpdate: [{ key: "k1" }],
      },
      "catalog.example": { ...fetched, allowQuery: nets, catalog: { members } },
      "other.example": {
        primaries: ["server-1"],
        allowQuery: [],
        catalog: { members, groups: { fetched: members, quiet } },
      },
      "half.example": { primaries: ["server-1"], allowQuery: [] },
    },
  });
  const told = notes.map(({ line, text }) => `${line} ${text}`);
  assert.deepEqual(told.toSorted(), TOLD.toSorted());
  assert.ok(!told.join().includes(SECRET));
  const loaded = loadConfig(made.write("azimuth.yaml", yaml!), { defaultCountryFile: "/none" });
  assert.deepEqual(loaded.faults, []);
  assert.equal(loaded.value?.state.zones.length, 8);
});

const TOLD = [
  "5 the section log is not mapped",
  "12 key old is left out: hmac-sha224 is not supported",
  "36 acl never: queries cannot be denied: list the clients of a zone in allowQuery",
  "5 template default: semantic-checks is not mapped",
  "27 server quiet: no-edns is not mapped",
  "33 acl nets: the range 192.0.2.1-192.0.2.9 is left out: write it as networks",
  "22 zone hash.example: it is signed, and is not served until its keys are imported: azimuth dnssec import hash.example /var/lib/knot/keys/keys --from 127.0.0.1:5311 --offline",
  "26 zone closed.example: all rules for transfer are left out: the acl never is a deny rule, and access lists of Azimuth have no exceptions",
  "26 zone closed.example: all rules for notify are left out: the acl never is a deny rule, and access lists of Azimuth have no exceptions",
  "21 server weak is left out: key old does not exist",
  "29 zone weak.example is left out: none of its primaries could be converted",
  "39 members of the catalog half.example are left out: the template default has no primaries",
  "43 catalog made.example is left out: it has no members",
];

test("a generated catalog keeps its members and their groups", (t) => {
  const text = `zone:
  - domain: c.example
    catalog-role: generate
  - domain: a.example
    catalog-role: member
    catalog-zone: C.example.
    catalog-group: signed
  - domain: b.example
`;
  const { catalogs, zones } = parse(importConfig("knot", createFolder(t).write("c", text)).yaml!);
  assert.deepEqual(catalogs, { "c.example": { zones: ["a.example"], allowQuery: [] } });
  assert.deepEqual(Object.keys(zones), ["a.example", "b.example"]);
  assert.deepEqual(zones["a.example"].catalogGroups, ["signed"]);
});

const knotc = findDaemon("knotc");
const noKnotc = knotc === null && "no knotc here: scripts/install-peers.sh";

test("Knot accepts the sample", { skip: noKnotc }, (t) => {
  const { file } = write(t);
  const { status, stderr } = spawnSync(knotc!, ["-c", file, "conf-check"], { encoding: "utf8" });
  assert.equal(status, 0, stderr);
});

test("a file that is no knot.conf is reported with its line, and gives nothing", (t) => {
  const { write } = createFolder(t);
  const { yaml, notes } = importConfig("knot", write("x.conf", "zone:\n  - domain a\n"));
  assert.equal(yaml, null);
  assert.deepEqual(
    notes.map(({ line, text }) => [line, text]),
    [[2, "expected `key: value`"]],
  );
});

const DEBIAN = "/etc/knot/knot.conf";

test("Debian's default knot.conf is imported", {
  skip: !existsSync(DEBIAN) && `no ${DEBIAN}`,
}, () => {
  const { yaml } = importConfig("knot", DEBIAN);
  assert.deepEqual(Object.keys(parse(yaml!).zones), []);
});

test("a folder that an include matches is skipped", (t) => {
  const { write, folder } = createFolder(t);
  mkdirSync(join(folder, "conf.d/old"), { recursive: true });
  write("conf.d/a.conf", "zone:\n  - domain: a.example\n");
  const file = write("knot.conf", "include: conf.d/*\ninclude: conf.d\n");
  const { yaml } = importConfig("knot", file);
  const made = parse(yaml!);
  assert.deepEqual(Object.keys(made.zones), ["a.example"]);
  // Knot listens nowhere without `listen`.
  assert.deepEqual(made.node.listen, ["127.0.0.1:53"]);
});

test("a zone that a module shows to some clients alone is left out", (t) => {
  const catalog = "  - domain: c\n    master: m\n    catalog-role: interpret\n";
  const text = (common: string) => `remote:
  - id: m
    address: 192.0.2.1
mod-queryacl:
  - id: inside
    address: 10.0.0.0/8
  - id: range
    address: 10.0.0.1-10.0.0.9
  - id: door
    interface: 10.0.0.1
template:
  - id: default
    ${common}
  - id: some
    master: m
    module: [mod-rrl/x, mod-queryacl/inside]
zone:
  - domain: a.example
  - domain: b.example
    module: mod-queryacl/inside
  - domain: d.example
    template: some
${catalog}    catalog-template: some
`;
  const imported = (common: string) => {
    const { yaml, notes } = importConfig("knot", createFolder(t).write("knot.conf", text(common)));
    return { zones: parse(yaml!).zones, told: notes.map((one) => one.text).join("\n") };
  };
  const { zones, told } = imported("file: x");
  assert.equal(zones["a.example"].allowQuery, undefined);
  for (const row of [zones["b.example"], zones["d.example"], zones.c.catalog.members])
    assert.deepEqual(row.allowQuery, ["10.0.0.0/8"]);
  assert.doesNotMatch(told, /mod-queryacl/);

  const global = imported("global-module: mod-queryacl/inside");
  assert.deepEqual(global.zones["a.example"].allowQuery, ["10.0.0.0/8"]);
  for (const module of ["mod-queryacl/range", "mod-queryacl/door"])
    assert.deepEqual(imported(`global-module: ${module}`).zones, {}, module);
  assert.deepEqual(imported("global-module: mod-queryacl").zones, {});
});
