// SPDX-License-Identifier: Apache-2.0
/** The view Zones in a real browser. The table of records has its own test. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { promisify } from "node:util";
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
import { quickZone } from "../support/dnssec/signing-server.ts";
import { isLong, skipUnlessLong } from "../support/long.ts";
import { EXPORTS } from "../support/migration/exports.ts";
import { noDig } from "../support/page.ts";
import { startZones } from "./zones-site.ts";

const assertView = isLong ? assertSoundEverywhere : assertSound;

/** Returns helpers that operate the Zones view and query the server. */
function createHands(page: Page, server: Awaited<ReturnType<typeof startZones>>) {
  const dialog = page.getByRole("dialog");
  const button = (name: string) => page.getByRole("button", { name, exact: true });
  const field = (name: string) => dialog.getByLabel(name, { exact: true });
  return {
    page,
    server,
    dialog,
    button,
    field,
    main: page.locator(".view"),
    click: (name: string) => button(name).click(),
    async open(hash: string) {
      while ((await button("Dismiss").count()) > 0) await button("Dismiss").first().click();
      await page.goto(`${server.url}/#/zones${hash}`);
    },
    async send(fields: Record<string, string>, submit: string) {
      for (const [name, text] of Object.entries(fields)) await field(name).fill(text);
      await dialog.getByRole("button", { name: submit, exact: true }).click();
    },
    wrongField: (wanted: RegExp) => sees(dialog.locator(".field:has([aria-invalid=true])"), wanted),
    choose: (name: string, buffer: Buffer) =>
      field("Choose a file").setInputFiles({ name, mimeType: "text/plain", buffer }),
    async dig(...words: string[]) {
      const args = ["@127.0.0.1", "-p", String(server.v4.port), ...words];
      return (await promisify(execFile)("dig", args, { timeout: 60_000 })).stdout;
    },
    async create(zone: string, more: object = {}) {
      const { status, text } = await server.api("/api/v1/zones", "POST", {
        zone,
        text: quickZone(1),
        ...more,
      });
      assert.equal(status, 201, text);
    },
  };
}
type Hands = ReturnType<typeof createHands>;

async function list({ page, main, open, click }: Hands) {
  await open("");
  const names = page.getByRole("table", { name: "Zones" }).locator("td:first-child");
  await sees(names, /^alias\.test\nunknown\.test\nshop\.test\n0\/25/);
  await sees(main, /shop\.test\s+stale\s+shop\.test\.zone, line 5: /);
  await sees(main, /69 zones.*unknown\.test\s+failed\s+the transfer fails: .*NOTAUTH/s);
  await assertView(page);
  await click("Next");
  await sees(main, /example\.net\s+served\s+Primary, from a file\s+7\s/);
  for (const [find, found] of [
    ["EXAMPLE.", /^example\.net\nexample\.org$/],
    ["a.www.Example.org.", /^example\.org$/],
    ["BÜCH", /^bücher\.test\s+xn--bcher-kva\.test$/],
    ["tomer159", /^customer159\.test$/],
    ["www.bücher.test", /^bücher\.test/],
  ] as const) {
    await page.getByRole("searchbox").fill(find);
    await sees(names, found);
  }
  await sees(main, /1 of 69 zones/);
  await page.getByRole("searchbox").fill(NASTY);
  await sees(main, /No zone matches/);
  await open("?kind=signed");
  await sees(names, /^signed\.test$/);
  await page.getByLabel("Kind").selectOption("secondary");
  await sees(names, /^unknown\.test\ncopy\.test$/);
  await click("In trouble (3)");
  await sees(names, /^unknown\.test$/);
  await open("?find=arpa");
  await page.getByRole("link", { name: "0/25" }).click();
  await sees(main, /0\/25\.2\.0\.192\.in-addr\.arpa\s+served/);
}

