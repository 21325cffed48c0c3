// SPDX-License-Identifier: Apache-2.0
/** Dynamic records with subnets share maps, and answer as if each had its own. */

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { type TestContext, test } from "node:test";
import { addressText } from "../../../src/base/common/address.ts";
import type { BoundAddress } from "../../../src/base/system/address.ts";
import {
  countryMmdb,
  createSite,
  httpRequest,
  launcherEnv,
  type Site,
  startTestDaemon,
  type TestDaemon,
  until,
  untilPasses,
  zoneText,
} from "../../support/daemon.ts";
import { ask, askUdp, rdataOf } from "../../support/daemon-client.ts";
import { longTest } from "../../support/long.ts";
import {
  clientOf,
  dynamicContent,
  poolOf,
  remove,
  replace,
} from "../../support/migration/powerdns-client.ts";
import { earlierProgram, lacksCommit, RELEASES } from "../../support/packages/earlier-version.ts";
import { runVerb } from "../../support/verbs.ts";

const RELEASE_0_5 = RELEASES["0.5.0"];
const [OWN, EUROPE, REST] = ["192.0.2.1", "192.0.2.2", "192.0.2.3"];
const ZONE = "PATCH /zones/example.org.";

function createZoneSite(t: TestContext, tableMiB = 64): Site {
  const site = createSite(t, {
    node: { log: { level: "info" }, watch: false, limits: { tableMiB } },
    maps: { world: { country: "country.mmdb", default: "EU" } },
    zones: { "example.org": { file: "zone" } },
  });
  site.write("zone", zoneText(1));
  const countries = {
    "8.0.0.0/9": "DE",
    "8.128.0.0/9": "US",
    "9.0.0.0/8": "FR",
    "2a00::/16": "DE",
  };
  site.write("country.mmdb", countryMmdb(countries));
  return site;
}

/** Its subnets get OWN, and other clients in Europe get EUROPE. */
function dynamicRecord(name: string, ...subnets: readonly string[]) {
  const pools = { own: poolOf(OWN), europe: poolOf(EUROPE), rest: poolOf(REST) };
  const rules = [{ pool: "own", subnets }, { pool: "europe", geos: ["EU"] }, { pool: "rest" }];
  return replace(`${name}.example.org.`, "LUA", dynamicContent("A", pools, rules));
}

const numberedSubnet = (i: number): string => `8.${i >> 8}.${i & 255}.0/24`;
const numberedRecords = (length: number) =>
  Array.from({ length }, (_, i) => dynamicRecord(`r${i}`, numberedSubnet(i)));

async function send(url: string, rrsets: readonly object[]): Promise<void> {
  const { status, text } = await clientOf(url)(ZONE, { rrsets });
  assert.equal(status, 204, text);
}

const answer = async (server: BoundAddress, name: string, client: string): Promise<string> =>
  `${await ask(server, `${name}.example.org.`, "A", client)}`;

async function listMaps(url: string): Promise<readonly string[]> {
  const { body } = await httpRequest(`${url}/api/v1/resources?kind=maps`);
  return body.map(({ id }) => id).filter((id) => id !== "world");
}

async function assertNumbered(server: BoundAddress, count: number): Promise<void> {
  for (const i of [0, 1, count >> 1, count - 1]) {
    const clients = [numberedSubnet(i), numberedSubnet((i + 1) % count), "8.200.0.0/24"];
    const answers = await Promise.all(clients.map((client) => answer(server, `r${i}`, client)));
    assert.deepEqual(answers, [OWN, EUROPE, REST], `r${i}`);
  }
}

async function startQuiet(site: Site): Promise<TestDaemon & { readonly url: string }> {
  const server = await startTestDaemon(site);
  return { ...server, url: server.daemon.api[0]! };
}

