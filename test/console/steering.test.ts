// SPDX-License-Identifier: Apache-2.0
/** The view Steering in a real browser: what it shows, and changes with their effect on answers. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { type TestContext, test } from "node:test";
import type { Page } from "playwright-core";
import {
  assertSound,
  assertSoundEverywhere,
  NASTY,
  openConsole,
  sees,
  skipBrowser,
} from "../support/browser.ts";
import { until, zoneText } from "../support/daemon.ts";
import { ask } from "../support/daemon-client.ts";
import { isLong, skipUnlessLong } from "../support/long.ts";
import { addresses, targetsText } from "../support/steering/discovery.ts";
import { startAliasResolver } from "../support/zones/alias-resolver.ts";
import { type Cdn, cdnSections, clientIn, startCdn } from "./cdn.ts";

const assertView = isLong ? assertSoundEverywhere : assertSound;

async function startWorld(t: TestContext): Promise<Cdn> {
  const resolver = await startAliasResolver(t, { "cdn.test.": ["198.51.100.1"] });
  const token = (role: string) => ({ role, sha256: hash("sha256", `${role}-secret`) });
  const node = {
    resolvers: [resolver.address],
    apiAccess: { tokens: { tv: token("read"), ada: token("admin") } },
  };
  const sections = { ...cdnSections(), node };
  const cdn = await startCdn(t, () => sections);
  cdn.site.write("eu.json", targetsText([...addresses(10, 101), "10.0.0.1"]));
  cdn.site.write("example.net.zone", zoneText(8, "shop ALIAS cdn.test.\nold ALIAS dead.test."));
  const rented = { endpoints: { cdn: { pop: "iad", host: "cdn.test" } } };
  const match = { default: [{ own: 90, rented: 10 }, "backup"], "EU/DE": "policy:www" };
  cdn.site.configure({
    ...sections,
    sources: { eu: { file: "eu.json", pop: "fra" } },
    pools: { ...sections.pools, own: { discover: "eu" }, rented },
    policies: { ...sections.policies, mixed: { match, sticky: { v4: 16 } } },
  });
  await until("the source and the host name are known", async () => {
    const { text } = await cdn.api("/api/v1/endpoints");
    return text.includes("own/eu:192.0.2.110") && text.includes("rented/cdn@");
  });
  return cdn;
}

function toolsOf(cdn: Cdn, page: Page) {
  const dialog = page.getByRole("dialog");
  const button = (name: string | RegExp) => page.getByRole("button", { name, exact: true });
  return {
    ...{ cdn, page, dialog, button },
    open: (address: string) => page.goto(`${cdn.url}/#/steering${address}`),
    table: (name: string) => page.getByRole("table", { name, exact: true }),
    field: (name: string) => dialog.getByLabel(name, { exact: true }),
    written: async (path: string) => (await cdn.api(`/api/v1/resources/${path}`)).body,
    answer: (name: string, country: string) =>
      ask(cdn.v4, name, "A", `${clientIn(country).replace(/1$/, "0")}/24`),
    async confirm(name = "Apply") {
      await dialog.getByRole("button", { name, exact: true }).click();
      await dialog.waitFor({ state: "hidden" });
    },
  };
}
type Tools = ReturnType<typeof toolsOf>;

/** Checks the lists and pages of the Steering view while a POP is down and an endpoint drains. */
async function lists({ cdn, page, open, table, button }: Tools): Promise<void> {
  await cdn.report("gru", "down");
  await cdn.api(
    `/api/v1/forced/drain?subject=www/waw1&author=ann&reason=${encodeURIComponent(NASTY)}`,
    "POST",
  );
  await open("/endpoints");
  await sees(
    table("Endpoints").getByRole("row").nth(1),
    /video\/gru1\s+down.*timed out[\s\S]*192\.0\.2\.51\s+100/s,
  );
  await sees(
    table("Endpoints").getByRole("row").nth(7),
    /www\/waw1\s+draining[\s\S]*by ann.*: <img src/,
  );
  await button(/^End.*www\/waw1/).waitFor();
  await sees(page, /Page 1, 61 in all/);
  await assertView(page);
  await button("Next").click();
  await sees(table("Endpoints"), /^(?![\s\S]*gru1)[\s\S]*www\/waw3/);
  await page.getByRole("searchbox").fill("IAD");
  await sees(
    table("Endpoints"),
    /^(?![\s\S]*waw3)[\s\S]*rented\/cdn@198\.51\.100\.1[\s\S]*www\/iad1/,
  );
  await page.getByRole("combobox", { name: "Pool" }).selectOption("video");
  await sees(table("Endpoints"), /^(?![\s\S]*www\/)[\s\S]*video\/iad1/);

  await open("/endpoints/www/gru1");
  await sees(table("Probes"), /monitor push\s+down.*192\.0\.2\.51\s+.*timed out/s);
  await sees(table("States"), /down[\s\S]*up/);
  await assertView(page);
  await open("/pops");
  await sees(table("POPs").getByRole("row").nth(1), /gru\s+all down\s+Brazil/);
  await assertView(page);
  await open("/pools");
  await sees(table("Pools"), /^(?![\s\S]*~alias)[\s\S]*video\s+21 of 24 up, 3 down[\s\S]*backup/);
  await assertView(page);
  await table("Pools").getByRole("row", { name: /^www/ }).getByRole("link").first().click();
  await sees(table("By POP").getByRole("row").nth(1), /gru\s+all down/);
  await sees(page.getByRole("region", { name: "Pool", exact: true }), /Policies\s+mixed\s+www/);
  await assertView(page);

  await open("");
  await sees(table("Policies"), /^(?![\s\S]*(~alias|mixed\/))[\s\S]*mixed/);
  await open("/policies/mixed");
  await sees(
    table("Rules by region"),
    /Germany\s+policy\s+www\s+all others\s+own\s+90 %\s+and\s+rented\s+10 %\s+then\s+backup/,
  );
  await assertView(page);
  await open("/policies/www");
  await sees(table("Where clients go now").getByRole("row").nth(1), /iad.*Brazil.*gru is down/s);
  await sees(table("Steered names"), /www\.example\.org/);
  await cdn.report("gru", "up");
  await cdn.api("/api/v1/forced/undrain?subject=www/waw1", "POST");
}

