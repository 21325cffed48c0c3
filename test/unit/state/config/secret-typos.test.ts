// SPDX-License-Identifier: Apache-2.0
/** Findings go to logs, to the status and to pull requests. So a typo near a secret must not make them quote it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { loadConfigText } from "../../../../src/state/config/load.ts";

const BASE64 = "UGxhbnRlZFNlY3JldDAxMjM0NTY3ODlhYmNkZWZnaGk=";
const HEX = "5ec2e75ec2e75ec2e75ec2e75ec2e7aa";
const WORD = "Pl4ntedT0kenPl4ntedT0ken";

const TEXTS = [
  `keys:\n  k:\n    algorithm: hmac-sha256\n    secret: ${BASE64}\nzones: {}\n`,
  `keys: { k: { secret: "${BASE64}", algorithm: hmac-sha256 } }\nzones: {}\n`,
  `node:\n  cookies:\n    secrets:\n      - ${HEX}\nzones: {}\n`,
  `node: { cookies: { secrets: ["${HEX}"] } }\nzones: {}\n`,
  `node:\n  webhooks:\n    w:\n      url: https://hooks.example/services/${WORD}\nzones: {}\n`,
  `node: { otlp: { url: "https://u:${WORD}@otlp.example" } }\nzones: {}\n`,
  `node:\n  databases:\n    d: { file: d.mmdb, url: "https://geo.example/?key=${WORD}" }\nzones: {}\n`,
  `node:\n  cluster:\n    etcd: { endpoints: ["https://u:${WORD}@etcd.example"] }\nzones: {}\n`,
  `node:\n  apiAccess:\n    tokens:\n      t: { role: read, sha256: azimuth_${WORD} }\nzones: {}\n`,
  `node:\n  apiAccess:\n    oidc: { clientId: a, secret: ${WORD} }\nzones: {}\n`,
  `sources: { s: "https://list.example/?token=${WORD}" }\nzones: {}\n`,
  `node:\n  signing: { secret: ${WORD} }\nzones: {}\n`,
  `sources:\n  s:\n    url: { address: "https://list.example/?token=${WORD}" }\nzones: {}\n`,
];

const findSecret = (text: string): string => [BASE64, HEX, WORD].find((s) => text.includes(s))!;

/** Each text with one character deleted or inserted, outside of the secret. */
function* listTypos(text: string): Generator<string> {
  const start = text.indexOf(findSecret(text));
  const end = start + findSecret(text).length;
  for (let at = 0; at < text.length; at += 1) {
    if (at > start && at < end) continue;

    if (at !== start) yield text.slice(0, at) + text.slice(at + 1);
    for (const sign of ' \n\t"*!|:[,') yield text.slice(0, at) + sign + text.slice(at);
  }
}

const quotes = (output: string, text: string): boolean =>
  output.includes(findSecret(text).slice(2, 14));

test("no finding about a configuration with a typo quotes a secret", () => {
  const options = { defaultCountryFile: "", machine: { hostName: "ns1", cpuCount: 1 } };
  const leaks = TEXTS.flatMap((text) =>
    [...listTypos(text)].flatMap((typo) => {
      const { faults } = loadConfigText("azimuth.yaml", Buffer.from(typo), options);
      return faults.filter(({ detail }) => quotes(detail, text)).map(({ detail }) => detail);
    }),
  );
  assert.deepEqual([...new Set(leaks)], []);
});
