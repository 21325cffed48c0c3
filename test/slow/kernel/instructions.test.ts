// SPDX-License-Identifier: Apache-2.0
/** The native kernel needs no more instructions for a query than bench/cdn/instructions.json says. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { buildOfAddon, countInstructions, keptCounts } from "../../../bench/cdn/instructions.ts";
import { hasCommand } from "../../../bench/support/kit.ts";
import { nativeForTests } from "../../support/native.ts";

/** The C library chooses its routines by the processor. */
const TOLERANCE = 0.03;

const kept = keptCounts();
const skip =
  nativeForTests().reason ||
  (!hasCommand("valgrind") && "not installed: valgrind") ||
  (buildOfAddon() !== kept.build && `the counts are those of ${kept.build}`);

test("no kind of query has become more expensive", { skip }, async (t) => {
  const { instructions } = await countInstructions();
  t.diagnostic(JSON.stringify(instructions));
  for (const [kind, before] of Object.entries(kept.instructions)) {
    const now = instructions[kind]!;
    const text = `${kind}: ${now} instructions, not ${before}; see bench/cdn/instructions.ts`;
    // A gain is written down too, or it could be lost unseen.
    assert.ok(Math.abs(now / before - 1) <= TOLERANCE, text);
  }
});