async function sources({ cdn, page, open, table, button, confirm }: Tools): Promise<void> {
  await page.getByRole("link", { name: "Policies", exact: true }).click();
  await page.getByRole("link", { name: "Sources", exact: true }).click();
  await sees(
    table("Sources of endpoints"),
    /eu\s+file\s+ok\s+11\s+own[\s\S]*10\.0\.0\.1 is private/,
  );
  await sees(
    table("Targets of ALIAS records"),
    /dead\.test\.\s+A\s+failed[\s\S]*cdn\.test\.\s+A\s+ok\s+1/,
  );
  cdn.site.replace("eu.json", targetsText(addresses(1, 101)));
  await button("Accept the list of eu").click();
  await sees(page.getByRole("dialog"), /no longer lists \d+ of its/);
  await assertView(page);
  await confirm("Remove them");
  await until(
    "one is left",
    async () => (await cdn.api("/api/v1/endpoints?pool=own")).body.length === 1,
  );
  await open("/endpoints?pool=own");
  await page.getByRole("link", { name: "own/eu:192.0.2.101" }).click();
  await sees(page, /The source eu lists this endpoint, so it cannot be edited/);
  assert.equal(await button(/^(Edit|Delete)/).count(), 0);
}

async function changeAndUndo(tools: Tools): Promise<void> {
  const { page, dialog, open, button, field, confirm, answer, written } = tools;
  await open("/policies/www");
  await button("Edit policy www").click();
  await field("Pools").fill("bakup");
  await button("Preview").click();
  await sees(dialog.locator(".field", { hasText: "In failover order" }), /bakup.*backup/);
  await assertView(page);
  await field("Pools").fill("backup");
  await button("Preview").click();
  await sees(dialog, /overrides the configuration file[\s\S]*Pools\s+www, backup\s+backup/);
  await sees(dialog.getByRole("region", { name: "What moves" }), /cloud/);
  await assertView(page);
  assert.notDeepEqual(await answer("www.example.org", "DE"), ["203.0.113.250"]);
  await confirm();
  assert.deepEqual(await answer("www.example.org", "DE"), ["203.0.113.250"]);
  await sees(page.getByRole("region", { name: "Definition" }), /API Made or changed at run time/);
  await button("Undo").click();
  await confirm("Cancel");
  await button("Undo").click();
  await confirm();
  await sees(page.getByRole("log", { name: "Messages" }), /is changed/);
  assert.equal(await button("Undo").count(), 1);
  assert.match((await answer("www.example.org", "DE"))[0]!, /^192\.0\.2\.1\d$/);
  assert.equal((await written("policies/www")).source, "file");
}

