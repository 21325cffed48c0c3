// SPDX-License-Identifier: Apache-2.0
/** Endpoints come and go in a signed zone, in a cluster in which only one server has the keys. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { test } from "node:test";
import { makeSubscriber, stateFolder } from "../support/cluster/follow.ts";
import { createRecordCluster } from "../support/cluster/record-cluster.ts";
import { httpRequest, until, zoneText } from "../support/daemon.ts";
import { ask } from "../support/daemon-client.ts";
import { askSigned, keysOf, validate } from "../support/dnssec/validate.ts";
import { addresses, targetsText } from "../support/steering/discovery.ts";

test("a signed zone that gets no signatures holds up no other pool", async (t) => {
  const policy = (pool: string) => ({ pool, order: "weight", picker: "all", answers: 4 });
  const more = (name: string) =>
    name === "signer" ? ["signing: { secretFile: ../../secret }"] : [];
  const world = await createRecordCluster(t, { names: ["signer", "b", "c"], more }, ["edge"], {
    sources: {
      one: { file: "../../signed.json", pop: "fra" },
      two: { file: "../../plain.json", pop: "fra" },
    },
    pools: { signed: { discover: "one" }, plain: { discover: "two" } },
    policies: { signed: policy("signed"), plain: policy("plain") },
    zones: {
      "example.org": { file: "zone", dnssec: "on", steer: { www: "signed" } },
      "example.net": { file: "zone", steer: { www: "plain" } },
    },
  });
  const { cluster, site } = world;
  const at = (name: string) => ({ host: "127.0.0.1", port: cluster.port(name) });
  const list = (signed: readonly string[], plain: readonly string[]): void => {
    site.write("signed.json", targetsText(signed));
    site.write("plain.json", targetsText(plain));
  };
  const serve = async (names: string[], signed: readonly string[], plain: readonly string[]) => {
    for (const name of names) {
      for (const [zone, wanted] of Object.entries({ net: plain, org: signed })) {
        await until(`${name} has ${wanted} in example.${zone}`, async () => {
          const found = await ask(at(name), `www.example.${zone}.`, "A").catch(() => []);
          return `${found.toSorted()}` === `${wanted}`;
        });
      }
      const keys = await keysOf(at(name), "example.org");
      assert.equal(validate(await askSigned(at(name), "www.example.org", "A"), keys), null);
    }
  };
  const warnings = async (name: string) => {
    const socket = join(stateFolder(cluster, name), "control.sock");
    return (await httpRequest("http://localhost/readyz", "GET", socket)).text;
  };
  const keyless = ["b", "c", "edge"];
  site.write("secret", randomBytes(32).toString("base64"));
  list(addresses(3), addresses(2, 101));
  makeSubscriber(cluster, "edge", { follow: ["b", "c"] });
  for (const name of ["signer", ...keyless]) cluster.start(name);
  await cluster.until("b", ({ trouble, subscribers }) => !trouble && subscribers?.length === 1);
  site.write("zone", zoneText(1));
  // On a busy machine it names the servers whose first signatures are late.
  await world.verb("signer", "apply", "azimuth.yaml", "--yes");
  await serve(["signer", ...keyless], addresses(3), addresses(2, 101));

  await t.test(
    "without the signer, removed endpoints are drained and the other pool is updated",
    async () => {
      await cluster.end("signer");
      list(addresses(3, 2), addresses(2, 102));
      await serve(keyless, addresses(2, 2), addresses(2, 102));
      assert.match(await warnings("edge"), /not served in example.org/);
    },
  );

  await t.test("the other pool is still updated after a follower restarts", async () => {
    await cluster.end("edge", "SIGTERM");
    cluster.start("edge");
    list(addresses(3, 2), addresses(2, 103));
    await serve(keyless, addresses(2, 2), addresses(2, 103));
  });

  await t.test(
    "without a majority, the old signed endpoints are served when none is listed any more",
    async () => {
      await cluster.end("c");
      list(addresses(3, 11), addresses(2, 104));
      await serve(["b", "edge"], addresses(3), addresses(2, 104));
    },
  );

  await t.test("the new endpoints are served when the signer returns", async () => {
    for (const name of ["signer", "c"]) cluster.start(name);
    await serve(["signer", ...keyless], addresses(3, 11), addresses(2, 104));
    assert.doesNotMatch(await warnings("edge"), /not served in/);
  });
});
