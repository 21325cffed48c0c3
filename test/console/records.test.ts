// SPDX-License-Identifier: Apache-2.0
/** The records of a zone in a real browser: reading, editing, undo, and other writers. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Locator, Page } from "playwright-core";
import {
  assertSound,
  assertSoundEverywhere,
  NASTY,
  openConsole,
  sees,
  settled,
  skipBrowser,
} from "../support/browser.ts";
import {
  createSite,
  startTestDaemon,
  type TestDaemon,
  until,
  zoneText,
} from "../support/daemon.ts";
import { ask, askUdp } from "../support/daemon-client.ts";
import { tokensOf } from "../support/limited.ts";
import { isLong, skipUnlessLong } from "../support/long.ts";

const assertView = isLong ? assertSoundEverywhere : assertSound;

const ACME = [{ zones: ["example.org"], names: ["_acme-challenge.**"], types: ["TXT"] }];

function sections(primaryPort: number) {
  const tokens = { ...tokensOf({ acme: ACME }), ...tokensOf({ reader: undefined }, "read") };
  return {
    node: { resolvers: ["127.0.0.1:9"], apiAccess: { tokens }, requireForce: true },
    pops: { fra: { latitude: 50.11, longitude: 8.68 } },
    pools: { web: { endpoints: { one: { pop: "fra", v4: "192.0.2.80", v6: "2001:db8::80" } } } },
    maps: { world: { default: "EU" } },
    policies: { nearest: { pools: ["web"] } },
    remotes: { first: { addresses: [`127.0.0.1:${primaryPort}`] } },
    catalogs: { "catalog.test": {} },
    zones: {
      "example.org": { file: "org", steer: { www: "nearest" } },
      "large.test": { file: "large" },
      "signed.test": { file: "small", dnssec: "on" },
      "copy.test": { primaries: ["first"] },
    },
  };
}

const LINES = [
  "@ MX 10 mail",
  "mail A 192.0.2.25",
  "shop CNAME www",
  "sub NS ns.example.net.",
  "_acme-challenge TXT old",
  "xn--bcher-kva A 192.0.2.3",
  'parts 77 TXT "one" "two"',
  "$GENERATE 1-9 many A 198.51.100.$",
];

/** What a person does in the view, and what DNS and other writers do. */
function createHands(page: Page, server: TestDaemon, url: string) {
  const button = (name: string, place: Page | Locator = page) =>
    place.getByRole("button", { name, exact: true });
  const form = page.locator("form");
  const field = (name: string) => form.getByLabel(name, { exact: true });
  const messages = page.getByRole("log", { name: "Messages" });
  const fill = async (fields: Record<string, string>) => {
    for (const [name, text] of Object.entries(fields))
      await (name === "Type" ? field(name).selectOption(text) : field(name).first().fill(text));
  };
  // Also behind a dialog, so that no old message is taken for the next one.
  const dismiss = () => button("Dismiss").evaluateAll((all) => all.map((one) => one.click()));
  return {
    page,
    server,
    button,
    form,
    field,
    fill,
    messages,
    dismiss,
    table: page.getByRole("table", { name: "Records" }),
    async open(zone: string) {
      await dismiss();
      await page.goto(`${url}/#/zones`);
      await page.getByRole("table", { name: "Records" }).waitFor({ state: "detached" });
      await page.goto(`${url}/#/zones/${zone}`);
      await page.getByRole("table", { name: "Records" }).waitFor();
    },
    /** Sends the form, accepts the `harm` that is expected, and waits for the message. */
    async send(
      fields: Record<string, string>,
      said: RegExp,
      submit = /^(Add|Save)$/,
      harm?: RegExp,
    ) {
      await dismiss();
      await fill(fields);
      await form.getByRole("button", { name: submit }).click();
      if (harm !== undefined) {
        await sees(page.getByRole("alertdialog"), harm);
        await button("Change it anyway").click();
      }
      await sees(messages, said);
    },
    async errorAt(input: Locator, wanted: RegExp) {
      await sees(page.locator(`[id="${await input.getAttribute("aria-describedby")}"]`), wanted);
      assert.equal(await input.getAttribute("aria-invalid"), "true");
      assert.equal(await form.locator("[aria-invalid=true]").count(), 1);
    },
    dig: (name: string, type = "A") => ask(server.v4, `${name}.example.org`, type),
    ttl: async (name: string, type = "A") =>
      (await askUdp(server.v4, { name: `${name}.example.org`, type })).message.answers[0]?.ttl,
    async other(name: string, type: string, ...data: string[]) {
      const changes = [{ name: `${name}.example.org`, type, ttl: 300, data }];
      const reply = await server.api("/api/v1/zones/example.org/records", "POST", { changes });
      assert.equal(reply.status, 200, reply.text);
    },
  };
}

