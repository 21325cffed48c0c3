// SPDX-License-Identifier: Apache-2.0
/** Names that show the client: imported from a real gdnsd and a real PowerDNS, and compared with them. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { globSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { parse } from "yaml";
import type { BoundAddress } from "../../../src/base/system/address.ts";
import { createSite, type Site, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { ask, askUdp, frame, openStream, rdataOf } from "../../support/daemon-client.ts";
import { readScope } from "../../support/kernel/reflect.ts";
import { isLong, longTest } from "../../support/long.ts";
import { findDaemon, stopDaemon } from "../../support/peers/peers.ts";
import { freePort } from "../../support/ports.ts";
import { runVerb } from "../../support/verbs.ts";
import { readSavedText, savedPath } from "../../support/zones/saved-zones.ts";

const SUBNETS = [undefined, "203.0.113.0/24", "198.51.0.0/17", "192.0.2.7/32", "2001:db8:7::/48"];

/** Imports a configuration with one zone, in which only the TTL of denials may differ, and serves it. */
async function serveImport(site: Site, ...args: readonly string[]) {
  const { code, out, err } = await runVerb(site, "import", ...args, "--accept-differences");
  assert.equal(code, 0, err);
  const notes = /^Approximated.*\n((?:.+\n)+)/m.exec(err)?.[1]?.trimEnd().split("\n") ?? [];
  for (const line of notes) assert.match(line, /the empty answer .* lasts \d+ seconds instead of/);
  assert.match(err, notes.length === 0 ? /Zones: 1 exact/ : /Zones: 0 exact, 1 not exact, 0 lost/);
  const { node: _, ...sections } = parse(out);
  site.configure(sections);
  const shorter = notes.map((line) => /(\S+): the empty/.exec(line)![1]);
  return { ...(await startTestDaemon(site)), shorter };
}

async function describeAnswer(server: BoundAddress, name: string, type: string, ecs?: string) {
  const { message } = await askUdp(server, { name, type, ...(ecs && { ecs }) });
  const { aa, rcode, answers, authorities } = message;
  const ttls = answers.map(({ ttl }) => ttl);
  const denialTtl = answers.length === 0 ? authorities[0]?.ttl : undefined;
  return { aa, rcode, data: rdataOf(answers), ttls, denialTtl, scope: readScope(message) };
}

const waitForZone = (server: BoundAddress) =>
  until(`port ${server.port} serves the zone`, async () => {
    const soa = await ask(server, "a.test.", "SOA").catch(() => []);
    return soa.length === 1;
  });

const GDNSD_LINES = [
  "plain 10 DYNA reflect",
  "best 600/20 DYNA reflect!best",
  "dns DYNA reflect!dns",
  '  TXT "beside it"',
  "edns 1 DYNC reflect!edns",
  "both 10 DYNA reflect!both",
  "*.any 10 DYNA reflect",
];

test("the plugin reflect of gdnsd and its import answer alike", {
  skip: findDaemon("gdnsd") === null && "no gdnsd here",
}, async (t) => {
  const site = createSite(t, {});
  const port = await freePort();
  const folders = `run_dir => ${site.path("run")}, state_dir => ${site.path("gdnsd-state")}`;
  site.write("gdnsd/zones/a.test", zoneText(1, ...GDNSD_LINES));
  site.write(
    "gdnsd/config",
    `options => { listen => [ 127.0.0.1:${port}, "[::1]:${port}" ], ${folders} }\nplugins => { reflect => {} }\n`,
  );
  const child = spawn(findDaemon("gdnsd")!, ["-c", site.path("gdnsd"), "start"], {
    stdio: "ignore",
  });
  site.atEnd(() => stopDaemon(child));
  const { v4, v6, shorter } = await serveImport(site, "gdnsd", "gdnsd/config");
  await waitForZone({ ...v4, port });

  const names = ["plain", "best", "dns", "edns", "both", "x.any"].map((name) => `${name}.a.test.`);
  const questions = names.flatMap((name) => ["A", "AAAA"].map((type) => ({ name, type })));
  // Not of the DYNC, for which gdnsd narrows the scope of any type, since it could be a CNAME.
  questions.push({ name: "dns.a.test.", type: "TXT" }, { name: "both.a.test.", type: "TXT" });
  for (const server of [v4, v6]) {
    for (const ecs of [...SUBNETS, "0.0.0.0/0"]) {
      for (const { name, type } of questions) {
        const ours = await describeAnswer(server, name, type, ecs);
        const theirs = await describeAnswer({ ...server, port }, name, type, ecs);
        if (shorter.includes(name.replace("x.", "*.").slice(0, -1)))
          theirs.denialTtl = ours.denialTtl;
        assert.deepEqual(ours, theirs, `${name} ${type} from ${server.host} for ${ecs}`);
      }
    }
  }

  // Each name takes tens of thousands of queries.
  if (!isLong) return;
  site.write("accepted", "ttl\n");
  const servers = [port, v4.port].map((each) => `127.0.0.1:${each}`);
  const options = ["--config", site.configFile, "--rate", "20000", "--accept", "accepted"];
  const compared = await runVerb(site, "compare", ...servers, ...options);
  assert.equal(compared.code, 0, compared.out + compared.err);
});

