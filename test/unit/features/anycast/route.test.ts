// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { openRoute } from "../../../../src/features/anycast/route.ts";
import { loadConfigText } from "../../../../src/state/config/load.ts";
import { createFolder } from "../../../support/control.ts";

test("a command gets the action and the prefixes, and its last output is the failure reason", async (t) => {
  const { folder } = createFolder(t);
  const script = join(folder, "route.sh");
  const text =
    '#!/bin/sh\necho "$@" >> "$0.log"\n[ "$1" = announce ] || { echo no >&2; exit 1; }\n';
  writeFileSync(script, text, { mode: 0o755 });
  const anycast = `{ through: command, command: ${script}, prefixes: [198.51.100.0/24] }`;
  const config = `node: { listen: ["*:53"], anycast: ${anycast} }\nzones: {}\n`;
  const { value } = loadConfigText("/a.yaml", Buffer.from(config), { defaultCountryFile: "" });
  const route = openRoute(value!.node.anycast!);
  assert.equal(await route.read(), null);
  await route.set(true);
  await assert.rejects(route.set(false), { message: `${script}: no` });
  const calls = readFileSync(`${script}.log`, "utf8");
  assert.equal(calls, "announce 198.51.100.0/24\nwithdraw 198.51.100.0/24\n");
});
