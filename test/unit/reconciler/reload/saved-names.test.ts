// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { openLastGood } from "../../../../src/reconciler/reload/last-good.ts";
import { createPacker } from "../../../../src/reconciler/reload/last-good-packer.ts";
import { loadConfigText } from "../../../../src/state/config/load.ts";
import { CONFIG } from "../../../support/control.ts";

const FILE = "/c/azimuth.yaml";

test("an edit among very many names saves only the changed pages, and all names are restored", () => {
  const lines = Array.from({ length: 20_001 }, (_, i) => `      n${i}: nearest\n`);
  const text = `${CONFIG}  many.example:\n    file: many\n    steer:\n${lines.join("")}`;
  const pack = createPacker(FILE);
  const save = (next: string) => {
    const loaded = loadConfigText(FILE, Buffer.from(next), { defaultCountryFile: "" }).value!;
    const pieces = pack(loaded);
    assert.deepEqual(openLastGood(Buffer.concat(pieces), FILE)!.state, loaded.state);
    return pieces.map(({ length }) => length);
  };
  const [whole] = save(text);
  const [edit, base] = save(text.replace("n7:", "new:").replace("order: nearest", "ttlSecs: 9"));
  assert.ok(base === whole && edit! < whole! / 4, `${edit} of ${whole} octets`);
  assert.equal(save(text.replace("192.0.2.1", "192.0.2.9")).length, 1);
});
