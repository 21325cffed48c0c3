// SPDX-License-Identifier: Apache-2.0
/** Each kind of harm through each way in that can do it: the finding is the same. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { parseDocument, stringify } from "yaml";
import { stateFolder } from "../../support/cluster/follow.ts";
import { createCluster, isWhole } from "../../support/cluster.ts";
import {
  createSite,
  httpRequest,
  runAzimuth,
  until,
  untilPasses,
  zoneText,
} from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { longTest } from "../../support/long.ts";
import { freePort } from "../../support/ports.ts";
import { runVerb } from "../../support/verbs.ts";
import { startAliasResolver } from "../../support/zones/alias-resolver.ts";
import { dynamicZone, UPDATE_SECRET } from "../../support/zones/dynamic-zone.ts";

const LINES = [
  "www A 192.0.2.1",
  "www AAAA 2001:db8::1",
  "old TXT x",
  "sub NS ns.invalid.",
  `sub DS 1 13 2 ${"ab".repeat(32)}`,
  "ftp CNAME www",
  "kid NS ns.invalid.",
  "lb A 192.0.2.2",
  "*.shop CNAME cdn",
];
const ACCESS = {
  allowTransfer: ["192.0.2.0/24"],
  allowUpdate: [{ key: "k1" }],
  transferSteered: "flatten",
};
const sections = () => ({
  keys: { k1: { secret: UPDATE_SECRET } },
  pops: { fra: { latitude: 50, longitude: 8 } },
  maps: { world: { default: "EU" } },
  pools: {
    web: { endpoints: { f1: { pop: "fra", v4: "198.51.100.1", v6: "2001:db8::51" } } },
    four: { endpoints: { f2: { pop: "fra", v4: "198.51.100.4" } } },
  },
  policies: { web: { pool: "web" }, four: { pool: "four" } },
  zones: {
    "a.example": { file: "a.zone", steer: { cdn: "web" }, ...ACCESS },
    "kid.a.example": { file: "b.zone" },
    "own.a.example": { file: "b.zone" },
    "b.example": { file: "b.zone", allowTransfer: ["192.0.2.0/24"] },
    "c.example": { file: "c.zone", steer: { edge: "four" } },
  },
});

/** `line` goes from a.zone, `more` comes, and `edit` changes the configuration. `command` does the same by API, to `api` for b. */
const HARMS = [
  {
    finding: "www.a.example.: all clients get no IPv6 address",
    line: 1,
    command: "record remove a.example www AAAA",
  },
  {
    finding: "old.a.example.: no records are left",
    line: 2,
    command: "record remove a.example old TXT",
  },
  {
    finding: "sub.a.example.: the zone stops validating without its DS",
    line: 4,
    command: "record remove a.example sub DS",
  },
  {
    finding: "www.a.example.: hidden by a new delegation",
    more: "www NS ns.invalid.",
    command: "record set a.example www NS ns.invalid.",
  },
  {
    finding: "ftp.a.example.: all clients get no address, because the new target does not exist",
    line: 5,
    more: "ftp CNAME none",
    command: "record set a.example ftp CNAME none.a.example.",
  },
  {
    finding: "kid.a.example.: validators reject the zone, because no DS matches its keys",
    more: `kid DS 1 13 2 ${"ab".repeat(32)}`,
    command: `record set a.example kid DS 1\t13\t2\t${"ab".repeat(32)}`,
  },
  {
    finding:
      "app.c.example.: all clients get no address, because the ALIAS target lb.a.example. has none left",
    line: 7,
    command: "record remove a.example lb A",
  },
  {
    finding: "cdn.a.example.: all clients get no IPv6 address",
    edit: (all) => delete all.pools.web.endpoints.f1.v6,
    command: "endpoint set web/f1 v6=null --force",
  },
  {
    finding: "cdn.a.example.: all clients get no IPv4 address",
    edit: (all) => delete all.zones["a.example"].steer,
    command: "steer remove cdn.a.example --force",
  },
  {
    finding: "b.example.: the zone is no longer served",
    edit: (all) => delete all.zones["b.example"],
    command: "zone remove api.example --json",
  },
  {
    finding: "www.a.example.: hidden in a.example. by the new zone www.a.example.",
    edit: (all) => (all.zones["www.a.example"] = { file: "b.zone" }),
    command: "zone add www.a.example --file b.zone",
  },
  {
    finding: "x.own.a.example.: hidden in a.example. by the zone own.a.example.",
    more: "x.own TXT x",
  },
  {
    finding: "y.own.a.example.: hidden in a.example. by the zone own.a.example.",
    edit: (all) => (all.zones["a.example"].steer["y.own"] = "web"),
  },
  {
    finding: "b.example.: transfers are no longer allowed to 192.0.2.0/24",
    edit: (all) => (all.zones["b.example"].allowTransfer = ["198.51.100.0/24"]),
    command: "zone set api.example --allow-transfer 198.51.100.0/24",
  },
  {
    finding: "img.c.example.: all clients get no address, because the ALIAS target cdn.a.example.",
    edit: (all) => delete all.zones["a.example"].steer,
    command: "steer remove cdn.a.example --force",
  },
  {
    finding:
      "far.c.example.: the ALIAS target ns1.b.example. is in a zone that is no longer served",
    edit: (all) => delete all.zones["b.example"],
  },
  {
    finding: "ftp.a.example.: all clients get no IPv6 address",
    line: 5,
    more: "ftp CNAME lb",
    command: "record set a.example ftp CNAME lb.a.example.",
  },
  {
    finding: "cdn.a.example.: all clients get no IPv6 address",
    more: "cdn CNAME lb",
    edit: (all) => delete all.zones["a.example"].steer,
  },
  {
    finding: "app.c.example.: all clients get no address, because the ALIAS target lb.a.example.",
    line: 7,
    more: "lb CNAME old",
  },
  {
    finding: "ftp.a.example.: all clients get no IPv6 address",
    line: 5,
    more: "ftp CNAME edge.c.example.",
    command: "record set a.example ftp CNAME edge.c.example.",
  },
  {
    finding: "cdn.a.example.: all clients get no IPv6 address",
    more: "cdn CNAME new.c.example.",
    edit(all) {
      delete all.zones["a.example"].steer;
      all.zones["c.example"].steer.new = "four";
    },
  },
  {
    finding: "new.shop.a.example.: all clients get no IPv4 address",
    more: "new.shop TXT x",
    command: "record set a.example new.shop TXT x",
  },
  {
    finding: "new.shop.a.example.: all clients get no IPv6 address",
    more: "_proof.new.shop TXT x",
    command: "record set a.example _proof.new.shop TXT x",
  },
  {
    finding: "new.shop.a.example.: all clients get no IPv4 address",
    edit: (all) => (all.zones["a.example"].steer["img.new.shop"] = "web"),
    command: "steer add img.new.shop.a.example policy=web --force",
  },
];