type Hands = ReturnType<typeof createHands>;

async function readTable({ page, table, button, open, other }: Hands) {
  await open("example.org");
  await sees(table, /@\s+SOA\s+5m.*@\s+NS.*@\s+MX.*_acme.*xn--bcher-kva \(bücher\)/s);
  await sees(table, /www\s+A, AAAA\s+Steered by policy nearest/);
  assert.equal(
    await table.getByRole("link", { name: "Steered names" }).getAttribute("href"),
    "#/zones/example.org./steered",
  );
  assert.doesNotMatch(await table.textContent(), /198\.51\.100\.9/);
  await button("Show all 9").click();
  await sees(table, /198\.51\.100\.9/);
  await other("nasty", "TXT", NASTY);
  await sees(table, /<img src=x onerror/);
  await assertView(page);
}

async function search({ page, table, button, open }: Hands) {
  await open("large.test");
  await button("Next").click();
  await sees(table, /Actions\s+49\s+A/);
  await page.getByRole("searchbox").fill("10.0.0.11");
  await sees(table, /Actions\s+11\s+A.*\s110\s+A/s);
  await page.getByLabel("Filter by type").selectOption("MX");
  await sees(page, /No MX records with “10\.0\.0\.11”/);
  assert.match(page.url(), /\?find=10\.0\.0\.11&type=MX$/);
  await page.reload();
  await sees(page, /No MX records with “10\.0\.0\.11”/);
  await page.waitForResponse(/\/version$/);
  const asked: string[] = [];
  page.on("request", (sent) => asked.push(sent.url()));
  await page.waitForResponse(/\/version$/);
  assert.deepEqual(
    asked.filter((one) => /\/search/.test(one)),
    [],
  );

  // A search that gets no answer is given up for the next one.
  await page.route(/find=slow/, () => {});
  const [slow] = await Promise.all([
    page.waitForRequest(/find=slow/),
    page.getByRole("searchbox").fill("slow"),
  ]);
  await page.getByRole("searchbox").fill("other");
  await until("the request has ended", () => slow.failure());
  assert.match(slow.failure()!.errorText, /ABORTED/);
}

async function addByKeyboard({ page, button, open, form, field, messages, dig, ttl }: Hands) {
  await open("example.org");
  await button("Add record").press("Enter");
  for (const [i, name] of ["*", "a/b", "a\\.b", "mail"].entries()) {
    await page.keyboard.type(name);
    for (let tabs = 0; tabs < 3; tabs += 1) await page.keyboard.press("Tab");
    await page.keyboard.type(`192.0.2.${i + 1}`);
    await sees(form, name === "mail" ? /adds to 1 A record/ : /\.example\.org\. 3600 A/);
    await page.keyboard.press("Enter");
    await until("the form is ready again", async () => (await field("Name").inputValue()) === "");
  }
  await sees(messages, /Added mail\.example\.org A/);
  const served = [await dig("any"), await dig("a/b"), await dig("a\\.b"), await dig("mail")];
  assert.deepEqual(served, [
    ["192.0.2.1"],
    ["192.0.2.2"],
    ["192.0.2.3"],
    ["192.0.2.25", "192.0.2.4"],
  ]);
  assert.equal(await ttl("mail"), 300);
  await assertView(page);
  await page.keyboard.press("Escape");
  await form.waitFor({ state: "detached" });
  for (const name of ["*", "a/b", "a\\.b"]) {
    await button(`Delete ${name} A`).click();
    await button("Delete 1 record").click();
    await button("Change it anyway").click();
    await form.waitFor({ state: "detached" });
    assert.deepEqual(await dig(name), []);
  }
}

