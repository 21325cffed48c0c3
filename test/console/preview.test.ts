// SPDX-License-Identifier: Apache-2.0
/** Drains and forced states in the console, in a real browser. */
import assert from "node:assert/strict";
import { mkdirSync, rmSync } from "node:fs";
import { test } from "node:test";
import type { Page } from "playwright-core";
import { FORCED_FILE_NAME } from "../../src/state/files/forced-file.ts";
import {
  assertSound,
  assertSoundEverywhere,
  NASTY,
  openConsole,
  sees,
  skipBrowser,
} from "../support/browser.ts";
import { until } from "../support/daemon.ts";
import { ask } from "../support/daemon-client.ts";
import { isLong, skipUnlessLong } from "../support/long.ts";
import { type Cdn, clientIn, startCdn } from "./cdn.ts";

const assertView = isLong ? assertSoundEverywhere : assertSound;

const LHR = /^192\.0\.2\.2\d$/;

function createDriver(cdn: Cdn, page: Page) {
  const dialog = page.getByRole("dialog");
  const submit = dialog.locator("button[type=submit]");
  return {
    ...{ cdn, page, dialog, submit },
    messages: page.getByRole("log", { name: "Messages" }),
    field: (name: string) => dialog.getByRole("textbox", { name }),
    british: async () => (await ask(cdn.v4, "www.example.org.", "A", `${clientIn("GB")}/32`))[0],
    forced: async () =>
      (await cdn.api("/api/v1/forced")).body.filter(({ source }) => source === "verb"),
    order: async (text: string) =>
      assert.equal((await cdn.api(`/api/v1/forced/${text}`, "POST")).status, 200),
    async open(address: string, button: string) {
      await page.goto("about:blank");
      await page.goto(`${cdn.url}/#/steering/${address}`);
      await page.getByRole("button", { name: button }).first().click();
    },
    /** It waits until the button is enabled. */
    async confirm(words: string) {
      await sees(submit, new RegExp(`^${words}$`));
      await submit.click();
    },
    undo: () => page.getByRole("button", { name: "Undo" }).last().click(),
  };
}

type Driver = ReturnType<typeof createDriver>;

/** Previews a drain, applies it and undoes it, checking the DNS answers on the way. */
async function drainAndUndo({ page, dialog, submit, field, ...does }: Driver) {
  await does.open("pops/lhr", "Drain POP lhr");
  await sees(
    dialog,
    /Moves [\d.]+ queries\/s, \d+ % of all; \w+ would be at \d+ % of its capacity/,
  );
  await sees(
    dialog.getByRole("table", { name: "Moves" }).getByRole("row").nth(1),
    /^United Kingdom/,
  );
  await sees(
    dialog.getByRole("table", { name: /^POPs/ }),
    /lhr\s+[\d.]+\s+→\s+0\s+\d+ %\s+→\s+0 %/,
  );
  assert.equal(await dialog.getByRole("checkbox").count(), 0);
  await assertView(page);
  await page.keyboard.press("Escape");
  await dialog.waitFor({ state: "hidden" });
  assert.deepEqual(await does.forced(), []);

  await page.getByRole("button", { name: "Drain POP lhr" }).first().click();
  await field("Duration").fill("2 weeks");
  await sees(dialog, /is not a duration/);
  assert.equal(await submit.isDisabled(), true);
  await field("Duration").fill("2h");
  await field("Reason").fill(NASTY);
  await does.confirm("Drain POP lhr");
  await sees(does.messages, /POP lhr is drained\./);
  assert.doesNotMatch(await does.british(), LHR);
  const [{ subject, reason, until: end }] = await does.forced();
  assert.deepEqual([subject, reason, Date.parse(end) > Date.now()], ["pop:lhr", NASTY, true]);
  await page.getByRole("button", { name: "End drain of POP lhr" }).first().waitFor();

  await does.undo();
  await dialog.getByRole("button", { name: "Cancel" }).click();
  await does.undo();
  await sees(dialog.getByRole("table", { name: "Moves" }), /United Kingdom[^\n]*\slhr/);
  assert.equal((await does.forced()).length, 1);
  await assertView(page);
  await does.confirm("End drain of POP lhr");
  await sees(does.messages, /POP lhr is no longer drained\./);
  assert.deepEqual(await does.forced(), []);
  await until("London serves", async () => LHR.test(await does.british()));
  assert.doesNotMatch(await does.messages.textContent(), /lhr is drained/, "its Undo has gone");
}