test("records with subnets share a map", async (t) => {
  const site = createZoneSite(t);
  const server = await startQuiet(site);
  const count = process.env["LONG"] ? 2000 : 80;

  await t.test(`${count} records with a subnet each share few maps`, async () => {
    await send(server.url, numberedRecords(count));
    assert.equal((await listMaps(server.url)).length, count === 80 ? 1 : 3);
    await assertNumbered(server.v4, count);
  });

  await t.test("a wide subnet of one record hides no country from another", async () => {
    await send(server.url, [
      dynamicRecord("wide", "8.0.0.0/7"),
      dynamicRecord("in", "8.200.1.0/24"),
    ]);
    const clients = ["8.0.0.0/24", "8.100.0.0/24", "8.200.0.0/24", "8.200.1.0/24", "9.0.0.0/24"];
    const answersOf = (name: string) =>
      Promise.all(clients.map((at) => answer(server.v4, name, at)));
    assert.deepEqual(await answersOf("wide"), [OWN, OWN, OWN, OWN, OWN]);
    assert.deepEqual(await answersOf("r0"), [OWN, EUROPE, REST, REST, EUROPE]);
    assert.deepEqual(await answersOf("in"), [EUROPE, EUROPE, REST, OWN, EUROPE]);
  });

  await t.test("no scope covers a client with another answer", async () => {
    const starts = [
      [8, 0, 0],
      [8, 0, 1],
      [8, 0, 200],
      [8, 127, 255],
      [8, 128, 0],
      [8, 200, 0],
      [8, 200, 1],
      [9, 0, 0],
      [7, 0, 0],
    ];
    for (const name of ["r0", "wide", "in"]) {
      const replies = await Promise.all(starts.map((start) => askScope(server.v4, name, start)));
      for (const { address, scope, data } of replies) {
        const covered = replies.filter((other) => (other.address ^ address) >>> (32 - scope) === 0);
        assert.ok(scope > 0 && covered.every((other) => other.data === data), `${name} /${scope}`);
      }
    }
  });

  await t.test(
    "a private subnet of one record does not change the fallback of another",
    async () => {
      await send(server.url, [dynamicRecord("office", "10.1.0.0/16", "127.0.0.0/24")]);
      assert.equal(await answer(server.v4, "office", "10.1.2.0/24"), OWN);
      assert.equal(await answer(server.v4, "office", "10.2.0.0/24"), REST);
      assert.equal((await askScope(server.v4, "r0", [10, 1, 2])).scope, 8);
    },
  );

  await t.test("the last change can be undone", async () => {
    await send(server.url, [dynamicRecord("brief", "8.0.0.128/25")]);
    assert.equal((await runVerb(site, "undo", "--yes")).code, 0);
    assert.equal(await answer(server.v4, "brief", "8.0.0.128/25"), "");
    assert.equal(await answer(server.v4, "r0", "8.0.0.128/25"), OWN);
  });

  await t.test(
    "answers are the same after a restart, and maps are deleted with their last records",
    async () => {
      await server.stop();
      const again = await startQuiet(site);
      assert.equal(await answer(again.v4, "wide", "8.200.0.0/24"), OWN);
      assert.equal(await answer(again.v4, "r0", "9.0.0.0/24"), EUROPE);

      const names = [...numberedRecords(count).map(({ name }) => name)];
      await untilPasses("it takes changes", () =>
        send(
          again.url,
          names.map((name) => remove(name, "LUA")),
        ),
      );
      await send(
        again.url,
        ["wide", "in", "office"].map((name) => remove(`${name}.example.org.`, "LUA")),
      );
      assert.deepEqual(await listMaps(again.url), []);
    },
  );
});

/** `start` has the first three octets of a /24. */
async function askScope(server: BoundAddress, name: string, start: readonly number[]) {
  const octets = Uint8Array.of(...start, 0);
  const query = { name: `${name}.example.org.`, type: "A", ecs: `${addressText(octets)}/24` };
  const { message, octets: reply } = await askUdp(server, query);
  // The subnet is the last option: its scope comes before the three octets of the address.
  const scope = reply.at(-4)!;
  return {
    address: Buffer.from(octets).readUInt32BE(),
    scope,
    data: `${rdataOf(message.answers)}`,
  };
}

async function startRelease(site: Site) {
  const words = [earlierProgram(RELEASE_0_5), "serve", site.configFile];
  const child = spawn(process.execPath, words, {
    stdio: ["ignore", "ignore", "pipe"],
    env: launcherEnv(),
  });
  const ended = once(child, "exit");
  const stop = (): Promise<unknown> => {
    child.kill("SIGTERM");
    return ended;
  };
  site.atEnd(stop);

  let log = "";
  child.stderr.on("data", (chunk) => (log += chunk));
  const line = await until("0.5.0 listens", () => /^.*"listening".*\n/m.exec(log)?.[0]);
  const { udp, api } = JSON.parse(line);
  await until("0.5.0 answers", async () => (await ask(udp[0], "ns1.example.org.")).length > 0);
  return { v4: udp[0] as BoundAddress, url: api[0] as string, stop };
}

longTest(
  "stored rows survive an upgrade from 0.5.0",
  {
    skip: lacksCommit(RELEASE_0_5),
  },
  async (t) => {
    const site = createZoneSite(t);
    const before = await startRelease(site);
    await send(before.url, [
      ...numberedRecords(4),
      dynamicRecord("office", "10.1.0.0/16", "127.0.0.0/24"),
    ]);
    assert.equal((await listMaps(before.url)).length, 5);
    await before.stop();

    const server = await startQuiet(site);
    await untilPasses("the maps are shared", async () =>
      assert.equal((await listMaps(server.url)).length, 2),
    );
    await assertNumbered(server.v4, 4);
    assert.equal(
      await answer(server.v4, "office", "10.2.0.0/24"),
      OWN,
      "by the resolver, as before",
    );
  },
);

longTest(
  "records with private subnets that 0.5.0 had no room for are served",
  {
    skip: lacksCommit(RELEASE_0_5),
  },
  async (t) => {
    const site = createZoneSite(t, 16);
    const before = await startRelease(site);
    const rrsets = Array.from({ length: 40 }, (_, i) => dynamicRecord(`r${i}`, `10.${i}.0.0/16`));
    assert.equal((await clientOf(before.url)(ZONE, { rrsets })).status, 503);
    await before.stop();

    const server = await startQuiet(site);
    await until(
      "they are served",
      async () => (await answer(server.v4, "r7", "9.0.0.0/24")) === EUROPE,
    );
    assert.equal(await answer(server.v4, "r7", "10.7.0.0/24"), OWN);
    assert.equal((await listMaps(server.url)).length, 1);
  },
);
