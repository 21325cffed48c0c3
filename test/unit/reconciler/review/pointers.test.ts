// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { Type } from "../../../../src/dns/protocol/iana.ts";
import { nameFromText } from "../../../../src/dns/protocol/names.ts";
import { findChainEnd } from "../../../../src/reconciler/review/pointers.ts";

test("private data with the type of ALIAS is not followed", () => {
  const apex = nameFromText("example.");
  const found = { records: [Type.ALIAS, Type.A], steered: [], target: Uint8Array.of(0, ...apex) };
  assert.deepEqual(
    findChainEnd(apex, () => () => found),
    { types: [Type.A] },
  );
});
