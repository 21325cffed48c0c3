// SPDX-License-Identifier: Apache-2.0
/** The view Overview and its map, in a real browser. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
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
import { type Sections, until } from "../support/daemon.ts";
import { isLong, skipUnlessLong } from "../support/long.ts";
import { type Cdn, startCdn } from "./cdn.ts";
import { cityMmdb, manyPops } from "./places.ts";

const assertView = isLong ? assertSoundEverywhere : assertSound;

const mapOf = (page: Page) => page.getByRole("application", { name: /^Map of POPs/ });
const markOf = (page: Page, name: RegExp) => mapOf(page).getByRole("button", { name });
const tableOf = (page: Page, name: string) => page.getByRole("table", { name, exact: true });
const figuresOf = (page: Page) => page.getByRole("list", { name: "Key figures" });
const discOf = (page: Page, name: RegExp) => markOf(page, name).locator(".map-touch");
const boxOf = async (page: Page, name: RegExp) => (await discOf(page, name).boundingBox())!;

/** The names on the map as the browser has drawn them, once none covers another or leaves the map. */
async function namesOn(page: Page, isEnough: (names: string[]) => boolean): Promise<string[]> {
  return until(
    "all names can be read",
    async () => {
      const names = await mapOf(page).evaluate((map) => {
        const whole = map.getBoundingClientRect();
        const texts = [...map.querySelectorAll(".map-label text")];
        const boxes = texts.map((one) => one.getBoundingClientRect());
        const covers = (a, b) =>
          a.left < b.right - 1 &&
          b.left < a.right - 1 &&
          a.top < b.bottom - 1 &&
          b.top < a.bottom - 1;
        const isClear = (box) =>
          box.left >= whole.left &&
          box.right <= whole.right &&
          boxes.every((other) => other === box || !covers(box, other));
        return boxes.every(isClear) && texts.map((one) => one.textContent);
      });
      assert.ok(names && isEnough(names), String(names));
      return names;
    },
    30_000,
  );
}

async function reconfigure(cdn: Cdn, sections: Sections): Promise<void> {
  cdn.site.configure({ ...sections, node: withToken(sections).node });
  const { status, text } = await cdn.api("/api/v1/reload", "POST");
  assert.equal(status, 200, text);
}

function withToken(sections: Sections): Sections {
  const sha256 = createHash("sha256").update("read-secret").digest("hex");
  const web = { role: "report", sha256: "0".repeat(64) };
  const apiAccess = { tokens: { grafana: { role: "read", sha256 }, web } };
  const pops = { ...(sections.pops as object), lab: { latitude: 0, longitude: 0 } };
  return { ...sections, pops, node: { ...sections.node, apiAccess } };
}

test("the Overview shows the state of the CDN on a map", { skip: skipBrowser }, async (t) => {
  const cdn = await startCdn(t, withToken);
  const clients = cdn.startClients(100);
  await until("the policies have traffic", async () =>
    (await cdn.api("/api/v1/policies")).body.every(({ queriesPerSecond }) => queriesPerSecond > 0),
  );
  const page = await openConsole(cdn.site, `${cdn.url}/#/overview`);
  await t.test("a healthy CDN shows its figures, its busiest policy and the name of each POP", () =>
    calm(page),
  );
  await t.test("the chosen policy and POP are kept in a URL that can be shared", () =>
    choose(page),
  );
  await t.test("the map moves by keyboard, mouse and touch", () => move(page));
  await t.test("troubles are listed first and are recognisable without colour", () =>
    incident(page, cdn),
  );
  await t.test("a read-only token is offered no changes", () => read(page, cdn));
  await t.test(
    "a POP that sheds clients is also shown as full in the Steering view",
    { skip: skipUnlessLong },
    async () => {
      clients.crowds["US"] = 3;
      await page.goto(`${cdn.url}/#/steering/pops`);
      await sees(tableOf(page, "POPs"), /iad\s+full/);
      await page.goto(`${cdn.url}/#/overview`);
      await sees(tableOf(page, "POPs"), /iad\s+full/);
    },
  );
  clients.perSecond = 0;
  await t.test(
    "sixty POPs are labelled; hundreds are grouped into marks, except dead ones",
    { skip: skipUnlessLong },
    () => crowd(page, cdn),
  );
  await t.test("a server without POPs has figures and traffic", async () => {
    await reconfigure(cdn, {
      node: { name: "ns1" },
      zones: { "example.net": { file: "example.net.zone" } },
    });
    await page.reload();
    await sees(page, /This server has no POPs/);
    await sees(figuresOf(page), /^Queries per second(?![\s\S]*POPs)[\s\S]*Zones\s+1\s/);
    assert.equal(await mapOf(page).count(), 0);
    await assertView(page);
  });
  await t.test("a zone without data is counted, and an empty server says what to do", async () => {
    cdn.site.write("broken.zone", "no zone\n");
    const zones = { "example.net": { file: "example.net.zone" }, test: { file: "broken.zone" } };
    cdn.site.configure({ node: withToken({}).node, zones });
    assert.equal((await cdn.api("/api/v1/reload", "POST")).status, 422);
    await sees(figuresOf(page), /Zones\s+1\s+of 2\s+1 problem/);
    await reconfigure(cdn, { node: { name: "ns1" }, zones: {} });
    await sees(page, /This server has no zones yet/);
  });
});

