// SPDX-License-Identifier: Apache-2.0
/** What a dry run predicts, beside what clients get after the change. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Cdn, cdnSections, startCdn } from "../../console/cdn.ts";
import { until } from "../../support/daemon.ts";
import { skipUnlessLong } from "../../support/long.ts";
import { runVerb } from "../../support/verbs.ts";

const PATIENCE_MS = 180_000;

/** By policy and POP: the parts of the next `count` steered answers. */
async function nextAnswers(cdn: Cdn, count: number) {
  const read = async () =>
    [...(await cdn.metrics())].filter(([name]) =>
      name.startsWith("azimuth_steered_answers_total{"),
    );
  const first = new Map(await read());
  const sum = (rows, ...labels: string[]) =>
    rows
      .filter(([name]) => labels.every((label) => name.includes(label)))
      .reduce((all, [name, value]) => all + value - (first.get(name) ?? 0), 0);
  const enough = async () => {
    await new Promise((resolve) => setTimeout(resolve, 1000));
    const rows = await read();
    return sum(rows) >= count && rows;
  };
  const rows = await until(`${count} answers`, enough, PATIENCE_MS);
  return (pop: string, policy = "") => {
    const own = policy === "" ? [] : [`policy="${policy}"`];
    return sum(rows, `pop="${pop}"`, ...own) / sum(rows, ...own);
  };
}

/** The machines of the CDN report a load of 10,000 together. */
function realLoad(pop: string, part: number): number {
  const machines = Object.values(cdnSections().pools.www.endpoints).filter(
    (one) => one.pop === pop,
  );
  return (10_000 * part) / machines.reduce((sum, { capacity }) => sum + capacity, 0);
}

test("a dry run predicts the traffic and the load that POPs get", async (t) => {
  const cdn = await startCdn(t);
  cdn.startClients(400);
  await nextAnswers(cdn, 12_000);
  const compare = async (impact, what: string) => {
    const partAt = await nextAnswers(cdn, 3000);
    assert.ok(impact.pops.length >= 2);
    for (const { pop, after } of impact.pops) {
      const part = after.queriesPerSecond / impact.queriesPerSecond;
      const load = realLoad(pop, partAt(pop, "www"));
      const text = `${what}, ${pop}: ${part.toFixed(3)} of the queries and a load of ${after.fullRatio} were predicted, ${partAt(pop).toFixed(3)} and ${load.toFixed(2)} came`;
      t.diagnostic(text);
      assert.ok(Math.abs(part - partAt(pop)) < 0.03, text);
      assert.ok(Math.abs((after.fullRatio ?? load) - load) < 0.15, text);
    }
  };

  await t.test("regions are sorted by traffic", async () => {
    const policies = (await cdn.api("/api/v1/policies")).body;
    const rate = (id: string) => policies.find(({ policy }) => policy === id).queriesPerSecond;
    assert.ok(Math.abs(rate("www") / rate("video") - 11 / 4) < 0.3);
    const destinations = (await cdn.api("/api/v1/policies/www/destinations")).body;
    const { regions } = destinations.find(({ pops }) => pops[0].pop === "lhr");
    assert.equal(regions[0].region, "EU/GB");
    assert.ok(Math.abs(regions[0].queriesPerSecond / rate("www") - 0.12) < 0.02);
  });

  await t.test("the prediction holds for a drain that overloads the receiving POP", async () => {
    const { out } = await runVerb(cdn.site, "drain", "lhr", "--dry-run");
    assert.match(out, /^POLICY .*\nwww +lhr .* EU\/GB\b/m);
    assert.match(out, /^lhr +[\d.]+ +0 +\d+ % +0 %$/m);
    const { impact } = (await cdn.api("/api/v1/forced/drain?subject=lhr&dryRun=true", "POST")).body;
    assert.ok(impact.moves.some(({ isByLoad }) => isByLoad));
    await cdn.api("/api/v1/forced/drain?subject=lhr", "POST");
    await compare(impact, "drain");
  });

  await t.test(
    "the prediction holds for a resource change while the load reports still lag",
    { skip: skipUnlessLong },
    async () => {
      const change = ["/api/v1/resources/pops/nrt", "PATCH", { set: { drain: true } }] as const;
      const { impact } = (await cdn.api(`${change[0]}?dryRun=true`, change[1], change[2])).body;
      assert.equal(impact.moves[0].regions[0].region, "AS/JP");
      assert.equal((await cdn.api(...change)).status, 200);
      await compare(impact, "resource");
    },
  );
});
