// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { testConfig } from "../../../../src/features/what-if/expectations.ts";
import { TRIAL_CONFIG, trialFolder } from "../../../support/steering/trial.ts";

async function run(t: Parameters<typeof trialFolder>[0], text: string) {
  const { write, folder } = trialFolder(t);
  const report = await testConfig(`${folder}/azimuth.yaml`, write("azimuth.tests.yaml", text));
  if (!("error" in report)) return report.results.map(({ why }) => why);
  const faults = report.faults ?? [];
  return [report.error, ...faults.map(({ place, detail }) => `${place.line}: ${detail}`)].join(
    "\n",
  );
}

test("an expectation holds for POPs, pools and endpoints, also while something is down", async (t) => {
  const text = `expect:
  - { name: www.example.org, client: 85.214.0.1, from: fra }
  - { name: WWW.example.org., client: NA/US, from: [web/iad1] }
  - { name: www.example.org, client: 85.214.0.0/16, down: [fra, lhr], from: iad }
  - { name: www.example.org, client: NA/US, from: [lhr, fra] }
  - { name: a.example.org, client: 192.0.2.1, from: fra }
  - { name: www.example.org, client: EU/XX, from: fra }
`;
  assert.deepEqual(await run(t, text), [
    null,
    null,
    null,
    "some answers have web/iad1",
    "the name is not steered",
    "EU/XX is not an address, network or region of its map",
  ]);
});

test("a region is found in any letter case, and one without its continent is suggested", async (t) => {
  const text = `expect:
  - { name: www.example.org, client: na/us, from: [web/iad1] }
  - { name: www.example.org, client: us, from: iad }
`;
  assert.deepEqual(await run(t, text), [
    null,
    "us is not an address, network or region of its map; did you mean NA/US?",
  ]);
});

test("an expectation may be about another time", async (t) => {
  const { write, folder } = trialFolder(t);
  const weekly = "weekly: weekdays 18:00-23:00, timeZone: Europe/Berlin";
  write("azimuth.yaml", TRIAL_CONFIG.replace("fra1: {", `fra1: { active: { ${weekly} },`));
  const text = `expect:
  - { name: www.example.org, client: 85.214.0.1, at: "2026-12-21 18:00+01:00", from: fra }
  - { name: www.example.org, client: 85.214.0.1, at: "2026-12-21 17:59+01:00", from: lhr }
  - { name: www.example.org, client: 85.214.0.1, at: "2026-12-20 18:00+01:00", from: fra }
`;
  const report = await testConfig(`${folder}/azimuth.yaml`, write("azimuth.tests.yaml", text));
  assert.ok(!("error" in report), JSON.stringify(report));
  const whys = report.results.map(({ why }) => why);
  assert.deepEqual(whys, [null, null, "the answer has web/lhr1"]);
  assert.match(report.results[0]!.what, /for 85.214.0.1 at 2026-12-21 18:00\+01:00: from fra$/);
});

test("a resolver without client subnet gets what is near the server that it asks", async (t) => {
  const { write, folder } = trialFolder(t);
  const near = TRIAL_CONFIG.replace("node: {", "node: { location: lhr,").replace(
    "policies:",
    "policies:\n  asked: { pool: web, client: site }",
  );
  write("azimuth.yaml", near.replace("www: nearest", "www: asked"));
  const text = `expect:
  - { name: www.example.org, client: site, from: lhr }
  - { name: www.example.org, client: site, down: lhr, from: fra }
  - { name: www.example.org, client: site/iad, from: iad }
  - { name: www.example.org, client: site/EU/DE, from: fra }
  - { name: www.example.org, client: site, from: lhr }
  - { name: www.example.org, client: NA/US, from: iad }
  - { name: www.example.org, client: site/ida, from: iad }
  - { name: api.example.org, client: site, from: fra }
`;
  const report = await testConfig(`${folder}/azimuth.yaml`, write("azimuth.tests.yaml", text));
  assert.ok(!("error" in report), JSON.stringify(report));
  assert.deepEqual(
    report.results.map(({ why }) => why),
    [
      null,
      null,
      null,
      null,
      null,
      null,
      "ida is neither a POP nor a location; did you mean iad?",
      "policy nearest does not have the setting `client: site`",
    ],
  );
});

test("the loss of each POP is tried, with the load of the others", async (t) => {
  assert.deepEqual(await run(t, "survive: pop\nload: 7000\n"), [null, null, null]);
  const [fra, iad, lhr] = (await run(t, "survive: pop\nload: 11000\n")) as (string | null)[];
  assert.match(`${fra} ${iad} ${lhr}`, /at 1\d\d %/);
  assert.deepEqual(await run(t, "survive: endpoint\n"), [null, null, null]);
});

test("an invalid file is refused with the position of the error", async (t) => {
  assert.match(
    `${await run(t, "expect:\n  - { name: www.example.org, client: EU }\n")}`,
    /tests.yaml has errors\n2: expect\[0\]\.from is missing$/,
  );
  assert.match(`${await run(t, "surviv: pop\n")}`, /surviv is unknown; did you mean survive\?/);
  assert.match(`${await run(t, "expect: [\n")}`, /has errors/);
});

test("all clients of a region are checked, each address family counts, and names must exist", async (t) => {
  const { write, folder } = trialFolder(t);
  const run = async (config: string, text: string) => {
    write("azimuth.yaml", config);
    const report = await testConfig(`${folder}/azimuth.yaml`, write("azimuth.tests.yaml", text));
    assert.ok(!("error" in report), JSON.stringify(report));
    return report.results.map(({ why }) => why);
  };
  const wide = TRIAL_CONFIG.replace("pool: web }", "pool: web, spread: 2 }");
  const one = "expect:\n  - { name: www.example.org, client: NA/US, from: ";
  assert.deepEqual(await run(wide, `${one}iad }\n`), ["some answers have web/lhr1"]);
  assert.match(`${await run(wide, `${one}ams }\n`)}`, /ams/);
  const dual = TRIAL_CONFIG.replace("v4: 192.0.2.1,", 'v4: 192.0.2.1, v6: "2001:db8::1",');
  const [fra, ...others] = await run(dual, "survive: pop\n");
  assert.match(`${fra}`, /AAAA: no healthy endpoint is left/);
  assert.deepEqual(others, [null, null]);
  // A second name needs the first one only.
  const second = TRIAL_CONFIG.replace("pool: web }", "pool: web, skip: 2 }");
  assert.deepEqual(await run(second, "survive: pop\n"), [null, null, null]);
});

test("a file without any test is an error", async (t) => {
  for (const text of ["", "expect: []\n"]) assert.match(String(await run(t, text)), /has no tests/);
});
