// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TransferReport } from "../../../../src/dataplane/transfer-link.ts";
import { createServedUpdates } from "../../../../src/features/zones/update-served.ts";
import type { UpdateStore } from "../../../../src/features/zones/update-store.ts";
import type { ZoneHeader } from "../../../../src/table/table-image.ts";
import type { TransferContext } from "../../../../src/threads/transfer/context.ts";
import { wantedZone } from "../../../support/transfer-thread.ts";

const ZONE = wantedZone("example.org.");
const headerOf = (serial: number) =>
  ({ serial, shardDigests: new Uint8Array(16) }) as unknown as ZoneHeader;

/** A journal that leads to `last`. */
function served(last: { serial: number }) {
  const reports: TransferReport[] = [];
  const context = { report: (one: TransferReport) => reports.push(one) };
  const unserved: UpdateStore["unserved"] = (_, { serial }) =>
    serial === last.serial ? null : { removed: [], added: [] };
  const store = { unserved } as unknown as UpdateStore;
  return { reports, it: createServedUpdates(context as unknown as TransferContext, store) };
}

test("S1, S2: one publication at a time, and each hears of its own version", async () => {
  const last = { serial: 2 };
  const { reports, it } = served(last);
  const second = it.served("example.org.", 2);
  it.check(ZONE, headerOf(1), true);
  last.serial = 3;
  let isThird = false;
  const third = it.served("example.org.", 3).then((is) => {
    isThird = is;
  });
  it.check(ZONE, headerOf(1), true);
  assert.equal(reports.length, 1);
  it.check(ZONE, headerOf(2));
  assert.equal(await second, true);
  assert.deepEqual([isThird, reports.length], [false, 2]);
  it.check(ZONE, headerOf(3));
  await third;
  assert.deepEqual([isThird, reports.length], [true, 2]);
});

test("S1: a zone that is refused twice is given up, until something new is accepted", async () => {
  const { reports, it } = served({ serial: 2 });
  const waiting = it.served("example.org.", 2);
  it.refused("example.org.");
  for (const asked of [1, 2, 2]) {
    it.check(ZONE, headerOf(1));
    assert.equal(reports.length, asked);
    it.refused("example.org.");
  }
  assert.equal(await waiting, false);
  it.check(ZONE, headerOf(1), true);
  assert.equal(reports.length, 3);
});
