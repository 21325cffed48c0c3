// SPDX-License-Identifier: Apache-2.0
/** Servers without keys serve a signed zone: every answer of theirs validates, whatever happens meanwhile. */

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { copyFileSync, existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { assessClusterCondition } from "../../../src/state/revision/progress.ts";
import { skipEtcd, startEtcd } from "../../support/cluster/etcd.ts";
import { makeSubscriber, stateFolder, untilFollowing } from "../../support/cluster/follow.ts";
import { createRecordCluster } from "../../support/cluster/record-cluster.ts";
import type { ClusterOptions } from "../../support/cluster.ts";
import { httpRequest, until, zoneText } from "../../support/daemon.ts";
import { askSigned, keysOf, validate } from "../../support/dnssec/validate.ts";
import { longTest, skipUnlessLong } from "../../support/long.ts";
import { startSimplePrimary } from "../../support/zones/simple-primary.ts";

const APEX = "example.org";
const QUESTIONS = [
  ["www", "A"],
  ["www", "AAAA"],
  ["a", "A"],
  ["missing", "A"],
] as const;

function sections(last: number, dnssec = "quick") {
  const endpoints = {
    a: { pop: "fra", v4: "192.0.2.1" },
    b: { pop: "fra", v4: `192.0.2.${last}` },
  };
  return {
    pops: { fra: { latitude: 50, longitude: 8 } },
    pools: { web: { endpoints } },
    maps: { world: { default: "EU" } },
    policies: { all: { pools: ["web"], answers: 2, slowStartSecs: 0 } },
    zoneTemplate: { nameservers: ["ns1.example.org"] },
    signing: { quick: { validityDays: 1, renewDays: 4 / 86_400 } },
    zones: { [APEX]: { file: "zone", dnssec, steer: { www: "all" } } },
  };
}

/** Servers whose names begin with `signer` have the secret. */
async function createWorld(t: TestContext, names: string[], others: string[], etcd?: string) {
  const more: ClusterOptions["more"] = (name) =>
    name.startsWith("signer") ? ["signing: { secretFile: ../../secret }"] : [];
  const world = await createRecordCluster(
    t,
    { names, more, ...(etcd && { etcd }) },
    others,
    sections(2),
  );
  const { cluster, site } = world;
  site.write("secret", randomBytes(32).toString("base64"));
  const at = (name: string) => ({ host: "127.0.0.1", port: cluster.port(name) });
  const api = (name: string, path: string, method = "GET", body?: object) =>
    httpRequest(
      `http://localhost${path}`,
      method,
      join(stateFolder(cluster, name), "control.sock"),
      body,
    );
  const ask = (name: string, label: string, type: string) =>
    askSigned(at(name), label === "" ? APEX : `${label}.${APEX}`, type);
  return {
    ...world,
    at,
    api,
    ask,
    isReady: async (name: string) => (await api(name, "/readyz").catch(() => null))?.status === 200,
    /** Asks these servers all the time. The result ends that, and checks that all answers were secure. */
    watch(servers: readonly string[], keys: unknown[]) {
      const wrong: string[] = [];
      const answered = new Set<string>();
      let isOver = false;
      const loops = servers.map(async (name) => {
        for (let i = 0; !isOver; i += 1) {
          const [label, type] = QUESTIONS[i % QUESTIONS.length]!;
          const reply = await ask(name, label, type);
          // A new server has no zones, or no data for them.
          const isEarly = !answered.has(name) && /REFUSED|SERVFAIL/.test(reply?.rcode);
          const why = reply === null || isEarly ? null : validate(reply, keys);
          if (why !== null) wrong.push(`${name}: ${label} ${type}: ${why}`);
          else if (reply !== null && !isEarly) answered.add(name);
          await pause(40);
        }
      });
      site.atEnd(async () => (isOver = true));
      return async () => {
        isOver = true;
        await Promise.all(loops);
        assert.deepEqual([wrong, answered.size], [[], servers.length]);
      };
    },
    async expect(servers: readonly string[], label: string, addresses: string) {
      for (const name of servers) {
        const served = (await world.addressAt(name, label)).split(",").sort().join();
        assert.equal(served, addresses, `${label} at ${name}`);
      }
    },
  };
}

const UPSTREAMS = { relay: ["signer1", "plain", "followers"], edge: ["relay"] };

test("followers, a relay and a server without the secret serve a signed zone", async (t) => {
  const world = await createWorld(t, ["signer1", "signer2", "plain"], ["relay", "edge"]);
  const { cluster, site, api, expect } = world;
  const keyless = ["plain", "relay", "edge"];
  const all = ["signer1", "signer2", ...keyless];
  makeSubscriber(cluster, "relay", { follow: ["signer1", "plain"], isRelay: true });
  makeSubscriber(cluster, "edge", { follow: ["signer1", "plain"], relays: ["relay"] });
  for (const name of all.slice(0, -1)) cluster.start(name);
  await cluster.until(
    "signer1",
    ({ trouble, subscribers }) => !trouble && subscribers?.length === 1,
  );
  await world.apply("signer1", 1, "a A 192.0.2.10");
  const keys = await keysOf(world.at("signer1"), APEX);
  assert.equal(keys.length, 1);
  const endWatch = world.watch(all, keys);
  const run = async (...words: string[]): Promise<void> => {
    const done = await world.verb("signer1", ...words);
    assert.equal(done.code, 0, done.out + done.err);
  };
  const untilSound = () =>
    cluster.until("signer1", (fleet) => {
      const servers = [...fleet.members, ...(fleet.subscribers ?? [])];
      const digests = new Set(servers.map(({ report }) => report?.digest?.zones));
      return (
        assessClusterCondition(fleet) === "sound" && servers.length === 5 && digests.size === 1
      );
    });

  await t.test("a new follower is ready when it has the signatures", async () => {
    cluster.start("edge");
    await until("it is ready", () => world.isReady("edge"));
    assert.equal(validate(await world.ask("edge", "www", "A"), keys), null);
    await untilFollowing(cluster, "edge", ({ server }) => server === "relay");
    await untilSound();
  });

  await t.test(
    "a change of a record returns when all serve it, also from a server without keys",
    async () => {
      for (const [i, name] of ["plain", "signer2", "plain", "signer1"].entries()) {
        const reply = await world.put(name, "a", `10.0.0.${i}`);
        assert.equal(reply.status, 200, reply.text);
        // On a busy machine one may be named as late. It then stands for its followers too.
        const isNamed = (server: string): boolean =>
          reply.text.includes(server) || (UPSTREAMS[server] ?? []).some(isNamed);
        await expect(
          all.filter((server) => !isNamed(server)),
          "a",
          `10.0.0.${i}`,
        );
      }
      const challenge = { fqdn: `_acme-challenge.www.${APEX}`, value: "v".repeat(43) };
      assert.equal((await api("plain", "/api/v1/acme/present", "POST", challenge)).status, 200);
      const served = await until("the edge has the challenge", async () => {
        const reply = await world.ask("edge", "_acme-challenge.www", "TXT");
        return reply.answers.length > 0 && reply;
      });
      assert.equal(validate(served, keys), null);
      const refused = await world.put("edge", "a", "192.0.2.1");
      assert.match(refused.text, /edge only follows the cluster: send changes to signer1 or plain/);
    },
  );

  await t.test(
    "a pool change or a new zone also returns only when all servers serve it",
    async () => {
      const endpoint = "/api/v1/resources/endpoints/web/c";
      const added = await api("plain", endpoint, "PUT", {
        value: { pop: "fra", v6: "2001:db8::1" },
      });
      assert.ok(added.status < 300, added.text);
      for (const name of all.filter((one) => !new RegExp(`${one}|followers`).test(added.text)))
        assert.equal((await world.ask(name, "www", "AAAA")).answers[0]?.data, "2001:db8::1", name);
      assert.ok((await api("plain", `${endpoint}?force=true`, "DELETE")).status < 300);
      const made = await world.verb("plain", "zone", "add", "example.net", "--dnssec", "on");
      assert.equal(made.code, 0, made.out + made.err);
      const own = await until("the edge has it", async () => {
        const found = await keysOf(world.at("edge"), "example.net");
        return found.length > 0 && found;
      });
      assert.equal(validate(await askSigned(world.at("edge"), "example.net", "SOA"), own), null);
      const removed = await world.verb("plain", "zone", "remove", "example.net");
      assert.equal(removed.code, 0, removed.out + removed.err);
    },
  );

  await t.test("a revision is in force everywhere when `apply` returns", async () => {
    site.configure(sections(3));
    await world.apply("signer1", 100, "b A 192.0.2.11");
    await expect(all, "www", "192.0.2.1,192.0.2.3");
    await expect(all, "b", "192.0.2.11");
    await untilSound();
  });

  await t.test("both revisions of a staged rollout validate on servers without keys", async () => {
    site.configure(sections(4));
    await run("apply", "azimuth.yaml", "--yes", "--staged", "--stages", "50", "--force");
    for (const name of keyless) {
      const seen = new Set<string>();
      for (let i = 0; seen.size < 3; i += 1) {
        assert.ok(i < 5000, `${name} serves both revisions`);
        const reply = await askSigned(world.at(name), `www.${APEX}`, "A", `44.${i % 256}.7.0`);
        assert.equal(validate(reply, keys), null);
        for (const { type, data } of reply.answers) if (type === "A") seen.add(data);
        await pause(10);
      }
    }
    await run("rollout", "promote", "--to", "100");
    await untilSound();
    await expect(all, "www", "192.0.2.1,192.0.2.4");
  });

  const expiryAt = async (name: string): Promise<number> =>
    (await world.ask(name, "www", "A")).answers.at(-1).data.expiration;
  const untilRenewed = async (name: string): Promise<void> => {
    const before = await expiryAt(name);
    await until(`${name} has new signatures`, async () => (await expiryAt(name)) > before);
  };

  await t.test("signatures are renewed when one signer is gone", async () => {
    await cluster.end("signer1", "SIGTERM");
    for (const name of ["edge", "edge", "plain"]) await untilRenewed(name);
  });

  await t.test("a follower starts from its saved table while its cluster is dead", async () => {
    for (const name of ["signer2", "plain", "relay"]) await cluster.end(name, "SIGTERM");
    await cluster.end("edge", "SIGTERM");
    cluster.start("edge");
    await until("it is ready", () => world.isReady("edge"));
    await until("it warns", async () =>
      /signed zones are not received/.test((await api("edge", "/readyz")).text),
    );
    await expect(["edge"], "www", "192.0.2.1,192.0.2.4");
  });

  let lastEndpoint = 4;
  await t.test(
    "a follower gets the zone and the steering of a revision that it missed",
    { skip: skipUnlessLong },
    async () => {
      await cluster.end("edge", "SIGTERM");
      for (const name of all.slice(0, -1)) cluster.start(name);
      await cluster.until("signer1", ({ trouble }) => trouble === "");
      lastEndpoint = 5;
      site.configure(sections(lastEndpoint));
      await world.apply("signer1", 200, "b A 192.0.2.12");
      cluster.start("edge");
      await untilSound();
      await expect(all, "www", "192.0.2.1,192.0.2.5");
      await expect(all, "b", "192.0.2.12");
    },
  );

  await t.test(
    "a follower that leaves its cluster keeps the signed zone, and makes no key",
    async () => {
      await cluster.end("edge", "SIGTERM");
      const own = readFileSync(cluster.config("edge"), "utf8").replace(
        /^ {2}cluster:\n( {4}.*\n)+/m,
        "",
      );
      const rows = Object.entries(sections(lastEndpoint)).map(
        ([key, value]) => `${key}: ${JSON.stringify(value)}\n`,
      );
      writeFileSync(cluster.config("edge"), own + rows.join(""));
      copyFileSync(site.path("zone"), join(cluster.folder("edge"), "zone"));
      cluster.start("edge");
      await until("it misses the key", async () => {
        const reply = await api("edge", `/api/v1/zones/${APEX}`).catch(() => null);
        return /DNSSEC_KEY_MISSING/.test(reply?.text ?? "");
      });
      await expect(["edge"], "www", `192.0.2.1,192.0.2.${lastEndpoint}`);
    },
  );
  await endWatch();

  const keyFiles = filesIn(join(stateFolder(cluster, "signer1"), "dnssec")).filter((file) =>
    file.includes(APEX),
  );
  const pem = keyFiles
    .map((file) => readFileSync(file, "utf8"))
    .find((one) => /PRIVATE/.test(one))!;
  const secret = Buffer.from(pem.replace(/-.*-|\s/g, ""), "base64").subarray(36, 68);
  for (const name of keyless) {
    for (const file of filesIn(stateFolder(cluster, name))) {
      const octets = existsSync(file) ? readFileSync(file) : Buffer.alloc(0);
      assert.ok(!octets.includes(secret) && !octets.includes("PRIVATE KEY"), file);
    }
    assert.equal(existsSync(join(stateFolder(cluster, name), "cluster/keys")), name === "plain");
  }
});

function filesIn(folder: string): string[] {
  const entries = readdirSync(folder, { recursive: true, withFileTypes: true });
  return entries.filter((one) => one.isFile()).map((one) => join(one.parentPath, one.name));
}

longTest(
  "over etcd a server without the secret calls a signer, and passes the zone on",
  {
    skip: skipEtcd,
  },
  async (t) => {
    const etcd = await startEtcd(t);
    const world = await createWorld(t, ["signer", "plain"], ["edge"], etcd.url);
    const { cluster } = world;
    const all = ["signer", "plain", "edge"];
    makeSubscriber(cluster, "edge", { follow: ["plain"] });
    for (const name of all) cluster.start(name);
    await cluster.until(
      "signer",
      ({ members, subscribers }) => members.length + (subscribers?.length ?? 0) === 3,
    );
    await world.apply("signer", 1, "a A 192.0.2.10");
    const endWatch = world.watch(all, await keysOf(world.at("signer"), APEX));
    await world.expect(all, "a", "192.0.2.10");
    assert.equal((await world.put("plain", "a", "10.0.0.1")).status, 200);
    await world.serve(all, { a: "10.0.0.1" });
    await cluster.end("signer");
    const refused = await until("a change is refused", async () => {
      await until("it warns", async () =>
        /not received/.test((await world.api("edge", "/readyz")).text),
      );
      const reply = await world.put("plain", "a", "10.0.0.2");
      return reply.status !== 200 && reply;
    });
    assert.match(refused.text, /signed zones are not received/);
    await endWatch();
  },
);

longTest("a revision over the budget is not made, and a refused one can be replaced", async (t) => {
  const world = await createWorld(t, ["signer"], []);
  const { cluster, site, verb } = world;
  const limit = async (variantsMax: number): Promise<void> => {
    const text = readFileSync(cluster.config("signer"), "utf8");
    const next = text.replace(/secret[, ].*}/, `secret, variantsMax: ${variantsMax} }`);
    writeFileSync(cluster.config("signer"), next);
    await verb("signer", "reload");
  };
  const withNames = (...names: string[]) => {
    const steer = Object.fromEntries(names.map((name) => [name, "all"]));
    site.configure({ ...sections(2), zones: { [APEX]: { file: "zone", dnssec: "quick", steer } } });
  };
  cluster.start("signer");
  await cluster.until("signer", ({ trouble }) => trouble === "");
  withNames("www", "w2");
  await world.apply("signer", 1);
  await until(
    "a renewal has moved the serial",
    async () => (await world.serialAt("signer")) > 1000,
  );
  withNames("www");
  await world.apply("signer", 1);
  await limit(8);
  withNames("www", "w2");
  for (const words of [
    ["apply", "azimuth.yaml"],
    ["rollback", "1"],
  ]) {
    const refused = await verb("signer", ...words, "--yes");
    assert.match(refused.err, /variantsMax is 8.*nothing was changed/s);
  }
  assert.match(
    (await verb("signer", "apply", "azimuth.yaml", "--yes", "--force")).err,
    /DNSSEC_BUDGET/,
  );
  withNames("www");
  await world.apply("signer", 9, "a A 192.0.2.10");
  await world.expect(["signer"], "a", "192.0.2.10");

  site.write("secret", randomBytes(32).toString("base64"));
  await until("`fleet` has the warnings of the signer", async () =>
    /^signer: .* does not have the secret of the cluster/m.test(
      (await verb("signer", "fleet")).out,
    ),
  );
});

