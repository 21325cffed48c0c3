// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import fc from "fast-check";
import { Breach } from "../../../../src/base/common/assert.ts";
import { counters } from "../../../../src/base/layout/counters.ts";
import {
  COUNTER_BLOCK_WORDS,
  COUNTER_HIT,
  HISTOGRAM_WORDS,
} from "../../../../src/base/layout/gen/counters.ts";
import { addDurations } from "../../../../src/runtime/dataplane/durations.ts";
import {
  counterFamilies,
  durationSamples,
  type Family,
  generateExposition,
  type LongFamily,
  single,
} from "../../../../src/runtime/telemetry/metrics.ts";
import { counter, exposition, gauge } from "../../../support/families.ts";

const block = (worker: string, hit: number) => {
  const words = new Float64Array(COUNTER_BLOCK_WORDS);
  words[COUNTER_HIT] = hit;
  return { worker, words };
};

test("a page follows the text format", () => {
  const families: Family[] = [
    single("azimuth_zones", 3),
    counter("azimuth_probes_total", "Probes.", 7, { kind: "http", outcome: "pass" }),
  ];
  assert.equal(
    exposition(families),
    [
      "# HELP azimuth_zones Zones served.",
      "# TYPE azimuth_zones gauge",
      "azimuth_zones 3",
      "# HELP azimuth_probes_total Probes.",
      "# TYPE azimuth_probes_total counter",
      'azimuth_probes_total{kind="http",outcome="pass"} 7',
      "",
    ].join("\n"),
  );
});

test("M1: each metric has HELP and TYPE once, and its samples are grouped", () => {
  const text = exposition([
    counter("a_total", "A.", 1, { x: "1" }),
    gauge("b", "B.", 2),
    counter("a_total", "A.", 3, { x: "2" }),
  ]);
  assert.deepEqual(
    text.split("\n").filter((line) => !line.startsWith("# HELP") && line !== ""),
    ["# TYPE a_total counter", 'a_total{x="1"} 1', 'a_total{x="2"} 3', "# TYPE b gauge", "b 2"],
  );
});

test("M2: a sample that repeats name and labels is left out", () => {
  const text = exposition([gauge("g", "G.", 1, { x: "y" }), gauge("g", "G.", 2, { x: "y" })]);
  assert.equal(text.split("\n").filter((line) => line.startsWith("g{")).length, 1);
});

test("M3: every row of the counters is on the page, and no worker's number is lost", () => {
  const text = exposition(counterFamilies([block("udp-0", 5), block("udp-1", 7)]));
  for (const row of Object.values(counters)) {
    const name = row.metric + (row.labels === "" ? "" : `{${row.labels}}`);
    assert.ok(text.includes(`\n${name} `), name);
  }
  assert.match(text, /^azimuth_answers_total\{result="hit"\} 12$/m);
});

