// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { KEPT_SECRET } from "../../../src/config/checkout.ts";
import {
  createSecretMask,
  readInlineSecrets,
  replaceInlineSecrets,
} from "../../../src/config/inline-secrets.ts";

const SECRET = "c2VjcmV0L3NlY3JldC9zZWNyZXQv/3NlY3JldA==";

function hide(text: string): string {
  const ids = [...readInlineSecrets(text).keys()];
  return replaceInlineSecrets(text, new Map(ids.map((id) => [id, KEPT_SECRET])));
}

test("secrets are left out and put back without another change", () => {
  const texts = [
    `keys:\n  a: {secret: ${SECRET}}   # ours\n  test: { secret: 'test' }\nzones: {}\n`,
    `keys:\r\n  a:\r\n    secret: >-\r\n      ${SECRET}\r\n  b: { secretFile: b }\r\n`,
    `keys:\n  a: &both { secret: "${SECRET}" }\n  b: *both\n`,
    `keys:\n  a: { secret: &one ${SECRET} }\n  b: { secret: *one }\n`,
    JSON.stringify({ keys: { a: { secret: SECRET } } }),
  ];
  for (const text of texts) {
    const hidden = hide(text);
    assert.deepEqual(new Set(readInlineSecrets(hidden).values()), new Set([KEPT_SECRET]), text);
    assert.equal(replaceInlineSecrets(hidden, readInlineSecrets(text)), text);
  }
});

test("a secret with escapes or from a merge is left out too", () => {
  const mark = "# azimuth export 4: keep this line.\n";
  for (const row of [
    `{ secret: "${SECRET.replace("/", "\\/")}" }`,
    `{ <<: { secret: ${SECRET} } }`,
  ]) {
    const hidden = hide(`${mark}keys:\n  a: ${row}\n`);
    assert.match(hidden, /^# azimuth export 4:.*\nkeys:\n {2}a:\n {4}secret: kept-on-servers\n$/);
  }
});

test("the mask hides secrets wherever they stand, and keeps the names of files", () => {
  const mask = createSecretMask([`keys:\n  a:\n    secret:\n      ${SECRET}\n`]);
  assert.equal(mask(`      ${SECRET}`), "      (not shown)");
  assert.equal(mask("b: { secret: test, name: b }"), "b: { secret: (not shown), name: b }");
  assert.equal(mask("secretFile: a.secret"), "secretFile: a.secret");
});