let serial = 1;

function filesOf(
  { line = -1, more = "", edit = (_) => {} },
  node?: object,
): Record<string, string> {
  const all = sections();
  edit(all);
  serial += 1;
  return {
    "a.zone": zoneText(serial, ...LINES.filter((_, i) => i !== line), more),
    "b.zone": zoneText(1),
    "c.zone": zoneText(
      1,
      "app ALIAS lb.a.example.",
      "img ALIAS cdn.a.example.",
      "far ALIAS ns1.b.example.",
    ),
    "azimuth.yaml": stringify({ node, ...all }),
  };
}

function open(t) {
  const site = createSite(t, {});
  return {
    site,
    write(files: Record<string, string>): void {
      for (const [name, text] of Object.entries(files)) site.replace(name, text);
    },
    async run(words: string, expected = 0): Promise<string> {
      const { code, out, err } = await runVerb(site, ...words.trim().split(" "));
      assert.equal(code, expected, `${words}: ${out}${err}`);
      return out + err;
    },
  };
}

const names = (text: string, finding: string, way: string) =>
  assert.ok(text.includes(finding), `${way} does not say "${finding}", but: ${text}`);

test("on one server, commands, UPDATE, the PowerDNS API, file edits and restore get equal findings", async (t) => {
  const { site, write, run } = open(t);
  const at = { host: "127.0.0.1", port: await freePort() };
  const node = {
    listen: [`${at.host}:${at.port}`],
    workers: 1,
    watch: false,
    state: "state",
    api: "off",
    // Each restore in this process reserves a table. With large ones, Linux would start no further program from it.
    limits: { tableMiB: 16 },
    resolvers: [(await startAliasResolver(t, {})).address],
  };
  write(filesOf({}, node));
  const server = runAzimuth(site, ["serve", "azimuth.yaml"]);
  await untilPasses("it serves", () =>
    run("zone add api.example --file b.zone --allow-transfer 192.0.2.0/24"),
  );
  const logged = async (finding: string, change: () => Promise<unknown>): Promise<void> => {
    const log = () => server.stdout() + server.stderr();
    const count = log().split(finding).length;
    await change();
    await until(`the log says "${finding}"`, () => log().split(finding).length > count);
    await run("undo --yes");
  };
  await logged("x.own.a.example. TXT belongs in the child zone own.a.example.", () =>
    dynamicZone(at, "a").update("x.own 60 TXT x"),
  );
  await logged("ftp.a.example.: all clients get no IPv6 address", () =>
    dynamicZone(at, "a").update("ftp 60 CNAME edge.c.example."),
  );
  for (const [i, harm] of HARMS.entries()) {
    const { finding, command, line } = harm;
    if (command) names(await run(`${command} --dry-run`), finding.replace(/^b\./, "api."), command);
    if (line !== undefined && harm.more === undefined) {
      const [label, type] = LINES[line].split(" ");
      await logged(finding, () => dynamicZone(at, "a").update(`${label} 0 ANY ${type}`));
      const rrsets = [{ name: `${label}.a.example.`, type, changetype: "DELETE" }];
      const url = "http://localhost/api/v1/servers/localhost/zones/a.example.";
      await logged(finding, () =>
        httpRequest(url, "PATCH", site.path("state/control.sock"), { rrsets }),
      );
    }
    write(filesOf(harm, node));
    names(await run("reload"), finding, "reload");
    await run(`backup ${i}.tar`);
    write(filesOf({}, node));
    await run("reload");
  }
  write(filesOf({}, node));
  await run("reload");
  await run("backup same.tar");
  await run("record set api.example late A 192.0.2.9");
  await run("stop");
  await server.ended;
  for (const [i, { finding }] of HARMS.entries())
    names(await run(`restore ${i}.tar --force --dry-run`), finding, "restore");
  site.replace("azimuth.yaml", "oops: [");
  assert.deepEqual((await run("restore same.tar --force")).match(/^azimuth: .*/gm), [
    "azimuth: late.api.example.: no records are left",
  ]);
});

