// SPDX-License-Identifier: Apache-2.0
/** A large secondary zone that follows its primary by differences: kills, damage, and a full disk. */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { rmSync, writeFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { soaSerial } from "../../../src/dns/zone/serial.ts";
import { SAVED_TABLE_NAME } from "../../../src/runtime/dataplane/saved/saved-name.ts";
import { fetchZone } from "../../../src/runtime/net/zone-client.ts";
import { recordKey } from "../../../src/serving/transfer/difference.ts";
import type { TransferRecord } from "../../../src/serving/transfer/receive.ts";
import { readSavedPiece } from "../../../src/state/store/saved-zones.ts";
import { createSite, httpRequest, startProcess, until } from "../../support/daemon.ts";
import { askUdp } from "../../support/daemon-client.ts";
import { skipUnlessLong } from "../../support/long.ts";
import { freePort } from "../../support/ports.ts";
import {
  hostsOf,
  recordsOfLines,
  type Signing,
  stepOfLines,
  versionLines,
} from "../../support/zones/changing-zone.ts";
import { findSavedZone, savedPath } from "../../support/zones/saved-zones.ts";
import { startStepPrimary } from "../../support/zones/step-primary.ts";
import { APEX } from "../../support/zones/transfers.ts";

const noPrlimit = spawnSync("prlimit", ["--version"]).status !== 0 && "needs prlimit";

/** Each difference of these tests is one piece. */
function countDifferences(file: string): number {
  const { id, size, baseSize } = findSavedZone(file)!;
  let count = 0;
  for (let at = baseSize; at < size; at += readSavedPiece(file, id, at)!.length) count += 1;
  return count;
}

/** Starts a secondary and a mock IXFR primary, with helpers to publish and verify versions. */
async function createStory(t: TestContext, signing: Signing) {
  const owners = hostsOf(signing === "unsigned" ? 3000 : 700);
  /** By serial. */
  const versions = [[], versionLines(1, owners, signing)];
  const primary = await startStepPrimary(recordsOfLines(versions[1]!));
  primary.whole = () => recordsOfLines(versions.at(-1)!);
  t.after(() => primary.close());
  const port = await freePort();
  const site = createSite(t, {
    node: { listen: [`127.0.0.1:${port}`], log: { level: "info" } },
    remotes: { p: { addresses: [`127.0.0.1:${primary.port}`] } },
    zones: { "example.org": { primaries: ["p"], allowTransfer: ["127.0.0.1"] } },
  });
  const fetch = (have: TransferRecord | null, onRecord: (one: TransferRecord) => void) => {
    const addresses = [{ host: "127.0.0.1", port }];
    const remote = { id: "s", addresses, key: null, source: null, tls: null };
    return fetchZone({ remote, key: null }, APEX, have, onRecord);
  };
  /** Waits for a version, and compares all records that are served with it. */
  const serves = async (serial = versions.length - 1): Promise<void> => {
    await until(`serial ${serial} is served`, async () => {
      const { message } = await askUdp({ host: "127.0.0.1", port }, { name: APEX, type: "SOA" });
      return soaSerial(message.answers[0]!.rdata) === serial;
    });
    const got = new Set<string>();
    // A starting server listens for TCP later than it answers over UDP.
    await until("the zone is transferred", async () => {
      return (await fetch(null, (one) => got.add(recordKey(one)))).kind === "whole";
    });
    const wanted = new Set(recordsOfLines(versions[serial]!).map(recordKey));
    assert.deepEqual([...got.symmetricDifference(wanted)].slice(0, 5), []);
  };
  /** A new version on the primary; an owner without records goes. */
  const publish = (owner: string, ...records: string[]): void => {
    if (records.length === 0) owners.delete(owner);
    else owners.set(owner, records);
    versions.push(versionLines(versions.length, owners, signing));
    primary.steps.push(stepOfLines(versions.at(-2)!, versions.at(-1)!));
  };
  const change = async (owner: string, ...records: string[]): Promise<void> => {
    publish(owner, ...records);
    await primary.notify(port);
    await serves();
  };
  const file = savedPath(site.path("state"));
  const story = {
    ...{ primary, port, site, file, fetch, serves, publish, change },
    server: await startProcess(site),
    differences: () => countDifferences(file),
    wholeTransfers: () => primary.asked.filter((type) => type === "AXFR").length,
    status: async () => (await httpRequest(`${story.server.url}/api/v1/zones/example.org`)).body,
    /** With nothing but the received zone and its timers left. */
    async kill(): Promise<void> {
      story.server.child.kill("SIGKILL");
      await story.server.ended;
      rmSync(site.path(`state/${SAVED_TABLE_NAME}`), { force: true });
    },
    async start(): Promise<void> {
      story.server = await startProcess(site);
    },
  };
  await serves();
  return story;
}

test("IXFR differences of a signed zone are served, passed on and saved", async (t) => {
  const story = await createStory(t, "nsec3");
  const { primary, change, serves, differences } = story;

  await t.test("nothing is compiled, and further secondaries get the same steps", async () => {
    await change("new", "A 192.0.2.1");
    await change("h5");
    await change("cut", "NS ns.invalid.", "DS 1 13 2 00ff");
    assert.equal(differences(), 3);
    assert.equal(story.server.stderr().match(/"reason":"updated"/g)?.length, 3);
    const last = primary.steps.at(-1)!;
    const receipt = await story.fetch(last.from, () => {});
    assert.ok(receipt.kind === "steps");
    const keys = (records: readonly TransferRecord[]) => records.map(recordKey).sort();
    assert.deepEqual(keys(receipt.steps[0]!.added), keys(last.added));
    assert.deepEqual(keys(receipt.steps[0]!.removed), keys(last.removed));
  });

  await t.test("after a kill they are served without a primary, and more follow", async () => {
    await story.kill();
    primary.isDown = true;
    await story.start();
    await serves();
    primary.isDown = false;
    await change("new", "A 192.0.2.2");
    assert.deepEqual([differences(), story.wholeTransfers()], [4, 1]);
  });

  await t.test("a zone whose file is damaged is fetched again", async () => {
    await story.kill();
    for (const ending of ["", "-wal"])
      writeFileSync(story.site.path(`state/zones/secondary.db${ending}`), "damage".repeat(2000));
    await story.start();
    await serves();
    await change("h6");
    assert.deepEqual([differences(), story.wholeTransfers()], [1, 2]);
  });

  await t.test(
    "saving recovers after the disk has refused a difference",
    { skip: skipUnlessLong || noPrlimit },
    async () => {
      const limit = (size: number | string) =>
        execFileSync("prlimit", [`--pid=${story.server.child.pid}`, `--fsize=${size}:`]);
      await change("h10");
      limit(4096);
      await change(
        "big",
        ...[..."abcdefghijklmnopqrstuvwxyz"].map((one) => `TXT ${one.repeat(250)}`),
      );
      assert.match(story.server.stderr(), /the zone cannot be saved/);
      await change("h11");
      limit("unlimited");
      await until("it is saved", () => story.server.stderr().includes("the zone is saved again"));
      await change("h12");
      assert.equal(differences(), 1);
      await story.kill();
      primary.isDown = true;
      await story.start();
      await serves();
      primary.isDown = false;
    },
  );

  await t.test("a change of NSEC3 parameters causes a full transfer", async () => {
    const before = story.wholeTransfers();
    story.publish("h9");
    primary.steps.at(-1)!.added.push(...recordsOfLines(["@ 300 NSEC3PARAM 1 0 0 ff"]));
    await primary.notify(story.port);
    await serves();
    assert.equal(story.wholeTransfers(), before + 1);
  });
});

test("a difference with findings is checked, and one that does not apply causes a full transfer", async (t) => {
  const story = await createStory(t, "unsigned");
  const { primary, change, differences } = story;

  await change("new", "A 192.0.2.1");
  await change("cut", "NS ns.cut");
  assert.equal(differences(), 0);
  assert.match(JSON.stringify((await story.status()).faults), /ns\.cut\.example\.org/);
  await change("ns.cut", "A 192.0.2.53");
  assert.deepEqual([(await story.status()).faults, story.wholeTransfers()], [[], 1]);

  story.publish("h1");
  primary.steps.at(-1)!.removed.push(...recordsOfLines(["never 300 TXT there"]));
  await primary.notify(story.port);
  await story.serves();
  assert.equal(story.wholeTransfers(), 2);

  story.publish("h2", "A 10.0.0.2", "CNAME h3");
  await primary.notify(story.port);
  // The status may still have the error of the step before.
  const errorOf = async () => (await story.status()).secondary.error;
  await until("it is refused", async () => /ZONE_CNAME_NOT_ALONE/.test(await errorOf()));
  await story.serves(5);
  assert.equal(differences(), 0);
});
