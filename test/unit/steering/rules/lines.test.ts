// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { Breach } from "../../../../src/base/common/assert.ts";
import type { Region } from "../../../../src/steering/geo/types.ts";
import type { Policy, Pool, Pop } from "../../../../src/steering/resource/types.ts";
import { indexEndpoints } from "../../../../src/steering/rules/endpoints.ts";
import { createGroups } from "../../../../src/steering/rules/groups.ts";
import { buildPolicyStructure, iterateRanks } from "../../../../src/steering/rules/lines.ts";
import { endpoint, policy, pool, pop, region } from "./world.ts";

// One degree of longitude on the equator is 111 km.
const line = Array.from({ length: 20 }, (_, i) => pop(`pop${String(i).padStart(2, "0")}`, 0, i));
const atEquator = region("AF", 0, 0);
const popId = (i: number) => line[i]!.id;

interface Input {
  readonly pools: readonly Pool[];
  readonly pops?: readonly Pop[];
}

function structure(fields: Partial<Policy>, { pools, pops = line }: Input, of: readonly Region[]) {
  return buildPolicyStructure(policy(fields), of, createGroups(indexEndpoints({ pools, pops })));
}

/** Pools and POPs in the order of trial: "p:here", equal ones together; other rows' behind "|". */
function trials(fields: Partial<Policy>, input: Input, of: Region = atEquator): string[] {
  const made = structure(fields, input, [of]);
  const { own, others } = made.lines[made.lineOf[0]!]!;
  const textOf = (sections: typeof own): string[] =>
    sections.flatMap((section) =>
      [...iterateRanks(made, 0, section)].map((rank) =>
        rank
          .map((group) => `${section.pool}:${made.groups[group]!.pop?.id ?? "*"}`)
          .join(" ")
          .concat(section.standby ? " standby" : ""),
      ),
    );
  return others.length === 0 ? textOf(own) : [...textOf(own), "|", ...textOf(others)];
}

test("the nearest POP comes first, equal distances share a rank", () => {
  const pops = [pop("here", 0, 1), pop("east", 0, 3), pop("west", 0, -3)];
  const pools = [pool("p", [endpoint("e", "east"), endpoint("h", "here"), endpoint("w", "west")])];
  assert.deepEqual(trials({}, { pools, pops }), ["p:here", "p:east p:west"]);
});

test("within the tolerance of the best of a rank distances are equal", () => {
  const pools = [
    pool(
      "p",
      [10, 11, 13, 14].map((i) => endpoint(`e${i}`, popId(i))),
    ),
  ];
  const expected = ["p:pop10 p:pop11", "p:pop13 p:pop14"];
  assert.deepEqual(trials({ toleranceRatio: 0.15 }, { pools }), expected);
});

test("spread: the k nearest POPs share the best rank, whatever their distance", () => {
  const pools = [
    pool(
      "p",
      [1, 5, 6, 19].map((i) => endpoint(`e${i}`, popId(i))),
    ),
  ];
  assert.deepEqual(trials({ spread: 3 }, { pools }), ["p:pop01 p:pop05 p:pop06", "p:pop19"]);
  assert.equal(trials({ spread: 9 }, { pools }).length, 1);
});

test("by weight, or without coordinates, all of a pool are one group", () => {
  const pools = [pool("p", [endpoint("a", popId(1)), endpoint("b", popId(9))])];
  assert.deepEqual(trials({ order: "weight" }, { pools }), ["p:*"]);
  assert.deepEqual(trials({}, { pools }, region("default", null, null)), ["p:*"]);
});

test("pools are in failover order, with standbys after all of them", () => {
  const pools = [
    pool("a", [endpoint("s", popId(0), { weight: 0 }), endpoint("x", popId(9))]),
    pool("b", [endpoint("y", popId(0), { weight: 7 })]),
  ];
  const match = [{ location: "default", pools: ["a", "b", "a"] }];
  assert.deepEqual(trials({ match }, { pools }), ["a:pop09", "b:pop00", "a:pop00 standby"]);
});