longTest(
  "in a cluster, apply, rollout, REST, rollback and joining get equal findings",
  async (t) => {
    const { site, write, run } = open(t);
    const folder = site.path("servers");
    const { address } = await startAliasResolver(t, {});
    const more = (name: string) => [`resolvers: ["${address}"]`, `requireForce: ${name === "ns2"}`];
    const cluster = await createCluster({ folder, names: ["ns1"], profile: "wan", more }, ["ns2"]);
    site.atEnd(cluster.endAll);
    for (const name of ["ns1", "ns2"]) {
      for (const [file, text] of Object.entries(filesOf({})))
        writeFileSync(join(cluster.folder(name), file), text, { flag: "a" });
    }
    const on = (words: string, code = 0, name = "ns1") =>
      run(`${words} -c ${cluster.config(name)}`, code);
    const api = (method: string, path: string, body?: object) =>
      httpRequest(
        `http://localhost/api/v1/${path}`,
        method,
        join(stateFolder(cluster, "ns1"), "control.sock"),
        body,
      );
    const www = () => ask({ host: "127.0.0.1", port: cluster.port("ns1") }, "www.a.example.");
    cluster.start("ns1");
    await cluster.until("ns1", isWhole);
    await until(
      "it serves its own files",
      async () => (await api("GET", "zones/a.example")).body.state === "loaded",
    );

    site.replace("azimuth.yaml", "zones: {}\n");
    names(
      await on("apply azimuth.yaml --yes"),
      "a.example., b.example., c.example., kid.a.example., own.a.example.: these zones are no longer served",
      "apply",
    );
    assert.deepEqual(await www(), []);
    await untilPasses("its files are kept", () => on("rollback 0 --yes"));
    assert.deepEqual(await www(), ["192.0.2.1"]);

    // The files are applied over rollbacks.
    const base = async () => `--base ${(await on("revision")).trim()}`;
    write(filesOf({}));
    await on(`apply azimuth.yaml --yes ${await base()}`);

    // The test of one server has them all.
    for (const harm of HARMS) {
      const files = filesOf(harm);
      write(files);
      const isLoss = /^(cdn|img)\./.test(harm.finding) && !harm.more;
      const dryRun = `apply azimuth.yaml --dry-run ${await base()}`;
      names(await on(dryRun), harm.finding, "apply");
      names(await on(`${dryRun} --staged`, +isLoss), harm.finding, "rollout");
      const rows = Object.entries(files).map(([path, text]) => ({
        path,
        text,
        digest: hash("sha256", text),
      }));
      for (const { digest, text } of rows)
        await api("PUT", `revisions/files/${digest}`, {
          size: text.length,
          offset: 0,
          data: btoa(text),
        });
      const made = await api("POST", "revisions", {
        files: rows.map(({ path, digest }) => ({ path, digest })),
      });
      names(`${made.body.warnings}`, harm.finding, "REST");
      await on("rollback 2 --yes");
      names(await on(`rollback ${made.body.number} --dry-run`), harm.finding, "rollback");
      names(
        (await api("GET", `revisions/${made.body.number}/rollback`)).text,
        harm.finding,
        "console",
      );
      names(await on("audit --json"), harm.finding, "audit");
    }

    const [records, ...others] = [HARMS[0], HARMS[7], HARMS[9]];
    write(filesOf({ line: records.line, edit: (all) => others.map(({ edit }) => edit(all)) }));
    await on(`apply azimuth.yaml --yes ${await base()}`);
    cluster.start("ns2");
    await untilPasses("ns2 serves its own files", () => on("record get a.example www A", 0, "ns2"));
    const joined = await on(`fleet add ns2 ${cluster.address("ns2")}`);
    for (const { finding } of [records, ...others]) names(joined, finding, "joining");

    site.replace("a.zone", readFileSync(site.path("a.zone"), "utf8").replace("old TXT x", ""));
    names(await on("apply azimuth.yaml --yes", 1, "ns2"), HARMS[1].finding, "requireForce");
    await on("apply azimuth.yaml --yes --force", 0, "ns2");
  },
);

