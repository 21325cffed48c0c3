// SPDX-License-Identifier: Apache-2.0
/** A running gdnsd is taken over: Azimuth gives each network of its maps the same addresses. */
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { createServer } from "node:http";
import { type TestContext, test } from "node:test";
import type { BoundAddress } from "../../../src/base/system/address.ts";
import { recordToText } from "../../../src/dns/protocol/text.ts";
import { createSite, type Site, until } from "../../support/daemon.ts";
import { ask, askUdp } from "../../support/daemon-client.ts";
import {
  GDNSD_CENTERS,
  GDNSD_INCLUDED,
  GDNSD_NETS,
  GDNSD_SETS,
  GDNSD_ZONE,
  gdnsdTypes,
} from "../../support/migration/gdnsd.ts";
import { startImported } from "../../support/migration/imported.ts";
import { findDaemon, stopDaemon } from "../../support/peers/peers.ts";
import { freePort } from "../../support/ports.ts";
import { maxmindPlace } from "../../support/steering/mmdb-files.ts";
import { type MmdbValue, writeMmdb } from "../../support/steering/mmdb-writer.ts";
import { runVerb } from "../../support/verbs.ts";

const PLACES: Readonly<Record<string, MmdbValue>> = {
  "11.0.0.0/16": maxmindPlace("EU/DE/BE/Berlin", 52.5, 13.4),
  "11.1.0.0/16": maxmindPlace("EU/FR/IDF/Paris", 48.9, 2.4),
  "11.2.0.0/16": maxmindPlace("EU/FR/BRE/Rennes", 48.1, -1.7),
  "11.3.0.0/16": maxmindPlace("NA/US/TX/Dallas", 32.8, -96.8),
  "11.4.0.0/16": maxmindPlace("NA/US/CA/San Jose", 37.3, -121.9),
  "11.5.0.0/16": maxmindPlace("AS/SG//Singapore", 1.3, 103.8),
  "11.6.0.0/16": maxmindPlace("AF/ZA", -30, 25),
  "11.7.0.0/16": maxmindPlace("SA/BR/SP/Campinas", -22.9, -47.1),
  // GeoNames has it in Europe.
  "11.8.0.0/16": maxmindPlace("AS/CY/02/Limassol", 34.7, 33),
  "2a00:100::/32": maxmindPlace("EU/DE/BE/Berlin", 52.5, 13.4),
  "2a00:200::/32": maxmindPlace("NA/US/CA/San Jose", 37.3, -121.9),
};

/** One client for each network of the database and of `nets`, and some that nobody knows. */
const CLIENTS = [
  ...Object.keys(PLACES).map((prefix) => prefix.replace(/\/16$/, "/24").replace(/\/32$/, "/48")),
  ...["10.0.5.0/24", "10.1.5.0/24", "10.1.7.0/24", "2001:db8:5::/48", "12.0.0.0/24", "2c00::/48"],
];

/** Checks reach this machine alone: 127.0.0.1 answers them, 127.0.0.2 does not. */
function configOf(site: Site, port: number, web: number): string {
  site.write("gdnsd/sets.cfg", GDNSD_SETS);
  return `; as on an edge of a CDN
options => {
  listen => [ 127.0.0.1:${port} ], run_dir => ${site.path("run")}
  state_dir => "${site.path("gdnsd-state")}"
}
service_types => { ${gdnsdTypes(web)} }
plugins => { $include{sets.cfg} ${GDNSD_CENTERS} }
`;
}

const BY_CLIENT = [
  "",
  "next.",
  "api.",
  "api-fra.",
  "cdn.",
  "live.",
  "chain.",
  "gone.",
  "deep.",
  "thin.",
  "second.",
];
const FOR_ALL = [
  ...["pair", "both", "half", "first", "second", "fixed", "name", "null", "x.wild"].map(
    (name) => `${name}.sets.`,
  ),
  ...["mail.", "after.", "none.", "wild.sets."],
];
const BY_CHANCE = ["one.sets.", "each.sets.", "names.sets.", "mixed."];
/** Of Europe, California and Asia: what `mixed` chooses from differs. */
const FAR_APART = ["11.0.0.0/24", "11.4.0.0/24", "11.5.0.0/24"];

/** Answers the checks of both servers. */
async function startWeb(t: TestContext): Promise<number> {
  const server = createServer((request, response) => {
    response.writeHead(request.url === "/ok" ? 200 : 404).end();
  });
  t.after(() => server.close());
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return (server.address() as { port: number }).port;
}

