// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  CLIENTS_MAX,
  createSentLog,
  ZONES_MAX,
} from "../../../../src/features/transfers/sent-log.ts";

const sent = { client: "secondary", atMs: 1, result: "axfr", serial: 1 } as const;

test("a client has one entry, and unknown clients do not evict it", () => {
  const log = createSentLog();
  log.note("a.", sent);
  log.note("a.", { ...sent, serial: 2 });
  for (let i = 0; i < 2 * CLIENTS_MAX; i += 1)
    log.note("a.", { ...sent, client: `stranger${i}`, result: "not-allowed" });
  assert.equal(log.of("a.").length, CLIENTS_MAX);
  assert.deepEqual(
    log.of("a.").filter(({ result }) => result === "axfr"),
    [{ ...sent, serial: 2 }],
  );
});

test("the oldest zones are forgotten", () => {
  const log = createSentLog();
  for (let i = 0; i <= 2 * ZONES_MAX; i += 1) log.note(`${i}.`, sent);
  assert.deepEqual([log.of("0."), log.of(`${ZONES_MAX}.`)], [[], [sent]]);
});
