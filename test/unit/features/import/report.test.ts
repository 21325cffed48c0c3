// SPDX-License-Identifier: Apache-2.0
/** What `azimuth import` says and returns, on real files. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { parse } from "yaml";
import { createSite, zoneText } from "../../../support/daemon.ts";
import { runVerb } from "../../../support/verbs.ts";

function importer(t: TestContext, from: string, text: string, files: Record<string, string> = {}) {
  const site = createSite(t, {});
  site.write("old.conf", text.replaceAll("FOLDER", site.folder));
  for (const name of ["a", "b", "db.a.example."]) site.write(name, zoneText(1));
  for (const [name, content] of Object.entries(files)) site.write(name, content);
  return async (...more: string[]) => {
    const { code, out, err } = await runVerb(site, "import", from, "old.conf", ...more);
    return { code, err, config: parse(out) };
  };
}

const zone = (name: string, file: string, more = "") =>
  `zone "${name}" { type primary; file "${file}"; allow-transfer { none; }; ${more} };`;

test("settings that change no answer are listed separately, and are no difference", async (t) => {
  const run = importer(
    t,
    "nsd",
    'server:\n zonesdir: FOLDER\n pidfile: x\nzone:\n name: "a.example."\n zonefile: "db.%s"\n',
  );
  const { code, err } = await run();
  assert.equal(code, 0, err);
  assert.match(
    err,
    /^Settings that change no answer\n.*pidfile is not mapped\n\nZones: 1 exact, 0 not exact, 0 lost.\n$/,
  );
});

test("a lost zone comes first, and is a failure", async (t) => {
  const text = `options { pid-file "x"; dns64 64:ff9b::/96 {}; }; ${zone("a.example", "a")} ${zone("b.example", "b", "allow-query { !localnets; any; };")}`;
  const { code, err, config } = await importer(t, "bind", text)();
  assert.deepEqual([code, Object.keys(config.zones)], [1, ["a.example"]]);
  assert.match(
    err,
    /^Lost.*\n.*b.example is left out.*\n\nTo check.*\n.*dns64.*\n\nSettings.*\n.*pid-file.*\n\nZones: 0 exact, 1 not exact, 1 lost/,
  );
});

test("never-wider: each view is a configuration, and one with a condition listens on loopback", async (t) => {
  const run = importer(
    t,
    "bind",
    `view inside { match-clients { 10/8; }; allow-query { 10/8; }; ${zone("a.example", "a")} ${zone("s.example", "a", "allow-query { 10.1/16; };")} };
     view world { ${zone("a.example", "b")} zone s.example { in-view inside; }; ${zone("p.example", "b")} };
     view late { zone p.example { in-view world; }; };`,
  );
  const usual = await run();
  assert.equal(usual.code, 1);
  assert.match(
    usual.err,
    /zone a.example of the view inside is left out.*Convert it with --view inside/s,
  );
  const { zones } = (await run("--view", "world")).config;
  assert.deepEqual(Object.keys(zones), ["a.example", "s.example", "p.example"]);
  assert.deepEqual(zones["s.example"].allowQuery, ["10.1.0.0/16"]);
  const { config, err } = await run("--view", "inside");
  assert.deepEqual(
    [config.node.listen, Object.keys(config.zones)],
    [["127.0.0.1:5401"], ["a.example", "s.example"]],
  );
  assert.match(err, /with a firewall: match-clients \{ 10\/8; \}/);
  const late = await run("--view", "late");
  assert.deepEqual(
    [late.code, late.config.node.listen, Object.keys(late.config.zones)],
    [1, ["127.0.0.1:5403"], ["p.example"]],
  );
  for (const { err } of [late, await run("--view", "world")])
    assert.match(err, /zone p.example: the views world and late share it/);
  assert.match(
    (await run("--view", "none")).err,
    /there is no view none: it has inside, world, late/,
  );
});

test("a forwarded zone is open only to clients that all lists allow", async (t) => {
  const zones = `zone f.example { type forward; forwarders port 5353 { 192.0.2.1; 2001:db8::1 port 53; }; };
    zone s.example { type static-stub; server-addresses { 192.0.2.2; }; };`;
  const run = (options: string) =>
    importer(t, "bind", `options { ${options} }; ${zone("a.example", "a")} ${zones}`)();
  const { code, err, config } = await run(
    "allow-recursion { 10/8; 192.0.2.0/24; }; allow-query-cache { 10.1/16; 192.0/16; 172.16/12; };",
  );
  assert.equal(code, 1, err);
  assert.deepEqual(config.zones["f.example"], {
    forward: ["192.0.2.1:5353", "[2001:db8::1]:53"],
    allowForward: ["10.1.0.0/16", "192.0.2.0/24"],
  });
  assert.match(err, /^Approximated.*\n.*zone s.example.*\n\nTo check/);
  assert.match((await run("")).err, /Zones: 1 exact, 2 not exact/);
  assert.deepEqual((await run("")).config.zones["s.example"].allowForward, ["127.0.0.1", "::1"]);
  assert.deepEqual(
    (await run("allow-recursion { !localhost; 10/8; };")).config.zones["s.example"].allowForward,
    [],
  );
  assert.deepEqual(Object.keys((await run("recursion no;")).config.zones), ["a.example"]);
});

test("all primaries of the root zone are kept", async (t) => {
  const primaries = Array.from({ length: 26 }, (_, i) => `192.0.2.${i + 1};`).join(" ");
  const { code, config } = await importer(
    t,
    "bind",
    `zone "." { type secondary; primaries { ${primaries} }; allow-transfer { none; }; };`,
  )();
  assert.deepEqual([code, config.zones["."].primaries.length], [0, 26]);
});

test("zones that nsd-control has added are imported", async (t) => {
  const text = `server: zonesdir: FOLDER zonelistfile: added
    pattern: name: ours zonefile: a provide-xfr: 192.0.2.1 NOKEY notify-retry: 3`;
  const added =
    "# NSD zone list\n# name pattern\nadd a.example ours\r\ndel b.example ours\ncat c.example ours 0a1b\n";
  const { code, err, config } = await importer(t, "nsd", text, { added })();
  assert.deepEqual([code, Object.keys(config.zones)], [0, ["a.example", "c.example"]], err);
  assert.deepEqual(config.zones["a.example"].allowTransfer, ["192.0.2.1"]);
  assert.match((await importer(t, "nsd", text)()).err, /^To check.*\n.*added is not found/);
});

test("a BIND that is also a resolver is flagged for review", async (t) => {
  const codeOf = async (options: string) =>
    (await importer(t, "bind", `options { ${options} }; ${zone("a.example", "a")}`)()).code;
  assert.equal(await codeOf("forwarders { 192.0.2.1; };"), 1);
  assert.equal(await codeOf("allow-recursion { 10/8; };"), 1);
  assert.equal(await codeOf("forwarders { 192.0.2.1; }; recursion no;"), 0);
  assert.equal(await codeOf("recursion yes; allow-recursion { none; };"), 0);
});

test("the value of a setting decides whether it changes answers", async (t) => {
  const codeOf = async (line: string) => {
    const text = `server: zonesdir: FOLDER ${line} zone: name: a.example zonefile: a`;
    return (await importer(t, "nsd", text)()).code;
  };
  assert.equal(await codeOf("round-robin: no minimal-responses: yes"), 0);
  assert.equal(await codeOf("round-robin: yes"), 1);
  assert.equal(await codeOf("minimal-responses: no"), 1);
});

test("never-wider: a server for some clients gets allowQuery, or is converted like a view", async (t) => {
  const zones = `${zone("a.example", "a")} ${zone("b.example", "b", "allow-query { 10.1/16; };")}`;
  const run = importer(t, "bind", `options { allow-query { 10/8; }; }; ${zones}`);
  const listClients = ({ zones }) => Object.values(zones).map(({ allowQuery }) => allowQuery);
  assert.deepEqual(listClients((await run()).config), [["10.0.0.0/8"], ["10.1.0.0/16"]]);
  const { config, err } = await run("--view", "_default");
  assert.deepEqual(
    [config.node.listen, listClients(config)],
    [["127.0.0.1:5401"], [undefined, ["10.1.0.0/16"]]],
  );
  assert.match(err, /with a firewall: allow-query \{ 10\/8; \}/);
});

const knot = (sections: string, items: string) =>
  `server:\n  listen: 127.0.0.1\n${sections}\nzone:\n  - domain: a.example\n    file: FOLDER/a\n    ${items}\n`;

test("answers that Knot synthesises or proxies count as lost", async (t) => {
  const errOf = async (sections: string, items = "") =>
    (await importer(t, "knot", knot(sections, items))()).err;
  const proxy =
    "template:\n  - id: default\n    global-module: mod-dnsproxy/p\nmod-dnsproxy:\n  - id: p";
  assert.match(await errOf(proxy), /^To check/);
  const lost = /^Lost.*Zones: 0 exact, 1 not exact/s;
  assert.match(await errOf(`${proxy}\n    catch-nxdomain: on`), lost);
  assert.match(await errOf("", "module: mod-synthrecord/s"), lost);
  assert.match(await errOf("", "reverse-generate: b.example"), lost);
});

test("updates that may exist only in a journal are flagged for review", async (t) => {
  const secret = "MTIzNDU2Nzg5MDEyMzQ1Njc4OTA=";
  const bind = `key k { algorithm hmac-sha256; secret "${secret}"; }; ${zone("a.example", "a", "allow-update { key k; };")}`;
  assert.match((await importer(t, "bind", bind, { "a.jnl": "" })()).err, /rndc sync/);
  assert.doesNotMatch((await importer(t, "bind", bind)()).err, /rndc sync/);
  const acl = `key:\n  - id: k\n    secret: ${secret}\nacl:\n  - id: u\n    key: k\n    action: update`;
  const run = (items: string) => importer(t, "knot", knot(acl, items))();
  assert.match((await run("acl: u\n    zonefile-sync: -1")).err, /zone-flush/);
  assert.doesNotMatch((await run("acl: u")).err, /zone-flush/);
});

test("a file that cannot be read gets one line, without a heading", async (t) => {
  const { code, err } = await importer(t, "knot", "acl: ; no comment\n")();
  assert.equal(code, 1);
  assert.match(err, /^\S*old.conf:1: acl .* is a section name with text after it\n$/);
});

test("a signed zone does not count as exact before it has its keys", async (t) => {
  const { code, err } = await importer(
    t,
    "bind",
    zone("a.example", "a", "dnssec-policy default;"),
  )();
  assert.equal(code, 1);
  assert.match(err, /^Waiting.*\n.*a.example: it is signed/);
  assert.match(err, /Zones: 0 exact, 0 not exact, 0 lost, 1 waiting for keys/);
});

test("a difference in a setting makes its zone not exact, or all zones if it names none", async (t) => {
  const zones = `${zone("a.example", "a", "allow-query { localhost; localnets; };")} ${zone("b.example", "b")}`;
  const { code, err, config } = await importer(t, "bind", zones)();
  assert.equal(code, 1);
  assert.ok(config.zones["a.example"].allowQuery.includes("127.0.0.0/8"));
  assert.match(
    err,
    /localnets was converted to the networks of this machine.*1 exact, 1 not exact/s,
  );

  const all = await importer(t, "bind", `options { dnssec-enable no; }; ${zones}`)();
  assert.match(all.err, /Zones: 0 exact, 2 not exact/);

  const notifying = zone("a.example", "a", "also-notify { 192.0.2.1 tls unknown; };");
  const ofServer = await importer(t, "bind", `${notifying} ${zone("b.example", "b")}`)();
  assert.match(ofServer.err, /server 192.0.2.1 is left out.*1 exact, 1 not exact/s);
});