/** The data of an answer with its TTL. */
async function answer(server: BoundAddress, name: string, type: string, ecs?: string) {
  const query = { name, type, ...(ecs === undefined ? {} : { ecs }) };
  const { message } = await askUdp(server, query);
  return message.answers
    .map((one) => recordToText(one).split(/\s+/).toSpliced(2, 2).slice(1).join(" "))
    .sort();
}

/** All answers that a name gives in many questions, each as a sorted list. */
async function answersOf(server: BoundAddress, name: string, ecs: string): Promise<string[]> {
  const seen = new Set<string>();
  for (let i = 0; i < 120; i += 1) seen.add((await ask(server, name, "A", ecs)).join());
  return [...seen].sort();
}

const lacking = ["gdnsd"].find((name) => findDaemon(name) === null);

test("an imported gdnsd configuration gives every client the same answers", {
  skip: lacking !== undefined && `no ${lacking} here`,
}, async (t) => {
  const site = createSite(t, { zones: {} });
  const port = await freePort();
  site.write(
    "gdnsd/geoip/city.mmdb",
    writeMmdb({
      databaseType: "GeoLite2-City",
      networks: Object.entries(PLACES).map(([prefix, data]) => ({ prefix, data })),
    }),
  );
  site.write("gdnsd/geoip/nets", GDNSD_NETS);
  site.write("gdnsd/zones/example.org", GDNSD_ZONE);
  site.write("gdnsd/zones/inc/sets", GDNSD_INCLUDED);
  site.write("gdnsd/zones/plain.example", "$TTL 60\n@ SOA a b 1 2 3 4 60\n@ NS a\na A 192.0.2.1\n");
  site.write("gdnsd/config", configOf(site, port, await startWeb(t)));
  const folder = site.path("gdnsd");
  const checked = spawnSync(findDaemon("gdnsd")!, ["-c", folder, "checkconf"], {
    encoding: "utf8",
  });
  assert.equal(checked.status, 0, checked.stderr);
  const child = spawn(findDaemon("gdnsd")!, ["-c", folder, "start"], { stdio: "ignore" });
  site.atEnd(() => stopDaemon(child));

  const { v4, notes, made } = await startImported(site, "gdnsd", `${folder}/config`);
  const theirs = { ...v4, port };
  assert.deepEqual(made.node, { listen: [`127.0.0.1:${port}`] });
  assert.equal(made.zones["plain.example"].file, "gdnsd/zones/plain.example");
  assert.match(notes, /^azimuth: wrote 1 zone file .*\n\(output\).* warning STEER_/);
  assert.match(notes, /no error\.\n.*azimuth.tests.yaml\nZones: 2 exact.*\n$/);
  for (const server of [v4, theirs]) {
    await until(`port ${server.port} knows who is down`, async () => {
      const [address] = await ask(server, "second.sets.example.org.").catch(() => []);
      // Everything of it is down: then the first datacenter answers.
      const [gone] = await ask(server, "gone.example.org.").catch(() => []);
      return address === "127.0.0.1" && gone === "127.0.0.2";
    });
  }

  // A TTL grows while nothing changes, and the two servers have not begun at the same time.
  await until("the TTLs have grown", async () => {
    const ttls = [v4, theirs].map((server) => answer(server, "example.org.", "A", CLIENTS[0]));
    const [mine, other] = await Promise.all(ttls);
    return String(mine) === String(other);
  });

  await t.test("addresses that depend on the client's network match", async () => {
    for (const name of BY_CLIENT) {
      for (const client of CLIENTS) {
        for (const type of ["A", "AAAA"]) {
          const [mine, other] = await Promise.all(
            [v4, theirs].map((server) => answer(server, `${name}example.org.`, type, client)),
          );
          assert.deepEqual(mine, other, `${name}example.org ${type} for ${client}`);
        }
      }
    }
  });
  await t.test("names with one answer for all clients match", async () => {
    for (const name of FOR_ALL) {
      for (const type of ["A", "AAAA", "TXT"]) {
        const [mine, other] = await Promise.all(
          [v4, theirs].map((server) => answer(server, `${name}example.org.`, type)),
        );
        assert.deepEqual(mine, other, `${name}example.org ${type}`);
      }
    }
  });
  await t.test("randomised names have the same possible answers", async () => {
    for (const name of BY_CHANCE) {
      for (const client of name === "mixed." ? FAR_APART : FAR_APART.slice(0, 1)) {
        const of = (server: BoundAddress) => answersOf(server, `${name}example.org.`, client);
        assert.deepEqual(await of(v4), await of(theirs), `${name} for ${client}`);
      }
    }
  });
  const tested = await runVerb(site, "test", site.configFile);
  assert.equal(tested.code, 0, tested.out + tested.err);
});