async function trouble({ page, main, server, open, click, dialog }: Hands) {
  await open("/shop.test");
  await sees(main, /Serial 5 is still served.*shop\.test\.zone, line 5: .*not an IPv4/s);
  await assertView(page);
  await click("Reload the file");
  await sees(dialog, /was not carried out.*zone, line 5: A: not an IPv4/s);
  await click("Close");
  await click("Delete www A");
  await click("Delete 1 record");
  await sees(dialog, /Your input is not the cause.*the zone cannot be compiled: .*not an IPv4/s);
  await click("Close");
  server.site.replace("shop.test.zone", zoneText(6, "www A 192.0.2.6"));
  await sees(main, /served.*Serial 6/s);
  await open("/alias.test");
  await main.getByRole("link", { name: "Details" }).click();
  await sees(main, /dead\.test\s+A\s+failed.*cdn\.test\s+A\s+ok\s+198\.51\.100\.1/s);
  await assertView(page);
  await open("/unknown.test/transfers");
  await sees(main, /not served: no transfer has succeeded.*hidden \(127.*never/s);
  await assertView(page);
  await open("/nothing.test");
  await sees(main, /There is no zone nothing\.test/);
}

async function createWithRecord({ page, main, open, click, send, wrongField, dig }: Hands) {
  await open("");
  await click("New zone");
  await send({ Name: "https://grün.test/" }, "Create zone");
  await wrongField(/not a URL/);
  await send({ Name: "Grün.test" }, "Create zone");
  await wrongField(/Name servers.*This is required/s);
  await sees(page.locator(".field:has(:focus)"), /^Name servers/);
  await assertView(page);
  await send({ "Name servers": "ns1.example.org, ns2.example.org" }, "Create zone");
  await sees(page.locator("h1"), /^grün\.test$/);
  await click("Add record");
  const form = page.locator("form");
  await form.getByLabel("Name", { exact: true }).fill("www");
  await form.getByLabel("IPv4 address").first().fill("192.0.2.77");
  await click("Add");
  await sees(main, /Serial 2/);
  assert.equal(await dig("+short", "www.xn--grn-ioa.test"), "192.0.2.77\n");
  await page.keyboard.press("Escape");
  const [file] = await Promise.all([
    page.waitForEvent("download"),
    page.getByRole("button", { name: "Export" }).click(),
  ]);
  assert.equal(file.suggestedFilename(), "xn--grn-ioa.test.zone");
  assert.match(readFileSync(await file.path(), "utf8"), /^www\.\S+ \d+ IN A 192\.0\.2\.77$/m);
}

async function secondary({ page, main, server, open, click, send, wrongField, dig }: Hands) {
  await open("");
  await click("New zone");
  await page.getByRole("dialog").getByRole("button", { name: "Secondary" }).click();
  await send(
    { Name: "later.test", Primaries: server.primaryAddress, "TSIG key": "k" },
    "Create zone",
  );
  await wrongField(/TSIG key.*There is no key "k"/s);
  await send({ "TSIG key": "" }, "Create zone");
  await sees(main, /Serial 41.*Last success\s+(just now|\d+ s ago).*Expires\s+in 14 d/s);
  assert.equal(await dig("+short", "www.later.test"), "192.0.2.41\n");
  await click("Transfer again");
  await sees(page.getByRole("log"), /The whole zone is being fetched/);
  await dig("later.test", "AXFR");
  await sees(main, /127\.0\.0\.1\s+refused: not allowed/);
  await open("/copy.test/transfers");
  await dig("copy.test", "AXFR");
  await click("Send NOTIFY");
  await sees(main, /127\.0\.0\.1\s+whole zone\s+41.*hidden \(\S+\)\s+rejected: [A-Z]+\s+41/s);
  await sees(
    page.getByRole("table", { name: "Serials of secondaries" }),
    /hidden\s+up to date\s+41/,
  );
  await assertView(page);
}

/** Imports pasted and uploaded zone files, and checks the previews, errors and answers. */
async function importFiles(hands: Hands) {
  const { page, main, dialog, server, open, click, send, field, choose, dig } = hands;
  const begin = () => open("").then(() => click("Import"));
  await begin();
  const text = `$ORIGIN file.test.\n${zoneText(9, "www A 192.0.2.9")}`;
  await send({ "Or paste its text": `${text}bad A ${NASTY}\n` }, "Preview");
  await sees(dialog, /The zone file has errors.*Line 7: .*“bad A <img src=x/s);
  await assertView(page);
  await choose("a.txt", Buffer.from(`\ufeff${text.replaceAll("\n", "\r\n")}`, "utf16le"));
  await until("it is read", async () => (await field("Or paste its text").inputValue()) === text);
  await click("Preview");
  await sees(dialog, /file\.test will be served with 4 records and serial 9.*IN A 192\.0\.2\.9/s);
  await assertView(page);
  assert.equal((await server.api("/api/v1/zones/file.test")).status, 404);
  await click("Import zone");
  await sees(main, /Serial 9/);
  assert.equal(await dig("+short", "www.file.test"), "192.0.2.9\n");

  await begin();
  await send({ "Or paste its text": text, Name: "other.test" }, "Preview");
  await send({ "Name servers": "ns1.example.org" }, "Preview");
  await sees(dialog, /it has no record of other\.test/);
  await send({ "Or paste its text": "sub 60 NS ns.example.net." }, "Preview");
  await sees(dialog, /other\.test will be served with 3 records/);
  await click("Close");

  await begin();
  await send({ "Or paste its text": EXPORTS.cli53.text, "Name servers": "n.test" }, "Preview");
  await sees(dialog.getByRole("alert"), /The import changes answers.*as a standby/s);
  await field("Accept the differences").check();
  await click("Preview");
  await sees(
    dialog,
    /Format: Route 53 \(cli53\).*as a standby\s+fo\.a\.test\. A 192\.0\.2\.2.*IN NS n\.test/s,
  );
  await assertView(page);
  await click("Close");

  await begin();
  await send({ "Or paste its text": text.replace("192.0.2.9", "192.0.2.8") }, "Preview");
  await sees(
    dialog,
    /file\.test exists\. It will lose 1 record, and gain 1.*\+ www\S+ \d+ IN A 192\.0\.2\.8/s,
  );
  await click("Import zone");
  await sees(main, /Serial 10/);
  assert.equal(await dig("+short", "www.file.test"), "192.0.2.8\n");

  await begin();
  await send({ "Or paste its text": text.replace("192.0.2.9", "192.0.2.8") }, "Preview");
  await sees(dialog, /there is nothing to import/);
  assert.equal(await dialog.getByRole("button", { name: "Import zone" }).isDisabled(), true);
  await click("Close");
}

async function importRareFiles(hands: Hands) {
  const { main, dialog, server, open, click, send, field, choose, dig } = hands;
  const begin = () => open("").then(() => click("Import"));
  await begin();
  await choose("a.test.yaml", Buffer.from(EXPORTS.octodns.text));
  await until("it is read", async () => (await field("Or paste its text").inputValue()) !== "");
  await click("Preview");
  await field("Accept the differences").check();
  await click("Preview");
  await sees(dialog, /a\.test will be served with 9 records.*Format: octoDNS/s);
  await click("Close");

  await hands.create("old.test", { settings: { dnssec: "quick", allowTransfer: ["127.0.0.1"] } });
  const signed = await until("it is signed", async () => {
    const output = await dig("+multiline", "old.test", "AXFR");
    return output.includes("RRSIG") && output;
  });
  await server.api("/api/v1/zones/old.test", "DELETE");
  await begin();
  await send({ "Or paste its text": signed }, "Preview");
  await sees(dialog.getByRole("alert"), /The zone file has errors/);
  await field("Import it without signatures and keys").check();
  await click("Preview");
  await sees(dialog, /old\.test will be served with 3 records/);
  await click("Close");

  await begin();
  const many = (count: number) => {
    const lines = Array.from(
      { length: count },
      (_, i) => `host${i}.large.test.\t3600\tIN\tA\t192.0.2.1`,
    );
    return Buffer.from(zoneText(1, lines.join("\n")));
  };
  for (const count of [120_000, 50_001]) {
    await choose("db.large.test", many(count));
    await sees(dialog, new RegExp(`${(count + 4).toLocaleString("en")} lines are read`));
    await click("Preview");
    await sees(dialog.getByRole("alert"), /50,000 records.*Put this file on the server/);
  }
  await choose("db.large.test", many(30_000));
  await sees(dialog, /30,004 lines are read/);
  await click("Preview");
  await click("Import zone");
  await sees(main, /large\.test\s+served/);
  assert.equal(await dig("+short", "host29999.large.test"), "192.0.2.1\n");
}

async function steered({ page, main, dialog, server, open, click, send, wrongField }: Hands) {
  await open("/example.org/steered");
  await sees(main, /video\.example\.org\s+A, AAAA\s+video/);
  const link = (name: string) => main.getByRole("link", { name, exact: true }).getAttribute("href");
  assert.equal(await link("www"), "#/steering/policies/www");
  assert.equal(
    await link("Explain www.example.org"),
    "#/steering/explain?name=www.example.org&type=A",
  );
  await assertView(page);
  await click("Use a policy");
  await send({ Name: "*.cdn", Policy: "vidoe" }, "Preview");
  await wrongField(/Policy.*vidoe/s);
  await assertView(page);
  await send({ Policy: "video" }, "Preview");
  await click("Apply");
  const answers = (count: number) =>
    until(
      `${count} addresses`,
      async () => (await ask(server.v4, "a.cdn.example.org")).length === count,
    );
  await answers(2);
  await click("Edit *.cdn.example.org");
  await send({ Policy: "www", Types: "a" }, "Preview");
  await click("Apply");
  await answers(1);
  await sees(main, /\*\.cdn\.example\.org\s+A\s+www/);
  await click("Remove *.cdn.example.org");
  await dialog.getByRole("button", { name: "Delete" }).click();
  await answers(0);
}

async function signing({ page, main, dialog, server, open, click, send, create, dig }: Hands) {
  await create("sign.test");
  await open("/sign.test/dnssec");
  await sees(main, /does not sign this zone/);
  await click("Turn signing on");
  await assertView(page);
  await send({ "Signing policy": "quick" }, "Turn signing on");
  await sees(main, /Next step, for you: give the DS of key \d+ to the parent/);
  const ds = (await dig("+short", "+nosplit", "sign.test", "CDS")).trim();
  await sees(main, new RegExp(`sign\\.test\\. IN DS ${ds}.*Key tag\\s+${ds.split(" ")[0]}`, "is"));
  await assertView(page);
  await click("Confirm the DS");
  await send({ "TTL of the DS at the parent, in seconds": "1" }, "Confirm");
  await sees(main, /There is nothing to do/);
  await click("Roll a key");
  await click("Begin the rollover");
  await sees(main, /New key for the parent.*for you: have the parent replace the old DS/s);
  await click("Turn signing off");
  await dialog.getByRole("button", { name: "Turn signing off" }).click();
  await sees(main, /for you: have the parent remove all DS records/);
  assert.doesNotMatch(String(await main.allInnerTexts()), /IN DS/);
  assert.match(await dig("+dnssec", "sign.test", "SOA"), /RRSIG/);
  await click("Confirm that the DS is gone");
  await send({ "TTL of the DS at the parent, in seconds": "1" }, "Confirm");
  await sees(main, /does not sign this zone/);
  await create("slow.test", { settings: { dnssec: "on" } });
  await open("/slow.test/dnssec");
  await sees(main, /Next step, by Azimuth in \d.*The DS is shown after that/s);
  assert.doesNotMatch(String(await main.allInnerTexts()), /Next step.* at \d{4}-/, "two times");
  assert.doesNotMatch(String(await main.allInnerTexts()), /IN DS/);
  assert.equal((await server.api("/api/v1/zones/slow.test/dnssec")).body.phase, "signing");
}

/** Checks the settings page of a zone: writing to the file, edits, a conflict and deletion. */
async function settings(hands: Hands) {
  const { page, main, dialog, server, open, click, send, field, wrongField } = hands;
  const path = "/api/v1/zones/set.test";
  await open("/example.org/settings");
  await sees(main, /comes from the configuration.*example\.org\.zone/s);
  assert.equal(await main.getByRole("button", { name: /Edit|Delete/ }).count(), 0);
  await assertView(page);
  await server.api("/api/v1/zones/example.org/records/f.example.org/TXT", "PUT", {
    data: ["flushed"],
  });
  await click("Write changes to the file");
  await click("Write the file");
  await sees(page.getByRole("log"), /The file has all changes/);
  assert.match(readFileSync(server.site.path("example.org.zone"), "utf8"), /flushed/);
  await hands.create("set.test", { attributes: { owner: NASTY } });
  await open("/set.test/settings");
  await sees(main, /<img src=x/);
  await click("Edit settings");
  await send({ "May transfer": "192.0.2.0/33" }, "Save");
  await wrongField(/May transfer/);
  await server.api(`${path}/settings`, "POST", { settings: { strict: true } });
  await send({ "May transfer": "127.0.0.1\n192.0.2.0/24 tls" }, "Save");
  await sees(dialog, /Somebody else has changed.*warnings: true \(was default\)/s);
  await assertView(page);
  await click("Save my changes too");
  await sees(main, /192\.0\.2\.0\/24 over TLS/);
  const allowTransfer = ["127.0.0.1", { prefix: "192.0.2.0/24", tls: true }];
  assert.deepEqual((await server.api(`${path}/settings`)).body.settings, {
    allowTransfer,
    strict: true,
  });
  await server.api(`${path}/settings`, "POST", { settings: { allowQuery: ["127.0.0.1"] } });
  await open("?find=set.test");
  await sees(main, /set\.test\s+private/);
  await open("/set.test/settings");
  await click("Edit settings");
  await send({ Primaries: "hidden" }, "Save");
  await sees(dialog, /Confirm that the records are deleted/);
  await click("Cancel");

  await click("Delete zone");
  const remove = dialog.getByRole("button", { name: "Delete zone" });
  await field("Type set.test to confirm").fill("set.tes");
  assert.equal(await remove.getAttribute("aria-disabled"), "true");
  await field("Type set.test to confirm").fill("set.test");
  await until("it is tried", async () => (await remove.getAttribute("aria-disabled")) === "false");
  await assertView(page);
  await server.api(`${path}/records/a.set.test/A`, "PUT", { data: ["192.0.2.1"] });
  await remove.click();
  await sees(dialog, /just changed, so nothing was deleted/);
  await remove.click();
  await sees(page.locator("h1"), /^Zones$/);
  assert.equal((await server.api(path)).status, 404);
}

async function rootZone({ page, main, server, open, create }: Hands) {
  await create(".");
  await open("?find=.");
  await main.getByRole("link", { name: ". (root)" }).click();
  await page.getByRole("link", { name: "Settings" }).click();
  await sees(main, /Serial 1.*May transfer\s+nobody/s);
  await server.api("/api/v1/zones/@", "DELETE");
}

async function rights({ page, main, open, create }: Hands) {
  await create("mine.test", { settings: { notify: ["hidden"] } });
  const offers = async (hash: string, ready: RegExp) => {
    await open(hash);
    await sees(main, ready);
    // Whoever may read a zone may export it.
    return main.getByRole("button").filter({ hasNotText: "Export" }).allInnerTexts();
  };
  const become = (token: string) =>
    page.setExtraHTTPHeaders({ authorization: `Bearer ${token}` }).then(() => page.reload());
  await become("tenant");
  await open("");
  await sees(main.locator("td:first-child"), /^example\.net\nmine\.test$/);
  await sees(main, /In trouble \(0\).*\s2 zones/s);
  assert.deepEqual(await offers("/example.net/settings", /nobody/), []);
  assert.deepEqual(await offers("/mine.test/steered", /No name/), []);
  assert.deepEqual(await offers("/mine.test/settings", /nobody/), ["Edit settings", "Delete zone"]);
  await offers("/example.org", /has no rights/);
  await become("reader");
  assert.deepEqual(await offers("/mine.test/settings", /nobody/), []);
  assert.deepEqual(await offers("/copy.test/transfers", /NOTIFY/), []);
  assert.deepEqual(await offers("/signed.test/dnssec", /Keys and/), ["Copy", "Copy"]);
  assert.ok(!(await offers("", /example|customer/)).includes("New zone"));
}

test("zones can be viewed and managed in the console", {
  skip: skipBrowser || noDig,
}, async (t) => {
  const server = await startZones(t);
  const hands = createHands(await openConsole(server.site, server.url), server);
  const steps = {
    "the list has trouble first, and is searched on the server": list,
    "a zone in trouble says why": trouble,
    "a person creates a zone with a record, sees it with dig, and exports it": createWithRecord,
    "a secondary is created, and transfers are shown": secondary,
    "zone files are imported after a preview": importFiles,
    "steered names are added, changed and removed": steered,
    "signing is turned on, rolled and turned off": signing,
    "settings and deletion meet another writer": settings,
  };
  for (const [name, step] of Object.entries(steps)) await t.test(name, () => step(hands));
  const longSteps = {
    "YAML, signed and large files are imported": importRareFiles,
    "the root zone has a page": rootZone,
  };
  for (const [name, step] of Object.entries(longSteps))
    await t.test(name, { skip: skipUnlessLong }, () => step(hands));
  await t.test("a token is offered only what it may do", () => rights(hands));
});
