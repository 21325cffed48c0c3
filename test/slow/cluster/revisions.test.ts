// SPDX-License-Identifier: Apache-2.0
/** Revisions of a cluster beside changes made at run time: challenges, previews, serials. */
import assert from "node:assert/strict";
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { skipTls } from "../../support/certificates.ts";
import { stateFolder } from "../../support/cluster/follow.ts";
import {
  MEMBERS,
  openUpdateCluster,
  SERVERS,
  watching,
} from "../../support/cluster/update-cluster.ts";
import { isWhole } from "../../support/cluster.ts";
import { until, untilPasses, zoneText } from "../../support/daemon.ts";
import { isLong } from "../../support/long.ts";

const [A, B] = ["a", "b"].map((letter) => letter.repeat(43)) as [string, string];

type World = Awaited<ReturnType<typeof openUpdateCluster>>;

/** The answer that all servers agree on. A slow one counts as not reached, and gets a change later. */
function agreed<T>(ask: (server: string) => Promise<T>): Promise<T> {
  return untilPasses("all servers agree", async () => {
    const answers = await Promise.all(SERVERS.map(ask));
    assert.equal(new Set(answers).size, 1, answers.join(" | "));
    return answers[0]!;
  });
}

const everywhere = ({ zone }: World, owner: string, type = "A", name = "a") =>
  agreed(async (one) => (await zone(one, name).ask(owner, type)).toSorted().join());

const serialOf = ({ zone }: World, name = "a") => agreed((one) => zone(one, name).serial());

function apply({ site, verb }: World, serial: number, www: number, more = ""): Promise<string> {
  const text = zoneText(serial, `www A 192.0.2.${www}`, "* A 192.0.2.100");
  for (const name of ["a", "quiet"]) site.write(`${name}.zone`, text);
  return verb("ns1", `apply azimuth.yaml --yes${more}`);
}

test("revisions work together with changes made at run time", { skip: skipTls }, async (t) => {
  const world = await openUpdateCluster(t, ["a", "quiet"]);
  const { cluster, step } = world;
  await step("files that raise their serials need no store", async () => {
    for (const name of SERVERS) cluster.start(name);
    await cluster.until("ns1", (fleet) => isWhole(fleet) && fleet.subscribers?.length === 1);
    await apply(world, 1, 1);
    await apply(world, 5, 66, " --base 1");
    assert.equal(await world.verb("ns2", "revision azimuth.yaml"), "2\n");
    assert.equal(existsSync(join(stateFolder(cluster, "ns1"), "store.db")), false);
  });
  await step("two challenges of one name, made at once, both stay", () => challenges(world));
  await step(
    "all servers get a TSIG key, and a follower neither shows nor changes it",
    async () => {
      const path = "/api/v1/servers/localhost/tsigkeys";
      const { key } = (
        await world.api("ns2", path, "POST", { name: "k2", algorithm: "hmac-sha256" })
      ).body;
      const read = async (name: string) => (await world.api(name, `${path}/k2.`)).body.key;
      assert.deepEqual(await Promise.all(SERVERS.map(read)), [key, key, key, undefined]);
      assert.equal((await world.api("edge", `${path}/k2.`, "DELETE")).status, 503);
    },
  );
  await step("a rollback is served, with a rising serial", () => rollbacks(world));
  await step("an apply keeps changed records, or shows that it overrides them", () =>
    overrides(world),
  );
  await step("a server that catches up serves only serials that the others had", () =>
    catchesUp(world),
  );
  if (isLong)
    await step("a cluster that counts its revisions anew takes a changed file", () =>
      countsAnew(world),
    );
  await step("a challenge expires once, also without the server that took it", async () => {
    const body = { fqdn: "_acme-challenge.www.a.example", value: A, for: "3s" };
    const before = await serialOf(world);
    assert.equal((await world.api("ns3", "/api/v1/acme/present", "POST", body)).status, 200);
    await cluster.end("ns3");
    for (const name of ["ns1", "ns2", "edge"]) {
      await until(
        "it is gone",
        async () => (await world.api(name, "/api/v1/acme")).text.trim() === "[]",
      );
      await until(
        "one change has removed it",
        async () => (await world.zone(name).serial()) === before + 2,
      );
      assert.deepEqual(await world.zone(name).ask("_acme-challenge.www", "TXT"), []);
    }
  });
});

