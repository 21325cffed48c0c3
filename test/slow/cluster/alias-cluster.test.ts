// SPDX-License-Identifier: Apache-2.0
/** ALIAS records in a cluster: one server asks, and all serve the same, a follower without keys too. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { makeSubscriber, stateFolder } from "../../support/cluster/follow.ts";
import { createRecordCluster } from "../../support/cluster/record-cluster.ts";
import { httpRequest, until } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { askSigned, keysOf, validate } from "../../support/dnssec/validate.ts";
import { longTest } from "../../support/long.ts";
import { startAliasResolver } from "../../support/zones/alias-resolver.ts";

const SERVERS = ["one", "two", "edge"];

longTest("members and a follower serve the same addresses, signatures and serial", async (t) => {
  const resolver = await startAliasResolver(t, { "cdn.example.": ["198.51.100.1"] });
  const unused = await startAliasResolver(t, {});
  const more = (name: string) =>
    name === "edge"
      ? [`resolvers: ["${unused.address}"]`]
      : [`resolvers: ["${resolver.address}"]`, "signing: { secretFile: ../../secret }"];
  const zones = {
    "example.org": { file: "zone", allowTransfer: ["127.0.0.1"] },
    "signed.test": { file: "zone", dnssec: "own", steer: { www: "all" } },
  };
  const world = await createRecordCluster(t, { names: ["one", "two"], more }, ["edge"], {
    zones,
    signing: { own: {} },
  });
  const { cluster, site } = world;
  site.write("secret", randomBytes(32).toString("base64"));
  makeSubscriber(cluster, "edge", { follow: ["one", "two"] });
  for (const name of SERVERS) cluster.start(name);
  await cluster.until("one", ({ trouble, subscribers }) => !trouble && subscribers?.length === 1);
  await world.apply("one", 1, "@ ALIAS cdn.example.", "own ALIAS host", "host A 192.0.2.10");
  const at = (name: string) => ({ host: "127.0.0.1", port: cluster.port(name) });
  const keys = await keysOf(at("one"), "signed.test");
  const allServe = async (owner: string, address: string): Promise<void> => {
    for (const name of SERVERS) {
      await until(`${name} has ${owner}`, async () => `${await ask(at(name), owner)}` === address);
      if (!owner.endsWith("signed.test")) continue;
      assert.equal(validate(await askSigned(at(name), owner, "A"), keys), null);
    }
  };
  const serialAbove = (floor: number) =>
    until("all have one new serial", async () => {
      const serials = new Set(await Promise.all(SERVERS.map(world.serialAt)));
      return serials.size === 1 && [...serials][0]! > floor && [...serials][0]!;
    });
  const put = async (path: string, data: string): Promise<string> => {
    const socket = join(stateFolder(cluster, "two"), "control.sock");
    const url = `http://localhost/api/v1/zones/signed.test/records/${path}`;
    const done = await httpRequest(url, "PUT", socket, { ttl: 60, data: [data] });
    assert.ok(done.status === 200, done.text);
    return done.text;
  };
  for (const apex of Object.keys(zones)) {
    await allServe(apex, "198.51.100.1");
    await allServe(`own.${apex}`, "192.0.2.10");
  }
  const first = await serialAbove(1);

  await put("host.signed.test/A", "192.0.2.11");
  await allServe("own.signed.test", "192.0.2.11");
  resolver.names.set("new.example.", ["198.51.100.5"]);
  const reply = await put("new.signed.test/ALIAS", "new.example.");
  // The reply names who was too slow to be waited for.
  const named = (name: string) =>
    new RegExp(`\\b${name}\\b`).test(reply) || (name === "edge" && /followers|\bone\b/.test(reply));
  for (const name of SERVERS.filter((one) => !named(one))) {
    assert.deepEqual(await ask(at(name), "new.signed.test"), ["198.51.100.5"], `${name}: ${reply}`);
  }
  await allServe("new.signed.test", "198.51.100.5");
  assert.equal(await world.serialAt("one"), first);

  resolver.names.set("cdn.example.", ["198.51.100.2"]);
  for (const apex of Object.keys(zones)) await allServe(apex, "198.51.100.2");
  assert.equal(await serialAbove(first), first + 1);
  assert.deepEqual([...unused.asked], []);
});
