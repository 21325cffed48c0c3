// SPDX-License-Identifier: Apache-2.0
/** Explain, in a real browser. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Page } from "playwright-core";
import * as z from "zod";
import { explainText } from "../../src/app/cli/explain-text.ts";
import { explainShape } from "../../src/state/documents/schemas.ts";
import {
  assertSound,
  assertSoundEverywhere,
  NASTY,
  openConsole,
  sees,
  skipBrowser,
} from "../support/browser.ts";
import { type Sections, until, zoneText } from "../support/daemon.ts";
import { isLong, skipUnlessLong } from "../support/long.ts";
import { type Cdn, clientIn, startCdn } from "./cdn.ts";
import { sample } from "./explain-sample.ts";

const assertView = isLong ? assertSoundEverywhere : assertSound;

const verdictOf = (page: Page) => page.locator(".explain-verdict");
const fieldOf = (page: Page, name: string) => page.getByLabel(name, { exact: true });
const open = (page: Page, query: string) =>
  page.goto(new URL(`/#/steering/explain?${query}`, page.url()).href);

function withMore(given): Sections {
  const policies = {
    ...given.policies,
    split: { shares: { video: 90, backup: 10 } },
    slow: { pool: "video", slowStartSecs: 3600 },
    far: { pools: ["backup", "video"] },
  };
  const steer = { split: "split", slow: "slow", far: "far" };
  return {
    ...given,
    policies,
    zones: { ...given.zones, "example.net": { file: "example.net.zone", steer } },
  };
}

test("the Explain view shows why a client gets its answer", { skip: skipBrowser }, async (t) => {
  const cdn = await startCdn(t, withMore);
  await cdn.report("gru", "down");
  const page = await openConsole(cdn.site, `${cdn.url}/#/overview?policy=www`);
  await t.test(
    "a user can find out from the first screen why a country goes to a distant POP",
    async () => {
      await page.getByRole("region", { name: "Clients", exact: true }).getByText("Brazil").click();
      await sees(
        verdictOf(page),
        /^Brazil goes to iad, 7,200 km away, because gru is down: 3 of 3 endpoints failed \(.*connection timed out\)\.$/,
      );
      await sees(page.locator(".explain-answer"), /^Answer: \d+(\.\d+){3}/);
      await sees(
        page.getByRole("table", { name: /^POPs in the order/ }),
        /gru\s+down[\s\S]*iad\s+serves/,
      );
      await sees(
        page.getByRole("region", { name: "Reply" }),
        /www\.example\.org\.\s.*192\.0\.2\.4[123]/,
      );
      assert.equal(
        new URL(page.url()).hash,
        "#/steering/explain?region=SA%2FBR&name=www.example.org",
      );
      assert.equal(await fieldOf(page, "Client").inputValue(), "Brazil");
      await assertView(page);
    },
  );
  await t.test(
    "the form takes a country, an address or a subnet, and shows errors at their field",
    () => ask(page),
  );
  await t.test("a drain, a slow start and the order of pools are named as reasons", () =>
    reasons(page, cdn),
  );
  await t.test("shares, an ALIAS, hints and unsteered names are explained", () =>
    others(page, cdn),
  );
  await t.test(
    "the view shows everything that the explain command prints",
    { skip: skipUnlessLong },
    () => compare(page),
  );
});

async function ask(page: Page): Promise<void> {
  const enter = async (field: string, text: string): Promise<void> => {
    await fieldOf(page, field).fill(text);
    await fieldOf(page, field).press("Enter");
  };
  await enter("Client", "japan");
  await sees(
    verdictOf(page),
    /^Japan goes to nrt, \d+ km away, because that is the nearest POP\.$/,
  );
  await enter("Client", clientIn("AU"));
  await sees(verdictOf(page), /^Australia goes to syd/);
  await fieldOf(page, "Transport").selectOption("TCP");
  await fieldOf(page, "Resolver").fill(clientIn("US"));
  await enter("Client", `${clientIn("SG")}/20`);
  await page.reload();
  await sees(
    page,
    /Singapore goes to sin[\s\S]*Resolver\s+44\.0\.0\.1, over TCP\s+Client subnet\s+44\.16\.0\.0\/20/,
  );
  const wrong = page.locator(".field:has([aria-invalid=true])");
  for (const [field, text, error] of [
    ["Resolver", "44.0", /^Resolver\s+This is not an IP address\.$/],
    ["Client", NASTY, /^Client\s+The map world has no country or region "<img src=x/],
    ["Name", "a..b", /^Name\s+This is not a domain name\.$/],
  ] as const) {
    await enter(field, text);
    await sees(wrong, error);
    assert.equal(await verdictOf(page).count(), 0);
    if (text === NASTY) await assertView(page);
  }
  await fieldOf(page, "Name").fill("vid");
  await page.locator('datalist option[value="video.example.org"]').waitFor({ state: "attached" });
}

async function reasons(page: Page, cdn: Cdn): Promise<void> {
  await cdn.api("/api/v1/forced/drain?subject=lhr&reason=kernel+update", "POST");
  await open(page, "name=slow.example.net&region=GB");
  await sees(
    verdictOf(page),
    /goes to fra.* lhr is draining: 3 of 3 endpoints drained \(kernel update/,
  );
  await sees(
    page.getByRole("table", { name: /^POPs in the order/ }),
    /lhr\s+passed over\s+video\s+3 of 3 draining/,
  );
  await cdn.api("/api/v1/forced/undrain?subject=lhr", "POST");
  await until("lhr takes clients again", async () => {
    const { body } = await cdn.api("/api/v1/explain?name=slow.example.net&region=GB");
    return body.steering.destination.pops.length === 2;
  });
  await page.getByRole("button", { name: "Explain" }).click();
  await sees(
    verdictOf(page),
    /gets its clients back gradually\. The region is split: fra \d+ %, lhr \d+ %/,
  );
  await open(page, "name=far.example.net&region=JP");
  await sees(
    verdictOf(page),
    /^Japan goes to cloud.* nrt is nearer, but in pool video, which comes later/,
  );
  await page.goto(`${cdn.url}/#/overview?policy=slow&find=kingdom`);
  await sees(page.getByRole("table", { name: "Where clients go" }), /Kingdom.*back gradually/);
}

async function others(page: Page, cdn: Cdn): Promise<void> {
  const lines = [
    "shop ALIAS www.example.org.",
    "fixed ALIAS api.example.org.",
    "split HTTPS 1 . ipv4hint=auto",
  ];
  cdn.site.replace("example.net.zone", zoneText(8, ...lines));
  const reloaded = await cdn.api("/api/v1/reload", "POST");
  assert.equal(reloaded.status, 200, reloaded.text);
  await page.goto(`${cdn.url}/#/steering/explain?name=split.example.net&client=${clientIn("JP")}`);
  await sees(
    page.getByRole("table", { name: "Branches" }),
    /(?=.*split\/backup\D+10 %)(?=.*split\/video\D+90 %)/s,
  );
  await sees(verdictOf(page), /^Japan goes to .*, in the branch split\//);
  await assertView(page);
  for (const [query, wanted] of [
    ["name=split.example.net&type=HTTPS&region=JP", /Japan goes to[\s\S]*POPs for ipv4hint/],
    ["name=shop.example.net&region=JP", /Japan goes to nrt[\s\S]*192\.0\.2\.7/],
    ["name=fixed.example.net", /is not steered by region[\s\S]*192\.0\.2\.201/],
    ["name=api.example.org", /all clients get the same answer[\s\S]*192\.0\.2\.201/],
    ["name=api.example.org&type=MX", /all clients get no MX record/],
    ["name=nothing.example.org", /nothing\.example\.org does not exist/],
    ["name=elsewhere.test", /has no zone for elsewhere\.test/],
  ] as const) {
    await open(page, query);
    await sees(page, wanted);
    assert.doesNotMatch(await page.locator("main").textContent(), /~alias|undefined/, query);
  }
}

/** Paths of the single values in a document, or in the documents of a JSON schema. */
const valuesIn = (value, path: string[] = []): string[][] =>
  value !== null && typeof value === "object"
    ? Object.entries(value).flatMap(([key, one]) => valuesIn(one, [...path, key]))
    : [path];

