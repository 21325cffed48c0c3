// SPDX-License-Identifier: Apache-2.0
/**
 * Makes the pictures of the console for the README and the manual. It needs the font Inter.
 *
 *   node test/console/pictures.ts [FOLDER]
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { Page } from "playwright-core";
import { openConsole, sees, settled } from "../support/browser.ts";
import { startCdn } from "./cdn.ts";
import { filesOf, STAGED, startCluster, TOKEN } from "./cluster.ts";

const folder = process.argv[2] ?? join(import.meta.dirname, "../../docs");
const ends: (() => unknown)[] = [];
const t = { after: (end: () => unknown) => ends.push(end) };
/** Until rates and loads have followed a change. */
const WARM_MS = 45_000;

/** Of the top of the window. */
async function save(page: Page, name: string, height = 900, selector?: string): Promise<void> {
  await page.setViewportSize({ width: 1440, height });
  await settled(page);
  await page.evaluate("scrollTo(0, 0)");
  await page.mouse.move(0, 0);
  await pause(1000);
  const box = selector === undefined ? null : await page.locator(selector).boundingBox();
  const clip = box === null ? {} : { clip: { ...box, scale: 1 } };
  const session = await page.context().newCDPSession(page);
  const { data } = await session.send("Page.captureScreenshot", {
    format: "webp",
    quality: 88,
    ...clip,
  });
  writeFileSync(join(folder, `console-${name}.webp`), Buffer.from(data, "base64"));
  console.log(name);
}

async function ofCdn(): Promise<void> {
  const cdn = await startCdn(t, undefined, { hasPast: true });
  cdn.startClients();
  const page = await openConsole(cdn.site, `${cdn.url}/#/zones/example.org.`);
  await save(page, "records", 700);
  await page.goto(`${cdn.url}/#/overview?span=day`);
  await pause(WARM_MS);
  await page.getByRole("button", { name: "Drain POP lhr" }).click();
  await sees(page.getByRole("table", { name: "Moves" }), /United Kingdom/);
  await save(page, "drain", 1100, "dialog");
  await page.keyboard.press("Escape");
  await page.emulateMedia({ colorScheme: "dark" });
  await save(page, "traffic", 2600, 'section:has(h2:text-is("Traffic"))');
  await page.emulateMedia({ colorScheme: "light" });
  await cdn.report("gru", "down");
  await cdn.report("fra2", "down");
  await pause(WARM_MS);
  await save(page, "incident", 980);
  await page.getByRole("button", { name: "Collapse" }).click();
  await page.getByRole("link", { name: "Brazil", exact: true }).last().click();
  await sees(page, /Brazil goes to/);
  await save(page, "explain");
}

async function ofCluster(): Promise<void> {
  const cluster = await startCluster(t);
  await cluster.apply(filesOf(1, 25), "first configuration");
  await cluster.untilMail("192.0.2.25");
  await cluster.apply(filesOf(2, 25), "new address for fra1", STAGED);
  const extraHTTPHeaders = { authorization: `Bearer ${TOKEN}` };
  const url = `${cluster.url("ns1")}/#/cluster/rollout`;
  const page = await openConsole({ atEnd: t.after }, url, { extraHTTPHeaders });
  await cluster.untilShare("192.0.2.2", 1, 25);
  // The guards need queries to compare.
  for (const end = Date.now() + WARM_MS / 2; Date.now() < end; await pause(200))
    await cluster.untilShare("192.0.2.2", 1, 25);
  await save(page, "rollout");
}

try {
  await ofCdn();
  await ofCluster();
} finally {
  for (const end of ends.toReversed()) await end();
}
