// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { KEPT_SECRET } from "../../../../src/state/config/checkout.ts";
import {
  createSecretMask,
  findKeptSecrets,
  readInlineSecrets,
  replaceInlineSecrets,
  withoutSecrets,
} from "../../../../src/state/config/inline-secrets.ts";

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
  const mark = "# azimuth export: keep this line.\n";
  for (const row of [
    `{ secret: "${SECRET.replace("/", "\\/")}" }`,
    `{ <<: { secret: ${SECRET} } }`,
  ]) {
    const hidden = hide(`${mark}keys:\n  a: ${row}\n`);
    assert.match(hidden, /^# azimuth export:.*\nkeys:\n {2}a:\n {4}secret: kept-on-servers\n$/);
  }
});

test("the mask hides secrets wherever they stand, and keeps the names of files", () => {
  const mask = createSecretMask([`keys:\n  a:\n    secret:\n      ${SECRET}\n`]);
  assert.equal(mask(`      ${SECRET}`), "      (not shown)");
  assert.equal(mask("b: { secret: test, name: b }"), "b: { secret: (not shown), name: b }");
  assert.equal(mask("secretFile: a.secret"), "secretFile: a.secret");
});

test("the mask hides a short secret, one in two lines, and credentials in addresses", () => {
  const [head, tail] = [SECRET.slice(0, 20), SECRET.slice(20)];
  const mask = createSecretMask([
    `keys:\n  a: { secret: !!str c2hvcnQ= }\n  b:\n    secret: "${head}\\\n      ${tail}"\n`,
  ]);
  assert.equal(mask("{ secret: !!str c2hvcnQ= }"), "{ secret: (not shown) (not shown) }");
  assert.equal(mask(`      ${tail}"`), '      (not shown)"');
  assert.equal(
    mask("url: https://u:pw@a.example/?role=edge&api_key=abc"),
    "url: https://u:(not shown)@a.example/?role=edge&api_key=(not shown)",
  );
});

test("a YAML alias cannot copy a restored secret into a public field", () => {
  const text = `keys: { a: { secret: &s ${KEPT_SECRET} } }\npops: { fra: { records: { TXT: *s } } }\n`;
  const { secrets } = findKeptSecrets(text, new Map([["a", SECRET]]));
  assert.match(replaceInlineSecrets(text, secrets), /secret: c2Vj.*TXT: kept-on-servers/s);
});

test("a secret that no parser finds is hidden by its form", () => {
  const mask = createSecretMask([]);
  const comments = [`# former: ${SECRET}`, `# key "x" { secret "${SECRET}"; };`];
  for (const line of [...comments, `secrte: ${SECRET}`, `a: { secret: &x ${SECRET}}`])
    assert.doesNotMatch(mask(line), /c2Vj/);
  assert.doesNotMatch(withoutSecrets(`${comments.join("\n")}\nzones: {}\n`), /c2Vj/);

  const dkim = `TXT: "v=DKIM1; p=${SECRET}"`;
  assert.equal(mask(dkim), dkim);
});
