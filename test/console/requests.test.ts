// SPDX-License-Identifier: Apache-2.0
/** The page to try the API, in a real browser, by what a person does with it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { openBrowser, skipBrowser } from "../support/browser.ts";
import { createSite, startTestDaemon, zoneText } from "../support/daemon.ts";

test("a person finds a request, sends it and reads the reply", { skip: skipBrowser }, async (t) => {
  const site = createSite(t, { zones: { "example.org": { file: "org" } } });
  site.write("org", zoneText(7, "a A 192.0.2.10"));
  const server = await startTestDaemon(site);
  const url = server.daemon.api.find((one) => one.startsWith("http://"))!;
  const browser = await openBrowser(site);
  await browser.open(`${url}/api`);
  await browser.sees(/GET \/api\/v1\/zones/, "#operations");

  await browser.click("#find");
  await browser.type("putrecords");
  await browser.sees(/^PUT \S+$/, "#operations");
  await browser.click("#putRecords summary");
  await browser.sees(/Role: operate/, "#putRecords");
  for (const [name, value] of Object.entries({
    zone: "example.org",
    name: "b.example.org",
    type: "A",
  })) {
    await browser.click(`#putRecords input[name=${name}]`);
    await browser.type(value);
  }
  await browser.click("#putRecords input[name=If-Match]");
  await browser.type('"7"');
  await browser.click("#putRecords button");
  await browser.sees(/400 Bad Request[\s\S]*data\.0/, "#putRecords [role=status]");
  await browser.value(`document.querySelector("#putRecords textarea").select()`);
  await browser.type('{"ttl": 60, "data": ["192.0.2.11"]}');
  await browser.click("#putRecords button");
  await browser.sees(/200 OK[\s\S]*etag: "8"/, "#putRecords [role=status]");
  const { body } = await server.api("/api/v1/zones/example.org/records?name=b.example.org");
  assert.deepEqual(body[0].data, ["192.0.2.11"]);
  if (process.env["SCREENSHOT"] !== undefined) {
    await browser.screenshot(process.env["SCREENSHOT"]);
  }
});
