// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Signed } from "../../../../src/cluster/follow/frames.ts";
import { createRelayOffer } from "../../../../src/cluster/follow/relay-offer.ts";

const signed = {} as Signed;

/** A relay that starts with revision 3, which is change 30. */
function start() {
  const offered: number[] = [];
  const generation = { revision: 3, term: 1, tick: 1 };
  const stored = { content: { revision: signed }, marks: () => ({ index: 30, generation }) };
  const board = { table() {}, revision: ({ index }: { index: number }) => offered.push(index) };
  const offer = createRelayOffer(board, stored as never, () => 3);
  offer.table(signed);
  offer.begin();
  return { offer, offered, generation };
}

test("a relay that is behind passes on only the latest revision", () => {
  const { offer, offered, generation } = start();
  generation.revision = 9;
  offer.table(signed);
  offer.revision({ index: 90, signed, files: [] });
  offer.release();
  assert.deepEqual(offered, [90]);
});

test("a relay offers its own revision if that is the latest, or if the cluster is gone", () => {
  const [current, alone] = [start(), start()];
  assert.deepEqual(current.offered, []);
  current.offer.table(signed);
  alone.offer.release();
  assert.deepEqual([current.offered, alone.offered], [[30], [30]]);
});