const GEO_ZONES = `domains:
  - domain: a.test
    ttl: 30
    records:
      a.test: [soa: ns1.example hostmaster.a.test 1 7200 1800 1209600 300, ns: ns1.example]
      ip.a.test: [a: "%ip4", aaaa: "%ip6", txt: "%ip"]
      four.a.test: [a: "%ip4", txt: fixed]
`;

longTest(
  "the addresses of PowerDNS's geoip backend and its import answer alike",
  {
    skip:
      globSync("/usr/lib/*/pdns/libgeoipbackend.so").length === 0 &&
      "needs the Debian packages pdns-backend-bind and pdns-backend-geoip",
  },
  async (t) => {
    const site = createSite(t, {});
    const port = await freePort();
    const settings = [
      `launch=geoip geoip-zones-file=${site.path("geo.yaml")} edns-subnet-processing=yes`,
      `local-address=127.0.0.1 local-port=${port} socket-dir=${site.folder} security-poll-suffix=`,
      "disable-syslog=yes cache-ttl=0 query-cache-ttl=0 negquery-cache-ttl=0",
    ];
    site.write("geo.yaml", GEO_ZONES);
    site.write("pdns.conf", `${settings.join(" ").replaceAll(" ", "\n")}\n`);
    const child = spawn(findDaemon("pdns_server")!, [`--config-dir=${site.folder}`], {
      stdio: "ignore",
    });
    site.atEnd(() => stopDaemon(child));
    const { v4, shorter } = await serveImport(site, "powerdns", "pdns.conf");
    await waitForZone({ ...v4, port });

    for (const name of ["ip.a.test.", "four.a.test."]) {
      for (const ecs of SUBNETS) {
        for (const type of ["A", "AAAA", "TXT"]) {
          // PowerDNS gives the length of a whole address as the scope, which caches cut to the subnet.
          const ours = { ...(await describeAnswer(v4, name, type, ecs)), scope: null };
          const theirs = {
            ...(await describeAnswer({ ...v4, port }, name, type, ecs)),
            scope: null,
          };
          if (shorter.includes(name.slice(0, -1))) theirs.denialTtl = ours.denialTtl;
          assert.deepEqual(ours, theirs, `${name} ${type} for ${ecs}`);
        }
      }
    }
  },
);

test("a record that is added by command is served, explained, transferred and exported", async (t) => {
  const site = createSite(t, {
    zones: { "a.test": { file: "a.zone", allowTransfer: ["127.0.0.1"] } },
  });
  site.write("a.zone", zoneText(1));
  const { v4 } = await startTestDaemon(site);
  const added = await runVerb(site, "record", "add", "a.test", "who", "REFLECT", "both A TXT");
  assert.equal(added.code, 0, added.err);

  await t.test("over TCP it shows the address of the connection", async () => {
    const stream = await openStream(v4, "127.0.0.7");
    stream.socket.write(frame({ name: "who.a.test.", type: "TXT" }));
    const [reply] = await stream.got(1);
    stream.socket.destroy();
    assert.deepEqual(rdataOf(reply!.answers), ['"127.0.0.7"']);
  });

  await t.test("explain names the record", async () => {
    const { out } = await runVerb(site, "explain", "who.a.test", "--client", "192.0.2.9");
    assert.match(out, /^policy +none: a REFLECT record shows.*\sA\s+192\.0\.2\.9$/ms);
  });

  await t.test("a secondary answers it, and saves it under its type number", async (t) => {
    const secondary = createSite(t, {
      remotes: { primary: { addresses: [`127.0.0.1:${v4.port}`] } },
      zones: { "a.test": { primaries: ["primary"] } },
    });
    const server = await startTestDaemon(secondary);
    await waitForZone(server.v4);
    const addresses = await ask(server.v4, "who.a.test.", "A", "203.0.113.0/24");
    assert.deepEqual(addresses, ["127.0.0.1", "203.0.113.0"]);

    const saved = await until("it is saved", () =>
      readSavedText(savedPath(secondary.path("state"), "a.test.")),
    );
    assert.match(saved, /^who\.a\.test\. \d+ IN TYPE65453 \\# 2 0405$/m);
  });

  await t.test("an export contains the record", async () => {
    const { code, err } = await runVerb(site, "export", "exported");
    assert.equal(code, 0, err);
    const [file] = globSync(site.path("exported/**/*.zone"));
    assert.match(readFileSync(file!, "utf8"), /^who\S*\s.*REFLECT both A TXT$/m);
  });
});
