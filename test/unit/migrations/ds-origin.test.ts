// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { Type } from "../../../src/dns/protocol/iana.ts";
import { nameFromText } from "../../../src/dns/protocol/names.ts";
import { readAuditedDs, wasAddedByAzimuth } from "../../../src/migrations/ds-origin.ts";
import { encodeRRset } from "../../../src/state/store/zone-rows.ts";
import { createFolder } from "../../support/control.ts";

const DS_VERSION = 7;

/** What release 0.4.0 leaves on a single server that has had no other change. */
const TRACES = {
  hasRow: true,
  base: "",
  ttl: 3600,
  history: [] as number[],
  audit: "",
  isAuditComplete: true,
};

async function judge(t: TestContext, edits: Partial<typeof TRACES>): Promise<boolean> {
  const { hasRow, base, ttl, history, audit, isAuditComplete } = { ...TRACES, ...edits };
  const { folder } = createFolder(t);
  writeFileSync(join(folder, "audit.1.jsonl"), audit);

  const ds = {
    owner: nameFromText("sub.test.")!,
    type: Type.DS,
    ttl,
    rdatas: [Uint8Array.of(0, 1, 13, 2)],
  };
  const reader = {
    get: () => (hasRow ? { value: encodeRRset({ ...ds, base }), version: DS_VERSION } : null),
    keysBetween: () => [],
    newest: () => history.map((version) => ({ version })),
  };
  const audited = isAuditComplete ? await readAuditedDs(folder) : null;
  return wasAddedByAzimuth(
    { reader, audited } as never,
    { apex: "sub.test.", parent: "test." },
    3600,
  );
}

test("a DS is attributed to Azimuth if the history or the audit log rules the operator out", async (t) => {
  assert.ok(await judge(t, { audit: '{"name":"other.test","type":"DS"}' }));
  assert.ok(await judge(t, { isAuditComplete: false, history: [DS_VERSION - 1] }));
});

test("doubt-keeps: a DS that the operator may have added is treated as the operator's", async (t) => {
  for (const edits of [
    { hasRow: false },
    { base: "abcd" },
    { ttl: 300 },
    { history: [DS_VERSION] },
    { audit: '{"name":"SUB.test","type":"ds"}' },
    { audit: '{"operation":"importRecords","parameters":{"zone":"test"}}' },
    { isAuditComplete: false },
  ]) {
    assert.equal(await judge(t, edits), false, JSON.stringify(edits));
  }
});
