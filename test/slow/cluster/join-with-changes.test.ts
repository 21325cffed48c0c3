// SPDX-License-Identifier: Apache-2.0
/** Single servers with changes of their own join a cluster; and the dynamic records of octoDNS in it. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { globSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { stringify } from "yaml";
import { skipTls } from "../../support/certificates.ts";
import { makeSubscriber, stateFolder } from "../../support/cluster/follow.ts";
import { watching } from "../../support/cluster/update-cluster.ts";
import { createCluster } from "../../support/cluster.ts";
import { createSite, httpRequest, until, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import {
  dynamicContent,
  poolOf,
  replace,
  SERVER,
} from "../../support/migration/powerdns-client.ts";
import { runVerb } from "../../support/verbs.ts";
import { dynamicZone } from "../../support/zones/dynamic-zone.ts";

const SERVERS = ["ns1", "ns2", "edge"];
const endpoint = (last: number) => ({ pop: "fra", v4: `192.0.2.${last}` });
const FILES = {
  pops: { fra: { latitude: 50, longitude: 8 } },
  maps: { world: { default: "EU" } },
  pools: {
    web: { endpoints: { a: endpoint(1), b: endpoint(2) } },
    spare: { endpoints: { c: endpoint(3) } },
  },
  policies: { all: { pool: "web", answers: 2 } },
  keys: { xfr: { secret: Buffer.alloc(32, 7).toString("base64") } },
  catalogs: { "catalog.example": { allowQuery: ["any"] } },
  zones: { "a.example": { file: "a.zone", steer: { cdn: "all" } } },
};

/** Creates a cluster, and helpers that run a server alone before it joins. */
async function open(t: TestContext) {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-join-"));
  const options = { folder, names: ["ns1"], profile: "wan" } as const;
  const cluster = await createCluster(options, SERVERS.slice(1));
  t.after(() => cluster.endAll());
  makeSubscriber(cluster, "edge", { follow: ["ns1"] });
  const site = createSite(t, FILES);
  const at = (name: string) => ({ host: "127.0.0.1", port: cluster.port(name) });
  const api = (name: string, method: string, path: string, body?: object) =>
    httpRequest(
      `http://localhost${path}`,
      method,
      join(stateFolder(cluster, name), "control.sock"),
      body,
    );
  const verb = async (name: string, line: string): Promise<string> => {
    const { code, out, err } = await runVerb(site, ...line.split(" "), "-c", cluster.config(name));
    assert.equal(code, 0, out + err);
    return out;
  };
  const files = (name: string, pattern: string) =>
    globSync(join(stateFolder(cluster, name), pattern));
  return {
    cluster,
    site,
    api,
    verb,
    files,
    zone: (name: string, label = "a") => dynamicZone(at(name), label),
    answer: async (name: string, owner: string, client?: string) =>
      (await ask(at(name), owner, "A", client)).toSorted().join(),
    /** Runs it alone for these commands, and starts it again with its section `cluster`. */
    async runAlone(name: string, serial: number, commands: readonly string[]): Promise<void> {
      const joined = readFileSync(cluster.config(name), "utf8");
      const alone = joined.replace(/ {2}cluster:\n( {4}.*\n)*/, "");
      const own = stringify({
        ...FILES,
        zones: { ...FILES.zones, "own.example": { file: "a.zone" } },
      });
      writeFileSync(cluster.config(name), alone + own);
      writeFileSync(join(cluster.folder(name), "a.zone"), zoneText(serial, "www A 192.0.2.44"));
      cluster.start(name);
      await until("it is ready", async () => (await api(name, "GET", "/readyz")).status === 200);
      for (const line of commands) await verb(name, line);
      await api(name, "POST", `${SERVER}/tsigkeys`, { name, algorithm: "hmac-sha256" });
      await cluster.end(name, "SIGTERM");
      writeFileSync(cluster.config(name), joined + own);
      cluster.start(name);
      await until("it answers", () => dynamicZone(at(name), "a").serial());
    },
    async hasJoined(name: string): Promise<string> {
      await until("it is merged", () => files(name, "unmerged/*").length > 0);
      await dynamicZone(at(name), "a").serves("theirs", ["192.0.2.5"]);
      return readFileSync(files(name, "unmerged/*")[0]!, "utf8");
    },
  };
}

