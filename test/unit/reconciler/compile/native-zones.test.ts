// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { utimesSync } from "node:fs";
import { test } from "node:test";
import { readFileStamp } from "../../../../src/base/system/file-stamp.ts";
import { createNativeZones } from "../../../../src/reconciler/compile/native-zones.ts";
import { createWriter } from "../../../../src/serving/table/build/writer.ts";
import { createFolder } from "../../../support/control.ts";
import { zoneText } from "../../../support/daemon.ts";
import { nativeForTests } from "../../../support/native.ts";

const { addon, reason: skip } = nativeForTests();

test("a file is compiled like its text, and comes with its stamp", { skip }, (t) => {
  const { write } = createFolder(t);
  const native = createNativeZones(addon!);
  for (const [secs, endsLine] of [
    [0, true],
    [0.25, false],
    [10.03125, true],
    [2 ** 33, false],
  ] as const) {
    const text = endsLine ? zoneText(1) : zoneText(1).trimEnd();
    const file = write("zöne", text);
    utimesSync(file, secs, secs);
    const [one, other] = [createWriter(), createWriter()];
    assert.deepEqual(native.putFile(one, "a.", file), { stamp: readFileStamp(file), endsLine });
    assert.ok(native.putText(other, "a.", text));
    assert.deepEqual(one.octets.subarray(0, one.at), other.octets.subarray(0, other.at));
  }
});

test("a declined zone leaves the writer unchanged", { skip }, (t) => {
  const { write } = createFolder(t);
  const native = createNativeZones(addon!);
  const w = createWriter();
  const file = write("zone", zoneText(1));
  assert.equal(native.putFile(w, "a.", write("warned", zoneText(1, "@ NS ns1"))), null);
  assert.equal(native.putFile(w, "a.", `${file}\0`), null);
  assert.equal(native.putFile(w, "a..", file), null);
  assert.equal(native.putText(w, "a.", ""), false);
  assert.deepEqual([w.at, Buffer.compare(w.octets, new Uint8Array(w.octets.length))], [0, 0]);
});
