// SPDX-License-Identifier: Apache-2.0
/** The page to try the API, in a real browser, by what a person does with it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  assertSound,
  assertSoundEverywhere,
  openConsole,
  sees,
  skipBrowser,
} from "../support/browser.ts";
import { createSite, startTestDaemon, zoneText } from "../support/daemon.ts";
import { isLong } from "../support/long.ts";

const assertView = isLong ? assertSoundEverywhere : assertSound;

test("a person finds a request, sends it and reads the reply", { skip: skipBrowser }, async (t) => {
  const site = createSite(t, { zones: { "example.org": { file: "org" } } });
  site.write("org", zoneText(7, "a A 192.0.2.10"));
  const server = await startTestDaemon(site);
  const url = server.daemon.api.find((one) => one.startsWith("http://"))!;
  const page = await openConsole(site, `${url}/api`);
  await sees(page.getByRole("region", { name: "zones" }), /GET\s+\/api\/v1\/zones All zones/);
  await page.getByRole("searchbox").fill("putrecords");
  await sees(page.locator("summary"), /^PUT\s+\S+ Replaces[^\n]*$/);
  await page.locator("summary").click();
  await sees(page, /Role: operate/);
  const values = { zone: "example.org", name: "b.example.org", type: "A", "If-Match": '"7"' };
  for (const [name, value] of Object.entries(values))
    await page.getByLabel(name, { exact: true }).fill(value);
  await page.getByRole("button", { name: "Send" }).click();
  await sees(page.getByRole("status"), /400 Bad Request[\s\S]*data\.0/);
  await page.getByLabel("Body").fill('{"ttl": 60, "data": ["192.0.2.11"]}');
  await page.getByRole("button", { name: "Send" }).click();
  await sees(page.getByRole("status"), /200 OK[\s\S]*etag: "8"/);
  const { body } = await server.api("/api/v1/zones/example.org/records?name=b.example.org");
  assert.deepEqual(body[0].data, ["192.0.2.11"]);
  await assertView(page);
});
