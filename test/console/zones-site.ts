// SPDX-License-Identifier: Apache-2.0
/** A server with zones of every kind, some of them in trouble, and the primary of its secondaries. */
import type { TestContext } from "node:test";
import { createSite, startTestDaemon, until, zoneText } from "../support/daemon.ts";
import { quickZone } from "../support/dnssec/signing-server.ts";
import { tokensOf } from "../support/limited.ts";
import { startAliasResolver } from "../support/zones/alias-resolver.ts";
import { cdnFiles, cdnSections } from "./cdn.ts";

const CUSTOMERS = Array.from({ length: 60 }, (_, i) => `customer${100 + i}.test`);

/** Starts a primary and a server with zones of every kind, three of them in trouble. */
export async function startZones(t: TestContext) {
  const resolver = await startAliasResolver(t, { "cdn.test.": ["198.51.100.1"] });
  const open = { file: "zone", allowTransfer: ["127.0.0.1"] };
  const first = createSite(t, {
    node: { resolvers: [resolver.address] },
    zones: { "copy.test": open, "later.test": open },
  });
  first.write("zone", zoneText(41, "www A 192.0.2.41"));
  const primary = await startTestDaemon(first);
  const address = `127.0.0.1:${primary.v4.port}`;
  const rights = [{ zones: ["mine.test"], manage: true }, { zones: ["example.net"] }];
  const tokens = { ...tokensOf({ tenant: rights }), ...tokensOf({ reader: undefined }, "read") };
  const { zones, ...cdn } = cdnSections();
  const sections = {
    ...cdn,
    node: { name: "ns1", resolvers: [resolver.address], apiAccess: { tokens } },
    remotes: { hidden: { addresses: [address] } },
    signing: { quick: { parentCheckSecs: 1, marginSecs: 0, dnskeyTtlSecs: 1 } },
    zones: {
      ...zones,
      ...Object.fromEntries(CUSTOMERS.map((name) => [name, { file: "small" }])),
      "xn--bcher-kva.test": { file: "small" },
      "0/25.2.0.192.in-addr.arpa": { file: "small" },
      "shop.test": { file: "shop.test.zone" },
      "alias.test": { file: "alias" },
      "signed.test": { file: "quick", dnssec: "quick" },
      "copy.test": { primaries: ["hidden"], allowTransfer: ["127.0.0.1"], notify: ["hidden"] },
      "unknown.test": { primaries: ["hidden"] },
    },
  };
  const site = createSite(t, sections);
  for (const [name, content] of Object.entries(cdnFiles())) site.write(name, content);
  site.write("small", zoneText(1));
  site.write("quick", quickZone(1));
  site.write("alias", zoneText(1, "shop ALIAS cdn.test.", "old ALIAS dead.test."));
  site.write("shop.test.zone", zoneText(5, "www A 192.0.2.5"));
  const started = await startTestDaemon(site);
  await until(
    "all are loaded",
    async () => (await started.api("/api/v1/zones/shop.test")).body.serial === 5,
  );
  site.replace("shop.test.zone", zoneText(6, "www A 192.0.2.500"));
  await started.api("/api/v1/zones/shop.test/reload", "POST");
  const troubled = async () => (await started.api("/api/v1/zone-search")).body.troubled;
  await until("three zones are in trouble", async () => (await troubled()) === 3);
  const url = started.daemon.api.find((one) => one.startsWith("http://"))!;
  return { ...started, site, url, primaryAddress: address };
}
