// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { ELEMENTS_MAX, parseInParts } from "../../../../src/features/powerdns/json-parts.ts";
import { createPrng, nextRandom } from "../../../support/prng.ts";

function parse(text: string): { readonly value: unknown; readonly pauses: number } {
  const steps = parseInParts(Buffer.from(text));
  for (let pauses = 0; ; pauses += 1) {
    const { done, value } = steps.next();
    if (done) return { value, pauses };
  }
}

/** Shorter texts are parsed at once. */
const PADDING = " ".repeat(64 * 1024);

test("J1: a damaged document is read or refused as by JSON.parse", () => {
  const samples = [
    '{"a":"x]\\"","rrsets":[{"r":[1,"ü,"]},[2,{}],null],"b":{"c":[3]},"d":[ ],"__proto__":[7]}',
    '[[1,2],[],"\\\\",{"a":[1]},[[3],"["]]',
    '{"a":[1],"a":[2,3],"b":"[0]"}',
  ];
  const prng = createPrng(7);
  const below = (count: number): number => nextRandom(prng) % count;
  const outcomeOf = (read: () => unknown): unknown => {
    try {
      return read();
    } catch (error) {
      return (error as Error).name;
    }
  };
  let valid = 0;
  for (let round = 0; round < 400; round += 1) {
    let text = samples[round % samples.length]!;
    for (let edits = below(3); edits > 0; edits -= 1) {
      const at = below(text.length);
      text =
        text.slice(0, at) +
        (['"', ..."\\,[]{}: 0\u0001"][below(14)] ?? "") +
        text.slice(at + below(2));
    }
    const expected = outcomeOf(() => JSON.parse(text));
    assert.deepEqual(
      outcomeOf(() => parse(text + PADDING).value),
      expected,
      text,
    );
    if (expected !== "SyntaxError") valid += 1;
  }
  assert.ok(valid > 100 && valid < 300);
});

test("each element of a long list is parsed in a separate step", () => {
  const rrsets = Array.from({ length: 3000 }, (_, i) => ({ name: `host-${i}.example.org.` }));
  const { value, pauses } = parse(JSON.stringify({ rrsets }));
  assert.deepEqual(value, { rrsets });
  assert.ok(pauses >= rrsets.length);
});

test("a part that would be slow to parse is refused, but a long string is not", () => {
  const many = `[${"{},".repeat(100_000)}{}]`;
  assert.throws(() => parse(`{"rrsets":[${many}]}`), { status: 413 });
  assert.throws(() => parse(`{"a":{"b":${many}}}`), { status: 413 });
  assert.throws(() => parse(`{"a":[${"0,".repeat(ELEMENTS_MAX)}0]}`), { status: 413 });
  assert.deepEqual(parse(JSON.stringify({ zone: many })).value, { zone: many });
});