type World = Awaited<ReturnType<typeof open>>;

test("servers join a cluster", { skip: skipTls }, async (t) => {
  const world = await open(t);
  const { cluster, site, verb } = world;
  cluster.start("ns1");
  await cluster.until("ns1", ({ leader }) => Boolean(leader));
  site.write("a.zone", zoneText(1, "www A 192.0.2.1"));
  await verb("ns1", "apply azimuth.yaml --yes");
  await verb("ns1", "record set a.example theirs A 192.0.2.5");
  await verb("ns1", "endpoint set spare/c weight=7");
  await t.test("a member keeps its records, zones, steering and serials", () => member(world));
  await t.test("a follower lists its changes, and keeps its serial", () => follower(world));
  await t.test("dynamic records are steered by all, and go with their zone", () => dynamics(world));
  await t.test("a revision by API that breaks a resource needs force", () => revision(world));
  await t.test("an export and its rollback lose no API changes", () => exported(world));
});

/** Checks that a server keeps its own records, zones and steering when it joins as a member. */
async function member(world: World): Promise<void> {
  const { cluster, verb, zone, answer } = world;
  await world.runAlone("ns2", 500, [
    "record set a.example own A 192.0.2.4",
    "record set a.example www A 192.0.2.45",
    "zone add made.example --nameservers ns1.a.example",
    "record set made.example www A 192.0.2.8",
    "endpoint remove web/b",
    "endpoint set spare/c weight=9",
    "policy add video pool=spare",
    "steer add video.made.example policy=video",
  ]);
  const check = async (name: string): Promise<void> => {
    const owners = ["own.a", "cdn.a", "www.made", "video.made"];
    const answers = await Promise.all(owners.map((one) => answer(name, `${one}.example`)));
    assert.deepEqual(
      answers,
      [4, 1, 8, 3].map((last) => `192.0.2.${last}`),
    );
    const member = hash("sha1", "\x04made\x07example\x00");
    assert.deepEqual(await zone(name, "catalog").ask(`${member}.zones`, "PTR"), ["made.example."]);
  };
  const joins = async (): Promise<void> => {
    await cluster.until("ns2", () => true);
    await verb("ns1", `fleet add ns2 ${cluster.address("ns2")}`);
    const lost = await world.hasJoined("ns2");
    assert.match(
      lost,
      /^www\.a\.example\. \d+ IN A 192\.0\.2\.45\n; the zone own\.example\. is no longer served.*\n; steering endpoints spare c: .*9.*\n$/m,
    );
    await until("the cluster has it all", () => check("ns1").then(() => true));
  };
  const zones = ["a", "made", "catalog"].map((label) => zone("ns2", label));
  await watching(zones, joins, () => check("ns2"));
  assert.equal(await answer("ns2", "www.a.example"), "192.0.2.1");
  assert.match(await verb("ns2", "endpoint show spare/c"), /weight: 7/);
  assert.equal((await world.api("ns1", "GET", `${SERVER}/tsigkeys/ns2.`)).status, 200);
}

async function follower(world: World): Promise<void> {
  await world.runAlone("edge", 900, ["record set a.example mine A 192.0.2.6"]);
  assert.ok((await world.zone("edge").serial()) > 900);
  await watching([world.zone("edge")], async () => {
    assert.match(await world.hasJoined("edge"), /^mine\.a\.example\. /m);
    assert.match(await world.hasJoined("edge"), /^; tsig-keys edge\.: \(secret\)$/m);
  });
}

