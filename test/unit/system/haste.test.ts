// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { inHaste } from "../../../src/system/haste.ts";
import { until } from "../../support/daemon.ts";

/** The engine's own word on a function: bit 6 says that Turbofan has compiled it. */
setFlagsFromString("--allow-natives-syntax");
const statusOf = runInNewContext("(f) => %GetOptimizationStatus(f)") as (f: unknown) => number;
const TURBOFAN = 1 << 6;

function createSum(): (n: number) => number {
  // Each has code of its own.
  return runInNewContext(
    "(n) => { let s = 0; for (let i = 0; i < n; i += 1) s = (s + i) | 0; return s; }",
  );
}

function callOften(sum: (n: number) => number): void {
  for (let i = 0; i < 20_000; i += 1) sum(300);
}

test("what is done in haste is not compiled by Turbofan, and what follows is", async () => {
  const sum = createSum();
  inHaste(() => callOften(sum));
  assert.equal(statusOf(sum) & TURBOFAN, 0);
  await until("Turbofan compiles it", () => {
    callOften(sum);
    return (statusOf(sum) & TURBOFAN) !== 0;
  });
});

test("an error passes through", () => {
  assert.throws(
    () =>
      inHaste(() => {
        throw new Error("no zone");
      }),
    /no zone/,
  );
});
