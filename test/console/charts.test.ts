// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  assertSound,
  assertSoundEverywhere,
  openConsole,
  sees,
  skipBrowser,
} from "../support/browser.ts";
import { until } from "../support/daemon.ts";
import { ask } from "../support/daemon-client.ts";
import { isLong, skipUnlessLong } from "../support/long.ts";
import { cdnSections, startCdn } from "./cdn.ts";

const assertView = isLong ? assertSoundEverywhere : assertSound;

const chartOf = (page, name: string) => page.getByRole("figure", { name });
const spoken = (chart) => chart.getByRole("slider").getAttribute("aria-valuetext");

/** Where a part of its width is on the screen. */
async function placeIn(chart, part: number): Promise<[number, number]> {
  await chart.scrollIntoViewIfNeeded();
  const { x, y, width, height } = await chart.getByRole("slider").boundingBox();
  return [x + part * width, y + height / 2];
}

test("the console charts a day of traffic and lists the busiest names", {
  skip: skipBrowser,
}, async (t) => {
  const cdn = await startCdn(t, undefined, { hasPast: true });
  const page = await openConsole(cdn.site, `${cdn.url}/#/overview`, { hasTouch: true });
  const [queries, pops] = ["Queries per second", "Steered answers by POP"].map((name) =>
    chartOf(page, name),
  );
  const traffic = page.getByRole("region", { name: "Traffic" });

  await t.test("the time span is kept in the URL", async () => {
    await sees(traffic, /averaged over 10 s/);
    await sees(page, /No queries in the last minute/);
    await traffic.getByRole("button", { name: "Day" }).click();
    await sees(traffic, /averaged over 4 min/);
    assert.match(page.url(), /span=day/);
    await sees(chartOf(page, "Answers by response code"), /NOERROR[\s\S]*NXDOMAIN/);
    await sees(chartOf(page, "Time to answer"), /99 % within: lowest \d+ µs at/);
  });

  await t.test("the pointer shows values and events, and the other charts follow", async () => {
    await page.mouse.move(...(await placeIn(queries, 1 - 3.45 / 24)));
    await sees(queries, /POP gru is down/);
    await sees(pops.getByRole("button", { name: /^gru/ }), /gru\s+0\/s/);
    await assertView(page);
    await page.mouse.move(...(await placeIn(queries, 1 - 11.2 / 24)));
    await until("the stop is a gap", async () => /all queries –/.test(await spoken(queries)));
    await page.mouse.move(0, 0);
  });

  await t.test("the keyboard and touch also show values and events", async () => {
    await pops.getByRole("slider").press("Home");
    const first = await spoken(pops);
    await page.keyboard.press("ArrowRight");
    assert.notEqual(await spoken(pops), first);
    await page.keyboard.press("PageDown");
    assert.match(await spoken(pops), /Drain of POP lhr begins/);
    await page.touchscreen.tap(...(await placeIn(queries, 1 - 2.7 / 24)));
    await sees(queries, /POP gru is up/);
  });

  await t.test("the legend isolates a line, and dragging zooms", async () => {
    await pops.getByRole("button", { name: /^gru/ }).click();
    assert.doesNotMatch(await spoken(pops), /fra/);
    await page.mouse.move(...(await placeIn(pops, 1 - 3.4 / 24)));
    await page.mouse.down();
    await page.mouse.move(...(await placeIn(pops, 1 - 2.85 / 24)));
    await page.mouse.up();
    await sees(pops, /gru: lowest 0\/s at .*, highest 0\/s/);
    await traffic.getByRole("button", { name: "Zoom out" }).click();
    await sees(pops, /highest [1-9]/);
    await pops.getByRole("button", { name: /^gru/ }).click();
    assert.match(await spoken(pops), /fra/);
  });

  await t.test("the lines are redrawn when the colour scheme changes", async () => {
    const hasColour = (rgb: string) =>
      queries.locator("canvas").evaluate((canvas, wanted) => {
        const { data } = canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height);
        return data.join().includes(`${wanted},255`);
      }, rgb);
    await until("it is drawn for light", () => hasColour("42,111,219"));
    await page.emulateMedia({ colorScheme: "dark" });
    await until("it is drawn for dark", () => hasColour("110,163,255"));
    await page.emulateMedia({ colorScheme: "light" });
  });

  await t.test("a new configuration gets a mark", async () => {
    const { policies, ...others } = cdnSections();
    cdn.site.configure({
      ...others,
      policies: { ...policies, www: { ...policies.www, ttlSecs: 70 } },
    });
    await cdn.api("/api/v1/reload", "POST");
    await traffic.getByRole("button", { name: "Hour" }).click();
    await until("it is spoken", async () => {
      await queries.getByRole("slider").press("End");
      return /New configuration/.test(await spoken(queries));
    });
  });

  await t.test(
    "the busiest zones and names link to their views",
    { skip: skipUnlessLong },
    async () => {
      await ask(cdn.v4, "<b>&%.example.net.", "CAA");
      await sees(page.getByRole("list", { name: "Names" }), /<b>&%\.example\.net/);
      await sees(page.getByRole("list", { name: "Networks of resolvers" }), /127\.0\.0\.0\/24/);
      await sees(chartOf(page, "Queries by type"), /CAA/);
      await assertView(page);
      const link = (name: string) => page.getByRole("list", { name }).getByRole("link").first();
      assert.equal(await link("Zones").getAttribute("href"), "#/zones/example.net.");
      await link("Names").click();
      assert.equal(new URL(page.url()).hash, "#/steering/explain?name=%3Cb%3E%26%25.example.net.");
    },
  );
});
