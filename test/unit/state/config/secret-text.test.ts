// SPDX-License-Identifier: Apache-2.0
/** Secrets in the forms that tools write, and a line for what has none. */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import {
  parseCookieSecrets,
  parseTsigKeyName,
  parseTsigSecret,
} from "../../../../src/state/config/secret-text.ts";

const SECRET = "//Ak9nH0Fzhw/lW7TJFpahi5g4n4wbzkEbvHFgYnJpU=";
const WRAPPED = `${SECRET.slice(0, 24)}\r\n${SECRET.slice(24)}\r\n`;
const COOKIE = "00112233445566778899aabbccddeeff";
const OTHER = "ffeeddccbbaa99887766554433221100";

const KEYGEN = `key "edge" {\n\talgorithm hmac-sha256;\n\tsecret "${SECRET}";\n};\n`;

test("a secret is found in each form", () => {
  const forms = [
    ...[SECRET, `${SECRET}\n`, `"${SECRET}"`, `'${SECRET}';`, WRAPPED, `"${WRAPPED}"`],
    ...[
      `# of the edge\n${SECRET} # mine\n`,
      `; secret "x"\n${SECRET}`,
      `// a\n${SECRET}\n/* b\n */`,
    ],
    ...[KEYGEN.replace("edge", "secret"), KEYGEN.replace('"edge"', "secret")],
    ...[KEYGEN, `# To activate this key, …\n${KEYGEN}\n# secret "x"\nupdate-policy {\n};\n`],
    `# hmac-sha256:edge:${SECRET}\nkey:\n  - id: edge\n    algorithm: hmac-sha256\n    secret: ${SECRET}\n`,
    `key: name: "secret" algorithm: sha256 secret: "${SECRET}"\n`,
    `key: name: edge algorithm: sha256 secret: "${SECRET}"\n`,
    ...[`hmac-sha256:edge:${SECRET}`, `edge:${SECRET}`, `TSIG_SECRET=${SECRET}`],
    `{ "algorithm": "hmac-sha256", "secret": "${SECRET}" }`,
    `Private-key-format: v1.3\nAlgorithm: 163 (HMAC_SHA256)\nKey: ${SECRET}\nBits: AAA=\n`,
  ];
  forms.push(`edge. 300 IN KEY 512 3 163 ${SECRET.slice(0, 20)} ${SECRET.slice(20)}\n`);
  for (const form of forms) assert.equal(parseTsigSecret(form, "hmac-sha256"), SECRET, form);
  assert.equal(parseTsigSecret("secret==", "hmac-sha256"), "secret==");
});

test("the name of the key is found where the file has one", () => {
  const forms = [
    ...[KEYGEN, KEYGEN.replace('"edge"', "Edge."), `# hmac-sha256:x:${SECRET}\n${KEYGEN}`],
    `key:\n  - id: edge\n    algorithm: hmac-sha256\n    secret: ${SECRET}\n`,
    `key:\n    name: "edge"\n    algorithm: hmac-sha256\n    secret: "${SECRET}"\n`,
    ...[`hmac-sha256:edge:${SECRET}`, `edge. IN KEY 512 3 163 ${SECRET}`],
  ];
  for (const form of forms) assert.equal(parseTsigKeyName(form), "edge.", form);
  for (const form of [SECRET, WRAPPED, `TSIG_SECRET=${SECRET}`])
    assert.equal(parseTsigKeyName(form), null);
});

test("a file without a secret is reported with its place, and without its content", () => {
  const cases: readonly (readonly [string, number, RegExp])[] = [
    ["", 0, /no secret/],
    ["# nothing yet\n\n", 0, /no secret/],
    ['key "edge" {\n  secret "";\n};', 2, /no secret/],
    ["\nhunter2 hunter2!", 2, /not valid base64/],
    // A name or a comment before the secret has signs of Base64 alone.
    ...[`edge ${SECRET}`, `edge\n${SECRET}`, `//edge12\n${SECRET}`].map(
      (text) => [text, 1, /not valid base64/] as const,
    ),
    ...[SECRET.slice(0, 30), SECRET.slice(0, -1), KEYGEN.replace("=", "")].map(
      (text) => [text, text.startsWith("key") ? 3 : 1, /is incomplete/] as const,
    ),
    [`${KEYGEN}${KEYGEN}`, 7, /a second secret/],
    [
      KEYGEN.replace("sha256", "sha512"),
      3,
      /is for hmac-sha512, but the configuration has hmac-sha256/,
    ],
  ];
  for (const [text, line, reason] of cases) {
    const found = parseTsigSecret(text, "hmac-sha256");
    assert.ok(typeof found !== "string", text);
    assert.equal(found.line, line, text);
    assert.match(found.error, reason);
    assert.doesNotMatch(found.error, /hunter2/);
  }
});

test("cookie secrets are read one per line, bare or in the syntax of other servers", () => {
  const lines = [COOKIE, `"${COOKIE}"`, `cookie-secret "${COOKIE}";`, `cookie-secret: "${COOKIE}"`];
  for (const line of [...lines, `  - secret: 0x${COOKIE}`, `active : ${COOKIE}`]) {
    assert.deepEqual(
      parseCookieSecrets(`# today\r\n${line}\r\n${OTHER} # before\n`),
      [COOKIE, OTHER],
      line,
    );
  }
  assert.deepEqual(parseCookieSecrets(" \n"), { line: 0, error: "the file has no secret" });
  for (const wrong of [`${COOKIE}0`, `a${COOKIE}`, COOKIE.slice(1), "secret"]) {
    assert.deepEqual(
      parseCookieSecrets(`${COOKIE}\n${wrong}`),
      { line: 2, error: "this line is not a cookie secret of 32 hexadecimal digits" },
      wrong,
    );
  }
});

test("any text gives a secret or a reason", () => {
  const piece = fc.constantFrom(
    "secret",
    "key",
    '"',
    "'",
    ":",
    "\n",
    " ",
    "=",
    ";",
    "/*",
    "#",
    "AAAA",
  );
  fc.assert(
    fc.property(
      fc.array(fc.oneof(piece, fc.string({ maxLength: 5 })), { maxLength: 40 }),
      (all) => {
        const found = parseTsigSecret(all.join(""), "hmac-sha256");
        assert.ok(typeof found !== "string" || /^[A-Za-z0-9+/]+={0,2}$/.test(found));
        parseCookieSecrets(all.join(""));
      },
    ),
  );
});
