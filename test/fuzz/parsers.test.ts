// SPDX-License-Identifier: Apache-2.0
/** No input makes one of our own parsers throw, loop for ever, or take quadratic time. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { bounded, fuzz } from "../support/fuzz.ts";
import { binaryFormats } from "./binary-formats.ts";
import { textFormats } from "./text-formats.ts";

for (const [name, one] of Object.entries({ ...binaryFormats, ...textFormats })) {
  test(name, () => fuzz(one));
}

test("canary: an endless loop and a crash are found", () => {
  const endless = (): void => {
    for (;;);
  };
  assert.throws(() => bounded(endless, 20), /timed out/);
  const read = (octets: Buffer) => octets.readUInt32BE(0);
  assert.throws(() => fuzz({ samples: ["abcd"], pieces: ["a"], read }), /Property failed/);
});

test("the parsers handle the inputs that fuzzing has found", () => {
  const run = (piece: string): string => piece.repeat(100_000);
  const bind = (list: string): string =>
    `${list} options { blackhole { a; }; }; zone "z" { type primary; file "z"; allow-transfer { a; }; also-notify { p; }; };`;
  const found = [
    ["configurations of BIND", run("{")],
    [
      "configurations of BIND",
      bind("acl a { a; a; a; a; a; a; }; primaries p { p; p; p; p; p; p; };"),
    ],
    ["lists of resolvers", `192.0.2.1,${run(" ")}EU/DE"`],
    ["lists of resolvers", run("1.")],
    ["round trips for the agent", run("::")],
    ["names, addresses, times and other single values", `${run(" ")}!`],
  ] as const;
  for (const [name, text] of found) bounded(() => textFormats[name]!.read(Buffer.from(text)));
});