async function calm(page: Page): Promise<void> {
  await sees(
    figuresOf(page),
    /POPs up\s+9\s+of 9[\s\S]*Endpoints up\s+49\s+of 49[\s\S]*Zones\s+2\s[\s\S]*no cluster/,
  );
  await page.getByRole("button", { name: "www", pressed: true }).waitFor();
  await sees(tableOf(page, "POPs"), /fra\s+\w+\s+6 of 6 up/);
  await sees(
    tableOf(page, "Where clients go"),
    /United States\s+iad\s+nearest\s+[\d.]+\/s[\s\S]*Germany/,
  );
  await sees(page, /no coordinates: lab\n/);
  await namesOn(page, ({ length }) => length === 9);
  await page.setViewportSize(PHONE);
  await namesOn(page, ({ length }) => length === 9);
  await page.setViewportSize(DESKTOP);
  await assertView(page);
}

async function choose(page: Page): Promise<void> {
  const lines = async () =>
    (
      await page
        .locator(".map-picture .map-ways path")
        .evaluateAll((all) => all.map((one) => one.getAttribute("d")).join(""))
    ).split("Q").length;
  await page.getByRole("button", { name: "video", exact: true }).click();
  await until("lines are drawn", async () => (await lines()) > 20);
  await discOf(page, /^gru/).click();
  assert.equal(new URL(page.url()).hash, "#/overview?policy=video&pop=gru");
  await page.reload();
  const panel = page.getByRole("region", { name: "POP gru" });
  await sees(panel, /Its clients\s+3 regions[\s\S]*Brazil[\s\S]*Argentina/);
  assert.equal(await lines(), 4, "only the three ways to it are left");
  assert.match(
    (await panel.getByRole("link", { name: "Brazil" }).getAttribute("href"))!,
    /policy=video/,
  );
  await assertView(page);
  await panel.getByRole("button", { name: "Show all POPs" }).click();
  await page.getByRole("searchbox", { name: "Find a country or region" }).fill("turkiye");
  await sees(tableOf(page, "Where clients go").locator("tbody"), /^Türkiye\s+waw[^\n]*$/);
  await page.getByRole("searchbox", { name: "Find a country or region" }).fill("");
}

/** Checks that the map zooms by wheel, pinch and keyboard, and that it can be dragged. */
async function move(page: Page): Promise<void> {
  const apart = async () => (await boxOf(page, /^waw/)).x - (await boxOf(page, /^cloud/)).x;
  const fitted = await apart();
  const grows = async (how: string, act: () => Promise<unknown>): Promise<void> => {
    await act();
    await until(`${how} zooms`, async () => (await apart()) > 1.2 * fitted, 30_000);
    await page.getByRole("button", { name: "Fit to the POPs" }).click();
    await until("the map is fitted", async () => Math.abs((await apart()) - fitted) < 6);
  };
  await mapOf(page).scrollIntoViewIfNeeded();
  const { x, y } = await boxOf(page, /^fra/);
  await grows("the wheel", async () => {
    await page.mouse.move(x, y + 60);
    await page.keyboard.down("Control");
    await page.mouse.wheel(0, -100);
    await page.keyboard.up("Control");
  });
  await grows("a pinch", async () => {
    const browser = await page.context().newCDPSession(page);
    const touch = (type, away: number) =>
      browser.send("Input.dispatchTouchEvent", {
        type,
        touchPoints:
          away === 0 ? [] : [-away, away].map((by, id) => ({ id, x: x + by, y: y + 60 })),
      });
    await touch("touchStart", 30);
    for (const away of [40, 50, 60]) await touch("touchMove", away);
    await touch("touchEnd", 0);
  });
  await grows("the keyboard", () =>
    mapOf(page)
      .press("+")
      .then(() => mapOf(page).press("ArrowUp"))
      .then(() => mapOf(page).press("ArrowUp"))
      .then(() => mapOf(page).press("ArrowLeft")),
  );
  await page.mouse.move(x, y + 60);
  await page.mouse.down();
  await page.mouse.move(x + 50, y + 60, { steps: 2 });
  await page.mouse.up();
  await until("the map is dragged", async () => (await boxOf(page, /^fra/)).x > x + 40);
  await page.getByRole("button", { name: "Fit to the POPs" }).click();

  await mapOf(page).press("Tab");
  await sees(page.getByRole("tooltip"), /^cloud\s+up/);
  await page.keyboard.press("Tab");
  await sees(page.getByRole("tooltip"), /^fra[\s\S]*Germany.*\(nearest\)/);
  await page.keyboard.press("Enter");
  await page.getByRole("region", { name: "POP fra" }).waitFor();
  await page.keyboard.press("Space");
}

