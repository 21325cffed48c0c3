// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { formatTopScreen, type Top } from "../../../../src/features/overview/text.ts";
import { view } from "../../app/api/sample.ts";

const v = view();
const [pop] = v.pops();
const top: Top = {
  status: { ...v.status(), live: v.live(), ready: v.ready() },
  pops: v.pops(),
  rates: v.history("hour"),
  changes: v.transitions(3),
};
const many = Array.from({ length: 50 }, (_, i) => ({ ...pop!, pop: `p${i}`, answersPerSecond: i }));

test("POPs in trouble come first, and the last change is shown", () => {
  const text = formatTopScreen(top, 24, false);
  assert.match(
    text,
    /^ns1 {2}ready {2}13 queries\/s, 99 % within 80 µs, 1 of 2 endpoints up, 1 zone\n/,
  );
  assert.match(text, /\niad +0 of 1 up, 1 unknown[^\n]*\nfra +1 of 1 up +50 % +13 +={20}\n/);
  assert.match(text, /LAST CHANGES[^\n]*\n2026-11-22T10:00:03Z +endpoint fra-1 +up/);
});

test("the overview fits any number of lines, and notes what is left out", () => {
  for (const rows of [4, 5, 8, 24, 60]) {
    const lines = formatTopScreen({ ...top, pops: many }, rows, false)
      .trimEnd()
      .split("\n");
    assert.ok(lines.length <= rows, `${lines.length} lines for ${rows}`);
  }
  assert.match(
    formatTopScreen({ ...top, pops: many }, 24, false),
    /\np49 [\s\S]*\nand \d+ more POPs\n/,
  );
  assert.match(formatTopScreen({ ...top, pops: [] }, 24, false), /There are no POPs/);
});

test("problems are shown below the first line, and control characters are made visible", () => {
  const ready = { ok: false, reasons: ["no \u001b[2Jtable"] };
  const text = formatTopScreen({ ...top, status: { ...top.status, ready } }, 24, false);
  assert.match(text, /^ns1 {2}not ready .*\nno \\x1b\[2Jtable\n/);
});
