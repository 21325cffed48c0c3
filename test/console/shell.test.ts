// SPDX-License-Identifier: Apache-2.0
/** What stays around every view of the console, in a real browser. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import {
  assertSoundEverywhere,
  openConsole,
  sees,
  settled,
  skipBrowser,
} from "../support/browser.ts";
import { startTestDaemon, until } from "../support/daemon.ts";
import { longTest } from "../support/long.ts";
import { cdnSections, startCdn } from "./cdn.ts";

test("each view has its own URL, and the navigation stays visible", {
  skip: skipBrowser,
}, async (t) => {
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

longTest(
  "the views are reachable by keyboard, and a hidden page sends no requests",
  {
    skip: skipBrowser,
  },
  async (t) => {
    const cdn = await startCdn(t);
    const page = await openConsole(cdn.site, cdn.url);
    await settled(page);
    for (let i = 0; i < 4; i += 1) await page.keyboard.press("Tab");
    await page.keyboard.press("Enter");
    await sees(page.locator("h1"), /^Zones$/);
    await until("the view has the focus", () =>
      page.evaluate('document.activeElement.matches("main")'),
    );
    await page.clock.install();
    await page.reload();
    await settled(page);
    const hide = (isHidden: boolean) =>
      page.evaluate(`Object.defineProperty(document, "hidden", { value: ${isHidden}, configurable: true });
      document.dispatchEvent(new Event("visibilitychange"));
      window.asked = 0;`);
    await page.evaluate(
      "const real = fetch; window.fetch = (...all) => (window.asked++, real(...all)); 0",
    );
    await hide(true);
    await page.clock.runFor(120_000);
    assert.equal(await page.evaluate("asked"), 0);
    await hide(false);
    await until("it asks again", async () => {
      await page.clock.runFor(10_000);
      return (await page.evaluate("asked")) > 0;
    });
  },
);

longTest(
  "the console reports an unreachable server, then reconnects and keeps the focus",
  {
    skip: skipBrowser,
  },
  async (t) => {
    const cdn = await startCdn(t);
    const page = await openConsole(cdn.site, `${cdn.url}/#/zones`);
    const link = page.getByRole("link", { name: /^example\.net/ });
    await link.focus();
    await cdn.stop();
    await sees(page.getByRole("alert"), /The server does not answer\. What you see is from/);
    await assertSoundEverywhere(page);
    cdn.site.configure({ ...cdnSections(), node: { name: "ns1", api: new URL(cdn.url).host } });
    const { api } = await startTestDaemon(cdn.site);
    assert.equal((await api("/api/v1/zones", "POST", NEW_ZONE)).status, 201);
    await sees(page, /^(?![\s\S]*does not answer)[\s\S]*example\.com/);
    assert.match(await page.evaluate("document.activeElement.textContent"), /^example\.net/);
  },
);

const NEW_ZONE = {
  zone: "example.com",
  records: [{ name: "example.com", type: "NS", ttl: 300, data: ["ns1.example.org."] }],
};

test("a token is offered only what it may do", { skip: skipBrowser }, async (t) => {
  const sha256 = (secret: string) => createHash("sha256").update(secret).digest("hex");
  const tokens = {
    grafana: { role: "read", sha256: sha256("read-secret") },
    customer: {
      role: "operate",
      sha256: sha256("own-secret"),
      rights: [{ zones: ["example.net"] }],
    },
  };
  const cdn = await startCdn(t, (given) => ({ ...given, node: { apiAccess: { tokens } } }));
  const open = (secret: string) =>
    openConsole(cdn.site, cdn.url, { extraHTTPHeaders: { authorization: `Bearer ${secret}` } });
  const changing = /^(Drain|Edit|Delete|Add|New|Create|Import|Reload|Save|Remove|Force)/;
  const reader = await open("read-secret");
  const refused: string[] = [];
  reader.on("response", (reply) => {
    if (reply.status() === 403 || reply.url().includes("/fleet")) refused.push(reply.url());
  });
  const addresses = [
    ...["overview", "steering", "steering/pools/www", "steering/endpoints", "steering/pops/fra"],
    ...["zones", "zones/example.org.", "zones/example.org./steered", "zones/example.org./settings"],
    ...["cluster", "activity"],
  ];
  for (const address of addresses) {
    await reader.goto("about:blank");
    await reader.goto(`${cdn.url}/#/${address}`);
    await settled(reader);
    assert.deepEqual(
      await reader.getByRole("button", { name: changing }).allInnerTexts(),
      [],
      address,
    );
  }
  assert.deepEqual(refused, []);

  const customer = await open("own-secret");
  await sees(customer.getByRole("navigation", { name: "Views" }), /^Zones$/);
  await sees(customer.getByRole("table"), /^(?![\s\S]*example\.org)[\s\S]*example\.net/);
  await customer.getByRole("link", { name: /^example\.net/ }).click();
  await customer.getByRole("button", { name: changing }).first().waitFor();
  await assertSoundEverywhere(customer);
});
