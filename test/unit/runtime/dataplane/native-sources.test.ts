// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { type TestContext, test } from "node:test";
import {
  hashNativeSources,
  isOutdated,
  STAMP_NAME,
} from "../../../../src/runtime/dataplane/native-sources.ts";

function checkout(t: TestContext) {
  const top = mkdtempSync(join(tmpdir(), "azimuth-sources-"));
  t.after(() => rmSync(top, { recursive: true }));
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(join(top, path)), { recursive: true });
    writeFileSync(join(top, path), text);
  };
  for (const path of ["CMakeLists.txt", "native/gen/a.hh", "native/src/a.cc"]) write(path, path);
  write("native/build/azimuth.node", "");
  return { top, write, addon: join(top, "native/build/azimuth.node") };
}

test("an addon is outdated when the sources differ from those it was built from", (t) => {
  const { top, write, addon } = checkout(t);
  const stamp = (value: object) => write(`native/build/${STAMP_NAME}`, JSON.stringify(value));
  assert.ok(!isOutdated(addon), "nothing is known of it");
  stamp({ size: 1 });
  assert.ok(!isOutdated(addon), "nor here");
  stamp({ sources: hashNativeSources(top) });
  write("native/src/a.cc", "native/src/a.cc");
  assert.ok(!isOutdated(addon), "contents count, not times");
  write("native/src/kernel/b.cc", "");
  assert.ok(isOutdated(addon));
  rmSync(join(top, "native/src"), { recursive: true });
  assert.ok(!isOutdated(addon), "an installed package has no sources");
});
