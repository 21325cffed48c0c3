// SPDX-License-Identifier: Apache-2.0
/** The three ways in which addresses come from outside, through one server. test/slow has their details. */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { createSite, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { addresses, SECTIONS, targetsText } from "../../support/steering/discovery.ts";
import { startAliasResolver } from "../../support/zones/alias-resolver.ts";

test("a source, a host and an ALIAS are served, even after source and resolver fail", async (t) => {
  const resolver = await startAliasResolver(t, {
    "cdn.test.": ["198.51.100.1"],
    "lb.test.": ["203.0.113.1", "10.0.0.1"],
  });
  const site = createSite(t, {
    ...SECTIONS,
    node: { resolvers: [resolver.address] },
    pools: { own: { discover: "eu", endpoints: { cdn: { pop: "iad", host: "cdn.test" } } } },
  });
  site.write("example.org.zone", zoneText(1, "shop ALIAS lb.test."));
  site.write("eu.json", targetsText([...addresses(1), "169.254.0.1"]));
  let server = await startTestDaemon(site);
  const served = async (name: string) => (await ask(server.v4, `${name}.example.org.`)).sort();
  const serves = (name: string, ...wanted: string[]) =>
    until(`${name} has ${wanted}`, async () => `${await served(name)}` === `${wanted}`);
  await serves("www", "192.0.2.1", "198.51.100.1");
  await serves("shop", "203.0.113.1");
  site.write("eu.json", targetsText(addresses(2, 2)));
  await serves("www", "192.0.2.2", "192.0.2.3", "198.51.100.1");
  // While the store is slow, results are served before they are saved.
  await until("the results are saved", async () => {
    return !(await server.api("/readyz")).text.includes("its own lookups");
  });

  await server.daemon.stop();
  resolver.names.clear();
  rmSync(join(site.folder, "eu.json"));
  server = await startTestDaemon(site);
  await until("the failure is reported", async () => {
    return (await server.metrics()).get('azimuth_source_up{source="eu"}') === 0;
  });
  assert.deepEqual(await served("www"), ["192.0.2.2", "192.0.2.3", "198.51.100.1"]);
  assert.deepEqual(await served("shop"), ["203.0.113.1"]);
});
