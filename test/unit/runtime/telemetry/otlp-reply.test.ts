// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { readOtlpRefusal } from "../../../../src/runtime/telemetry/otlp-reply.ts";

const refusal = (status: number, retryAfter?: string, body = "") =>
  readOtlpRefusal({ status, retryAfter, body }, Date.UTC(2030, 0, 1));

test("only four statuses allow another try", () => {
  const statuses = [307, 400, 401, 404, 413, 429, 500, 502, 503, 504];
  const retryable = statuses.filter((status) => refusal(status)!.isRetryable);
  assert.deepEqual(retryable, [429, 502, 503, 504]);
});

test("Retry-After is seconds or a date, and an hour at most", () => {
  const told = ["60", "Tue, 01 Jan 2030 00:00:30 GMT", "999999", "soon", undefined];
  assert.deepEqual(
    told.map((text) => refusal(429, text)!.waitMs),
    [60_000, 30_000, 3_600_000, 0, 0],
  );
});

test("a success is a refusal only if it counts rejected items", () => {
  for (const body of ["", "null", "{}", '{"partialSuccess":{"errorMessage":"a warning"}}']) {
    assert.equal(refusal(200, undefined, body), null, body);
  }
  assert.deepEqual(refusal(200, undefined, '{"partialSuccess":{"rejectedSpans":3}}'), {
    reason: "it rejected 3 of the items",
    isRetryable: false,
    waitMs: 0,
  });
});