async function addEachType({ button, open, send, dig, ttl, server }: Hands) {
  await open("example.org");
  await button("Add record").click();
  const key = `v=DKIM1; p=${"K".repeat(400)}`;
  const cases = [
    ["AAAA", { "IPv6 address": " 2001:DB8::1 ", TTL: "1h" }, "2001:db8::1"],
    ["CNAME", { Target: "bücher.example.net" }, "xn--bcher-kva.example.net."],
    ["MX", { "Mail server": "mail" }, "10 mail.example.org."],
    ["TXT", { Text: `"${key}"` }, `"${key.slice(0, 255)}" "${key.slice(255)}"`],
    ["SRV", { Port: "5060", Target: "@" }, "10 0 5060 example.org."],
    ["CAA", { Value: "ca.test; policy=ev" }, '0 issue "ca.test; policy=ev"'],
    ["PTR", { Target: "host.example.net." }, "host.example.net."],
    ["HTTPS", { Parameters: "port=8443" }, "1 . port=8443"],
    ["SSHFP", { "Data, as in a zone file": "1 9 1234" }, "1 9 1234"],
  ] as const;
  for (const [type, fields, data] of cases) {
    await send({ Name: `${type}.example.org`, Type: type, ...fields }, /Added/);
    assert.deepEqual(await dig(type, type), [data]);
  }
  assert.equal(await ttl("srv", "SRV"), 3600);
  await send({ Name: "Grün", Type: "ALIAS", Target: "shop" }, /Added xn--grn-ioa/);
  await until("the alias is served", async () => (await dig("xn--grn-ioa"))[0] === "192.0.2.80");
  await button("Close").click();
  await button("Edit @ SOA").click();
  await send({ Contact: "dns.team@example.org", Refresh: "3h" }, /Changed example\.org SOA/);
  const soa = async () => (await ask(server.v4, "example.org", "SOA"))[0]!;
  assert.match(await soa(), / dns\\\.team\.example\.org\. \d+ 10800 /);
  await button("Undo").click();
  await until("it is undone", async () => / hostmaster\S+ \d+ 7200 /.test(await soa()));
}

/** Submits invalid records and checks that each error appears at its field. */
async function meetErrors({ page, button, open, fill, field, errorAt, dig }: Hands) {
  await open("example.org");
  await button("Add record").click();
  const names = {
    shop: /beside a CNAME/,
    www: /answered by a policy/,
    "a.example.net.": /not in the zone/,
    "a b": /cannot contain spaces/,
  };
  for (const [Name, reason] of Object.entries(names)) {
    await fill({ Name, "IPv4 address": "192.0.2.1" });
    await button("Add").click();
    await errorAt(field("Name"), reason);
  }
  await fill({ Name: "x", TTL: "soon" });
  await button("Add").click();
  await errorAt(field("TTL"), /such as 5m/);
  await fill({ TTL: "" });
  // An empty row between them is no value.
  for (const text of ["", "192.0.2.300"]) {
    await button("+ Another value").click();
    await page.keyboard.type(text);
  }
  await button("Add").click();
  await errorAt(field("IPv4 address").nth(2), /address/);
  await assertView(page);
  await fill({ Name: "a.sub", Type: "TXT", Text: "a" });
  await button("Add").click();
  await errorAt(field("Name"), /is delegated/);
  await fill({ Name: "shop", Type: "CNAME", Target: "mail" });
  await button("Add").click();
  await errorAt(field("Name"), /can have only one/);
  await fill({ Name: "@" });
  await button("Add").click();
  await errorAt(field("Name"), /Use the type ALIAS instead/);
  assert.deepEqual(await dig("x"), []);
}

