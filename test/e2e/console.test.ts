// SPDX-License-Identifier: Apache-2.0
/** One way through the console in a real browser. test/console has each view in full. */
import assert from "node:assert/strict";
import { clientIn, startCdn } from "../console/cdn.ts";
import { assertSound, openConsole, sees, skipBrowser } from "../support/browser.ts";
import { ask } from "../support/daemon-client.ts";
import { longTest } from "../support/long.ts";

longTest(
  "a person finds a dead POP, drains another and adds a record",
  {
    skip: skipBrowser,
  },
  async (t) => {
    const cdn = await startCdn(t);
    await cdn.report("gru", "down");
    const page = await openConsole(cdn.site, cdn.url);
    const click = (name: string) => page.getByRole("button", { name, exact: true }).last().click();
    const open = (name: string) => page.getByRole("link", { name, exact: true }).first().click();
    await sees(page.getByRole("alert"), /POP gru is down/);
    await sees(page.locator(".view"), /Brazil\s+iad\s+next POP: gru is down/);
    await assertSound(page);

    await click("Drain POP lhr");
    await sees(page.getByRole("table", { name: "Moves" }), /United Kingdom/);
    await click("Drain POP lhr");
    await sees(page.getByRole("log"), /POP lhr is drained/);
    const [british] = await ask(cdn.v4, "www.example.org.", "A", `${clientIn("GB")}/32`);
    assert.match(british, /^192\.0\.2\.1\d$/);

    await open("Brazil");
    await sees(page.locator(".view"), /Brazil goes to iad[^\n]*gru is down/);

    await open("Zones");
    await open("example.net");
    await click("Add record");
    await page.getByLabel("Name", { exact: true }).fill("new");
    await page.getByLabel("IPv4 address").first().fill("192.0.2.77");
    await click("Add");
    await sees(page.getByRole("log"), /Added new\.example\.net A/);
    assert.deepEqual(await ask(cdn.v4, "new.example.net.", "A"), ["192.0.2.77"]);
    await page.keyboard.press("Escape");

    await open("Cluster");
    await sees(page.locator(".view"), /Version/);
    await open("Activity");
    await sees(page.locator(".view"), /lhr[\s\S]*gru/);
  },
);
