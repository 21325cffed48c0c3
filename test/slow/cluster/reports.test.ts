// SPDX-License-Identifier: Apache-2.0
/** What the commands of a cluster report is what its servers, a relay and a follower really serve. */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import type { ClusterDocument } from "../../../src/state/revision/documents.ts";
import { skipTls } from "../../support/certificates.ts";
import { makeSubscriber, stateFolder, untilFollowing } from "../../support/cluster/follow.ts";
import { createCluster, isWhole } from "../../support/cluster.ts";
import { createSite, httpRequest, until, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { freePort } from "../../support/ports.ts";
import { runVerb } from "../../support/verbs.ts";

const MEMBERS = ["ns1", "ns2", "ns3"];
const ALL = [...MEMBERS, "relay", "edge"];
const SECRET = `${Buffer.alloc(32, 7).toString("base64")}\n`;

const primaryPort = await freePort();

const sectionsOf = (last: number, more: object = {}) => ({
  pops: { fra: { latitude: 50, longitude: 8 }, iad: { latitude: 39, longitude: -77 } },
  pools: {
    web: {
      endpoints: {
        fra1: { pop: "fra", v4: `198.51.100.${last}` },
        iad1: { pop: "iad", v4: "198.51.100.200" },
      },
    },
  },
  maps: { world: { default: "EU" } },
  policies: { near: { map: "world", pools: ["web"] } },
  // Nothing listens there: a secondary zone without data is no fault of a revision.
  remotes: { primary: { addresses: [`127.0.0.1:${primaryPort}`] } },
  zones: {
    "example.org": { file: "zone", steer: { api: "near" } },
    "example.net": { primaries: ["primary"] },
  },
  ...more,
});

async function openFleet(t: TestContext) {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-reports-"));
  const options = { folder, names: MEMBERS, profile: "wan" } as const;
  const cluster = await createCluster(options, ["relay", "edge"]);
  t.after(() => cluster.endAll());
  makeSubscriber(cluster, "relay", { follow: MEMBERS, isRelay: true });
  makeSubscriber(cluster, "edge", { follow: MEMBERS, relays: ["relay"] });
  const site = createSite(t, sectionsOf(1));
  const verb = (name: string, ...words: readonly string[]) =>
    runVerb(site, ...words, "-c", cluster.config(name));
  return {
    cluster,
    site,
    verb,
    apply(last: number, more: object = {}, ...words: readonly string[]) {
      site.configure(sectionsOf(last, more));
      site.write("zone", zoneText(last, `www A 192.0.2.${last}`));
      return verb("ns1", "apply", "azimuth.yaml", "--yes", ...words);
    },
    answer: async (name: string, owner = "www") =>
      (await ask({ host: "127.0.0.1", port: cluster.port(name) }, `${owner}.example.org.`)).join(),
    get: (name: string, path: string) =>
      httpRequest(
        `http://localhost${path}`,
        "GET",
        join(stateFolder(cluster, name), "control.sock"),
      ),
  };
}

test("the reports of a cluster match what its servers serve", { skip: skipTls }, async (t) => {
  const { cluster, site, verb, apply, answer, get } = await openFleet(t);
  const succeeds = async (done: ReturnType<typeof verb>): Promise<string> => {
    const { code, out, err } = await done;
    assert.equal(code, 0, out + err);
    return out + err;
  };
  const fails = async (done: ReturnType<typeof verb>): Promise<string> => {
    const { code, out, err } = await done;
    assert.equal(code, 1, out + err);
    return out + err;
  };
  // Each step builds on the one before it.
  let hasFailed = false;
  const step = (name: string, run: () => Promise<void>) =>
    t.test(name, { skip: hasFailed }, async () => {
      hasFailed = true;
      await run();
      hasFailed = false;
    });
  const isSound = () => until("all agree", async () => (await verb("ns1", "fleet")).code === 0);

  await step("a server without a revision is not ready", async () => {
    for (const name of ["relay", "ns1"]) {
      cluster.start(name);
      await until(`${name} gives the reason`, async () => {
        const { status, text } = await get(name, "/readyz").catch(() => ({ status: 0, text: "" }));
        return status === 503 && text.includes("the cluster has sent no revision yet");
      });
    }
    for (const name of ["ns2", "ns3"]) cluster.start(name);
    await cluster.until("ns1", isWhole);
    await untilFollowing(cluster, "relay", ({ generation }) => generation !== "");
    cluster.start("edge");
    await cluster.until("ns1", ({ subscribers }) => subscribers?.length === 2);
    for (const name of ALL)
      await until(`${name} has started`, () => get(name, "/healthz").catch(() => null));
  });

  await step("when apply ends, all servers answer with the revision", async () => {
    for (const last of [1, 2]) {
      const said = await succeeds(apply(last));
      assert.match(said, /in force on ns1, ns2, ns3\.\nIt is in force on 2 of 2 connected/);
      for (const name of ALL) {
        assert.equal(await answer(name), `192.0.2.${last}`);
        assert.equal(await answer(name, "api"), `198.51.100.${last}`);
      }
    }
    for (const name of ALL) assert.equal((await get(name, "/readyz")).status, 200);
    await succeeds(verb("ns2", "drain", "iad"));
    const { members, subscribers = [] } = JSON.parse(
      await succeeds(verb("ns1", "fleet", "--json")),
    ) as ClusterDocument;
    const digests = [...members, ...subscribers].map(({ report }) => report?.digest?.revision);
    assert.deepEqual(digests, [2, 2, 2, 2, 2]);
  });

  await step("fleet names a server that serves other records", async () => {
    const file = join(stateFolder(cluster, "edge"), "cluster/config/zone");
    const replace = (text: string): void => {
      writeFileSync(`${file}.tmp`, text);
      renameSync(`${file}.tmp`, file);
    };
    const sound = readFileSync(file, "utf8");
    replace(sound.replace("192.0.2.2", "192.0.2.99"));
    await cluster.until("ns1", ({ subscribers }) => subscribers?.[0]?.differs?.join() === "zones");
    assert.match(
      await fails(verb("ns1", "fleet")),
      /^edge differs from the others: other zone data/m,
    );
    replace(sound);
    await isSound();
  });

  await step("a secret that a server lacks fails apply, also the second time", async () => {
    // A follower needs only the keys that its transfers use.
    const more = {
      keys: { transfer: { secretFile: "key.secret" } },
      remotes: { primary: { addresses: [`127.0.0.1:${primaryPort}`], key: "transfer" } },
    };
    site.write("key.secret", SECRET);
    const give = (name: string) => writeFileSync(join(cluster.folder(name), "key.secret"), SECRET);
    for (const name of ["ns1", "ns2", "relay"]) give(name);
    for (const _ of [1, 2]) {
      const said = await fails(apply(3, more));
      assert.match(said, /ns3: .*key\.secret.* SECRET_FILE.*\n.*edge: .*SECRET_FILE/);
    }
    assert.match(await fails(verb("edge", "fleet")), /SECRET_FILE/);

    const socket = join(stateFolder(cluster, "ns1"), "control.sock");
    const send = async (path: string, body: object): Promise<string> => {
      const reply = await httpRequest(`http://localhost/api/v1/zones${path}`, "POST", socket, body);
      assert.ok(reply.status < 300, reply.text);
      return reply.body.warnings.join();
    };
    // On a busy machine a server may answer late, and the reply then says so.
    const checked = (path: string, body: object): Promise<string> =>
      until("all servers are checked", async () => {
        const said = await send(path, body);
        return !said.includes("could not be checked") && said;
      });
    const settings = { allowTransfer: [{ key: "transfer" }] };
    const lack = /key transfer can fail, because its secret cannot be read on edge, ns3$/;
    assert.equal(await send("", { zone: "shop.test", nameservers: ["ns.invalid"] }), "");
    for (const query of ["?dryRun=true", "", ""])
      assert.match(await checked(`/shop.test/settings${query}`, { settings }), lack);
    const secondary = { primaries: [`127.0.0.1:${primaryPort}`], key: "transfer" };
    assert.match(await checked("?dryRun=true", { zone: "copy.test", settings: secondary }), lack);
    give("ns3");
    writeFileSync(join(cluster.folder("edge"), "key.secret"), SECRET.replace("B", "C"));
    await until("a different one is named", async () =>
      /^[^:]*:[^:]* secret differs on edge$/.test(await send("/shop.test/settings", { settings })),
    );
    give("edge");
    await isSound();
    await until("it ends", async () => (await send("/shop.test/settings", { settings })) === "");
    await succeeds(verb("ns1", "zone", "remove", "shop.test"));
  });

  await step("a rollback after a challenge is served", async () => {
    const challenge = ["www.example.org", "a".repeat(43)];
    for (const action of ["add", "remove"])
      await succeeds(verb("ns2", "acme", action, ...challenge));
    await succeeds(verb("ns1", "rollback", "1", "--yes"));
    for (const name of ALL) assert.equal(await answer(name), "192.0.2.1");
    const base = (await verb("ns1", "revision")).out.trim();
    await succeeds(apply(10, {}, "--base", base));
    await isSound();
  });

  await step("servers that are gone are named, and fail no change", async () => {
    for (const name of ["edge", "ns3"]) await cluster.end(name, "SIGTERM");
    await cluster.until("ns1", ({ absentSubscribers, subscribers }) => {
      return absentSubscribers?.length === 1 && subscribers?.length === 1;
    });
    const said = await succeeds(apply(11, { keys: { transfer: { secretFile: "key.secret" } } }));
    const add =
      "zone add new.test --nameservers ns.invalid --allow-transfer key:transfer --dry-run";
    assert.match(await succeeds(verb("ns1", ...add.split(" "))), /not be checked on edge, ns3/);
    assert.match(said, /ns3: cannot be reached.*\n.*edge: cannot be reached/);
    assert.match(await succeeds(verb("ns3", "export", "stale")), /may lack the latest changes/);
    assert.doesNotMatch(await succeeds(verb("relay", "export", "fresh")), /Warning/);
  });

  await step("a server that has lost its revisions goes straight to the latest", async () => {
    rmSync(join(stateFolder(cluster, "ns3"), "cluster"), { recursive: true });
    // What it served before it joined the cluster is older than its saved table.
    const own = readFileSync(cluster.config("ns3"), "utf8");
    writeFileSync(cluster.config("ns3"), `${own}zones: { example.org: { file: zone } }\n`);
    writeFileSync(join(cluster.folder("ns3"), "zone"), zoneText(1, "www A 192.0.2.77"));
    cluster.start("ns3");
    await until("it has the latest", async () => (await answer("ns3")) === "192.0.2.11");
    assert.equal(await answer("ns3", "api"), "198.51.100.11");
    await cluster.until("ns3", isWhole);
    const { text } = await get("ns3", "/api/v1/transitions");
    const since = JSON.parse((await get("ns3", "/api/v1/status")).text).startedAt as string;
    const turns = JSON.parse(text) as { at: string; subject: string; to: string }[];
    const loaded = turns.filter(({ at, subject }) => at > since && subject === "example.org.");
    assert.deepEqual(
      loaded.map(({ to }) => to),
      ["loaded 11"],
    );
  });
});
