// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { nameFromText } from "../../../../src/dns/protocol/names.ts";
import {
  createSampleReader,
  NAMED_MAX,
  rankOverloadCauses,
} from "../../../../src/features/overload/causes.ts";
import { listCoveredNetworks } from "../../../../src/features/overload/networks.ts";
import { currentRoot } from "../../../../src/serving/table/publish.ts";
import { createWorld } from "../../../support/world.ts";

const many = (length: number, zone: (i: number) => string, address: (i: number) => string) =>
  Array.from({ length }, (_, i) => ({
    zone: zone(i),
    network: listCoveredNetworks(address(i), 1)[0]!,
    queries: 100,
  }));

test("large zones and networks are named, and the rest is summed up", () => {
  const observed = [
    ...many(
      50,
      () => "a.example.",
      () => "192.0.2.1",
    ),
    ...many(
      30,
      () => "b.example.",
      (i) => `2001:db8:${i}::1`,
    ),
    ...many(
      20,
      (i) => `z${i}.example.`,
      (i) => `10.${i}.0.1`,
    ),
  ];
  const { zones, networks } = rankOverloadCauses(observed, 2);
  const rows = (list: typeof zones) => list.map((one) => `${one.name} ${one.queriesPerSecond}`);
  assert.deepEqual(rows(zones), ["a.example. 2500", "b.example. 1500", "other 1000"]);
  assert.deepEqual(rows(networks), ["192.0.2.0/24 2500", "2001:db8::/32 1500", "other 1000"]);
  assert.deepEqual(rankOverloadCauses([], 0), { zones: [], networks: [] });
});

test("the number of names is bounded, and small ones are never named", () => {
  const observed = many(
    1000,
    (i) => `z${i % 20}.`,
    (i) => `10.${i % 100}.0.1`,
  );
  const { zones, networks } = rankOverloadCauses(observed, 1);
  assert.equal(zones.length, NAMED_MAX + 1);
  assert.deepEqual(networks, [{ name: "other", queriesPerSecond: 100_000 }]);
});

test("a sample is attributed to the closest zone, and other octets to none", () => {
  const zone =
    "@ 300 SOA ns.example.net. hostmaster 1 7200 1800 259200 120\n@ NS ns.example.net.\n";
  const { memory } = createWorld({ zones: { "example.org.": zone, "sub.example.org.": zone } });
  const find = createSampleReader(memory.table, currentRoot(memory.control));
  const zoneOf = (octets: ArrayLike<number>): string => {
    const name = new Uint8Array(256).fill(63);
    name.set(octets);
    return find({ name }).zone;
  };
  assert.equal(zoneOf(nameFromText("x.y.Example.ORG.")!), "example.org.");
  assert.equal(zoneOf(nameFromText("sub.example.org.")!), "sub.example.org.");
  assert.deepEqual(
    [nameFromText("org.")!, [0], [0xc0, 12], []].map(zoneOf),
    Array(4).fill("other"),
  );
});