async function changeAndUndo({
  page,
  button,
  open,
  send,
  form,
  messages,
  dig,
  ttl,
  other,
  server,
}: Hands) {
  await other("old", "A", "192.0.2.1", "192.0.2.2");
  await open("example.org");
  await button("Edit parts TXT").click();
  await form.getByLabel("Name", { exact: true }).fill("moved");
  await button("Save").click();
  await button("Go back").waitFor();
  await assertView(page);
  await page.keyboard.press("Escape");
  await sees(form, /Nothing was changed\./);
  await send(
    { TTL: "1m" },
    /Changed parts\.example\.org TXT to moved/,
    /^Save$/,
    /no records are left/,
  );
  const audit = (await server.api("/api/v1/audit?limit=2")).body;
  assert.deepEqual(
    audit.map(({ status }) => status),
    [200, 200],
    "a question is no refusal",
  );
  assert.deepEqual([await dig("parts", "TXT"), await dig("moved", "TXT")], [[], ['"one" "two"']]);
  await button("Undo").click();
  await sees(messages, /Undone/);
  assert.deepEqual([await dig("parts", "TXT"), await dig("moved", "TXT")], [['"one" "two"'], []]);
  assert.equal(await ttl("parts", "TXT"), 77);

  await button("Delete old A").click();
  await form.getByLabel("192.0.2.1").uncheck();
  await assertView(page);
  await send({}, /Deleted 1 record of old/, /^Delete 1 record$/);
  assert.deepEqual(await dig("old"), ["192.0.2.1"]);
  await settled(page);
  await sees(page.getByRole("row", { name: /^old/ }), /192\.0\.2\.1\s+Edit/);
  await button("Edit old A").click();
  await send(
    { Type: "CNAME", Target: "mail" },
    /Changed old\.example\.org A to old\.example\.org CNAME/,
  );
  assert.deepEqual(await dig("old", "CNAME"), ["mail.example.org."]);
  const recent = page.getByRole("region", { name: "Your changes" });
  await button("Undo: Deleted 1 record of old.example.org A").click();
  await sees(recent, /you have changed old\.example\.org A again/);
  await other("old", "CNAME", "shop.example.org");
  await button("Undo").click();
  await sees(messages, /Not undone: somebody else has changed old\.example\.org CNAME/);
  assert.deepEqual(await dig("old", "CNAME"), ["shop.example.org."]);
  await assertView(page);
}

