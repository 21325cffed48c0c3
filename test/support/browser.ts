// SPDX-License-Identifier: Apache-2.0
/**
 * Chromium, driven by Playwright over two pipes, so it listens nowhere. Tests find things as a person
 * does, by role and name. Waiting ends with what is waited for; its bound only keeps a broken test from
 * hanging.
 */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import type { BrowserContextOptions, Locator, Page } from "playwright-core";
import { PATIENCE_MS, type Site, until } from "./daemon.ts";

const executablePath = (process.env["PATH"] ?? "")
  .split(delimiter)
  .map((folder) => join(folder, "chromium-headless-shell"))
  .find((path) => existsSync(path));

/** Why tests with it are skipped, or false. */
export const skipBrowser: string | false =
  executablePath === undefined ? "chromium-headless-shell is not installed" : false;

const WAIT_MS = Number(process.env["BROWSER_WAIT_MS"] ?? PATIENCE_MS);

export const DESKTOP = { width: 1440, height: 900 } as const;
export const PHONE = { width: 390, height: 844 } as const;

export interface BrowserOptions extends BrowserContextOptions {
  readonly flags?: readonly string[];
}

/** Starts a browser that ends with the site. */
export async function openBrowser(
  site: Pick<Site, "atEnd">,
  { flags = [], ...options }: BrowserOptions = {},
): Promise<Page> {
  const { chromium } = await import("playwright-core");
  const args = ["--disable-gpu", "--no-proxy-server", ...flags];
  const browser = await chromium.launch({ executablePath, args, timeout: PATIENCE_MS });
  site.atEnd(() => browser.close());
  const context = await browser.newContext({ viewport: DESKTOP, timezoneId: "UTC", ...options });
  context.setDefaultTimeout(WAIT_MS);
  return context.newPage();
}

const complaints = new WeakMap<Page, string[]>();

/**
 * Opens an address of the console. With CONSOLE_SOURCES=1 its scripts and styles are made from the
 * sources at each load, so that a change needs no new server.
 */
export async function openConsole(
  site: Pick<Site, "atEnd">,
  url: string,
  options: BrowserOptions = {},
): Promise<Page> {
  const page = await openBrowser(site, options);
  const found: string[] = [];
  complaints.set(page, found);
  page.on("dialog", (dialog) => {
    found.push(`opens the browser's own box: ${dialog.message()}`);
    void dialog.dismiss();
  });
  page.on("pageerror", (error) => found.push(error.stack ?? error.message));
  page.on("console", (line) => /Content Security/.test(line.text()) && found.push(line.text()));
  page.on("request", (sent) => {
    if (/^http/.test(sent.url()) && !/^(127\.|localhost)/.test(new URL(sent.url()).host))
      found.push(`asks for ${sent.url()}`);
  });
  if (process.env["CONSOLE_SOURCES"] === "1") {
    const { bundle } = await import("../../scripts/build-console.mjs");
    const entries = {
      "page.js": "main.tsx",
      "page.css": "page.css",
      "api.js": "requests/main.tsx",
    };
    for (const [file, entry] of Object.entries(entries)) {
      const contentType = file.endsWith(".js") ? "text/javascript" : "text/css";
      await page.route(`**/${file}`, async (route) =>
        route.fulfill({ contentType, body: await bundle(entry) }),
      );
    }
  }
  await page.goto(url);
  return page;
}

/** Waits until a person can read such a text in the page, or in a part of it. */
export async function sees(place: Page | Locator, wanted: RegExp): Promise<void> {
  const part = "goto" in place ? place.locator("body") : place;
  let last = "";
  const look = async () => wanted.test((last = (await part.allInnerTexts()).join("\n")));
  await until(`the page shows ${wanted}`, look, WAIT_MS).catch((error) => {
    const errors = complaints.get(part.page()) ?? [];
    throw new Error([`${error.message}, but it shows:`, last.slice(0, 4000), ...errors].join("\n"));
  });
}

/** Waits until nothing says that it is loading. */
export async function settled(page: Page): Promise<void> {
  await page.locator("h1").waitFor();
  await page.waitForFunction(() => document.querySelector(".loading") === null);
}

/**
 * Fails if a script has thrown, the page has asked another server or is wider than the window, or
 * axe-core finds something serious in what is shown now.
 */
export async function assertSound(page: Page): Promise<void> {
  await settled(page);
  if (await page.evaluate("window.axe === undefined"))
    await page.evaluate((await import("axe-core")).default.source);
  const { violations } = await page.evaluate('axe.run({ resultTypes: ["violations"] })');
  const serious = violations
    .filter(({ impact }) => impact === "serious" || impact === "critical")
    .flatMap(({ id, nodes }) =>
      nodes.slice(0, 3).map(({ html, failureSummary }) => `${id}: ${html}\n${failureSummary}`),
    );
  const beyond = await page.evaluate(
    "document.documentElement.scrollWidth - document.documentElement.clientWidth",
  );
  const wide = beyond > 0 ? [`the page is ${beyond} pixels too wide`] : [];
  assert.deepEqual([...(complaints.get(page) ?? []), ...serious, ...wide], []);
}

/** The same on a desktop in light colours, and on a phone in dark ones. */
export async function assertSoundEverywhere(page: Page): Promise<void> {
  await assertSound(page);
  await page.setViewportSize(PHONE);
  await page.emulateMedia({ colorScheme: "dark" });
  // Charts and the map follow their place in the next frames.
  await page.evaluate("new Promise((go) => requestAnimationFrame(() => setTimeout(go, 100)))");
  await assertSound(page);
  await page.setViewportSize(DESKTOP);
  await page.emulateMedia({ colorScheme: "light" });
}

/** Text that would change the title if it became markup, and is too long for most places. */
export const NASTY = `<img src=x onerror="document.title='hurt'">&amp; "x" ${"long".repeat(30)}`;
