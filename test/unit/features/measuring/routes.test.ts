// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { routes } from "../../../../src/features/measuring/routes.ts";
import { view } from "../../app/api/sample.ts";

async function report(client: string, latencies: unknown, name?: string): Promise<number> {
  const row = routes.find(({ id }) => id === "reportLatencies")!;
  const who = { accept: "", peer: null, caller: "", role: "read" } as const;
  const request = { ...who, params: {}, query: { client }, body: { latencies, name } };
  return (await row.handle(view(), request)).status;
}

test("a report needs an address and plausible figures", async () => {
  const fra = { pop: "fra", ms: 12.5 };
  assert.equal(await report("2001:db8::1", [fra, { pop: "gone", ms: 1 }]), 200);
  assert.equal(await report("192.0.2.1", [{ ...fra, pop: "gone" }]), 404);
  assert.equal(await report("nobody", [fra]), 400);
  for (const ms of [0, -1, 10_001, "12", Number.NaN]) {
    assert.equal(await report("192.0.2.1", [{ ...fra, ms }]), 400, String(ms));
  }
  assert.equal(await report("192.0.2.1", []), 400);
  // A page may only want to know the resolver.
  assert.notEqual(await report("192.0.2.1", [], "u-0123456789abcdef"), 400);
  assert.equal(await report("192.0.2.1", Array(17).fill(fra)), 400);
});