/** Fails some endpoints and drains a POP, then checks how the tables and the map show it. */
async function incident(page: Page, cdn: Cdn): Promise<void> {
  const link = tableOf(page, "POPs").getByRole("link", { name: "iad" });
  await link.focus();
  await cdn.report("gru", "down");
  await cdn.report("nrt2", "down");
  await cdn.api(`/api/v1/forced/drain?subject=syd&reason=${encodeURIComponent(NASTY)}`, "POST");
  await sees(
    tableOf(page, "POPs").locator("tbody"),
    /^gru\s+down[\s\S]*nrt[\s\S]*2 down[\s\S]*syd\s+drained[\s\S]*cloud/,
  );
  assert.ok(await link.evaluate((one) => one === document.activeElement), "a poll keeps the focus");
  assert.ok((await tableOf(page, "POPs").textContent())!.includes(NASTY.slice(0, 60)));
  assert.equal(await page.locator("img").count(), 0);
  await sees(figuresOf(page), /POPs up\s+7\s+of 9\s+1 down/);
  await sees(
    tableOf(page, "Where clients go"),
    /Brazil\s+iad\s+next POP: gru is down[\s\S]*United States/,
  );
  await sees(
    page.getByRole("region", { name: "Clients", exact: true }),
    /syd is draining\s+Australia/,
  );
  const names = await namesOn(page, ({ length }) => length === 9);
  assert.match(names.join(), /gru down.*nrt(:| full,) 2 of 6 down.*syd drained/);
  assert.ok((await boxOf(page, /^gru/)).width > 1.2 * (await boxOf(page, /^iad/)).width);

  await discOf(page, /^gru/).hover();
  await sees(page.getByRole("tooltip"), /Moved away: Brazil\s→\siad/);
  assert.ok(await page.locator(".map-picture .map-way-warn").count(), "their lines stay");
  await page.locator('[data-country="BR"]').hover({ position: { x: 40, y: 25 } });
  await sees(page.getByRole("tooltip"), /Brazil → iad\s+next POP: gru is down/);
  await page.evaluate("scrollTo(0, 0)");
  const [title, map] = [await page.locator("h1").boundingBox(), await mapOf(page).boundingBox()];
  assert.ok(
    map!.y + map!.height - title!.y < DESKTOP.height - 232,
    "it fits below a banner of 200",
  );
  await assertView(page);
  for (const _ of [1, 2, 3]) await page.getByRole("button", { name: "Zoom in" }).click();
  await markOf(page, /^gru down [←↙]/).waitFor();
}

async function read(page: Page, cdn: Cdn): Promise<void> {
  const drains = tableOf(page, "POPs").getByRole("button", { name: /drain/i });
  await drains.first().waitFor();
  await page.setExtraHTTPHeaders({ authorization: "Bearer read-secret" });
  await page.goto(cdn.url);
  await sees(page, /role read[\s\S]*gru\s+down/);
  assert.equal(await drains.count(), 0);
  await page.setExtraHTTPHeaders({});
}

async function crowd(page: Page, cdn: Cdn): Promise<void> {
  cdn.site.write("city.mmdb", cityMmdb(50));
  await reconfigure(cdn, manyPops(60));
  await cdn.api("/api/v1/forced/down?subject=pop:ch0", "POST");
  await page.reload();
  await namesOn(page, (names) => names.length === 60 && names.includes("ch0 down"));

  await reconfigure(cdn, manyPops(300));
  await page.reload();
  const counted = (names: string[]) =>
    names.reduce((sum, name) => sum + 1 + Number(/\+(\d+)/.exec(name)?.[1] ?? 0), 0);
  await namesOn(page, (names) => counted(names) === 300 && names.includes("ch0 down"));
  await assertView(page);
  await discOf(page, /: zoom in to .*jp3/).hover();
  await sees(page.getByRole("tooltip"), /jp0, jp1, jp2, jp3, jp4/);
  await discOf(page, /: zoom in to .*jp3/).click();
  await namesOn(
    page,
    (names) => names.includes("jp3") && names.some((one) => /^ch0 down/.test(one)),
  );
}
