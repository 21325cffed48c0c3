// SPDX-License-Identifier: Apache-2.0
/** What a server reports of the steps that it does not serve. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { OTHER_ZONES_SCOPE, openKeyBook } from "../../../../src/features/dnssec/key-book.ts";
import type { Host } from "../../../../src/reconciler/service-host/service.ts";
import { createFirstKeyState } from "../../../../src/serving/sign/key-state.ts";
import { keyRowWrite, keyScope } from "../../../../src/state/store/key-rows.ts";
import { checkChangeServed } from "../../../../src/state/store/progress.ts";
import { openStoreReader } from "../../../../src/state/store/reader.ts";
import type { Row } from "../../../../src/state/store/transaction.ts";
import { modelKey, POLICY, START } from "../../../support/dnssec/key-world.ts";

test("a report stays short, and never claims a step that is not served", () => {
  const steps = new Map<string, number>();
  const signing = { factsOf: (apex: string) => ({ step: steps.get(apex) }), faultOf: () => null };
  const store = { reader: openStoreReader(import.meta.dirname) };
  const book = openKeyBook({ store, loop: { signing }, now: () => 0 } as unknown as Host, Boolean);
  const state = createFirstKeyState(POLICY, [modelKey({ algorithm: 13, role: "csk" })], START);
  const apexes = Array.from({ length: 60 }, (_, i) => `z${i}.test.`);
  book.take(apexes.map((apex, i) => ({ ...keyRowWrite(apex, state), version: i + 1 }) as Row));
  const isServed = (apex: string) => {
    const change = { version: book.versionOf(apex), scopes: [keyScope(apex), OTHER_ZONES_SCOPE] };
    return checkChangeServed({ version: apexes.length, lagging: book.lags() }, change) === true;
  };
  for (const [i, apex] of apexes.toReversed().entries()) {
    assert.ok(book.lags().length <= 21);
    assert.deepEqual(apexes.slice(0, apexes.length - i).filter(isServed), []);
    steps.set(apex, state.step);
    book.check(apex);
    if (i > 40) assert.ok(isServed(apex));
  }
  assert.deepEqual(book.lags(), []);
});
