// SPDX-License-Identifier: Apache-2.0
/**
 * `npm run example:cluster`: three servers of one configuration. The leader is killed while clients ask
 * the others; what was acknowledged stays, and the killed one gets what it has missed.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { BoundAddress } from "../../src/base/system/address.ts";
import type { ClusterDocument } from "../../src/state/revision/documents.ts";
import { createSite, until, zoneText } from "../support/daemon.ts";
import { ask } from "../support/daemon-client.ts";
import { portInUse, runScript } from "../support/example.ts";
import { longTest } from "../support/long.ts";
import { runVerb } from "../support/verbs.ts";

const PORTS: Readonly<Record<string, number>> = { ns1: 5331, ns2: 5332, ns3: 5333 };
const NAME = "www.example.org.";

longTest(
  "a cluster accepts changes and answers clients while its leader is killed",
  {
    skip: await portInUse([...Object.values(PORTS), 5341, 5342, 5343]),
  },
  async (t) => {
    const { child, said, ended } = runScript("example:cluster");
    t.after(async () => {
      if (!t.passed) t.diagnostic(said());
      child.kill("SIGTERM");
      await ended;
    });
    await until("the servers have started", () => said().includes("They agree"));
    await until("it says what to try", () => said().includes("Here: "));
    await until("it gives a link", () =>
      /console of ns1: http:\/\/127\.0\.0\.1:8331\//.test(said()),
    );
    const site = createSite(t, {
      pops: { fra: { latitude: 50, longitude: 8 }, iad: { latitude: 39, longitude: -77 } },
      zones: { "example.org": { file: "zone" } },
    });
    const by = (name: string): readonly string[] => {
      const folder = join(import.meta.dirname, "../../examples/cluster/state", name);
      return ["-c", join(folder, "azimuth.yaml")];
    };
    const serverOf = (name: string) => ({ host: "127.0.0.1", port: PORTS[name]! });
    const apply = async (last: number, name: string): Promise<void> => {
      site.write("zone", zoneText(last, `www A 192.0.2.${last}`));
      const flags = ["--yes", "--force", "--base", String(last - 1)];
      const done = await runVerb(site, "apply", "azimuth.yaml", ...flags, ...by(name));
      assert.equal(done.code, 0, done.out + done.err);
    };
    const serves = (name: string, last: number): Promise<unknown> =>
      until(`${name} serves ${last}`, async () => {
        return (await ask(serverOf(name), NAME))[0] === `192.0.2.${last}`;
      });
    for (const name of Object.keys(PORTS)) await serves(name, 1);

    const { out } = await runVerb(site, "fleet", "--json", ...by("ns1"));
    const { leader } = JSON.parse(out) as ClusterDocument;
    const [first, second] = Object.keys(PORTS).filter((name) => name !== leader) as [
      string,
      string,
    ];
    const clients = askUntilStopped(serverOf(first));
    await apply(2, leader);
    child.stdin.write(`kill ${leader}\n`);
    await until("it is gone", () => said().includes("is gone"));
    await apply(3, second);
    for (const name of [first, second]) await serves(name, 3);
    child.stdin.write(`start ${leader}\n`);
    await serves(leader, 3);
    assert.ok((await clients.stop()) > 0);

    // What one of them drains, all do, and each may end it.
    const drained = await runVerb(site, "drain", "fra", ...by(leader));
    assert.equal(drained.code, 0, drained.err);
    const shows = (name: string, isDrained: boolean): Promise<unknown> =>
      until(`${name} shows ${isDrained}`, async () => {
        const status = await runVerb(site, "status", "--json", ...by(name));
        return JSON.parse(status.out).forced.length === (isDrained ? 1 : 0);
      });
    for (const name of Object.keys(PORTS)) await shows(name, true);
    assert.equal((await runVerb(site, "undrain", "fra", ...by(first))).code, 0);
    for (const name of Object.keys(PORTS)) await shows(name, false);

    const history = await runVerb(site, "history", "--json", ...by(leader));
    assert.equal(JSON.parse(history.out).length, 3);
    child.stdin.write("quit\n");
    assert.equal(await ended, 0);
  },
);

/** Asks again and again; `stop` gives the number of answers, and rejects if one of them was empty. */
function askUntilStopped(server: BoundAddress): { stop(): Promise<number> } {
  let isStopped = false;
  const work = async (): Promise<number> => {
    let count = 0;
    for (; !isStopped; count += 1) {
      assert.equal((await ask(server, NAME)).length, 1);
      await pause(10);
    }
    return count;
  };
  const done = work();
  // Its failure is met by who stops it.
  done.catch(() => {});
  return {
    stop: () => {
      isStopped = true;
      return done;
    },
  };
}
