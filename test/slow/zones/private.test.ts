// SPDX-License-Identifier: Apache-2.0
/** Private zones on whole servers. 127.0.0.2 is the client that may query them, and 127.0.0.3 the one that may not. */

import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { test } from "node:test";
import { promisify } from "node:util";
import { parse } from "yaml";
import { createSelfTest } from "../../../src/features/anycast/self-test.ts";
import { newCertificate, skipTls } from "../../support/certificates.ts";
import { makeSubscriber } from "../../support/cluster/follow.ts";
import { createRecordCluster } from "../../support/cluster/record-cluster.ts";
import { isWhole } from "../../support/cluster.ts";
import { createSite, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { isLong, skipUnlessLong } from "../../support/long.ts";
import { findDaemon, stopDaemon } from "../../support/peers/peers.ts";
import { freePort } from "../../support/ports.ts";
import { runVerb } from "../../support/verbs.ts";

const skip = ["nsd", "knotd", "named", "dig"].some((name) => !findDaemon(name)) && "no peers";
const [INSIDE, OUTSIDE] = ["127.0.0.2", "127.0.0.3"];
const SECRET = Buffer.alloc(32, 7).toString("base64");
const signedBy = (name: string) => ["-y", `hmac-sha256:${name}:${SECRET}`];

/** The status of the answer, followed by all addresses in it. */
async function dig(port: number, from: string, name: string, ...options: string[]) {
  const args = ["@127.0.0.1", "-p", `${port}`, "-b", from, name, ...options];
  const { stdout } = await promisify(execFile)(findDaemon("dig")!, args).catch((error) => error);
  const addresses = Array.from(stdout.matchAll(/^\S+\s+\d+\s+IN\s+A\s+(\S+)$/gm), ([, one]) => one);
  return [/status: (\w+)/.exec(stdout)?.[1] ?? stdout, ...addresses].join(" ");
}

const untilAnswer = (wanted: string, ...question: Parameters<typeof dig>) =>
  until(`${question.join(" ")} gets ${wanted}`, async () => (await dig(...question)) === wanted);

for (const kernel of isLong ? ["native", "ts"] : ["native"]) {
  test(`the ${kernel} kernel admits by address, key and TLS, on every transport`, {
    skip: skip || skipTls,
  }, async (t) => {
    const listen = ["127.0.0.1:0"];
    const allowQuery = [INSIDE, { key: "office" }, { prefix: "127.0.0.4/32", tls: true }];
    const site = createSite(t, {
      node: { kernel, tls: { certificate: "cert", key: "key", listen, listenHttps: listen } },
      keys: { office: { secret: SECRET }, other: { secret: SECRET } },
      zones: { "in.test": { file: "in", allowQuery }, "out.test": { file: "out" } },
    });
    const { certificate, key } = newCertificate();
    site.write("cert", certificate);
    site.write("key", key);
    site.write("in", zoneText(1, "db A 10.0.0.1"));
    site.write("out", zoneText(1, "db CNAME db.in.test."));
    const { v4, daemon } = await startTestDaemon(site);
    const ports = {
      notcp: v4.port,
      tcp: v4.port,
      tls: daemon.tls[0].port,
      https: daemon.https[0].port,
    };
    await untilAnswer("NOERROR 10.0.0.1", v4.port, OUTSIDE, "db.in.test", ...signedBy("office"));

    for (const [transport, port] of Object.entries(ports)) {
      const ask = (from: string, name: string, ...more: string[]) =>
        dig(port, from, name, `+${transport}`, ...more);
      const got = await Promise.all([
        ask(INSIDE, "db.in.test"),
        ask(INSIDE, "db.out.test"),
        ask(INSIDE, "db.in.test", ...signedBy("other")),
        ask(OUTSIDE, "db.in.test", ...signedBy("office")),
        ask(OUTSIDE, "db.out.test", ...signedBy("office")),
        ask(OUTSIDE, "db.in.test"),
        ask(OUTSIDE, "db.in.test", `+subnet=${INSIDE}/32`),
        ask(OUTSIDE, "db.in.test", ...signedBy("other")),
        ask(OUTSIDE, "db.out.test"),
        ask("127.0.0.4", "db.in.test"),
      ]);
      const [yes, no] = ["NOERROR 10.0.0.1", "REFUSED"];
      const withTls = transport.endsWith("tcp") ? no : yes;
      assert.deepEqual(got, [yes, yes, yes, yes, yes, no, no, no, "NOERROR", withTls], transport);
    }
  });
}

const STEERING = {
  pops: { fra: { latitude: 50, longitude: 8 } },
  maps: { world: { default: "EU" } },
  pools: { www: { endpoints: { a: { pop: "fra", v4: "10.0.0.9" } } } },
  policies: { www: { pools: ["www"] } },
};

test("an access list applies at once, also to a signed zone, with a broken file, and after a stop", {
  skip,
}, async (t) => {
  const port = await freePort();
  const sections = (more = {}) => ({
    ...STEERING,
    node: { watch: false, listen: [`127.0.0.1:${port}`, "[::1]:0"] },
    zones: { "in.test": { file: "in", steer: { www: "www" }, dnssec: "on", ...more } },
  });
  const site = createSite(t, sections());
  site.write("in", zoneText(1));
  let server = await startTestDaemon(site);
  await untilAnswer("NOERROR 10.0.0.9", port, OUTSIDE, "www.in.test");

  site.write("in", "this is no zone\n");
  site.configure(
    sections({ allowQuery: [INSIDE], allowTransfer: [OUTSIDE], transferSteered: "flatten" }),
  );
  const { out, err } = await runVerb(site, "reload");
  assert.match(out + err, /the zone becomes private/);
  assert.equal(await dig(port, OUTSIDE, "www.in.test"), "REFUSED");
  assert.equal(await dig(port, INSIDE, "www.in.test", "+dnssec"), "NOERROR 10.0.0.9");

  // With the broken file, only the saved table has the zone.
  for (const [allowQuery, inside, outside] of [
    [[OUTSIDE], "REFUSED", "NOERROR 10.0.0.9"],
    [undefined, "NOERROR 10.0.0.9", "NOERROR 10.0.0.9"],
  ]) {
    await server.stop();
    site.configure(sections({ allowQuery }));
    server = await startTestDaemon(site);
    await untilAnswer(inside, port, INSIDE, "www.in.test");
    assert.equal(await dig(port, OUTSIDE, "www.in.test"), outside);
  }
});

test("ALIAS records and endpoint selection routes reveal no private data to other clients", {
  skip,
}, async (t) => {
  const sections = (allowQuery: string[], ofAlias?: string[]) => ({
    ...STEERING,
    node: { watch: false },
    zones: {
      "in.test": { file: "in", steer: { www: "www" }, allowQuery },
      "out.test": { file: "out", allowQuery: ofAlias },
    },
  });
  const site = createSite(t, sections([INSIDE]));
  site.write("in", zoneText(1, "db A 10.0.0.1", "own 60 ALIAS db"));
  site.write("out", zoneText(1, "db ALIAS db.in.test.", "www ALIAS www.in.test."));
  const { v4, api } = await startTestDaemon(site);
  const reload = (...lists: Parameters<typeof sections>) => {
    site.configure(sections(...lists));
    return runVerb(site, "reload");
  };
  // These requests come from 127.0.0.1.
  const askRoutes = async (client: string) => {
    const ask = (route: string) => api(`/api/v1/${route}?name=www.in.test&client=${client}`);
    return [(await ask("select")).status, (await ask("redirect")).status];
  };

  assert.equal(await dig(v4.port, INSIDE, "own.in.test"), "NOERROR 10.0.0.1");
  for (const name of ["db.out.test", "www.out.test"])
    assert.equal(await dig(v4.port, OUTSIDE, name), "SERVFAIL");
  await until("the cause is a trouble", async () =>
    /in\.test\. is private/.test((await runVerb(site, "troubles")).out),
  );
  assert.deepEqual(await askRoutes(INSIDE), [404, 404]);

  await reload([INSIDE, "127.0.0.1"], [INSIDE]);
  await untilAnswer("NOERROR 10.0.0.1", v4.port, INSIDE, "db.out.test");
  assert.equal(await dig(v4.port, INSIDE, "www.out.test"), "NOERROR 10.0.0.9");
  assert.deepEqual(await askRoutes(INSIDE), [200, 302]);
  assert.deepEqual(await askRoutes(OUTSIDE), [404, 404]);

  const explain = async (more: string) =>
    (await api(`/api/v1/explain?name=www.in.test${more}`)).body.replyText;
  assert.match(await explain(`&client=${OUTSIDE}`), /REFUSED/);
  const explained = await runVerb(site, "explain", "www.in.test", "--client", OUTSIDE);
  assert.match(explained.out, /allowQuery does not admit this client/);
  assert.match(await explain(""), /10\.0\.0\.9/);

  await reload([INSIDE]);
  await untilAnswer("SERVFAIL", v4.port, OUTSIDE, "db.out.test");

  site.write("queries", "db.in.test A\n");
  const at = `127.0.0.1:${v4.port}`;
  const compared = await runVerb(site, "compare", at, at, "--queries", "queries");
  assert.notEqual(compared.code, 0);
  assert.match(compared.out + compared.err, /both servers refuse every query/);

  const selfTest = (mayRefuse: boolean) =>
    createSelfTest(1)(
      { present: [{ host: "127.0.0.1", port: v4.port }], missing: [] },
      "in.test.",
      mayRefuse,
    );
  assert.deepEqual(
    [(await selfTest(true)).kind, (await selfTest(false)).kind],
    ["sound", "faulty"],
  );
});

test("a catalog and its members are private unless the template says otherwise", {
  skip,
}, async (t) => {
  const primary = createSite(t, {
    zoneDefaults: { allowTransfer: ["127.0.0.1"] },
    zones: { "a.test": { file: "zone" }, "b.test": { file: "zone", catalogGroups: ["open"] } },
    catalogs: { "catalog.test": { allowQuery: ["127.0.0.1"] } },
  });
  primary.write("zone", zoneText(1, "db A 10.0.0.1"));
  const first = await startTestDaemon(primary);
  const catalog = { groups: { open: { allowQuery: ["any"] } } };
  const { v4 } = await startTestDaemon(
    createSite(t, {
      remotes: { up: { addresses: [`127.0.0.1:${first.v4.port}`] } },
      zones: { "catalog.test": { primaries: ["up"], allowQuery: [INSIDE], catalog } },
    }),
  );

  await untilAnswer("NOERROR 10.0.0.1", v4.port, INSIDE, "db.a.test");
  await untilAnswer("NOERROR 10.0.0.1", v4.port, OUTSIDE, "db.b.test");
  assert.equal(await dig(v4.port, OUTSIDE, "db.a.test"), "REFUSED");
  // A secondary answers this question in another thread.
  assert.equal(await dig(v4.port, OUTSIDE, "a.test", "SOA", "+expire"), "REFUSED");
  for (const port of [v4.port, first.v4.port])
    assert.equal(await dig(port, OUTSIDE, "catalog.test", "SOA"), "REFUSED");
});

test("voters and followers apply the access list of a zone that is made by API", {
  skip,
}, async (t) => {
  const world = await createRecordCluster(t, { names: ["ns1"] }, ["edge"]);
  const { cluster } = world;
  makeSubscriber(cluster, "edge", { follow: ["ns1"] });
  for (const name of ["ns1", "edge"]) cluster.start(name);
  await cluster.until("ns1", isWhole);
  await world.apply("ns1", 1);
  const change = async (words: string, inside: string, outside: string) => {
    const { code, out, err } = await world.verb("ns1", "zone", ...words.split(" "));
    assert.equal(code, 0, out + err);
    for (const name of ["ns1", "edge"]) {
      await untilAnswer(inside, cluster.port(name), INSIDE, "in.test", "SOA");
      await untilAnswer(outside, cluster.port(name), OUTSIDE, "in.test", "SOA");
    }
  };

  await change(
    `add in.test --nameservers ns1.example.org --allow-query ${INSIDE}`,
    "NOERROR",
    "REFUSED",
  );
  await change(`set in.test --allow-query ${OUTSIDE} --force`, "REFUSED", "NOERROR");
  await change("set in.test --unset allowQuery --force", "NOERROR", "NOERROR");
});

/** Each keeps in.test private, and serves out.test to everybody. */
const PEERS = {
  bind: (folder: string, port: number) => ({
    command: ["named", "-g", "-n", "1"],
    text: `options { directory "${folder}"; pid-file none; session-keyfile none; recursion no; notify no;
  dnssec-validation no; listen-on port ${port} { 127.0.0.1; }; listen-on-v6 { none; };
  allow-query { office; key office; }; };
controls { };
key office { algorithm hmac-sha256; secret "${SECRET}"; };
acl office { ${INSIDE}; };
zone in.test { type primary; file "zone"; };
zone out.test { type primary; file "zone"; allow-query { any; }; };
`,
  }),
  nsd: (folder: string, port: number) => ({
    command: ["nsd", "-d"],
    text: `server:
  ip-address: 127.0.0.1@${port}
  zonesdir: ${folder}
  xfrdir: ${folder}
${["username", "database", "pidfile", "xfrdfile", "zonelistfile"].map((key) => `  ${key}: ""`).join("\n")}
remote-control:
  control-enable: no
key:
  name: office
  algorithm: hmac-sha256
  secret: "${SECRET}"
zone:
  name: in.test
  zonefile: zone
  allow-query: ${INSIDE} NOKEY
  allow-query: 0.0.0.0/0 office
zone:
  name: out.test
  zonefile: zone
`,
  }),
  knot: (folder: string, port: number) => ({
    command: ["knotd"],
    text: `server:
  rundir: ${folder}
  listen: 127.0.0.1@${port}
database:
  storage: ${folder}
mod-queryacl:
  - id: office
    address: ${INSIDE}
zone:
  - domain: in.test
    file: ${folder}/zone
    module: mod-queryacl/office
  - domain: out.test
    file: ${folder}/zone
`,
  }),
};

for (const [kind, describe] of Object.entries(PEERS)) {
  test(`the import of ${kind} answers the same clients as ${kind}`, {
    skip: skip || (kind !== "bind" && skipUnlessLong),
  }, async (t) => {
    const [site, port] = [createSite(t, {}), await freePort()];
    const {
      command: [program, ...args],
      text,
    } = describe(site.folder, port);
    site.write("zone", zoneText(1, "db A 10.0.0.1"));
    site.write("peer.conf", text);
    const peer = spawn(findDaemon(program)!, [...args, "-c", site.path("peer.conf")], {
      stdio: "ignore",
    });
    site.atEnd(() => stopDaemon(peer));

    const { node, ...sections } = parse(
      (await runVerb(site, "import", kind, site.path("peer.conf"))).out,
    );
    site.configure(sections);
    const { v4 } = await startTestDaemon(site);

    const findAnswered = async (server: number) => {
      const isAnswered = async (...question: [string, string, ...string[]]) =>
        (await dig(server, ...question)).includes("10.0.0.1");
      for (const zone of ["in", "out"])
        await until(`${zone}.test is loaded`, () => isAnswered(INSIDE, `db.${zone}.test`));
      if (kind !== "knot")
        await until("the key admits", () =>
          isAnswered(OUTSIDE, "db.in.test", ...signedBy("office")),
        );
      return [await isAnswered(OUTSIDE, "db.in.test"), await isAnswered(OUTSIDE, "db.out.test")];
    };
    assert.deepEqual(
      [await findAnswered(port), await findAnswered(v4.port)],
      [
        [false, true],
        [false, true],
      ],
    );
  });
}