/** Edits a policy while another client changes it, and checks that both changes are kept. */
async function conflict(tools: Tools): Promise<void> {
  const { cdn, page, dialog, open, button, field, confirm, table, written } = tools;
  await open("/policies/mixed");
  await button("Edit policy mixed").click();
  await field("TTL in seconds").fill("120");
  await button("Text").click();
  assert.match(await field("YAML").inputValue(), /sticky: \{ v4: 16 \}\nttlSecs: 120/);
  const text = await field("YAML").inputValue();
  await field("YAML").fill(`${text}fence: [`);
  await button("Form").click();
  await sees(dialog.locator(".field-error"), /^line \d+: /);
  await field("YAML").fill(`${text}fence: true`);
  await button("Form").click();
  await sees(dialog, /edited as text: match, sticky, fence/);
  await button("Preview").click();
  await sees(table("Your change"), /TTL in seconds\s+not set\s+120/);
  await cdn.api("/api/v1/resources/policies/mixed", "PATCH", { set: { ttlSecs: 90, answers: 2 } });
  await button("Apply").click();
  await sees(
    dialog.getByRole("alert"),
    /Somebody else has changed[\s\S]*Records in an answer\s+not set\s+2/,
  );
  await sees(table("Your change"), /TTL in seconds\s+90\s+120/);
  await assertView(page);
  assert.equal((await written("policies/mixed")).value.ttlSecs, 90);
  await button("Back").click();
  assert.equal(await field("TTL in seconds").inputValue(), "120");
  await button("Preview").click();
  await confirm();
  const { match, ...rest } = (await written("policies/mixed")).value;
  assert.deepEqual(rest, { sticky: { v4: 16 }, ttlSecs: 120, answers: 2, fence: true });
  assert.equal(match["EU/DE"], "policy:www");
  await button("Reset to the files: policy mixed").click();
  await confirm();
  assert.equal((await written("policies/mixed")).source, "file");
}

/** Creates a POP, a pool and an endpoint, then checks deletion, undo and a refused deletion. */
async function createAndDelete(tools: Tools): Promise<void> {
  const { page, dialog, open, button, field, confirm, written } = tools;
  const submit = async (values: Record<string, string>) => {
    for (const [name, value] of Object.entries(values)) await field(name).fill(value);
    await button("Preview").click();
  };
  await open("/pops");
  await button("New POP").click();
  await submit({ Name: "fra", Latitude: "52.3", Longitude: "4.8" });
  await sees(dialog.locator(".field-error"), /exists already/);
  await submit({ Name: "ams" });
  await confirm();
  await sees(page.locator("h1"), /^ams$/);

  await open("/pools");
  await button("New pool").click();
  await submit({ Name: "edge", "Its POP": "ams", "Its address or host name": "192.0.2.240" });
  await confirm();
  await button("New endpoint").click();
  await submit({ Name: "second", POP: "ams", "IPv4 address": "192.0.2.999" });
  await until(
    "the address is marked",
    async () => (await field("IPv4 address").getAttribute("aria-invalid")) === "true",
  );
  await submit({ "IPv4 address": "192.0.2.241" });
  await confirm();
  await button("Edit pool edge").click();
  await submit({ Probes: "monitor" });
  await confirm();
  const { value } = await written("pools/edge");
  assert.deepEqual([value.probes, Object.keys(value.endpoints)], [["monitor"], ["main", "second"]]);
  await button("Delete pool edge").click();
  await confirm("Delete");
  await sees(page.locator("h1"), /^Steering$/);
  assert.equal((await written("pools/edge")).status, 404);
  await button("Undo").last().click();
  await confirm();
  assert.deepEqual((await written("pools/edge")).value, value);

  await open("/pools/backup");
  await button("Delete pool backup").click();
  await sees(dialog.getByRole("alert"), /Cannot delete the pool backup: it is used by policy/);
  await page.keyboard.press("Escape");
}