test("the most specific row wins, and a policy without a default fails an assertion", () => {
  const pools = ["d", "eu", "de", "net"].map((id) => pool(id, [endpoint("e", popId(0))]));
  const match = [
    { location: "EU", pools: ["eu"] },
    { location: "net/office", pools: ["net"] },
    { location: "default", pools: ["d"] },
    { location: "EU/DE", pools: ["de"] },
  ];
  const of = (name: string, location: string): string =>
    trials({ match }, { pools }, { ...region(name, 0, 0), location })[0]!;
  assert.equal(of("EU/DE/BE", "EU/DE/BE"), "de:pop00");
  assert.equal(of("EU/FR", "EU/FR"), "eu:pop00");
  assert.equal(of("AS/JP", "AS/JP"), "d:pop00");
  assert.equal(of("net/office", "EU/DE"), "net:pop00");
  assert.equal(of("net/other", "EU/DE"), "de:pop00");
  const none = { match: [{ location: "EU", pools: ["eu"] }] };
  assert.throws(() => structure(none, { pools }, [atEquator]), Breach);
});

test("pools of other rows are a last resort, except for rows of own networks and with a fence", () => {
  const pools = ["us", "eu", "intern"].map((id) => pool(id, [endpoint("e", popId(0))]));
  const match = [
    { location: "EU", pools: ["eu"] },
    { location: "net/office", pools: ["intern", "eu"] },
    { location: "default", pools: ["us"] },
  ];
  const at = (name: string, fence = false): string[] =>
    trials({ match, fence }, { pools }, { ...region(name, 0, 0), location: name });
  assert.deepEqual(at("EU"), ["eu:pop00", "|", "us:pop00"]);
  assert.deepEqual(at("AS"), ["us:pop00", "|", "eu:pop00"]);
  assert.deepEqual(at("net/office"), ["intern:pop00", "eu:pop00", "|", "us:pop00"]);
  assert.deepEqual(at("EU", true), ["eu:pop00"]);
});

test("regions and policies share groups, those with another slow start have their own", () => {
  const pools = [pool("p", [endpoint("a", popId(1)), endpoint("b", popId(9))])];
  const groups = createGroups(indexEndpoints({ pools, pops: line }));
  const regions = [atEquator, region("AS", 0, 19)];
  buildPolicyStructure(policy({ id: "one" }), regions, groups);
  const count = groups.groups.length;
  assert.equal(count, 3);
  buildPolicyStructure(policy({ id: "two", order: "weight" }), regions, groups);
  assert.equal(groups.groups.length, count);
  buildPolicyStructure(policy({ id: "three", slowStartSecs: 1 }), regions, groups);
  assert.equal(groups.groups.length, 2 * count);
});

test("regions are matched once for all policies with rows for the same locations", () => {
  let looks = 0;
  const regions = ["EU/DE", "NA/US"].map((path) => {
    const counted = { ...region(path, 0, 0) };
    Object.defineProperty(counted, "location", {
      get: () => {
        looks += 1;
        return path;
      },
    });
    return counted;
  });
  const input = { pools: [pool("p", [endpoint("e", popId(0))])] };
  const rows = (...locations: string[]) =>
    locations.map((location) => ({ location, pools: ["p"] }) as Policy["match"][number]);
  const one = structure({ id: "one", match: rows("EU", "default") }, input, regions);
  assert.deepEqual([[...one.lineOf], looks], [[0, 1], 2]);
  const ttl = { id: "one", ttlSecs: 7, match: rows("EU", "default") };
  assert.equal(structure(ttl, input, regions).lineOf, one.lineOf);
  assert.equal(looks, 2);
  const other = structure({ id: "two", match: rows("NA", "default") }, input, regions);
  assert.deepEqual([[...other.lineOf], looks], [[1, 0], 2]);
});