/** Edits a record while another client changes it, and checks the ways to resolve the conflict. */
async function meetConflict({
  page,
  button,
  open,
  fill,
  send,
  form,
  field,
  table,
  messages,
  dig,
  other,
}: Hands) {
  await other("app", "A", "192.0.2.1");
  await open("example.org");
  const edit = async (shown: string, address: string) => {
    await sees(table, new RegExp(`app\\s+A\\s+5m\\s+${shown}\\s+Edit`));
    await button("Edit app A").click();
    await fill({ "IPv4 address": address });
  };
  await edit("192.0.2.1", "192.0.2.2");
  await other("elsewhere", "TXT", "a");
  await send({}, /Changed app/);

  await edit("192.0.2.2", "192.0.2.3");
  await other("app", "A", "192.0.2.2", "192.0.2.9");
  await sees(table, /192\.0\.2\.9/);
  await button("Save").click();
  await sees(form.getByRole("alert"), /Somebody else has changed app\.example\.org A/);
  await sees(form.getByRole("region", { name: "Theirs" }), /192\.0\.2\.2.*192\.0\.2\.9/s);
  await sees(form.getByRole("region", { name: "Yours" }), /192\.0\.2\.3/);
  assert.equal(await field("IPv4 address").inputValue(), "192.0.2.3");
  assert.deepEqual(await dig("app"), ["192.0.2.2", "192.0.2.9"]);
  await assertView(page);
  await button("Combine both in the form").click();
  await send({}, /Changed app/);
  assert.deepEqual(await dig("app"), ["192.0.2.3", "192.0.2.9"]);

  await other("app", "A", "192.0.2.4");
  await edit("192.0.2.4", "192.0.2.5");
  await other("app", "A", "192.0.2.6");
  await button("Save").click();
  await sees(form, /Theirs.*192\.0\.2\.6/s);
  await other("app", "A", "192.0.2.7");
  await button("Overwrite theirs").click();
  await sees(form, /Theirs.*192\.0\.2\.7/s);
  await send({}, /Changed app/, /^Overwrite theirs$/);
  assert.deepEqual(await dig("app"), ["192.0.2.5"]);
  await button("Undo").click();
  await sees(messages, /Undone/);
  assert.deepEqual(await dig("app"), ["192.0.2.7"]);

  await sees(table, /192\.0\.2\.7/);
  await button("Delete app A").click();
  await other("app", "A", "192.0.2.7", "192.0.2.8");
  await button("Delete 1 record").click();
  await sees(form.getByRole("alert"), /Somebody else has changed/);
  await send({}, /Deleted 1 record of app/, /^Delete 1 record$/);
  assert.deepEqual(await dig("app"), ["192.0.2.8"]);

  // Between the reading of a set and the addition to it.
  await page.route(
    /\/records$/,
    (route) => other("app", "A", "192.0.2.10").then(() => route.continue()),
    { times: 1 },
  );
  await button("Add record").click();
  await send({ Name: "app", "IPv4 address": "192.0.2.11" }, /Added app/);
  assert.deepEqual(await dig("app"), ["192.0.2.10", "192.0.2.11"]);
}

async function changeTwice({ page, button, open, send, field, messages, dig, other }: Hands) {
  await other("twice", "A", "192.0.2.1");
  await open("example.org");
  // The table stays as it is, as for a while in a large zone.
  await page.route(/search\?limit/, () => {});
  for (const last of [1, 2]) {
    await button("Edit twice A").click();
    assert.equal(await field("IPv4 address").inputValue(), `192.0.2.${last}`);
    await send({ "IPv4 address": `192.0.2.${last + 1}` }, /Changed twice/);
  }
  await button("Delete twice A").click();
  await send({}, /Deleted twice/, /^Delete 1 record$/, /twice.example.org.: no records are left/);
  assert.deepEqual(await dig("twice"), []);
  await button("Edit twice A").click();
  await sees(messages, /has no records any more/);
  await page.unroute(/search\?limit/);
}

async function changeSerial({ button, open, send, fill, field, errorAt, server }: Hands) {
  await open("example.org");
  await button("Edit @ SOA").click();
  await fill({ Serial: "1" });
  await button("Save").click();
  await errorAt(field("Serial"), /older than/);
  await send({ Serial: "2024010101" }, /Raised the serial/);
  assert.match((await ask(server.v4, "example.org", "SOA"))[0]!, / 2024010101 /);
}

async function editSigned({ page, button, open, send, table, server }: Hands) {
  await open("signed.test");
  assert.doesNotMatch(await table.textContent(), /DNSKEY|RRSIG|NSEC/);
  await button("Add record").click();
  await send({ Name: "new", "IPv4 address": "192.0.2.1" }, /Added new\.signed\.test A/);
  assert.deepEqual(await ask(server.v4, "new.signed.test"), ["192.0.2.1"]);
  const [soa] = await ask(server.v4, "signed.test", "SOA");
  await sees(table, new RegExp(`Signing raises this serial: ${soa!.split(" ")[2]} is served`));
  await page.getByLabel("DNSSEC records").check();
  await sees(table, /@\s+DNSKEY.*by signing.*new\s+RRSIG/s);
  assert.equal(await button("Edit @ DNSKEY").count(), 0);
  await assertView(page);
  await button("Undo").click();
  await until("it is gone", async () => (await ask(server.v4, "new.signed.test")).length === 0);
}