test("a histogram is in seconds, and its buckets are cumulative", () => {
  const words = new Float64Array(HISTOGRAM_WORDS);
  addDurations(words, 0, 0.007, 2);
  addDurations(words, 0, 3, 1);
  addDurations(words, 0, 5000, 1);
  const samples = durationSamples([{ labels: { w: "x" }, words }]);
  const text = exposition([{ name: "a_seconds", help: "A.", type: "histogram", samples }]);
  assert.match(text, /^# TYPE a_seconds histogram$/m);
  const buckets = [...text.matchAll(/^a_seconds_bucket\{w="x",le="(.*)"\} (\d+)$/gm)];
  assert.equal(buckets.length, HISTOGRAM_WORDS - 1);
  const at = new Map(buckets.map(([, le, count]) => [le, Number(count)]));
  const bounds = ["0.000005", "0.00001", "0.002", "0.005", "1", "+Inf"];
  assert.deepEqual(
    bounds.map((le) => at.get(le)),
    [0, 2, 2, 3, 3, 4],
  );
  assert.match(text, /^a_seconds_sum\{w="x"\} 5\.003014\d*$/m);
  assert.match(text, /^a_seconds_count\{w="x"\} 4$/m);
});

test("per worker, a label names the worker", () => {
  const families = counterFamilies([block("udp-0", 5), block("udp-1", 7)], { perWorker: true });
  const text = exposition(families);
  assert.match(text, /^azimuth_answers_total\{result="hit",worker="udp-0"\} 5$/m);
  assert.match(text, /^azimuth_answers_total\{result="hit",worker="udp-1"\} 7$/m);
});

test("counter rows follow the naming convention for counters", () => {
  for (const row of Object.values(counters)) assert.match(row.metric, /^azimuth_[a-z_]+_total$/);
});

test("a short block fails an assertion instead of giving zeros", () => {
  assert.throws(() => counterFamilies([{ worker: "x", words: new Float64Array(3) }]), Breach);
});

test("label values come back from the page as they went in", () => {
  fc.assert(
    fc.property(fc.string({ unit: "grapheme" }), (value) => {
      const lines = exposition([gauge("g", "G.", 1, { v: value })]).split("\n");
      assert.equal(lines.length, 4);
      const quoted = /^g\{v="(.*)"\} 1$/s.exec(lines[2]!)![1]!;
      assert.equal(
        quoted.replace(/\\(.)/g, (_, c: string) => (c === "n" ? "\n" : c)),
        value,
      );
    }),
  );
});

test("help texts keep to one line", () => {
  assert.match(exposition([gauge("g", "a\nb\\c", 1)]), /^# HELP g a\\nb\\\\c$/m);
});

test("infinity and NaN are spelled as the format spells them", () => {
  const page = (value: number) => exposition([gauge("g", "G.", value)]).split("\n")[2];
  assert.equal(page(Number.POSITIVE_INFINITY), "g +Inf");
  assert.equal(page(Number.NEGATIVE_INFINITY), "g -Inf");
  assert.equal(page(Number.NaN), "g NaN");
});

test("names and types that no scraper would accept fail an assertion", () => {
  assert.throws(() => exposition([gauge("a-b", "", 1)]), Breach);
  assert.throws(() => exposition([gauge("a", "", 1, { "x-y": "1" })]), Breach);
  assert.throws(() => exposition([gauge("a", "", 1), counter("a", "", 1)]), Breach);
});

test("promtool accepts the name of every metric in the source", {
  skip: spawnSync("promtool", ["--version"]).error !== undefined && "promtool is not installed",
}, () => {
  const files = globSync(join(import.meta.dirname, "../../../../{src,workers}/**/*.ts"));
  const names = files.flatMap(
    (file) => readFileSync(file, "utf8").match(/(?<=")azimuth_\w+(?=")/g) ?? [],
  );
  assert.ok(names.includes("azimuth_stream_work_seconds_total"));
  // test/e2e/telemetry/prometheus.test.ts checks the real types and labels.
  const families = names.map((name) =>
    (name.endsWith("_total") ? counter : gauge)(name, "Help.", 0),
  );
  const input = exposition(families);
  const { status, stdout, stderr } = spawnSync("promtool", ["check", "metrics"], { input });
  assert.equal(status, 0, `${stdout}${stderr}`);
});

test("a long family comes in few pieces, and no sample has a label of its neighbour", () => {
  const forms = [{ a: "1", b: "2" }, { b: "1", a: "2" }, { b: "1" }, {}];
  const texts = ['{a="1",b="2"}', '{b="1",a="2"}', '{b="1"}', ""];
  const samples = Array.from({ length: 1000 }, (_, i) => ({ labels: forms[i % 4]!, value: i }));
  const long = { name: "m", help: "M.", type: "gauge", samples: samples.values(), holds: 0 };
  const pieces = [...generateExposition([long as LongFamily])];

  assert.ok(pieces.length < 10);
  assert.deepEqual(
    pieces.join("").split("\n").slice(2, -1),
    samples.map((_, i) => `m${texts[i % 4]} ${i}`),
  );
});