async function forceAndReset(tools: Tools): Promise<void> {
  const { cdn, page, dialog, open, button, field, confirm, written } = tools;
  await cdn.api("/api/v1/resources/pools/edge", "PATCH", { set: { drain: true } });
  await open("/policies/video");
  await button("Edit policy video").click();
  await field("Pools").fill("edge");
  await button("Preview").click();
  await sees(dialog, /video\.example\.org/);
  assert.equal(await button("Apply").getAttribute("aria-disabled"), "true");
  await dialog.getByRole("checkbox").check();
  await confirm();
  assert.deepEqual((await written("policies/video")).value.pools, ["edge"]);

  await open("/endpoints/www/syd3");
  await button("Delete endpoint www/syd3").click();
  await confirm("Delete");
  await page.getByRole("link", { name: "Differences from the files" }).click();
  await sees(page.getByRole("region", { name: "Endpoints" }), /www\/syd3\s+deleted/);
  await assertView(page);
  await button("Reset to the files: endpoint www/syd3").click();
  await confirm();
  assert.equal((await written("endpoints/www/syd3")).source, "file");
}

/** Creates, edits and deletes a probe and a map as YAML text. */
async function probesAndMaps(tools: Tools): Promise<void> {
  const { page, dialog, open, button, field, confirm, written } = tools;
  await open("/pools");
  await sees(page.locator("main"), /Probes/);
  assert.equal(await button("New probe").count(), 0);
  await page.setExtraHTTPHeaders({ authorization: "Bearer admin-secret" });
  await page.reload();
  const cases = [
    ["/pools", "probe", "kind: tcp\nport: 81", "port", 81, 82],
    ["", "map", "default: EU", "default", "EU", "NA"],
  ] as const;
  for (const [address, kind, text, key, first, second] of cases) {
    const whole =
      kind === "map" ? `country: ${(await written("maps/world")).value.country}\n${text}` : text;
    await open(address);
    await button(`New ${kind}`).click();
    await field("Name").fill("extra");
    await button("Text").click();
    await field("YAML").fill(`${whole}\nnonsense: 1`);
    await button("Preview").click();
    await sees(dialog.locator(".field", { hasText: "YAML" }), /nonsense/);
    await field("YAML").fill(whole);
    await button("Preview").click();
    await confirm();
    assert.equal((await written(`${kind}s/extra`)).value[key], first);
    await button(`Edit ${kind} extra`).click();
    await button("Text").click();
    await field("YAML").fill(whole.replace(`: ${first}`, `: ${second}`));
    await button("Preview").click();
    await confirm();
    assert.equal((await written(`${kind}s/extra`)).value[key], second);
    await button(`Delete ${kind} extra`).click();
    await confirm("Delete");
    assert.equal((await written(`${kind}s/extra`)).status, 404);
  }
}

async function readOnly({ page, open, button }: Tools): Promise<void> {
  await page.setExtraHTTPHeaders({ authorization: "Bearer read-secret" });
  await page.reload();
  for (const address of ["/changes", "", "/policies/video", "/pools", "/pools/edge", "/pops/fra"]) {
    await open(address);
    await sees(page.locator("main"), /^(?![\s\S]*Loading)[\s\S]*video/);
    assert.equal(await button(/^(New|Edit|Delete|Reset|Drain)/).count(), 0, address);
  }
}

test("the Steering view shows and changes steering resources", { skip: skipBrowser }, async (t) => {
  const cdn = await startWorld(t);
  const tools = toolsOf(cdn, await openConsole(cdn.site, `${cdn.url}/#/steering`));
  await t.test("lists and pages show troubled items first", () => lists(tools));
  await t.test("sources and ALIAS targets are shown, and a held list can be accepted", () =>
    sources(tools),
  );
  await t.test("a policy is changed after a preview, and the change can be undone", () =>
    changeAndUndo(tools),
  );
  await t.test("an edit conflict keeps both changes and all keys that were edited as YAML", () =>
    conflict(tools),
  );
  await t.test("POPs, pools and endpoints are created and deleted", () => createAndDelete(tools));
  await t.test(
    "a loss of addresses needs confirmation, and a reset restores the state of the files",
    () => forceAndReset(tools),
  );
  await t.test("probes and maps are edited as text", { skip: skipUnlessLong }, () =>
    probesAndMaps(tools),
  );
  await t.test("a read-only user is offered no changes", () => readOnly(tools));
});
