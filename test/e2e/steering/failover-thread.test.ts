// SPDX-License-Identifier: Apache-2.0
/** Failover goes on whatever the control thread does, and when its own thread dies. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { countryMmdb, createSite, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { holdThread } from "../../support/hold-thread.ts";
import { skipUnlessLong } from "../../support/long.ts";
import { startWeb } from "../../support/steering/daemon-web.ts";
import { runVerb } from "../../support/verbs.ts";

const [NEAR, FAR] = ["192.0.2.1", "198.51.100.1"];

const sections = (nearPort: number, farPort: number) => {
  const endpoint = (pop: string, v4: string, port: number) => {
    return { pop, v4, probeAddress: "127.0.0.1", probe: { port } };
  };
  return {
    pops: { fra: { latitude: 50, longitude: 8 }, iad: { latitude: 39, longitude: -77 } },
    probes: { web: { kind: "tcp", port: 80, intervalMs: 300, timeoutMs: 5000, retries: 0 } },
    pools: {
      web: {
        probes: ["web"],
        endpoints: { fra1: endpoint("fra", NEAR, nearPort), iad1: endpoint("iad", FAR, farPort) },
      },
    },
    maps: { world: { country: "country.mmdb", granularity: "country", default: "EU" } },
    policies: { nearest: { map: "world", pool: "web", order: "nearest", slowStartSecs: 0 } },
    zones: { "example.org": { file: "example.org.zone", steer: { www: "nearest" } } },
  };
};

test("failover waits for no other thread", async (t) => {
  const [near, far] = [await startWeb(t), await startWeb(t)];
  const site = createSite(t, sections(near.port, far.port));
  site.write("country.mmdb", countryMmdb({ "203.0.113.0/24": "DE", "2600::/12": "US" }));
  site.write("example.org.zone", zoneText(1));
  const server = await startTestDaemon(site);
  const { threads } = server.daemon;
  const answer = async () => (await ask(server.v4, "www.example.org.")).join();
  const answers = (address: string) =>
    until(`${address} is answered`, async () => (await answer()) === address);
  const statuses = async (): Promise<string> => {
    const { body } = await server.api("/api/v1/endpoints");
    return body.map((one: { status: string }) => one.status).join();
  };
  const thread = async (name: string) => {
    const { body } = await server.api("/api/v1/status");
    return body.threads.find((one: { name: string }) => one.name === name);
  };
  const isBack = (name: string, restarts: number) =>
    until(`${name} runs`, async () => {
      const found = await thread(name);
      return found?.state === "running" && found.restarts === restarts;
    });
  await isBack("failover", 0);
  await until("both are up", async () => (await statuses()) === "up,up");

  await t.test("an endpoint fails over and returns while the control thread is stuck", async () => {
    const release = await holdThread(site, "control");
    await near.become("gone");
    await answers(FAR);
    await near.become("well");
    await answers(NEAR);
    const releasedAt = Date.now();
    release();
    const turns = async () => {
      const { body } = await server.api("/api/v1/transitions?limit=1000");
      return body.filter(({ kind, from }: never) => kind === "endpoint" && from !== "unknown");
    };
    await until("both turns are listed", async () => (await turns()).length >= 2);
    const down = (await turns()).find(({ to }: never) => to === "down");
    assert.ok(Date.parse(down.at) < releasedAt, "with the time at which it happened");
    assert.equal((await thread("control")).restarts, 0);
  });

  await t.test("answers reflect a drain by the time its command returns", async () => {
    await runVerb(site, "drain", "fra", "--force", "--socket", site.socket);
    assert.equal(await answer(), FAR);
    await runVerb(site, "undrain", "fra", "--socket", site.socket);
    assert.equal(await answer(), NEAR);
  });

  await t.test(
    "a prober that is restarted while the control thread is stuck still drives failover",
    async () => {
      const release = await holdThread(site, "control");
      await threads.get("prober")!.terminate();
      await near.become("gone");
      await answers(FAR);
      await near.become("well");
      await answers(NEAR);
      release();
      await isBack("prober", 1);
      assert.equal((await thread("control")).restarts, 0);
    },
  );

  await t.test(
    "after the failover thread dies, down endpoints stay down and probing continues",
    async () => {
      await near.become("gone");
      await answers(FAR);
      await threads.get("failover")!.terminate();
      await isBack("failover", 1);
      assert.deepEqual([await answer(), await statuses()], [FAR, "down,up"]);
      const release = await holdThread(site, "control");
      await near.become("well");
      await answers(NEAR);
      release();
    },
  );

  await t.test(
    "after a stuck control thread dies, its successor knows what failed meanwhile",
    { skip: skipUnlessLong },
    async () => {
      const release = await holdThread(site, "control");
      await near.become("gone");
      await answers(FAR);
      const ended = threads.get("control")!.terminate();
      release();
      await ended;
      await until("control is ready", async () => {
        assert.equal(await answer(), FAR);
        return (await server.api("/readyz").catch(() => null))?.status === 200;
      });
      assert.equal(await statuses(), "down,up");
      await near.become("well");
      await answers(NEAR);
    },
  );
});