async function outwaitUndo({ page, button, open, send, messages, dig }: Hands) {
  await page.clock.install();
  await open("example.org");
  await button("Add record").click();
  await send({ Name: "first", "IPv4 address": "192.0.2.1" }, /Added first/);
  await page.getByLabel("Name", { exact: true }).fill("spf");
  await page.getByLabel("Type", { exact: true }).selectOption("TXT");
  await page.getByLabel("Text", { exact: true }).fill("v=spf1 a \nmx");
  await button("Add").click();
  await sees(messages, /^Added spf/);
  assert.deepEqual(await dig("spf", "TXT"), ['"v=spf1 a mx"']);
  await until("the message has expired", async () => {
    await page.clock.fastForward(30_000);
    return (await button("Undo").count()) === 0;
  });
}

async function readOnly({ page, button, open, send, fill, field, errorAt, table, dig }: Hands) {
  const offered = () => page.getByRole("button", { name: /^(Add record|Edit .* [A-Z]+)$/ }).count();
  for (const [zone, why] of [
    ["catalog.test", /follow the list of zones/],
    ["copy.test", /on the primary server/],
  ] as const) {
    await open(zone);
    await sees(page, why);
    assert.equal(await offered(), 0);
  }
  await open("example.org");
  await page.setExtraHTTPHeaders({ authorization: "Bearer reader" });
  await page.reload();
  await sees(page, /You may read these records, but not change them.*mail/s);
  assert.equal(await offered(), 0);
  await page.setExtraHTTPHeaders({ authorization: "Bearer acme" });
  await page.reload();
  await button("Edit _acme-challenge TXT").click();
  assert.equal(await table.getByText("Edit").count(), 1);
  await fill({ Name: "other" });
  await button("Save").click();
  await errorAt(field("Name"), /may not change other\.example\.org\. TXT/);
  await send({ Name: "_acme-challenge", Text: "new" }, /Changed/);
  assert.deepEqual(await dig("_acme-challenge", "TXT"), ['"new"']);
}

test("records can be read, edited and restored in the console", {
  skip: skipBrowser,
}, async (t) => {
  const first = createSite(t, {
    zones: { "copy.test": { file: "zone", allowTransfer: ["127.0.0.1"] } },
  });
  first.write("zone", zoneText(1));
  const primary = await startTestDaemon(first);
  const site = createSite(t, sections(primary.v4.port));
  site.write("org", zoneText(7, ...LINES));
  site.write("large", zoneText(1, "$GENERATE 1-120 $ A 10.0.0.$"));
  site.write("small", zoneText(1));
  const server = await startTestDaemon(site);
  const url = server.daemon.api.find((one) => one.startsWith("http://"))!;
  const hands = createHands(await openConsole(site, `${url}/#/zones`), server, url);
  const steps = {
    "the table has the apex first, steered names in place, and follows the zone": readTable,
    "search and pages are made by the server, and kept in the address": search,
    "add many records by keyboard, with odd names, and overwrite none": addByKeyboard,
    "each type has its fields": addEachType,
    "errors are at their field": meetErrors,
    "an undo is exact, and refused after another change": changeAndUndo,
    "meet a conflict with another writer": meetConflict,
    "an own change is no conflict, however late the table shows it": changeTwice,
    "the serial can be raised, but not lowered": changeSerial,
    "a signed zone is edited like any other": editSigned,
    "only the last message has an Undo, and it expires": outwaitUndo,
    "only what may be changed is offered": readOnly,
  };
  const rare = [addEachType, changeTwice, changeSerial, editSigned];
  for (const [title, step] of Object.entries(steps)) {
    await t.test(title, { skip: rare.includes(step) && skipUnlessLong }, (own) => {
      own.after(() => hands.page.keyboard.press("Escape"));
      return step(hands);
    });
  }
});
