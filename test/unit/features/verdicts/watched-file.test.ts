// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { type TestContext, test } from "node:test";
import {
  createWatchedFiles,
  EMPTY_SETTLE_MS,
  SETTLE_MS,
} from "../../../../src/features/verdicts/watched-file.ts";
import type { ProbeTarget } from "../../../../src/steering/health/types.ts";
import { createFolder } from "../../../support/control.ts";

function open(t: TestContext, settings: object = {}) {
  const { folder, write } = createFolder(t);
  const probe = { file: { path: `${folder}/v`, written: "v" }, ...settings };
  const target = { probe, subjects: ["www/a", "192.0.2.1"] } as unknown as ProbeTarget;
  let now = 0;
  const files = createWatchedFiles(() => now);
  files.setTargets([target]);
  /** Null removes the file. */
  return async (text: string | null | undefined, ms = SETTLE_MS): Promise<string> => {
    if (text === null) rmSync(probe.file.path);
    else if (text !== undefined) write("v", text);
    files.look();
    now += ms;
    files.look();
    const { state, warning } = await files.run(target);
    return warning === undefined ? state : `${state}: ${warning}`;
  };
}

test("F1 to F3: a missing, half-written or wrong file changes nothing", async (t) => {
  const after = open(t);
  assert.equal(await after(undefined), "abstained");
  assert.equal(await after("www/a: up\n192.0.2.1: down\n"), "down");
  assert.equal(await after("www/a: up\n", SETTLE_MS - 1), "down");
  assert.equal(await after("", EMPTY_SETTLE_MS - 1), "down");
  assert.match(await after("www/a: u"), /^down: v cannot be read, so its last verdicts stay: www/);
  assert.match(await after(null), /^down: v cannot be read/);
  assert.equal(await after("www/a: up\n"), "up");
  assert.equal(await after("", EMPTY_SETTLE_MS), "unknown");
});

test("verdicts end when the file is not written for maxAgeSecs", async (t) => {
  const after = open(t, { maxAgeSecs: 10, otherwise: "up" });
  assert.equal(await after("www/a: down\n", 9000), "down");
  assert.equal(await after("www/a:  down\n", 9000), "down");
  assert.match(await after("wrong", 2000), /^up: v is older than maxAgeSecs: it must be a mapping/);
});