test("a cluster without any secret reports that, and serves its other zones", async (t) => {
  const world = await createWorld(t, ["plain"], []);
  const { zones, ...rest } = sections(2);
  world.site.configure({ ...rest, zones: { ...zones, "example.net": { file: "zone" } } });
  world.site.write("zone", zoneText(1));
  world.cluster.start("plain");
  await world.cluster.until("plain", ({ trouble }) => trouble === "");
  const applied = await world.verb("plain", "apply", "azimuth.yaml", "--yes");
  assert.equal(applied.code, 1);
  assert.match(applied.out + applied.err, /no server with node.signing.secretFile/);
  assert.equal((await askSigned(world.at("plain"), "example.net", "SOA")).rcode, "NOERROR");
  assert.equal((await world.ask("plain", "", "SOA")).rcode, "SERVFAIL");
  assert.match((await world.api("plain", "/readyz")).text, /wait for their signatures: 1/);
});

longTest(
  "a zone that gets no keys fails `apply`, and a follower serves it as its signer does",
  async (t) => {
    const world = await createWorld(t, ["signer"], ["edge"]);
    const { cluster, site } = world;
    site.write("secret", "too short");
    makeSubscriber(cluster, "edge", { follow: ["signer"] });
    cluster.start("signer");
    await cluster.until("signer", ({ trouble }) => trouble === "");
    site.write("zone", zoneText(1, "a A 192.0.2.10"));
    const applied = await world.verb("signer", "apply", "azimuth.yaml", "--yes");
    assert.equal(applied.code, 1, applied.out);
    assert.match(applied.err, /signer: .*DNSSEC_KEY_UNSAVED.*has no secret/);

    cluster.start("edge");
    await until("the follower is ready", () => world.isReady("edge"));
    await world.expect(["signer", "edge"], "a", "192.0.2.10");
    await until("it names the zone", async () =>
      /example\.org.*served unsigned/.test((await world.api("edge", "/readyz")).text),
    );

    site.write("secret", randomBytes(32).toString("base64"));
    const keys = await until("the follower has the signed zone", async () => {
      const found = await keysOf(world.at("edge"), APEX);
      return found.length > 0 && found;
    });
    assert.equal(validate(await world.ask("edge", "www", "A"), keys), null);
    await cluster.until("signer", (fleet) => assessClusterCondition(fleet) === "sound");
  },
);

