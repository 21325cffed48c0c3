// SPDX-License-Identifier: Apache-2.0
/** The troubles at the top of every view, in a real browser. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import type { Page } from "playwright-core";
import {
  assertSound,
  assertSoundEverywhere,
  DESKTOP,
  NASTY,
  openConsole,
  PHONE,
  sees,
  skipBrowser,
} from "../support/browser.ts";
import { startTestDaemon, until } from "../support/daemon.ts";
import { isLong } from "../support/long.ts";
import { type Cdn, startCdn } from "./cdn.ts";

const assertView = isLong ? assertSoundEverywhere : assertSound;

const banner = (page: Page) => page.getByRole("region", { name: "Troubles" });
const item = (page: Page, text: string) => banner(page).locator("ol > li", { hasText: text });
const icon = async (page: Page) =>
  decodeURIComponent((await page.locator("link[rel=icon]").getAttribute("href"))!);

/** Gives the texts of all alerts that a screen reader would have said. */
async function listen(page: Page): Promise<() => Promise<string[]>> {
  await page.evaluate(`window.said = []; let last = null;
    new MutationObserver(() => {
      const alert = document.querySelector(".troubles [role=alert]");
      if (alert !== null && (alert !== last || alert.textContent !== said.at(-1))) said.push(alert.textContent);
      last = alert;
    }).observe(document.body, { subtree: true, childList: true, characterData: true });`);
  return () => page.evaluate("said");
}

test("a banner above every view shows the troubles", { skip: skipBrowser }, async (t) => {
  const cdn = await startCdn(t);
  cdn.startClients(100);
  const page = await openConsole(cdn.site, `${cdn.url}/#/activity`);
  const said = await listen(page);

  await t.test("without troubles the banner is a single line", async () => {
    await sees(banner(page), /^No troubles\s+ns1 is ready · version [\d.]+ · updated [^\n]+$/);
    assert.match(await icon(page), /^data:image\/svg\+xml,.*#1e8e4f/);
    await assertView(page);
  });

  await t.test("a drain is shown as a notice, not as an alert", async () => {
    await cdn.api(`/api/v1/forced/drain?subject=syd&reason=${encodeURIComponent(NASTY)}`, "POST");
    await sees(banner(page), /No troubles\s+POP syd is drained\s+since \d\d:\d\d \(/);
    await banner(page).getByRole("button", { name: "Details" }).click();
    assert.ok((await item(page, "syd").textContent()).includes(NASTY));
    assert.equal(await page.locator("img").count(), 0);
    await assertView(page);
    await banner(page).getByRole("button", { name: "Show less" }).click();
    await cdn.api("/api/v1/forced/undrain?subject=syd", "POST");
    assert.deepEqual(await said(), []);
  });

  await t.test("a dead POP is announced once, with its affected clients", async () => {
    await until(
      "traffic is known",
      async () => (await cdn.api("/api/v1/policies")).body[0].queriesPerSecond > 0,
    );
    await cdn.report("gru", "down");
    const gru = item(page, "POP gru is down");
    await sees(gru, /since \d\d:\d\d \(\d+ s\)[\s\S]*connection timed out/);
    await sees(
      gru,
      /www\.example\.org: [\d.]+ queries\/s before it failed\.\s+Brazil [\d.]+\/s → iad/,
    );
    assert.match(await icon(page), /#cf221b/);
    await cdn.report("nrt2", "down");
    await sees(banner(page), /POP gru is down[\s\S]*POP nrt has lost 2 of 6 endpoints/);
    await assertView(page);
    await gru.getByRole("link", { name: "Open the POP" }).click();
    assert.equal(new URL(page.url()).hash, "#/steering/pops/gru");
    await sees(banner(page), /POP gru is down/);
    const all = await said();
    assert.equal(
      all.filter((one) => /Critical: POP gru is down\./.test(one)).length,
      1,
      all.join(),
    );
    assert.equal(all.filter((one) => /Warning: POP nrt/.test(one)).length, 1, all.join());
  });

  await t.test("an outage of 48 of 49 endpoints is shown as one trouble", () =>
    nearlyAllDown(page, cdn),
  );

  await t.test("the banner shows nothing as healthy while the server is unreachable", async () => {
    await cdn.stop();
    await sees(banner(page), /^The list of troubles cannot be loaded\. The server does not answer/);
    assert.doesNotMatch(await banner(page).textContent(), /is ready|ns1 answers/);
    assert.match(await icon(page), /#66738a/);
    await assertView(page);
  });

  await t.test("after a restart the banner recovers, and Activity shows the restart", async () => {
    const text = readFileSync(cdn.site.configFile, "utf8");
    cdn.site.replace("azimuth.yaml", text.replace(/api: .*/, `api: ${new URL(cdn.url).host}`));
    await startTestDaemon(cdn.site);
    await sees(banner(page), /8 POPs are down[\s\S]*ns1 answers/);
    await sees(
      page.locator(".view"),
      /running\s+Server ns1[\s\S]*stopped\s+Server ns1[\s\S]*POP gru/,
    );
  });
});

async function nearlyAllDown(page: Page, cdn: Cdn): Promise<void> {
  await page.goto(`${cdn.url}/#/activity`);
  for (const pop of ["fra", "lhr", "waw", "iad", "sin", "nrt", "syd"])
    await cdn.report(pop, "down");
  cdn.site.replace("example.net.zone", "@ SOA broken");
  await cdn.api("/api/v1/reload", "POST");
  await sees(
    item(page, "8 POPs are down, with 48 of all 49 endpoints"),
    /United States [\d.]+\/s → cloud/,
  );
  await sees(
    item(page, "Policy www is on its last resort"),
    /only pool backup is left[\s\S]*United States [\d.]+\/s → cloud/,
  );
  await banner(page).getByRole("button", { name: "Show 1 more" }).click();
  await sees(
    item(page, "Zone example.net is served in an older version"),
    /example\.net\.zone:1:\d+: /,
  );
  await assertView(page);
  await banner(page).getByRole("button", { name: "Show less" }).click();
  await page.setViewportSize(PHONE);
  const title = (await page.locator("h1").boundingBox())!;
  assert.ok(title.y < 0.6 * PHONE.height, `the view begins at ${title.y}`);
  await page.setViewportSize(DESKTOP);
  await banner(page).getByRole("button", { name: "Collapse" }).press("Enter");
  await sees(banner(page), /^1 critical, 3 warnings\s+8 POPs are down/);
  assert.equal(await item(page, "").count(), 0);
}
