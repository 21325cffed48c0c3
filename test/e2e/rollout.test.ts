// SPDX-License-Identifier: Apache-2.0
/** A real server of a cluster gives a revision to some of its clients, to all, or to none. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { type TestContext, test } from "node:test";
import { makeSelfSigned } from "../../src/runtime/net/self-signed.ts";
import type { RolloutDocument } from "../../src/state/revision/documents.ts";
import { skipTls } from "../support/certificates.ts";
import { createSite, type Site, startTestDaemon, until, zoneText } from "../support/daemon.ts";
import { ask } from "../support/daemon-client.ts";
import { skipUnlessLong } from "../support/long.ts";
import { freePort } from "../support/ports.ts";
import { runVerb } from "../support/verbs.ts";

/** Folders of servers that form a cluster. */
async function createSites(t: TestContext, names: readonly string[]): Promise<readonly Site[]> {
  const pem = makeSelfSigned(names);
  const files = { certificate: "cert.pem", key: "key.pem", ca: "cert.pem" };
  const servers: Record<string, string> = {};
  for (const name of names) servers[name] = `127.0.0.1:${await freePort()}`;
  return names.map((name) => {
    const site = createSite(t, { node: { name, cluster: { servers, ...files } } });
    site.write("cert.pem", pem.certificate);
    site.write("key.pem", pem.key);
    return site;
  });
}

test("a revision is rolled out in stages, promoted and withdrawn", { skip: skipTls }, async (t) => {
  const [site] = (await createSites(t, ["ns1"])) as [Site];
  let server = await startTestDaemon(site);
  const wanted = createSite(t, { zones: { "example.org": { file: "zone" } } });
  const az = async (code: number, ...words: readonly string[]): Promise<string> => {
    const ended = await runVerb(wanted, ...words, "-c", site.configFile);
    assert.equal(ended.code, code, ended.out + ended.err);
    return ended.out + ended.err;
  };
  const apply = (code: number, last: number, ...words: readonly string[]): Promise<string> => {
    wanted.write("zone", zoneText(last, `www A 192.0.2.${last}`));
    return az(code, "apply", "azimuth.yaml", "--yes", ...words);
  };
  const serves = (last: number) =>
    until(`it serves ${last}`, async () => {
      return (await ask(server.v4, "www.example.org."))[0] === `192.0.2.${last}`;
    });
  const metric = async (name: string, value: number): Promise<void> => {
    await until(`${name} is ${value}`, async () => (await server.metrics()).get(name) === value);
  };
  const staged = (): string => readFileSync(site.path("state/cluster/staged/zone"), "utf8");

  await until("it takes changes", async () => {
    return (await runVerb(wanted, "fleet", "-c", site.configFile)).code === 0;
  });
  await apply(0, 1);
  await serves(1);

  // Records of zones come into force with the last stage.
  const out = await apply(0, 2, "--staged", "--stages", "5", "--reason", "more");
  assert.match(out, /Revision 2 is agreed on\.\n5 % of the clients get it now/);
  assert.match(staged(), /192\.0\.2\.2/);
  await metric("azimuth_cluster_rollout_share", 0.05);
  assert.match(await az(0, "fleet"), /Revision 2 is in force for 5 % of the clients/);
  assert.match(await apply(1, 3), /revision 2 is being rolled out.*azimuth rollout abort/);
  await serves(1);
  const shown = JSON.parse(await az(0, "rollout", "promote", "--to", "50", "--json"));
  assert.equal((shown as RolloutDocument).percent, 50);

  // A restart in the middle keeps the share.
  await server.stop();
  server = await startTestDaemon(site);
  await metric("azimuth_cluster_rollout_share", 0.5);
  await until("it has a leader", async () => {
    return (await runVerb(wanted, "fleet", "-c", site.configFile)).code === 0;
  });
  assert.match(await az(0, "rollout", "promote", "--to", "100"), /is in force for all clients/);
  await serves(2);
  await metric("azimuth_cluster_rollout_share", 0);

  await apply(0, 4, "--staged", "--stages", "10");
  await az(0, "rollout", "abort", "--reason", "too slow");
  await metric("azimuth_cluster_rollouts_withdrawn_total", 1);
  assert.match(await az(0, "history"), / 3 .*withdrawn: too slow\n +2 .*more +100 % of clients/);
  assert.match(await az(0, "transitions"), /revision 3 .*withdrawn.*too slow/);
  assert.match(await az(1, "rollout"), /Revision 3 was withdrawn .*by tester: too slow/);
  await serves(2);

  // In an emergency nobody has to know that there is a rollout.
  await apply(0, 5, "--staged", "--stages", "10");
  assert.match(await az(0, "rollback", "1", "--yes"), /Revision 4, which 10 % .* is withdrawn/);
  await serves(1);
  assert.ok(existsSync(site.path("state/cluster/config/zone")));

  // Lost addresses.
  const steer = (endpoints: object): void =>
    void wanted.configure({
      pops: { fra: { latitude: 50, longitude: 8 } },
      pools: { web: { endpoints } },
      maps: { world: { default: "EU" } },
      policies: { near: { map: "world", pool: "web" } },
      zones: { "example.org": { file: "zone", steer: { cdn: "near" } } },
    });
  const a = { pop: "fra", v4: "127.0.0.1", v6: "::1" };
  const b = { pop: "fra", v4: "127.0.0.2" };
  const c = { pop: "fra", v6: "::1" };
  const noA = /cdn\.example\.org\.: all clients get no IPv4 address/;
  steer({ a, b });
  assert.doesNotMatch(
    await apply(0, 6, "--base", "5"),
    /warning: after|cannot tell|could not be checked|not known/,
  );
  steer({ c });
  assert.match(await apply(1, 6, "--staged"), noA);
  await apply(0, 6, "--staged", "--stages", "10", "--force");
  await az(0, "rollout", "abort");
  // What is forced counts, before a rollout and during it.
  steer({ b, c });
  await az(0, "force", "down", "web/b");
  assert.match(await apply(0, 6, "--dry-run"), noA);
  await az(0, "force", "auto", "web/b");
  await apply(0, 6, "--staged", "--stages", "10");
  await az(0, "force", "down", "web/b", "--force");
  await until("it is withdrawn", async () => {
    return (await runVerb(wanted, "rollout", "-c", site.configFile)).code === 1;
  });
  assert.match(await az(1, "rollout"), noA);
  assert.match(await az(0, "rollback", "1", "--yes"), noA);
});

