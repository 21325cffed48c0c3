// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { type Comparison, comparisonTable, verdictOf } from "../../../bench/manual/comparison.ts";
import { benchmarkFiles, fill } from "../../../bench/manual/page.ts";
import { publish, type Results, readPublished } from "../../../bench/manual/results.ts";
import { inFolder } from "../../../bench/support/kit.ts";

const cost = (values: Comparison["values"]): Comparison => ({ label: "ms", values });

test("every server that is better by a tenth is listed as ahead", () => {
  const row = cost({ Azimuth: 100, NSD: 50, Knot: 80, gdnsd: 95 });
  assert.deepEqual(verdictOf(row), { ratio: 2, ahead: "NSD, Knot" });
  assert.deepEqual(verdictOf({ ...row, isRate: true }), { ratio: 100 / 95, ahead: "level" });
  assert.equal(verdictOf(cost({ Azimuth: 100, NSD: 120, Knot: 300 }))?.ahead, "Azimuth");
});

test("a row of Azimuth alone has no winner", () => {
  const rows = [{ label: "saved", values: { Azimuth: 1 } }, cost({ Azimuth: 9, NSD: 1 })];
  assert.match(comparisonTable(rows), /^\| saved \| 1 \| – \| – \| – \|$/m);
});

test("only the marked blocks of a page are replaced", () => {
  const page = (text: string) => `before\n<!-- figures: a -->\n${text}<!-- end -->\nafter\n`;
  assert.equal(fill(page("old\n"), { a: "new" }), page("\nnew\n\n"));
  assert.throws(() => fill(page(""), {}), /no figures named a/);
  assert.throws(() => fill(page(""), { a: "| NaN |" }), /missing in a/);
});

test("a result without a figure of Azimuth is refused", () => {
  const published = readPublished();
  const axfr = {
    records: 5,
    rows: [
      { name: "azimuth", ms: null },
      { name: "nsd", ms: 1 },
    ],
  };
  const broken = { ...published["transfer-out"], results: { axfr } };
  assert.throws(
    () => benchmarkFiles({ ...published, "transfer-out": broken }),
    /no figure: outgoing/,
  );
});

test("a part that was never run is named, and its rows appear when it has been", () => {
  const { tcp: _, forward: _forward, ...others } = readPublished();
  const without = benchmarkFiles(others as Results);
  assert.match(without["docs/reference/benchmarks.md"]!, /Not measured yet: run `[^`]+ -- tcp`/);
  assert.doesNotMatch(without["docs/reference/benchmarks.md"]!, /TCP query/);
  const rows = { kept: { "azimuth-native": 5, before: 1, gdnsd: 10 } };
  const files = benchmarkFiles({ ...others, tcp: { ...others.answers, results: { rows } } });
  assert.match(
    files["docs/reference/benchmarks.md"]!,
    /kept connection, CPU µs \| 5 \| 10 \| 0.50 \| Azimuth/,
  );
});

test("the README claims one commit and machine only if all its rows have them", () => {
  const environment = { ...readPublished().answers.environment, commit: "abc", cpu: "Z80" };
  const parts = Object.entries(readPublished()).map(([name, one]) => [
    name,
    { ...one, environment },
  ]);
  const alike = Object.fromEntries(parts);
  assert.match(benchmarkFiles(alike)["README.md"]!, /All rows are of commit abc on 2 × Z80/);

  const overload = { ...alike.overload, environment: { ...environment, cpu: "6502" } };
  assert.match(benchmarkFiles({ ...alike, overload })["README.md"]!, /several commits or machines/);
});

test("a server that cannot serve the data is shown as such", () => {
  const signed = { ...cost({ Azimuth: 1 }), notes: { gdnsd: "no DNSSEC" } };
  assert.match(comparisonTable([cost({ Azimuth: 1, gdnsd: 1 }), signed]), /\| 1 \| no DNSSEC \|/);
});

test("a former result is removed when no part uses it any more", () =>
  inFolder((folder) =>
    inFolder(async (source) => {
      writeFileSync(join(folder, "manual.json"), '{ "answers": "old.json", "large": "old.json" }');
      writeFileSync(join(folder, "old.json"), "{}");
      for (const name of ["a.json", "b.json"]) writeFileSync(join(source, name), "{}");
      publish("answers", join(source, "a.json"), folder);
      assert.deepEqual(readdirSync(folder).sort(), ["a.json", "manual.json", "old.json"]);
      publish("large", join(source, "b.json"), folder);
      assert.deepEqual(readdirSync(folder).sort(), ["a.json", "b.json", "manual.json"]);
      const index = JSON.parse(readFileSync(join(folder, "manual.json"), "utf8"));
      assert.deepEqual(index, { answers: "a.json", large: "b.json" });
    }),
  ));
