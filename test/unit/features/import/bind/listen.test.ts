// SPDX-License-Identifier: Apache-2.0
/** An import listens where BIND did, or on less: never on more, and never in plain where TLS was. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { parse } from "yaml";
import { importConfig } from "../../../../../src/features/import/offline.ts";
import { createFolder } from "../../../../support/control.ts";

const HERE = ["127.0.0.1:53"];
const TLS = 'tls t { cert-file "c"; key-file "k"; }; http h { endpoints { "/q"; }; };';

function listenOf(t: TestContext, options: string) {
  const text = `${TLS} acl Own { 192.0.2.1; 2001:db8::1; };\noptions { ${options} };\n`;
  const { yaml, notes } = importConfig("bind", createFolder(t).write("named.conf", text));
  const told = notes.map((one) => one.text).filter((one) => /listen/.test(one));
  return { listen: parse(yaml!).node.listen, told: told.join("\n") };
}

test("listen-on is converted with addresses, named lists and BIND's defaults", (t) => {
  const cases: readonly (readonly [string, readonly string[]])[] = [
    ["", ["0.0.0.0:53", "[::]:53"]],
    [
      "listen-on { own; }; listen-on-v6 port 5353 { OWN; };",
      ["192.0.2.1:53", "[2001:db8::1]:5353"],
    ],
    ["port 5354; listen-on { own; };", ["192.0.2.1:5354", "[::]:5354"]],
    ["port 5354; listen-on port 53 { own; };", ["192.0.2.1:53", "[::]:5354"]],
    ["listen-on { Any; }; listen-on-v6 { none; };", ["0.0.0.0:53"]],
  ];
  for (const [options, wanted] of cases) {
    const { listen, told } = listenOf(t, options);
    assert.deepEqual(listen, wanted, options);
    assert.equal(told, "", options);
  }
});

test("a setting that cannot be expressed is left out with a note, and never becomes every address", (t) => {
  const off = "listen-on-v6 { none; };";
  const cases: readonly (readonly [string, readonly string[], RegExp])[] = [
    [
      `listen-on { localhost; }; ${off}`,
      ["127.0.0.1:53"],
      /localhost was converted to 127\.0\.0\.1/,
    ],
    [`listen-on { !192.0.2.2; any; }; ${off}`, HERE, /as a whole: it has exceptions/],
    [`listen-on { 192.0.2.0/24; }; ${off}`, HERE, /192\.0\.2\.0\/24 is left out/],
    [`listen-on port 853 tls t { any; }; ${off}`, HERE, /port 853 tls t is left out/],
    [`listen-on port 443 tls t http h { any; }; ${off}`, HERE, /tls t http h is left out/],
    [`listen-on port 80 http h { any; }; ${off}`, HERE, /http h is left out/],
    [`listen-on { none; }; ${off}`, HERE, /no listen address could be converted/],
  ];
  for (const [options, wanted, note] of cases) {
    const { listen, told } = listenOf(t, options);
    assert.deepEqual(listen, wanted, options);
    assert.match(told, note);
  }
});