longTest(
  "a follower serves a secondary zone as its signer has it, and never its own unsigned copy",
  async (t) => {
    const primary = await startSimplePrimary(t, { times: "1 1 3600" });
    const world = await createWorld(t, ["signer"], ["edge"]);
    const { cluster, site } = world;
    makeSubscriber(cluster, "edge", { follow: ["signer"] });
    for (const name of ["signer", "edge"]) cluster.start(name);
    await untilFollowing(cluster, "edge", ({ server }) => server === "signer");
    site.configure({
      remotes: { hidden: { addresses: [`127.0.0.1:${primary.port}`] } },
      zones: { [APEX]: { primaries: ["hidden"], dnssec: "on" } },
    });
    await world.apply("signer", 1);
    const keys = await until("it is signed", async () => {
      const found = await keysOf(world.at("signer"), APEX);
      return found.length > 0 && found;
    });
    const endWatch = world.watch(["edge"], keys);
    for (const address of ["10.0.0.1", "10.0.0.2"]) {
      primary.lines = () => [`a.@ 60 A ${address}`];
      primary.serial += 1;
      await world.serve(["edge"], { a: address });
    }
    await endWatch();
  },
);

longTest(
  "a follower serves a member of a catalog that gets no keys as its signer does",
  async (t) => {
    const primary = await startSimplePrimary(t);
    primary.lines = () => ["a.@ 60 A 10.0.0.1"];
    const world = await createWorld(t, ["signer"], ["edge"]);
    const { cluster, site } = world;
    site.write("secret", "too short");
    makeSubscriber(cluster, "edge", { follow: ["signer"] });
    for (const name of ["signer", "edge"]) cluster.start(name);
    await untilFollowing(cluster, "edge", ({ server }) => server === "signer");
    site.write("catalog", zoneText(1, 'version TXT "2"', `one.zones PTR ${APEX}.`));
    site.configure({
      remotes: { hidden: { addresses: [`127.0.0.1:${primary.port}`] } },
      zoneDefaults: { dnssec: "on" },
      zones: { "in.test": { file: "catalog", catalog: { members: { primaries: ["hidden"] } } } },
    });
    await world.verb("signer", "apply", "azimuth.yaml", "--yes");
    await world.serve(["signer", "edge"], { a: "10.0.0.1" });
    await until("the follower is ready", () => world.isReady("edge"));
    site.write("secret", randomBytes(32).toString("base64"));
    await until("it is signed", async () => (await keysOf(world.at("edge"), APEX)).length > 0);
  },
);
