// SPDX-License-Identifier: Apache-2.0
/** The gain of measured latencies on the overview, in a real browser. */
import assert from "node:assert/strict";
import {
  assertSound,
  assertSoundEverywhere,
  openConsole,
  skipBrowser,
} from "../support/browser.ts";
import { isLong, longTest } from "../support/long.ts";
import { range } from "../support/steering/many-policies.ts";
import { clientIn, startCdn } from "./cdn.ts";

const assertView = isLong ? assertSoundEverywhere : assertSound;

const LATENCIES = {
  IN: { sin: 140, fra: 95 },
  TR: { waw: 70, fra: 45 },
  ZA: { gru: 310, lhr: 160 },
  DE: { fra: 12, lhr: 25 },
};

longTest(
  "the map shows the latency gain and the slow regions",
  { skip: skipBrowser },
  async (t) => {
    const cdn = await startCdn(t, (sections) => {
      sections.policies.www.learn = "on";
      return sections;
    });
    cdn.startClients(100);
    for (const [country, times] of Object.entries(LATENCIES)) {
      const latencies = Object.entries(times).map(([pop, ms]) => ({ pop, ms }));
      for (const i of range(40)) {
        const client = clientIn(country).replace(".0.1", `.${i}.1`);
        const reply = await cdn.api(`/api/v1/latencies?client=${client}`, "POST", { latencies });
        assert.equal(reply.status, 200, reply.text);
      }
    }

    const page = await openConsole(cdn.site, `${cdn.url}/#/overview?policy=www`);
    const table = page.getByRole("table", { name: "Measured regions" });
    await table.getByRole("row", { name: /India sin fra 95 ms 45 ms .*moved/ }).waitFor();
    await table.getByRole("row", { name: /South Africa .*slow from every POP/ }).waitFor();
    await page
      .getByText(/The average client gains \d.* compared with the map alone, and loses/)
      .waitFor();

    const shadeOf = (code) => page.locator(`[data-country="${code}"]`).getAttribute("data-shade");
    assert.deepEqual(await Promise.all(["IN", "ZA", "DE"].map(shadeOf)), ["gain", "slow", null]);
    await assertView(page);
  },
);