test("every server stages a revision for the same clients, and a bad revision is withdrawn", {
  skip: skipTls || skipUnlessLong,
}, async (t) => {
  const sites = await createSites(t, ["ns1", "ns2"]);
  const servers = await Promise.all(sites.map((site) => startTestDaemon(site)));
  const web = createServer((socket) => void socket.destroy()).listen(0, "127.0.0.1");
  t.after(() => web.close());
  await once(web, "listening");
  const { port } = web.address() as AddressInfo;
  const wanted = createSite(t, {});
  wanted.write("zone", zoneText(1));
  const az = (...words: readonly string[]) => runVerb(wanted, ...words, "-c", sites[0]!.configFile);
  /** Endpoints at this port. */
  const apply = async (v4: string, at: number, ...words: readonly string[]): Promise<void> => {
    wanted.configure({
      pops: { fra: { latitude: 50, longitude: 8 } },
      probes: { web: { kind: "tcp", port: at, intervalMs: 1000, timeoutMs: 200 } },
      pools: { www: { probes: ["web"], endpoints: { a: { pop: "fra", v4 } } } },
      maps: { world: { default: "EU" } },
      policies: { near: { map: "world", match: { default: ["www"] } } },
      zones: { "example.org": { file: "zone", steer: { www: "near" } } },
    });
    const done = await az("apply", "azimuth.yaml", "--yes", ...words);
    assert.equal(done.code, 0, done.out + done.err);
  };
  /** What a hundred clients get, by server. */
  const answers = () =>
    Promise.all(
      servers.map(async ({ api }) => {
        const clients = Array.from({ length: 100 }, (_, i) => `10.${i}.${i * 2}.1`);
        const replies = await Promise.all(
          clients.map((client) => api(`/api/v1/select?name=www.example.org&client=${client}`)),
        );
        return replies.map(({ text }) => /127\.0\.0\.\d/.exec(text)?.[0]);
      }),
    );
  await until("it takes changes", async () => (await az("fleet")).code === 0);
  await apply("127.0.0.1", port);
  // Nothing listens at port 1.
  await apply("127.0.0.2", 1, "--staged", "--stages", "40,100", "--stage-time", "10s");
  await until("some clients get it", async () => {
    const [one, other] = await answers();
    assert.deepEqual(one, other);
    const count = one!.filter((address) => address === "127.0.0.2").length;
    return count > 20 && count < 60;
  });
  await until("it is withdrawn", async () => /withdrawn/.test((await az("rollout")).out));
  assert.match((await az("history")).out, /withdrawn: guard success on ns\d: 0 % of \d+ probes/);
  await until("no client gets it", async () =>
    (await answers()).flat().every((address) => address === "127.0.0.1"),
  );
});
