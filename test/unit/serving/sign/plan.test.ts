// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  APEX,
  hostLines,
  madeUpKey,
  signedTable,
  sourceWith,
  specWith,
  writtenShards,
} from "../../../support/dnssec/signed-table.ts";
import { numbered, stateOf } from "./offered.ts";

const HOSTS = hostLines(1100);

for (const denial of ["nsec", "nsec3"] as const) {
  test(`${denial}: a change signs its RRsets, its neighbour in the chain and the SOA`, () => {
    const table = signedTable(undefined, 4 << 20);
    const steered = [[`www.${APEX}`, "A", "policy"]] as const;
    const common = { spec: specWith({ denial }), states: [stateOf(numbered(2))] };
    /** Signatures, and whether so many shards at most were written. */
    const work = (fields: object, shardsMax: number) => {
      const built = table.sign({ ...common, ...fields }).value!;
      assert.ok(writtenShards(built) <= shardsMax && built.shardBits === 3);
      assert.ok(
        shardsMax === 8 ||
          built.denial.segments.filter(({ octets }) => octets.length > 0).length <= 2,
      );
      return table.signed;
    };
    const edit = (text: string, serial: number) => ({
      source: sourceWith(HOSTS + text, steered, serial),
    });
    assert.ok(work(edit("", 1), 8) > 2200);
    assert.equal(work({}, 0), 0);
    assert.equal(work(edit("h5x 60 A 192.0.2.1\n", 2), 3), 4);
    assert.equal(work(edit("h5x 60 A 192.0.2.2\n", 3), 2), 2);
    assert.equal(work(edit("", 4), 3), 2);
    assert.equal(work({ states: [stateOf(numbered(3))] }, 1), 1);
    const keys = [madeUpKey(1), madeUpKey(2, { signsKeys: false, signsZone: false })];
    assert.equal(work({ spec: specWith({ denial, keys }) }, 2), 2, "a new key is published");
  });
}