function fieldsOf(schema, path = ""): string[] {
  const { properties, items } = schema.anyOf?.[0] ?? schema;
  if (items) return fieldsOf(items, path);
  if (!properties) return [path];
  return Object.entries(properties).flatMap(([key, one]) => fieldsOf(one, `${path}.${key}`));
}

const OTHER = { number: (one) => one + 1, boolean: (one) => !one, string: (one) => `x${one}` };

/** Each value that changes the text of the command must change the page too. */
async function compare(page: Page): Promise<void> {
  const given = new Set(valuesIn(sample).map((path) => `.${path.join(".")}`.replace(/\.\d+/g, "")));
  const lacking = fieldsOf(z.toJSONSchema(explainShape)).filter((field) => !given.has(field));
  assert.deepEqual(lacking, [], "the sample has each field");
  let count = 0;
  let served = sample;
  await page.route("**/api/v1/explain?*", (route) =>
    route.fulfill({ json: { ...served, replyText: `${served.replyText};end ${count};` } }),
  );
  const pageOf = async (story): Promise<string> => {
    [served, count] = [story, count + 1];
    const text = await page.waitForFunction((n) => {
      location.hash = `#/steering/explain?name=n${n}`;
      const { textContent } = document.querySelector(".view")!;
      return textContent.includes(`;end ${n};`) && textContent;
    }, count);
    return (await text.jsonValue()).replace(/;end \d+;/, "");
  };
  const [printed, shown] = [explainText(sample, false), await pageOf(sample)];
  assert.equal(await pageOf(sample), shown);
  const forgotten: string[] = [];
  // A hint is drawn like the answer, so one of its values is enough.
  const isOwn = ([first, , , key]: string[]) =>
    first !== "hints" || [undefined, "policy"].includes(key);
  for (const path of valuesIn(sample).filter(isOwn)) {
    const changed = JSON.parse(JSON.stringify(sample));
    const parent = path.slice(0, -1).reduce((one, key) => one[key], changed);
    const old = parent[path.at(-1)!];
    parent[path.at(-1)!] = OTHER[typeof old]?.(old) ?? "draining";
    if (explainText(changed, false) === printed) continue;
    if ((await pageOf(changed)) === shown) forgotten.push(path.join("."));
  }
  assert.deepEqual(forgotten, []);
  assert.ok(count > 60, `${count} values were compared`);
}
