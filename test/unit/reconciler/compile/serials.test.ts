// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { lacksNewSerial } from "../../../../src/reconciler/compile/serials.ts";
import { compileZone } from "../../../../src/reconciler/compile/zone.ts";
import { createFolder } from "../../../support/control.ts";
import { zoneText } from "../../../support/daemon.ts";

test("a new serial is needed only if records change under an equal or older serial", (t) => {
  const { folder, write } = createFolder(t);
  const file = join(folder, "example.org.zone");
  const compile = (serial: number, ...lines: string[]) => {
    write("example.org.zone", zoneText(serial, ...lines));
    return compileZone({ apex: "example.org.", file, steered: [], known: null });
  };
  const first = compile(0xffff_fff0, "a A 192.0.2.1");
  const { serial, shards } = first.built!;
  const before = { serial, digests: shards.digests };
  const lacks = (result: typeof first) => lacksNewSerial(before, result.built!);

  assert.equal(lacks(compile(serial, "a A 192.0.2.1", "; longer")), false);
  assert.equal(lacks(compile(serial, "a A 192.0.2.2")), true);
  assert.equal(lacks(compile(serial - 1, "a A 192.0.2.1")), true);
  // RFC 1982: the circle goes on at zero.
  assert.equal(lacks(compile(5, "a A 192.0.2.2")), false);
});
