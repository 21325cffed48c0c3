// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { relative } from "node:path";
import { test } from "node:test";
import { errorsOf } from "../../../../src/base/common/faults.ts";
import { checkConfig } from "../../../../src/reconciler/offline/check-config.ts";
import { isCheckout } from "../../../../src/reconciler/offline/checkout-check.ts";
import { withCheckoutLine } from "../../../../src/state/config/checkout.ts";
import { loadConfig } from "../../../../src/state/config/load.ts";
import { createFolder } from "../../../support/control.ts";

const ZONE = "$TTL 60\n@ SOA ns.invalid. a 1 60 60 600 60\n@ NS ns.invalid.\n";
const SECTIONS = `pops: { fra: { latitude: 50, longitude: 8 } }
maps: { world: { database: city.mmdb, resolvers: learned } }
pools: { web: { endpoints: { a: { pop: fra, v4: 192.0.2.1 } } } }
policies: { web: { pool: web, strategy: cheap, client: site } }
keys: { own: { secretFile: own.key }, inline: { secret: kept-on-servers } }
zones: { a.example: { file: zone, dnssec: on, steer: { www: web } } }
`;

test("the check of a checkout skips only files that are missing from it", async (t) => {
  const { folder, write } = createFolder(t);
  const config = write("azimuth.yaml", SECTIONS);
  write("zone", ZONE);
  const { faults, leftToServers = [], signing } = await checkConfig(config, true);
  assert.deepEqual(errorsOf(faults), []);
  assert.ok(signing!.zones[0].cost!.signatures > 0, "the zone was compiled");
  assert.deepEqual(
    leftToServers.map((name) => (name.startsWith("/") ? relative(folder, name) : name)),
    ["own.key", "city.mmdb", "strategy cheap", "node.reportAgent"],
  );

  write("own.key", "no secret!");
  write("zone", `${ZONE}www A 192.0.2.9\n`);
  const errors = errorsOf((await checkConfig(config, true)).faults);
  assert.deepEqual(
    errors.map(({ key }) => key),
    ["SECRET_FILE", "ZONE_STEERED_STATIC"],
  );
});

test("a server refuses a secret that was left out", (t) => {
  const text = withCheckoutLine("keys: { a: { secret: kept-on-servers } }\nzones: {}\n");
  const config = createFolder(t).write("azimuth.yaml", text);
  const { faults } = loadConfig(config, { defaultCountryFile: "", served: true });
  assert.deepEqual(
    errorsOf(faults).map(({ key }) => key),
    ["CONFIG_SECRET"],
  );
});

test("the file of a server is never taken for a checkout", (t) => {
  const { write } = createFolder(t);
  const judge = (text: string) =>
    [false, true].map((namesServer) => isCheckout(write("azimuth.yaml", text), namesServer));
  const ofVoter = "node: { cluster: {} }\nzones: {}\n";
  assert.deepEqual(judge(withCheckoutLine("zones: {}\n")), [true, true]);
  assert.deepEqual(judge("zones: {}\n"), [false, true]);
  assert.deepEqual(judge(ofVoter), [false, true]);
  assert.deepEqual(judge(withCheckoutLine("node: { name: a }\nzones: {}\n")), [false, false]);

  write("state/store.db", "");
  for (const text of ["zones: {}\n", ofVoter]) assert.deepEqual(judge(text), [false, false]);
});