async function undoExactly({ page, dialog, field, ...does }: Driver) {
  const essence = async () =>
    (await does.forced()).map(({ state, reason, until, emptyAt }) => [
      state,
      reason,
      until,
      emptyAt,
    ]);
  await does.order(`drain?subject=syd&for=3h&rate=5%25/min&reason=${encodeURIComponent(NASTY)}`);
  const before = await essence();
  await does.open("pops/syd", "End drain of POP syd");
  await sees(dialog, /POP syd is drained by .*<img src=x/);
  await assertView(page);
  await dialog.getByRole("button", { name: "Force down" }).click();
  await does.confirm("Force down POP syd");
  await sees(does.messages, /POP syd is forced down/);
  await does.undo();
  await does.confirm("Drain POP syd");
  await sees(does.messages, /POP syd is being drained/);
  assert.deepEqual(await essence(), before);

  // A repeated order would keep the end and the reason.
  await does.order("up?subject=syd");
  await does.open("pops/syd", "End forced up of POP syd");
  await dialog.getByRole("button", { name: "Force up" }).click();
  await field("Duration").fill("1h");
  await field("Reason").fill("probes");
  await does.confirm("Force up POP syd");
  await does.undo();
  await sees(dialog, /POP syd will be forced up again\./);
  await does.confirm("Force up POP syd");
  await dialog.waitFor({ state: "hidden" });
  assert.deepEqual(await essence(), [["up", "", null, null]]);
}

async function meetConflict({ page, dialog, submit, field, ...does }: Driver) {
  await does.open("pops/lhr", "Drain POP lhr");
  await field("Reason").fill("disks");
  const first = dialog.getByRole("table", { name: "Moves" }).getByRole("row").nth(1);
  await sees(first, /\sfra/);
  await does.order("down?subject=fra&author=kim");
  await does.confirm("Drain POP lhr");
  await sees(
    dialog.getByRole("alert"),
    /Nothing was changed\. Meanwhile POP fra was forced down by kim/,
  );
  assert.doesNotMatch((await first.allInnerTexts())[0], /\sfra/);
  assert.equal((await does.forced()).length, 1);
  await assertView(page);

  // While the preview of another choice is missing, nothing can be confirmed.
  const held = Promise.withResolvers<void>();
  await page.route(/forced\/down.*dryRun/, (route) => held.promise.then(() => route.continue()));
  await dialog.getByRole("button", { name: "Force down" }).click();
  await field("Reason").press("Enter");
  assert.deepEqual([await submit.isDisabled(), await first.count()], [true, 0]);
  held.resolve();
  await does.confirm("Force down POP lhr");
  await sees(does.messages, /POP lhr is forced down/);
  assert.equal((await does.forced()).find(({ subject }) => subject === "pop:lhr").reason, "disks");
}

async function loseLast({ page, dialog, submit, field, ...does }: Driver) {
  await does.order("down?subject=pool:backup");
  await does.open("pools/video", "Drain pool video");
  const previewed = page.waitForResponse(/rate=5.*dryRun/);
  await field("Rate").fill("5%/min");
  await (await previewed).finished();
  await sees(dialog, /Policy video: with this change, all clients get only draining endpoints/);
  assert.equal(await submit.isDisabled(), true);
  await assertView(page);
  await dialog.getByRole("checkbox", { name: "Do it anyway" }).check();
  await does.confirm("Drain pool video");
  await sees(does.messages, /Pool video is being drained/);
  const { since, emptyAt } = (await does.forced()).find(({ subject }) => subject === "pool:video");
  assert.equal(Date.parse(emptyAt) - Date.parse(since), 20 * 60_000);
}

