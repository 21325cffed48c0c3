// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { planSerials } from "../../../../src/features/recovery/serials.ts";
import { loadConfig } from "../../../../src/state/config/load.ts";
import { raiseSerials } from "../../../../src/state/store/raise-serials.ts";
import { NO_FILE } from "../../../../src/state/store/zone-rows.ts";
import { createSite, zoneText } from "../../../support/daemon.ts";
import { freePort } from "../../../support/ports.ts";

test("a serial is raised above a known later one, or by a step; unknown serials are reported", async (t) => {
  const names = ["same", "behind", "wraps"];
  const site = createSite(t, {
    zones: Object.fromEntries(names.map((one) => [one, { file: one }])),
  });
  for (const name of names) site.write(name, zoneText(name === "wraps" ? 0xffff_fff0 : 10));
  site.write("state/replaced-1/x", "");
  const store = (folder: string, serials: Readonly<Record<string, number>>): void => {
    const file = { digest: NO_FILE, serial: 1 };
    const rows = Object.entries(serials).map(([name, serial]) => ({
      apex: `${name}.`,
      serial,
      file,
    }));
    raiseSerials(site.path(folder), rows);
  };
  store("state", { api: 3 });
  store("state/replaced-1", { same: 10, behind: 20, wraps: 5, api: 4 });
  const loaded = loadConfig(site.configFile, { defaultCountryFile: "" }).value!;
  const plan = async (step: number, servers: { host: string; port: number }[] = []) => {
    const { raises, warnings } = await planSerials(loaded, { servers, step });
    return { raises: raises.map(({ apex, serial }) => `${apex}${serial}`).sort(), warnings };
  };
  const { raises, warnings } = await plan(0, [{ host: "127.0.0.1", port: await freePort() }]);
  assert.deepEqual(raises, ["api.5", "behind.21", "wraps.6"]);
  assert.match(warnings.join("\n"), /^127\.0\.0\.1:\d+ does not answer/);
  assert.deepEqual((await plan(100)).raises, ["api.103", "behind.110", "same.110", "wraps.84"]);
});

test("a catalog's serial is raised to the present time, since secondaries may not reveal it", async (t) => {
  const site = createSite(t, { zones: {}, catalogs: { "catalog.example": {} } });
  const now = Math.floor(Date.now() / 1000);
  site.write("state/restored", "");
  const file = { digest: NO_FILE, serial: 1 };
  raiseSerials(site.path("state"), [{ apex: "catalog.example.", serial: now - 500, file }]);
  const loaded = loadConfig(site.configFile, { defaultCountryFile: "" }).value!;
  const { raises } = await planSerials(loaded, { servers: [], step: 0 });
  assert.ok(raises[0]!.serial > now);
});