/** Checks that all servers steer a dynamic record, and that it is deleted with its zone. */
async function dynamics({ api, answer, verb }: World): Promise<void> {
  const before = await verb("ns1", "resource changes");
  const record = (last: number) => {
    const pools = { near: poolOf(`192.0.2.${last}`), rest: poolOf("192.0.2.20") };
    const rules = [{ pool: "near", subnets: ["10.1.0.0/16"] }, { pool: "rest" }];
    return replace("geo.dyn.example.", "LUA", dynamicContent("A", pools, rules));
  };
  const serve = async (near: string, rest: string): Promise<void> => {
    for (const name of SERVERS) {
      const asked = ["10.1.2.0/24", "10.2.0.0/24"].map((one) =>
        answer(name, "geo.dyn.example", one),
      );
      assert.deepEqual(await Promise.all(asked), [near, rest], name);
    }
  };
  const zone = {
    name: "dyn.example.",
    kind: "Native",
    nameservers: ["ns1.a.example."],
    rrsets: [record(10)],
  };
  const made = await api("ns2", "POST", `${SERVER}/zones`, zone);
  assert.equal(made.status, 201, made.text);
  await until("all serve it", () => serve("192.0.2.10", "192.0.2.20").then(() => true));
  const path = `${SERVER}/zones/dyn.example.`;
  assert.equal((await api("ns1", "PATCH", path, { rrsets: [record(11)] })).status, 204);
  await until("all serve it", () => serve("192.0.2.11", "192.0.2.20").then(() => true));
  const { rrsets } = (await api("edge", "GET", path)).body;
  assert.deepEqual(
    rrsets.find(({ type }: { type: string }) => type === "LUA").records,
    record(11).records,
  );
  await verb("ns1", "zone remove dyn.example");
  assert.equal(await verb("ns1", "resource changes"), before);
}

async function revision({ api, answer }: World): Promise<void> {
  const settings = { allowTransfer: [{ key: "xfr" }] };
  const zone = { zone: "keyed.example", nameservers: ["ns1.a.example."], settings };
  assert.equal((await api("ns2", "POST", "/api/v1/zones", zone)).status, 201);
  const text = Buffer.from(stringify({ ...FILES, keys: {}, pools: { web: FILES.pools.web } }));
  const digest = hash("sha256", text);
  const part = { size: text.length, offset: 0, data: text.toString("base64") };
  await api("ns2", "PUT", `/api/v1/revisions/files/${digest}`, part);
  const latest = async () => (await api("ns2", "GET", "/api/v1/revisions/latest")).body;
  const files = (await latest()).files.map((one: { path: string }) =>
    one.path === "azimuth.yaml" ? { ...one, digest } : one,
  );
  const refused = await api("ns2", "POST", "/api/v1/revisions", { files });
  assert.equal(refused.status, 422, refused.text);
  assert.match(refused.text, /"force".*pool spare stays as it was/s);
  assert.match(
    refused.text,
    /zone keyed\.example\., whose settings were made by API, would not work: .*xfr/,
  );
  assert.equal((await latest()).number, 1);
  assert.equal((await api("ns2", "POST", "/api/v1/revisions", { files, force: true })).status, 200);
  assert.equal(await answer("ns2", "video.made.example"), "192.0.2.3");
}

async function exported({ api, answer, verb }: World): Promise<void> {
  await verb("ns1", "apply azimuth.yaml --yes --base 2");
  const path = `${SERVER}/zones/made.example.`;
  const content = dynamicContent("A", { rest: poolOf("192.0.2.20") }, [{ pool: "rest" }]);
  const rrsets = ["x", "y"].map((label) => replace(`${label}.made.example.`, "LUA", content));
  assert.equal((await api("ns1", "PATCH", path, { rrsets })).status, 204);
  const dynamicsOf = async (name: string): Promise<number> =>
    (await api(name, "GET", path)).body.rrsets.filter(
      ({ type }: { type: string }) => type === "LUA",
    ).length;
  const owners = ["own.a", "cdn.a", "www.made", "video.made", "x.made", "y.made"];
  const answers = (name: string) =>
    Promise.all(owners.map((one) => answer(name, `${one}.example`)));
  const before = await answers("ns1");
  await verb("ns1", "export out");
  await verb("ns1", "apply out/azimuth.yaml --yes");
  assert.equal(await dynamicsOf("ns2"), 2);
  const deletion = { name: "y.made.example.", type: "LUA", changetype: "DELETE" };
  assert.equal((await api("ns2", "PATCH", path, { rrsets: [deletion] })).status, 204);
  await verb("ns2", "record set made.example www A 192.0.2.9");
  assert.doesNotMatch(await verb("ns1", "rollback 1 --yes"), /override/);
  const after = before.with(2, "192.0.2.9").with(5, "");
  await verb("ns2", "record set made.example more A 192.0.2.9");
  for (const name of SERVERS) {
    await until(`${name} has it`, async () => (await answer(name, "more.made.example")) !== "");
    assert.deepEqual([await answers(name), await dynamicsOf(name)], [after, 1], name);
  }
}
