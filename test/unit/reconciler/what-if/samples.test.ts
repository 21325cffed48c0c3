// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { sampleClients } from "../../../../src/reconciler/what-if/samples.ts";
import type { MapNetworks } from "../../../../src/serving/table/map-networks.ts";

const DEFAULT = 0;
const COUNTRY = 2 << 24;
const NETWORK = 6 << 24;

/** Networks by first octet. */
const map = (networks: readonly (readonly [first: number, leaf: number])[]): MapNetworks => ({
  starts: Uint32Array.from(networks, ([first]) => first * 2 ** 24),
  leaves: Uint32Array.from(networks, ([, leaf]) => leaf),
  regions: ["default", "EU/DE", "NA/US", "net/own"],
});
const firstOctets = (clients: ReturnType<typeof sampleClients>): number[] =>
  clients.map(({ address }) => address[0]!);

test("clients are sampled in proportion to the addresses of their regions, ignoring unused space", () => {
  const clients = sampleClients(
    [
      map([
        [0, DEFAULT],
        [10, COUNTRY | 1],
        [40, COUNTRY | 2],
        [50, DEFAULT],
      ]),
    ],
    400,
  );
  const partOf = (from: number, to: number): number =>
    clients.reduce(
      (sum, { address, part }) => (address[0]! >= from && address[0]! < to ? sum + part : sum),
      0,
    );
  assert.equal(clients.length, 401);
  assert.ok(Math.abs(partOf(10, 40) - 0.75) < 1e-9);
  assert.ok(Math.abs(partOf(40, 50) - 0.25) < 1e-9);
  assert.equal(partOf(50, 256) + partOf(0, 10), 0);
});

test("without a database all clients are in the default region", () => {
  const clients = sampleClients([map([[0, DEFAULT]])], 256);
  assert.deepEqual(
    firstOctets(clients),
    Array.from({ length: 256 }, (_, i) => i),
  );
});

test("a network that differs between two maps is never missed", () => {
  const before = map([[0, COUNTRY | 1]]);
  const after = map([
    [0, COUNTRY | 1],
    [77, NETWORK | 3],
    [78, COUNTRY | 1],
  ]);
  assert.ok(firstOctets(sampleClients([before, after], 10)).includes(77));
});
