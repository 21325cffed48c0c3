// SPDX-License-Identifier: Apache-2.0
/** The examples of the manual, typed in as they stand there: no finding, and the output that is printed. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { assertPrinted, examplesOf, noDig, openStage, readPage, zoneOf } from "../support/page.ts";

const check = { line: "azimuth check", output: ["…", "No findings."] };

/** Pages, and the one whose zone file they use. */
const PAGES = {
  "docs/configure.md": "docs/configure.md",
  "docs/steer.md": "docs/steer.md",
  "docs/explain.md": "docs/steer.md",
  "docs/drain.md": "docs/steer.md",
  "docs/steered-types.md": "docs/steered-types.md",
  "docs/alias.md": "docs/alias.md",
  "docs/reflect.md": "docs/reflect.md",
  "docs/maps.md": "docs/steer.md",
};

test("the commands of the manual print the documented output", { skip: noDig }, async (t) => {
  const stage = await openStage(t);
  for (const [path, zonePath] of Object.entries(PAGES)) {
    const zone = zoneOf(readPage(zonePath));
    for (const example of examplesOf(readPage(path))) {
      await t.test(`${path}: ${example.title}`, async () => {
        const commands = [check, ...example.commands];
        assert.ok(commands.length > 1, "an example shows its result");
        const printed = await stage.run({ ...example, commands }, zone);
        for (const [i, command] of commands.entries()) assertPrinted(command, printed[i]!);
      });
    }
  }
});
