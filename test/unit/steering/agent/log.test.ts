// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createAgentLog, createTroubleReporter } from "../../../../src/steering/agent/log.ts";

test("a line is JSON with level, time and message", () => {
  const lines: string[] = [];
  createAgentLog((line) => lines.push(line))("warn", 'a "b"\nc');
  const { level, msg, time } = JSON.parse(lines[0]!);
  assert.deepEqual([level, msg, lines.length], ["warn", 'a "b"\nc', 1]);
  assert.ok(!Number.isNaN(Date.parse(time)));
});

test("a problem is logged when it begins, changes and ends", () => {
  const said: string[] = [];
  const trouble = createTroubleReporter((level, message) => said.push(`${level} ${message}`));
  for (const reason of [null, "gone", "gone", "empty", null, null]) trouble("requests", reason);
  assert.deepEqual(said, [
    "warn requests: gone",
    "warn requests: empty",
    "info requests: works again",
  ]);
});