test("the review reports a rollback that ends signing, and new zones that validators would reject", async (t) => {
  const { site, run } = open(t);
  const more = () => ["requireForce: true", "signing: { secretFile: ../secret }"];
  const cluster = await createCluster({ folder: site.path("servers"), names: ["ns1"], more });
  site.atEnd(cluster.endAll);
  writeFileSync(site.path("servers/secret"), UPDATE_SECRET, { mode: 0o600 });
  const on = (words: string, code = 0) => run(`${words} -c ${cluster.config("ns1")}`, code);
  cluster.start("ns1");
  await cluster.until("ns1", isWhole);
  site.write("a.zone", zoneText(1, ...LINES));
  site.write("b.zone", zoneText(1));
  for (const dnssec of ["off", "on"]) {
    const zones = { "a.example": { file: "a.zone", dnssec } };
    site.replace("azimuth.yaml", stringify({ ...sections(), zones }));
    await on("apply azimuth.yaml --yes");
  }
  assert.match(await on("undo --yes", 1), /The last change is revision:2 .*`azimuth rollback 1`/);
  assert.match(await on("rollback 1 --yes", 1), /a.example.: the parent is asked to remove the DS/);
  assert.doesNotMatch(await on("zone add new.a.example --file b.zone"), /validators/);
  assert.match(
    await on("zone add sub.a.example --file b.zone --force"),
    /not signed and its parent has a DS/,
  );
  await on("zone remove sub.a.example --force");
  assert.match(
    await on("zone add sub.a.example --file b.zone --dnssec on --dry-run"),
    /unless it gets the key of its parent's DS/,
  );

  // What the API has changed beside an export is served already, and no harm of the next one.
  await on("zone add c.example --file b.zone --allow-transfer 192.0.2.1");
  await on("export servers/first");
  await on("zone set c.example --allow-transfer 192.0.2.2 --force");
  await on("apply servers/first/azimuth.yaml --yes");
  await on("zone add off.example --file b.zone --dnssec on");
  assert.match(await on("zone set off.example --unset dnssec --dry-run"), /stays signed/);
  await on("zone set off.example --dnssec off --force");
  await on("steer add cdn.c.example policy=web --force");
  await on("steer add cdn.off.example policy=web");
  const idle = /off.example.: secondaries are refused/;
  assert.match(await on("zone set off.example --allow-transfer 192.0.2.1 --dry-run"), idle);
  assert.match(await on("zone set off.example --primaries 127.0.0.1:9 --dry-run"), /be replaced/);
  await on("export servers/second");
  assert.doesNotMatch(await on("apply servers/second/azimuth.yaml --yes"), /warning: .*example/);
  const config = parseDocument(readFileSync(site.path("servers/second/azimuth.yaml"), "utf8"));
  config.setIn(["zones", "off.example", "allowTransfer"], ["192.0.2.1"]);
  site.write("servers/second/azimuth.yaml", String(config));
  assert.match(await on("apply servers/second/azimuth.yaml --dry-run"), idle);
  // With files from before its export, a zone has the settings of the API again.
  config.setIn(["zones", "off.example", "transferSteered"], "flatten");
  site.write("servers/second/azimuth.yaml", String(config));
  await on("apply servers/second/azimuth.yaml --yes");
  assert.match(
    await on("rollback 3 --dry-run", 1),
    /off.example.: transfers are no longer allowed to 192.0.2.1/,
  );

  for (const verb of ["set", "add"]) {
    await on(`record ${verb} a.example www NS ns.invalid.`, 1);
    await on(`record ${verb} a.example www NS ns.invalid. --force`);
    await on("undo --yes");
  }
});

