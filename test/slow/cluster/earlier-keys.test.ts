// SPDX-License-Identifier: Apache-2.0
/** The voters lose their state, while a follower keeps serving the zones that they have signed. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { makeSubscriber, stateFolder } from "../../support/cluster/follow.ts";
import { createRecordCluster } from "../../support/cluster/record-cluster.ts";
import { until, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { askSigned } from "../../support/dnssec/validate.ts";

const signed = { file: "zone", dnssec: "on" };
const ZONES = { "example.org": signed, "example.net": signed };

test("empty voters create no keys while a follower has the old ones, unless confirmed", async (t) => {
  const more = (name: string) => (name === "ns1" ? ["signing: { secretFile: ../../secret }"] : []);
  const world = await createRecordCluster(t, { names: ["ns1"], more }, ["edge"], { zones: ZONES });
  const { site, cluster, verb } = world;
  const keysAt = async (name: string, apex: string) =>
    (await ask({ host: "127.0.0.1", port: cluster.port(name) }, `${apex}.`, "DNSKEY")).join();
  const untilEdgeHasSignatures = () =>
    cluster.until("ns1", ({ subscribers }) => subscribers?.[0]?.report?.signedUntil !== undefined);
  const apply = () => verb("ns1", "apply", "azimuth.yaml", "--yes");

  site.write("secret", randomBytes(32).toString("base64"));
  makeSubscriber(cluster, "edge", { follow: ["ns1"] });
  for (const name of ["ns1", "edge"]) cluster.start(name);
  await cluster.until("ns1", ({ trouble, subscribers }) => !trouble && subscribers?.length === 1);
  await world.apply("ns1", 1);
  await world.apply("ns1", 2);
  await untilEdgeHasSignatures();
  const oldKeys = await keysAt("edge", "example.org");
  assert.notEqual(oldKeys, "");

  await cluster.end("ns1");
  rmSync(stateFolder(cluster, "ns1"), { recursive: true });
  cluster.start("ns1");
  await cluster.until("ns1", ({ trouble }) => trouble === "");
  await untilEdgeHasSignatures();

  await t.test("the first revision fails with the real reasons, and raises a trouble", async () => {
    site.write("zone", zoneText(3));
    const { code, out, err } = await apply();
    assert.equal(code, 1, out + err);
    assert.match(err, /DNSSEC_EARLIER_KEYS .* the follower edge /);
    assert.match(err, /edge: it refuses .* is older than/);
    assert.doesNotMatch(out + err, /cannot be reached|in force on 1 of/);
    await until("the trouble names the way out", async () =>
      /Restore a backup[\s\S]*confirm\s+no-ds/.test((await verb("ns1", "troubles")).out),
    );
    const voter = { host: "127.0.0.1", port: cluster.port("ns1") };
    assert.equal((await askSigned(voter, "example.org", "SOA")).rcode, "SERVFAIL");
    assert.equal(await keysAt("edge", "example.org"), oldKeys);
  });

  await t.test("a confirmation releases one zone, and no other", async () => {
    const { code, err } = await verb("ns1", "dnssec", "confirm", "no-ds", "example.org");
    assert.equal(code, 0, err);
    assert.notEqual(await until("it is signed", () => keysAt("ns1", "example.org")), oldKeys);

    // A changed zone is looked at again, here while the follower is only remembered.
    await cluster.end("edge");
    await cluster.until("ns1", ({ absentSubscribers }) => absentSubscribers?.length === 1);
    const changed = { ...signed, allowTransfer: ["127.0.0.1"] };
    site.configure({ zones: { ...ZONES, "example.net": changed } });
    const again = await apply();
    assert.match(again.err, /DNSSEC_EARLIER_KEYS example\.net/);
    assert.match(again.err, /edge: it refuses .* \(last seen at/);
    assert.equal(await keysAt("ns1", "example.net"), "");
  });

  await t.test("the other zone gets keys when the follower accepts this cluster", async () => {
    rmSync(join(stateFolder(cluster, "edge"), "cluster/generation"));
    cluster.start("edge");
    for (const apex of Object.keys(ZONES)) {
      const keys = await until(`${apex} is signed`, () => keysAt("ns1", apex));
      await until("the follower has the keys", async () => (await keysAt("edge", apex)) === keys);
    }
  });
});