async function followOrigin({ cdn, page, dialog, ...does }: Driver) {
  await does.open("endpoints?find=www/iad1", "Drain endpoint www/iad1");
  await sees(dialog.getByRole("table", { name: /^Endpoints/ }), /www\/iad1\s+[\d.]+\s+→\s+0\s/);
  await does.order("drain?subject=iad&author=kim");
  await does.open("endpoints?find=www/iad1", "endpoint www/iad1");
  await sees(dialog, /POP iad is drained by kim/);
  await dialog.getByRole("button", { name: "Change the state of POP iad" }).click();
  await does.confirm("End drain of POP iad");
  await sees(does.messages, /POP iad is no longer drained/);

  await cdn.api("/api/v1/resources/pops/nrt", "PATCH", { set: { drain: true } });
  await does.open("endpoints?find=www/nrt1", "endpoint www/nrt1");
  await sees(dialog, /POP nrt is drained by the configuration\. To end that, remove drain: true/);
  await assertView(page);
  await dialog.getByRole("link", { name: "settings of POP nrt" }).click();
  await sees(page.locator("h1"), /nrt/);
}

async function resume({ cdn, dialog, ...does }: Driver) {
  await cdn.api("/api/v1/resources/pools/video", "PATCH", { set: { manualResume: true } });
  const brazilian = async () =>
    (await ask(cdn.v4, "video.example.org.", "A", `${clientIn("BR")}/32`))[0];
  await cdn.report("gru", "down");
  const verdicts = [51, 52, 53].map((one) => ({ subject: `192.0.2.${one}`, state: "up" }));
  await cdn.api("/api/v1/verdicts/monitor", "POST", { for: "2h", verdicts });
  await until("they wait", async () => {
    const { body } = await cdn.api("/api/v1/endpoints");
    return body.filter(({ delay }) => delay?.phase === "waiting").length === 3;
  });
  await does.open("pops/gru", "Drain POP gru");
  await dialog.getByRole("button", { name: "Resume" }).click();
  await sees(dialog.getByRole("table", { name: "Moves" }), /Brazil[^\n]*video[^\n]*gru/);
  assert.doesNotMatch(await brazilian(), /\.5\d$/);
  await does.confirm("Resume POP gru");
  await sees(does.messages, /3 endpoints of pop:gru get clients again/);
  await until("São Paulo serves", async () => /\.5\d$/.test(await brazilian()));
}

async function failToSave({ cdn, ...does }: Driver) {
  const file = cdn.site.path(`state/${FORCED_FILE_NAME}`);
  rmSync(file, { force: true });
  mkdirSync(`${file}/in-the-way`, { recursive: true });
  await does.open("pops/waw", "Drain POP waw");
  await does.confirm("Drain POP waw");
  await sees(does.messages, /POP waw is drained\. It could not be saved/);
}

test("the console previews and applies drains and forced states", {
  skip: skipBrowser,
}, async (t) => {
  const cdn = await startCdn(t);
  cdn.startClients(100);
  const driver = createDriver(cdn, await openConsole(cdn.site, cdn.url));
  await until(
    "load is shared",
    async () => (await cdn.api("/api/v1/status")).body.loadSharing ?? null,
  );
  await until("the demand is estimated", async () => {
    const { impact } = (await cdn.api("/api/v1/forced/drain?subject=lhr&dryRun=true", "POST")).body;
    return impact.pops.some(({ before }) => before.fullRatio > 0);
  });
  const parts = {
    "a person drains London with a preview, and undoes it": drainAndUndo,
    "an undo restores the former state with its end, reason and pace": undoExactly,
    "after a change by another writer there is a new preview": meetConflict,
    // Before the slow drain of its pool, from which clients also return slowly.
    "endpoints that wait are resumed": resume,
    "the last endpoints need a second decision": loseLast,
    "the state of a POP or of the configuration leads to its origin": followOrigin,
    "a state that is not saved is reported": failToSave,
  };
  const rare = [undoExactly, followOrigin];
  for (const [name, part] of Object.entries(parts)) {
    await t.test(name, { skip: rare.includes(part) && skipUnlessLong }, () => part(driver));
    await driver.order("auto?all=true&force=true");
  }
});
