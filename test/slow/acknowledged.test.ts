// SPDX-License-Identifier: Apache-2.0
/** What was acknowledged is in the first answers after a crash. The drill does the same to clusters. */
import assert from "node:assert/strict";
import { mkdirSync, rmdirSync, utimesSync } from "node:fs";
import { test } from "node:test";
import { Rcode } from "../../src/dns/protocol/iana.ts";
import { isSavedTableBehind } from "../../src/reconciler/reload/table-voucher.ts";
import { createSite, httpRequest, startProcess, until, zoneText } from "../support/daemon.ts";
import { catchFirstAnswers } from "../support/first-answers.ts";
import { skipUnlessLong } from "../support/long.ts";
import { freePort } from "../support/ports.ts";
import { runVerb } from "../support/verbs.ts";
import { dynamicZone, UPDATE_SECRET } from "../support/zones/dynamic-zone.ts";

const CHALLENGE = "c".repeat(43);
const nameservers = ["ns.invalid"];

test("acknowledged changes are in the first answers after a kill", async (t) => {
  const address = { host: "127.0.0.1", port: await freePort() };
  const pool = (v4: string) => ({ endpoints: { one: { pop: "fra", v4 } } });
  const site = createSite(t, {
    node: { listen: [`${address.host}:${address.port}`], watch: false, log: { level: "info" } },
    keys: { k1: { algorithm: "hmac-sha256", secret: UPDATE_SECRET } },
    pops: { fra: { latitude: 50, longitude: 8 } },
    pools: { web: pool("192.0.2.80"), main: pool("192.0.2.81"), spare: pool("192.0.2.82") },
    maps: { world: { default: "EU" } },
    policies: { www: { pool: "web" }, shop: { pools: ["main", "spare"] } },
    zones: {
      "a.example": {
        file: "a.zone",
        allowUpdate: [{ key: "k1" }],
        steer: { www: "www", shop: "shop" },
      },
    },
  });
  site.write("a.zone", zoneText(1, "old A 192.0.2.9"));
  let server = await startProcess(site);

  const change = async (method: string, path: string, document?: object): Promise<void> => {
    const reply = await httpRequest(`${server.url}/api/v1/${path}`, method, undefined, document);
    assert.ok(reply.status < 300, `${path}: ${reply.text}`);
  };
  const put = (name: string, data: string) =>
    change("PUT", `zones/a.example/records/${name}.a.example/A`, { ttl: 60, data: [data] });
  const crashAndExpect = async (
    wanted: Record<string, string | number>,
    meanwhile = async (): Promise<unknown> => null,
  ): Promise<void> => {
    server.child.kill("SIGKILL");
    await server.ended;
    await meanwhile();
    const answers = catchFirstAnswers(address, Object.keys(wanted));
    server = await startProcess(site);
    assert.deepEqual(await answers, wanted);
  };

  await until("a change is taken", () => put("changed", "192.0.2.1").then(() => true));
  await change("POST", "zones", { zone: "gone.example", nameservers });

  await t.test("records, UPDATE, ACME, zones, steering and removals", async () => {
    await Promise.all([
      put("changed", "192.0.2.2"),
      put("new", "192.0.2.3"),
      change("DELETE", "zones/a.example/records/old.a.example/A"),
      dynamicZone(address, "a").update("updated 60 A 192.0.2.4"),
      change("POST", "acme/present", { fqdn: "_acme-challenge.a.example", value: CHALLENGE }),
      change("POST", "zones", { zone: "b.example", nameservers }),
      change("DELETE", "zones/gone.example"),
      change("PATCH", "resources/endpoints/web/one", { set: { v4: "192.0.2.83" } }),
    ]);
    await crashAndExpect({
      "changed.a.example A": "192.0.2.2",
      "new.a.example A": "192.0.2.3",
      "old.a.example A": Rcode.NXDOMAIN,
      "updated.a.example A": "192.0.2.4",
      "_acme-challenge.a.example TXT": `"${CHALLENGE}"`,
      "b.example A": Rcode.NOERROR,
      "gone.example A": Rcode.REFUSED,
      "www.a.example A": "192.0.2.83",
    });
  });

  await t.test("a change that the saved table could not take", async () => {
    // Nothing is appended to a file that another program has touched, and no new one can be made.
    const obstacle = site.path("state/table.azimuth.tmp");
    await until("no save is running", () => mkdirSync(obstacle) ?? true);
    utimesSync(site.path("state/table.azimuth"), 1, 1);
    await put("unsaved", "192.0.2.5");
    assert.ok(isSavedTableBehind(site.path("state")));

    await crashAndExpect({ "unsaved.a.example A": "192.0.2.5" }, async () => rmdirSync(obstacle));
    await until("the next start need not wait", () => !isSavedTableBehind(site.path("state")));
  });

  await t.test("a drain", { skip: skipUnlessLong }, async () => {
    await change("POST", "forced/drain?subject=main");
    await crashAndExpect({ "shop.a.example A": "192.0.2.82" });
  });

  await t.test("a reload", { skip: skipUnlessLong }, async () => {
    site.replace("a.zone", zoneText(2, "edited A 192.0.2.6"));
    await change("POST", "reload");
    await crashAndExpect({ "edited.a.example A": "192.0.2.6" });
  });

  await t.test(
    "a table of `azimuth compile`, which lacks the store",
    { skip: skipUnlessLong },
    () =>
      crashAndExpect({ "new.a.example A": "192.0.2.3" }, async () =>
        assert.equal((await runVerb(site, "compile", site.configFile)).code, 0),
      ),
  );
});
