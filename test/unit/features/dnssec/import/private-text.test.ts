// SPDX-License-Identifier: Apache-2.0
/** Private keys in the forms of other signers. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { formatBindPrivateKey } from "../../../../../src/features/dnssec/export-keys.ts";
import {
  parsePrivateKeys,
  privateKeyToPem,
} from "../../../../../src/features/dnssec/import/private-text.ts";
import {
  generateKey,
  privateKeyObject,
  publicKeyOf,
} from "../../../../../src/runtime/keys/key-pair.ts";
import { makeActiveKey } from "../../../../../src/serving/sign/key-state.ts";

const idsIn = (text: string, algorithm: number) =>
  parsePrivateKeys(text).map((one) =>
    typeof one === "string" ? one : publicKeyOf(one.pkcs8, algorithm, 257).id,
  );

test("keys are read in both forms, with any line ends, and from a dump of a database", () => {
  for (const algorithm of [13, 14, 15, 16]) {
    const { key, pkcs8 } = generateKey(algorithm, 257);
    for (const text of [
      formatBindPrivateKey(makeActiveKey(key, "csk", 0), pkcs8),
      privateKeyToPem({ pkcs8 }),
    ]) {
      const dump = `INSERT INTO cryptokeys VALUES (1,'${text.replaceAll("\n", "\\n")}');\n`;
      const all = [text, text.replaceAll("\n", "\r\n"), text.replaceAll("\n", " \n\n  "), dump];
      assert.deepEqual(
        idsIn(all.join(""), algorithm),
        all.map(() => key.id),
      );
    }
  }
});

test("an unusable key is reported with the cause, without leaking key material", () => {
  const { pkcs8 } = generateKey(13, 257);
  const options = { type: "pkcs8", format: "pem", cipher: "aes-128-cbc", passphrase: "p" } as const;
  const head = "Private-key-format: v1.3\nAlgorithm:";
  for (const [text, cause] of [
    [`${privateKeyObject(pkcs8).export(options)}`, /encrypted/],
    [privateKeyToPem({ pkcs8 }).slice(0, 100), /truncated/],
    [`${head} 3 (DSA)\n`, /algorithm 3, which is not supported/],
    [`${head} 8\nModulus: AQAB\n`, /no line PublicExponent/],
    [`${head} 13\nLabel: AQAB\n`, /hardware/],
    [`${head} 15\nPrivateKey: AQAB\n`, /not a key for ED25519/],
  ] as const) {
    assert.match(idsIn(text, 13).join(), cause);
    assert.doesNotMatch(idsIn(text, 13).join(), /AQAB|MIG/);
  }
});