/** A cluster of one server, and a function that makes a revision by API and returns its warnings. */
async function openRevisions(t) {
  const { site, run } = open(t);
  const more = () => ["signing: { secretFile: ../secret }"];
  const cluster = await createCluster({ folder: site.path("servers"), names: ["ns1"], more });
  site.atEnd(cluster.endAll);
  writeFileSync(site.path("servers/secret"), UPDATE_SECRET, { mode: 0o600 });
  cluster.start("ns1");
  await cluster.until("ns1", isWhole);
  const socket = join(stateFolder(cluster, "ns1"), "control.sock");
  const api = (method: string, path: string, body?: object) =>
    httpRequest(`http://localhost/api/v1/${path}`, method, socket, body);
  const send = async (texts: Record<string, string>): Promise<string[]> => {
    const files = Object.entries(texts).map(([path, text]) => ({
      path,
      digest: hash("sha256", text),
    }));
    for (const { path, digest } of files) {
      const part = { size: texts[path].length, offset: 0, data: btoa(texts[path]) };
      await api("PUT", `revisions/files/${digest}`, part);
    }
    const made = await api("POST", "revisions", { files });
    assert.ok(made.status < 300, made.text);
    await until("it is served", async () => (await api("POST", "reload")).body.ok);
    return made.body.warnings ?? [];
  };
  return { site, api, send, on: (words: string) => run(`${words} -c ${cluster.config("ns1")}`) };
}

