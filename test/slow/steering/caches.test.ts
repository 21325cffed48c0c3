// SPDX-License-Identifier: Apache-2.0
/** What clients get through resolvers that send client subnets and cache by scope. */
import assert from "node:assert/strict";
import { addressText } from "../../../src/base/common/address.ts";
import { createUserLocator } from "../../../src/features/latency/users.ts";
import { compileAll } from "../../../src/reconciler/offline/compiled.ts";
import { createSite, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { dsOf, keysOf } from "../../support/dnssec/validate.ts";
import { noValidators, startValidator } from "../../support/dnssec/validators.ts";
import { longTest } from "../../support/long.ts";
import { createPrng, nextRandom } from "../../support/prng.ts";
import { runVerb } from "../../support/verbs.ts";

const [GERMAN, AMERICAN, JAPANESE] = ["85.214.0.0", "8.8.8.0", "133.11.0.0"];
const ZONES = ["signed.test", "plain.test"];

const SECTIONS = {
  pops: { fra: { latitude: 50, longitude: 8 }, iad: { latitude: 39, longitude: -77 } },
  maps: { world: { database: "builtin" } },
  pools: {
    europe: { endpoints: { fra1: { pop: "fra", v4: "192.0.2.1" } } },
    world: { endpoints: { iad1: { pop: "iad", v4: "192.0.2.9", v6: "2001:db8::9" } } },
    pair: { endpoints: { a: { pop: "fra", v4: "192.0.2.1" }, b: { pop: "fra", v4: "192.0.2.2" } } },
  },
  policies: {
    fenced: { match: { EU: ["europe"], default: ["world"] }, fence: true, negativeTtlSecs: 300 },
    shared: { shares: { world: 70, europe: 30 }, families: "together", negativeTtlSecs: 300 },
    single: { pool: "europe" },
    sticky: { pool: "pair" },
    both: { pool: "pair", answers: 2 },
  },
  zones: Object.fromEntries(
    ZONES.map((zone) => [
      zone,
      {
        file: "zone",
        dnssec: zone === "signed.test" ? "on" : undefined,
        steer: Object.fromEntries(
          ["fenced", "shared", "single", "sticky", "both"].map((id) => [id, id]),
        ),
      },
    ]),
  ),
};

function drawGermanNetworks(site, count) {
  const locate = createUserLocator(compileAll(site.configFile).compiled.publisher);
  const random = createPrng(7);
  const networks = new Set<string>();
  while (networks.size < count) {
    const bits = nextRandom(random);
    const address = addressText(Uint8Array.of(bits >>> 24, bits >>> 16, bits >>> 8, 0));
    if (locate(address).regions[0].region === "EU/DE") networks.add(address);
  }
  return [...networks];
}

longTest("steering works behind caching resolvers", { skip: noValidators }, async (t) => {
  const site = createSite(t, SECTIONS);
  site.write("zone", zoneText(1));
  const germans = drawGermanNetworks(site, 2000);
  const { v4, metrics } = await startTestDaemon(site);
  const [key] = await until("the zone is signed", async () => {
    const keys = await keysOf(v4, "signed.test");
    return keys.length > 0 && keys;
  });
  const start = async (kind) => {
    const resolver = await startValidator(kind, site.folder, {
      zones: Object.fromEntries(ZONES.map((zone) => [zone, [v4.port]])),
      anchor: { zone: "signed.test", ds: dsOf("signed.test", key) },
      sendsSubnets: true,
    });
    site.atEnd(resolver.stop);
    return resolver;
  };
  const [unbound, recursor] = [await start("unbound"), await start("pdns_recursor")];

  await t.test(
    "a policy from `steer add` keeps the cache hit rate, and uses all machines",
    async () => {
      const machines = ["192.0.2.1@fra", "192.0.2.2@fra"];
      const added = await runVerb(site, "steer", "add", "added.plain.test", ...machines, "--yes");
      assert.equal(added.code, 0, added.err);

      const countAnswers = async () => (await metrics()).get("azimuth_steered_total");
      for (const { kind, ask } of [unbound, recursor]) {
        const hits = {};
        for (const name of ["single", "sticky", "both", "added"]) {
          const [before, addresses] = [await countAnswers(), new Set()];
          for (const network of germans)
            for (const value of (await ask(`${name}.plain.test`, "A", network)).values)
              addresses.add(value);
          hits[name] = 1 - ((await countAnswers()) - before) / germans.length;
          assert.equal(addresses.size, name === "single" ? 1 : 2, name);
        }
        t.diagnostic(`${kind}: ${JSON.stringify(hits)}`);
        assert.ok(hits.single > 0.2 && hits.sticky < 0.01, JSON.stringify(hits));
        assert.ok(Math.min(hits.both, hits.added) > 0.9 * hits.single, JSON.stringify(hits));
      }
    },
  );

  await t.test("Unbound denies AAAA only to the clients of the branch without IPv6", async () => {
    for (const name of ZONES.map((zone) => `shared.${zone}`)) {
      let denied = 0;
      for (const network of germans.slice(0, 60)) {
        const expected = await ask(v4, name, "AAAA", `${network}/24`);
        assert.deepEqual((await unbound.ask(name, "AAAA", network)).values, expected, name);
        if (expected.length === 0) denied += 1;
      }
      assert.ok(denied > 5 && denied < 40, `${denied} of 60`);
    }
  });

  await t.test(
    "check and the preview warn of empty answers that PowerDNS Recursor would share",
    async () => {
      const { out, err } = await runVerb(site, "check");
      assert.match(
        out + err,
        /policy shared: the clients of pool europe get an empty answer for AAAA/,
      );
      assert.match(out + err, /policy fenced: .*PowerDNS Recursor.*types: \[A\]/);

      const refused = await runVerb(site, "force", "down", "europe");
      assert.match(
        refused.err,
        /the clients of EU get no endpoint\. Some resolvers.*To avoid that, use a drain/,
      );
    },
  );

  await t.test(
    "behind Unbound an empty answer for Europe does not affect other clients",
    async () => {
      assert.equal((await runVerb(site, "force", "down", "europe", "--force")).code, 0);
      await until("Europe is down", async () => {
        return (await ask(v4, "fenced.plain.test", "A", `${GERMAN}/24`)).length === 0;
      });

      const askInTurn = async (resolver, name) => {
        const answers = [];
        for (const network of [AMERICAN, GERMAN, AMERICAN, JAPANESE])
          answers.push(await resolver.ask(name, "A", network));
        return answers.map(({ verdict, values }) => `${verdict} ${values}`.trim());
      };
      for (const [zone, verdict] of [
        ["signed.test", "secure"],
        ["plain.test", "insecure"],
      ]) {
        const address = `${verdict} 192.0.2.9`;
        assert.deepEqual(await askInTurn(unbound, `fenced.${zone}`), [
          address,
          verdict,
          address,
          address,
        ]);
        // The reason for the warnings. Remove them when the Recursor respects the scope of a denial.
        assert.equal((await askInTurn(recursor, `fenced.${zone}`)).at(-1), verdict);
      }
    },
  );
});
