// SPDX-License-Identifier: Apache-2.0
/** The view Activity in a real browser. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { appendFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import type { Page } from "playwright-core";
import {
  assertSound,
  assertSoundEverywhere,
  NASTY,
  openConsole,
  sees,
  skipBrowser,
} from "../support/browser.ts";
import { isLong } from "../support/long.ts";
import { type Cdn, startCdn } from "./cdn.ts";

const assertView = isLong ? assertSoundEverywhere : assertSound;

const view = (page: Page) => page.locator(".view");
const row = (page: Page, text: string) =>
  view(page).getByRole("listitem").filter({ hasText: text });
const press = (page: Page, name: string) =>
  view(page).getByRole("button", { name, exact: true }).click();
const tokens = { grafana: { role: "read", sha256: hash("sha256", "read-secret") } };

test("the Activity view lists events, the audit log and undoable changes", {
  skip: skipBrowser,
}, async (t) => {
  const cdn = await startCdn(t, (given) => ({
    ...given,
    node: { ...given.node, apiAccess: { tokens } },
  }));
  const page = await openConsole(cdn.site, `${cdn.url}/#/activity`);
  const asked: string[] = [];
  page.on("request", (sent) => asked.push(sent.url()));

  await t.test("one drain and one dead POP are one row each, newest first", async () => {
    await sees(view(page), /Today[\s\S]*Map world/);
    await cdn.api(
      `/api/v1/forced/drain?subject=lhr&author=ana&reason=${encodeURIComponent(NASTY)}`,
      "POST",
    );
    await sees(row(page, "POP lhr").first(), /drained\s+POP lhr[\s\S]*8 changes$/);
    await row(page, "POP lhr").first().locator("summary").press("Enter");
    asked.length = 0;
    await cdn.report("gru", "down");
    await sees(
      view(page),
      /down\s+POP gru[^\n]*connection timed out\s+\d+ changes[\s\S]*drained\s+POP lhr/,
    );
    const table = view(page).getByRole("table", { name: "Changes of POP lhr" });
    await sees(table, /Endpoint www\/lhr1\s+up → draining/);
    assert.ok((await table.textContent()).includes(NASTY), "it has stayed open, and text is text");
    assert.equal(await page.locator("img").count(), 0);
    const polls = asked.filter((url) => url.includes("/transitions"));
    assert.deepEqual(
      polls.filter((url) => !/limit=1$|after=[1-9]/.test(url)),
      [],
    );
    await assertView(page);
  });

  await t.test("filters are kept in the URL", async () => {
    await press(page, "Problems only");
    await sees(view(page), /^(?![\s\S]*POP lhr)[\s\S]*down\s+POP gru/);
    await press(page, "All");
    await view(page).getByLabel("Kind").selectOption("zone");
    await sees(view(page), /^(?![\s\S]*POP gru)[\s\S]*loaded\s+Zones example/);
    await page.goto(`${cdn.url}/#/activity?find=ana`);
    await sees(view(page), /^(?![\s\S]*POP gru)[\s\S]*drained\s+POP lhr/);
    await view(page).getByLabel("Search the changes").fill("nothing like it");
    await sees(view(page), /No change matches/);
  });

  await t.test("the audit log can be paged, filtered and searched", () => auditLog(page, cdn));

  await t.test("a deleted zone is restored under Undo", async () => {
    const [path, audit] = ["/api/v1/zones/gone.example", page.url()];
    await cdn.api("/api/v1/zones", "POST", { zone: "gone.example", nameservers: ["ns.invalid"] });
    await cdn.api(path, "DELETE");
    await page.getByRole("link", { name: "Undo" }).click();
    await view(page)
      .getByRole("row", { name: /Deleted zone gone/ })
      .getByRole("button")
      .click();
    await sees(page.getByRole("dialog"), /Add zone gone\.example/);
    await page.getByRole("dialog").getByRole("button", { name: "Undo" }).click();
    await page.getByRole("dialog").waitFor({ state: "hidden" });
    await sees(view(page), /undone by/);
    assert.equal((await cdn.api(path)).status, 200);
    await page.goto(audit);
  });

  await t.test("a read-only token cannot see the audit log", async () => {
    await page.setExtraHTTPHeaders({ authorization: "Bearer read-secret" });
    await page.reload();
    await sees(view(page), /Your token may not read the audit log/);
    assert.equal(await page.getByRole("link", { name: "Audit log" }).count(), 0);
  });
});

/** Checks that the audit log view groups, pages, filters and searches its entries. */
async function auditLog(page: Page, cdn: Cdn): Promise<void> {
  const old = Array.from({ length: 260 }, (_, i) => {
    const about = { who: i === 0 ? "first" : "ci", from: "192.0.2.9", status: 200, detail: "" };
    const at = new Date(Date.UTC(2026, 0, 5, 12, i)).toISOString();
    return `${JSON.stringify({ id: `0-${i}`, at, operation: "createZone", parameters: { zone: `z${i}.example` }, ...about })}\n`;
  });
  appendFileSync(join(dirname(cdn.site.socket), "audit.jsonl"), old.join(""));
  await page.getByRole("link", { name: "Audit log" }).click();
  await sees(
    view(page),
    /Monday,? 5 January 2026\s+16:19:00\s+done\s+Create the zone z259\.example\s+ci from 192\.0\.2\.9/,
  );
  for (let i = 0; i < 3; i += 1) await cdn.api("/api/v1/reload", "POST");
  await cdn.api("/api/v1/forced/drain?subject=nowhere&author=bob", "POST");
  await sees(
    view(page),
    /not found\s+Drain nowhere[\s\S]*bob[\s\S]*Reload the configuration 3 times/,
  );
  await row(page, "Drain nowhere").locator("summary").click();
  await sees(row(page, "Drain nowhere"), /subject\s+nowhere\s+not found \(404\)/);
  await assertView(page);
  for (const oldest of [162, 112, 62, 12, 0]) {
    await press(page, "Show older");
    await row(page, `zone z${oldest}.example`).waitFor();
  }
  await sees(view(page), /Drain lhr[\s\S]*keeps no older entries/);
  await view(page).getByLabel("Who").selectOption("first");
  await sees(view(page), /^(?![\s\S]*z1\.example)[\s\S]*z0\.example/);
  await view(page).getByLabel("Who").selectOption("");
  await press(page, "Failed only");
  await sees(view(page), /^(?![\s\S]*Reload the)[\s\S]*Drain nowhere/);
  await page.goto(`${cdn.url}/#/activity/audit?find=lhr`);
  await sees(view(page), /^(?![\s\S]*Drain nowhere)[\s\S]*Drain lhr/);
  await cdn.api("/api/v1/forced/auto?subject=lhr", "POST");
  await sees(view(page), /End the drain of lhr/);
  await row(page, "Drain lhr").locator("summary").click();
  await sees(view(page).getByRole("table"), /reason\s+<img src=x/);
  await assertView(page);
}