longTest("a revision by API has the findings of check about signing", async (t) => {
  const { send, on } = await openRevisions(t);
  const hints = ["@ HTTPS 1 one ipv4hint=auto", "@ HTTPS 2 two ipv4hint=auto"];
  const codes = async (settings: object, expireSecs: number, lines = hints, more = {}) => {
    const all = sections();
    const zones = {
      "a.example": {
        file: "a.zone",
        allowTransfer: ["127.0.0.1"],
        transferSteered: "flatten",
        ...settings,
      },
      ...more,
    };
    const head = ["$TTL 60", `@ SOA ns.invalid. host 1 60 60 ${expireSecs} 60`, "@ NS ns.invalid."];
    const warnings = await send({
      "azimuth.yaml": stringify({ ...all, zones }),
      "a.zone": [...head, ...lines, ""].join("\n"),
      "b.zone": zoneText(1),
    });
    return warnings.flatMap((line) => /^a\.zone.* DNSSEC_(\w+)/.exec(line)?.[1] ?? []).sort();
  };
  const signed = { dnssec: "on", steer: { one: "web" } };
  const kid = { "kid.a.example": { file: "b.zone", allowQuery: ["10.0.0.0/8"] } };
  const delegated = [...hints, "kid NS ns.invalid."];
  assert.deepEqual(await codes({ steer: signed.steer }, 1209600), []);
  assert.deepEqual(await codes(signed, 1209600), [], "settings alone");
  assert.deepEqual(await codes(signed, 3600), [], "the file alone");
  assert.deepEqual(await codes(signed, 3600, hints, kid), ["NO_DELEGATION"], "a new child");
  assert.deepEqual(await codes(signed, 3600, delegated, kid), []);
  const both = { ...signed, steer: { one: "web", two: "web" } };
  assert.deepEqual(await codes(both, 3600, delegated, kid), ["HINT_TARGETS"], "steering alone");
  await on("zone add api.a.example --nameservers ns.invalid --allow-query 10.0.0.0/8 --force");
  assert.deepEqual(
    await codes(signed, 3601, delegated, kid),
    ["NO_DELEGATION"],
    "a child of the API",
  );
});

longTest("apply and rollback show each finding of check once", async (t) => {
  const { site, api, on } = await openRevisions(t);
  const zones = {
    "a.example": { file: "a.zone", dnssec: "on", steer: { one: "web", two: "web" } },
  };
  const hints = ["@ HTTPS 1 one ipv4hint=auto", "@ HTTPS 2 two ipv4hint=auto"];
  site.replace("azimuth.yaml", stringify({ ...sections(), zones }));
  const apply = (serial: number, ...lines: string[]): Promise<string> => {
    site.replace("a.zone", zoneText(serial, ...hints, ...lines));
    return on("apply azimuth.yaml --yes");
  };
  const count = (text: string, key: string): number => text.split(` ${key} `).length - 1;
  assert.equal(count(await apply(1), "DNSSEC_HINT_TARGETS"), 1);
  await untilPasses("it takes changes", () =>
    on("zone add api.a.example --nameservers ns.invalid --allow-query 10.0.0.0/8 --force"),
  );
  // Only the server knows that child.
  assert.equal(count(await apply(2, "mail A 192.0.2.2"), "DNSSEC_NO_DELEGATION"), 1);
  assert.equal(count(await on("rollback 1 --dry-run"), "DNSSEC_HINT_TARGETS"), 1);
  assert.match(
    `${(await api("GET", "revisions/1/rollback")).body.findings}`,
    /DNSSEC_HINT_TARGETS/,
  );
});
