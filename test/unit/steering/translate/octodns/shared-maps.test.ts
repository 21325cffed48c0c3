// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { covers, type Prefix, parsePrefix } from "../../../../../src/steering/geo/prefix.ts";
import type { Row } from "../../../../../src/steering/translate/octodns/dynamic-rows.ts";
import {
  SharedMaps,
  type WrittenMap,
} from "../../../../../src/steering/translate/octodns/shared-maps.ts";

/** The stored rows, changed one request at a time. A record is its subnets, and each has a pool of its own name. */
function createRows() {
  const maps = new Map<string, Row>();
  const policies = new Map<string, Row>();
  const change = (records: readonly (readonly [string, readonly string[]])[]) => {
    const shared = new SharedMaps(maps, policies);
    for (const [id, subnets] of records) {
      const networks = subnets.map((text, i) => [`rule-${i}`, { prefixes: [text] }]);
      const match = Object.fromEntries(subnets.map((text, i) => [`net/rule-${i}`, text]));
      const map = { default: "AN", networks: Object.fromEntries(networks) };
      if (subnets.length === 0) shared.remove(id);
      else shared.put(id, { match: { ...match, default: "rest" } }, map);
    }

    const changed = shared.finish();
    for (const [id, subnets] of records) if (subnets.length === 0) policies.delete(id);
    for (const map of changed.maps) maps.set(...map);
    for (const policy of changed.policies) policies.set(...policy);
    const used = new Set(policies.values().map((policy) => policy["map"]));
    for (const id of maps.keys()) if (!used.has(id)) maps.delete(id);
    return changed;
  };
  return { maps, policies, change };
}

const read = (text: string) => parsePrefix(text) as Prefix;

function findLongest(subnets: readonly string[], client: string): string | undefined {
  const matching = subnets.filter((text) => covers(read(text), read(client)));
  return matching.sort((a, b) => read(b).length - read(a).length)[0];
}

const SUBNETS = [
  "8.0.0.0/8",
  "8.1.0.0/16",
  "8.1.1.0/24",
  "8.1.2.0/24",
  "8.2.0.0/16",
  "9.0.0.0/8",
].concat(["0.0.0.0/1", "10.0.0.0/8", "10.1.0.0/16", "2a00::/16", "2a00:1::/32"]);
const CLIENTS = [
  "8.1.1.1/32",
  "8.1.2.1/32",
  "8.1.3.1/32",
  "8.2.0.1/32",
  "8.3.0.1/32",
  "9.0.0.1/32",
].concat([
  "11.0.0.1/32",
  "10.1.0.1/32",
  "10.2.0.1/32",
  "127.0.0.1/32",
  "2a00:1::/64",
  "2a00:2::/64",
]);

test("own-rules-only: each policy follows its own subnets, whatever other records come and go", () => {
  const record = fc.tuple(
    fc.constantFrom("a", "b", "c", "d"),
    fc.subarray(SUBNETS, { maxLength: 4 }),
  );
  const request = fc.uniqueArray(record, { selector: ([id]) => id });
  fc.assert(
    fc.property(fc.array(request), (requests) => {
      const { maps, policies, change } = createRows();
      for (const records of requests) change(records);

      const records = [...new Map(requests.flat())].filter(([, subnets]) => subnets.length > 0);
      for (const [id, subnets] of records) {
        const { map, match } = policies.get(id) as { map: string; match: Row };
        const networks = Object.entries((maps.get(map) as WrittenMap).networks!);
        const names = new Map(
          networks.flatMap(([name, { prefixes }]) => prefixes.map((text) => [text, name])),
        );
        for (const client of CLIENTS) {
          const network = names.get(findLongest([...names.keys()], client)!);
          assert.equal(match[`net/${network}`] ?? "rest", findLongest(subnets, client) ?? "rest");
        }
      }

      const afresh = createRows();
      afresh.change(records);
      assert.deepEqual([maps, policies], [afresh.maps, afresh.policies], "nothing is left over");
    }),
  );
});

test("private-apart: only records with a private subnet list the private blocks", () => {
  const { maps, change } = createRows();
  change([
    ["a", ["8.1.0.0/16"]],
    ["b", ["10.1.0.0/16"]],
    ["c", ["192.168.1.0/24"]],
  ]);
  assert.deepEqual(
    [...maps.values()].map((map) => Object.keys(map["networks"] as object)),
    [["octodns-8.1.0.0-16"], ["octodns-10.1.0.0-16", "octodns-192.168.1.0-24", "octodns-private"]],
  );
});

test("2,000 records need three maps, and one that is sent again changes no policy", () => {
  const { maps, change } = createRows();
  const records = Array.from(
    { length: 2000 },
    (_, i) => [`r${i}`, [`8.${i >> 8}.${i & 255}.0/24`]] as const,
  );
  change(records);
  assert.equal(maps.size, 3);
  assert.equal(change([records[5]!, records[1999]!]).policies.size, 0);
});

test("nested subnets of different records share a map", () => {
  const { maps, change } = createRows();
  for (let length = 16; length <= 64; length += 1) change([[`r${length}`, [`2a00::/${length}`]]]);
  assert.equal(maps.size, 1);
});

test("a map that the operator has added a network to is left alone", () => {
  const { maps, change } = createRows();
  change([["a", ["8.1.0.0/16"]]]);
  const [id, map] = [...maps][0]!;
  const networks = { ...(map["networks"] as object), office: { prefixes: ["9.0.0.0/8"] } };
  maps.set(id, { ...map, networks });

  assert.ok(!change([["b", ["8.2.0.0/16"]]]).maps.has(id));
  assert.equal(maps.size, 2);
});
