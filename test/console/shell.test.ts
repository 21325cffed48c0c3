// SPDX-License-Identifier: Apache-2.0
/** What stays around every view of the console, in a real browser. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { assertSoundEverywhere, openConsole, sees, skipBrowser } from "../support/browser.ts";
import { startCdn } from "./cdn.ts";

test("each view has its address, and the navigation stays", { skip: skipBrowser }, async (t) => {
  const cdn = await startCdn(t);
  const page = await openConsole(cdn.site, cdn.url);
  for (const title of ["Overview", "Steering", "Zones", "Cluster", "Activity"]) {
    await page.getByRole("navigation", { name: "Views" }).getByText(title).click();
    await sees(page.locator("h1"), new RegExp(`^${title}$`));
    assert.equal(new URL(page.url()).hash, `#/${title.toLowerCase()}`);
    await assertSoundEverywhere(page);
    assert.equal(await page.title(), `${title} – ns1 – Azimuth`);
  }
  await page.goBack();
  await sees(page.locator("h1"), /^Cluster$/);
  await page.goto(`${cdn.url}/#/nothing/%`);
  await sees(page.locator("h1"), /^No such view$/);
});
