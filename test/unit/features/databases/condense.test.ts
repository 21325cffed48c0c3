// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { Reader } from "maxmind";
import { condense } from "../../../../src/features/databases/condense.ts";
import { walkMmdb } from "../../../../src/steering/mmdb/mmdb.ts";
import { writeMmdb } from "../../../support/steering/mmdb-writer.ts";

test("cities are condensed to countries and large states, in a file that another reader accepts", () => {
  const networks = [
    ["20.0.0.0/16", "US", "California"],
    ["20.0.1.0/24", "US", "Texas"],
    ["20.0.128.0/24", "MX", "Sonora"],
    ["20.1.0.0/16", "RU", "Moscow Oblast"],
    ["20.2.0.0/24", "US", "Texas"],
    ["20.2.0.0/26", "DE", "Berlin"],
    ["2600::/24", "RU", "Omsk Oblast"],
  ].map(([prefix, country_code, state1]) => ({
    prefix,
    data: { country_code, state1, city: "X", latitude: 10.5, longitude: 20.5 },
  }));
  const { value } = walkMmdb(writeMmdb({ networks }), "");
  const octets = condense(value, value);
  assert.deepEqual(walkMmdb(octets, "").faults, []);
  const reader = new Reader(Buffer.from(octets));
  const placeOf = (address: string) => Object.values(reader.get(address) ?? {}).join(" ");
  assert.deepEqual(
    ["20.0.1.1", "20.0.128.1", "20.1.0.1", "20.2.0.1", "20.3.0.1", "2600::1"].map(placeOf),
    [
      "US CA California 10.5 20.5",
      "MX",
      "RU MOS Moscow Oblast 10.5 20.5",
      "US TX Texas 10.5 20.5",
      "",
      "RU",
    ],
  );
  assert.equal(reader.metadata.buildEpoch.getTime(), 1000 * value.buildEpochSecs);
});