async function challenges(world: World): Promise<void> {
  const { verb } = world;
  await Promise.all([
    verb("ns1", `acme add x.a.example ${A}`),
    verb("ns2", `acme add x.a.example ${B}`),
  ]);
  assert.equal(await everywhere(world, "_acme-challenge.x", "TXT"), `"${A}","${B}"`);
  assert.match(await verb("edge", `acme add y.a.example ${A}`, 1), /ns1/);
  await verb("ns3", `acme remove x.a.example ${A}`);
  assert.equal(await everywhere(world, "_acme-challenge.x", "TXT"), `"${B}"`);
  assert.equal(await everywhere(world, "x"), "192.0.2.100");
  await verb("ns1", `acme remove x.a.example ${B}`);
  assert.doesNotMatch(await verb("ns2", "zone dump a.example"), /x\.a\.example/);
  assert.equal(await serialOf(world), 9);
}

async function rollbacks(world: World): Promise<void> {
  const zones = SERVERS.flatMap((one) => [world.zone(one), world.zone(one, "quiet")]);
  await watching(zones, async () => {
    for (const [i, revision] of [1, 2, 1].entries()) {
      await world.verb(SERVERS[i]!, `rollback ${revision} --yes`);
      for (const name of ["a", "quiet"]) {
        const address = revision === 1 ? "192.0.2.1" : "192.0.2.66";
        assert.equal(await everywhere(world, "www", "A", name), address);
      }
      assert.deepEqual([await serialOf(world), await serialOf(world, "quiet")], [10 + i, 6 + i]);
    }
  });
}

async function overrides(world: World): Promise<void> {
  const { api, verb } = world;
  for (const name of ["www", "api"]) {
    const path = `/api/v1/zones/a.example/records/${name}.a.example/A`;
    assert.equal((await api("ns2", path, "PUT", { ttl: 60, data: ["192.0.2.7"] })).status, 200);
  }
  await verb("ns1", "zone flush a.example");
  const before = await serialOf(world);
  const base = (await verb("ns1", "revision")).trim();
  assert.doesNotMatch(await apply(world, 2, 1, ` --base ${base}`), /override/);
  assert.equal(await everywhere(world, "www"), "192.0.2.7");
  assert.equal(await serialOf(world), before + 1);
  const listed = /made at run time:\n {2}www\.a\.example\. A \(192\.0\.2\.7\)\n(?! )/;
  assert.match(await apply(world, 3, 2, " --dry-run"), listed);
  assert.match(await verb("ns3", "rollback 2 --dry-run"), listed);
  assert.match(await apply(world, 3, 2), listed);
  assert.equal(await everywhere(world, "www"), "192.0.2.2");
  await verb("ns2", "rollback 1 --yes");
  assert.equal(await everywhere(world, "www"), "192.0.2.1", "what was overridden stays away");
  assert.equal(await everywhere(world, "api"), "192.0.2.7");
}

async function catchesUp(world: World): Promise<void> {
  const { cluster, zone, verb } = world;
  const before = await serialOf(world);
  await cluster.end("ns3", "SIGTERM");
  for (const last of [1, 2, 3]) assert.equal(await zone("ns1").update(`x 60 A 192.0.2.${last}`), 0);
  await verb("ns1", "rollback 2 --yes");
  cluster.start("ns3");
  const seen = new Set<number>();
  await until("it answers", async () => seen.add(await zone("ns3").serial()));
  while (!seen.has(before + 4)) seen.add(await zone("ns3").serial());
  assert.deepEqual(
    [...seen].filter((one) => one !== before),
    [before + 4],
  );
}

async function countsAnew(world: World): Promise<void> {
  const { cluster } = world;
  const before = await serialOf(world);
  await Promise.all(SERVERS.map((name) => cluster.end(name, "SIGTERM")));
  for (const name of SERVERS) {
    rmSync(join(stateFolder(cluster, name), "cluster"), { recursive: true });
    cluster.start(name);
  }
  await Promise.all(MEMBERS.map((name) => cluster.until(name, isWhole)));
  await apply(world, 1, 9);
  for (const name of SERVERS) await world.zone(name).serves("www", ["192.0.2.9"]);
  assert.equal(await serialOf(world), before + 1);
}
