// SPDX-License-Identifier: Apache-2.0
/** A secondary steers names at which its primary has records. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createSite, startTestDaemon, until } from "../../support/daemon.ts";
import { askUdp } from "../../support/daemon-client.ts";
import { runVerb } from "../../support/verbs.ts";
import { recordsOfLines, stepOfLines } from "../../support/zones/changing-zone.ts";
import { startStepPrimary } from "../../support/zones/step-primary.ts";

const listLines = (serial: number, records: readonly string[]): string[] => [
  `example.org. 60 SOA ns.invalid. h.invalid. ${serial} 3600 600 86400 60`,
  "example.org. 60 NS ns.invalid.",
  `serial.example.org. 60 A 10.0.0.${serial}`,
  ...records,
];

test("steering hides the records of the primary, which return when it ends", async (t) => {
  const shop = "shop.example.org. 60 A 192.0.2.2";
  const www = "www.example.org. 60 A 192.0.2.1";
  const versions = [listLines(1, [shop])];
  const primary = await startStepPrimary(recordsOfLines(versions[0]!));
  t.after(() => primary.close());
  let wholeTransfers = 0;
  primary.whole = () => {
    wholeTransfers += 1;
    return recordsOfLines(versions.at(-1)!);
  };

  const sections = (steer: object) => ({
    remotes: { p: { addresses: [`127.0.0.1:${primary.port}`] } },
    pops: { fra: { latitude: 50, longitude: 8 } },
    pools: { web: { endpoints: { a: { pop: "fra", v4: "198.51.100.1" } } } },
    policies: { web: { pool: "web" } },
    zones: { "example.org": { primaries: ["p"], steer } },
  });
  const site = createSite(t, sections({ www: "web" }));
  const server = await startTestDaemon(site);

  const answers = (label: string, address: string) =>
    until(`${label} has ${address}`, async () => {
      const { message } = await askUdp(server.v4, { name: `${label}.example.org.`, type: "A" });
      return message.answers.map(({ rdata }) => rdata.join(".")).join() === address;
    });
  const publish = async (...records: string[]): Promise<void> => {
    versions.push(listLines(versions.length + 1, records));
    primary.steps.push(stepOfLines(versions.at(-2)!, versions.at(-1)!));
    await server.api("/api/v1/zones/example.org/refresh", "POST");
    await answers("serial", `10.0.0.${versions.length}`);
  };
  await answers("serial", "10.0.0.1");

  await t.test("no full transfer is needed while steering hides no record", async () => {
    const before = wholeTransfers;
    await publish(shop);
    assert.equal(wholeTransfers, before);
  });

  await t.test(
    "a record that later arrives at a steered name does not block the zone",
    async () => {
      await publish(shop, www);
      await answers("www", "198.51.100.1");
    },
  );

  await t.test("steer add hides a record, and deletes none", async () => {
    const added = await runVerb(site, "steer", "add", "shop.example.org", "198.51.100.2@fra", "-y");
    assert.equal(added.code, 0, added.err);
    assert.match(added.out + added.err, /in place of these records of the primary: shop/);
    assert.doesNotMatch(added.out + added.err, /deleted/);
    await answers("shop", "198.51.100.2");
  });

  await t.test("a hidden record survives later versions", async () => {
    await publish(shop, www);
    site.configure(sections({}));
    assert.equal((await server.api("/api/v1/reload", "POST")).status, 200);
    await answers("www", "192.0.2.1");
    await answers("shop", "198.51.100.2");
  });

  await t.test(
    "undo does not warn that the name of a hidden record loses its address",
    async () => {
      const undone = await runVerb(site, "undo", "-y");
      assert.equal(undone.code, 0, undone.out + undone.err);
      assert.doesNotMatch(undone.out + undone.err, /no IPv4 address/);
      await answers("shop", "192.0.2.2");
    },
  );
});
