// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { readLatencies, SAMPLES_MIN } from "../../../../src/steering/geo/latency.ts";

const map = {
  regions: [],
  v4Starts: Uint32Array.of(0, 10 * 2 ** 24, 11 * 2 ** 24),
  v4Leaves: Uint32Array.of(0, 1, 2),
  v6High: Uint32Array.of(0, 0x20010db8, 0x20010db8),
  v6Low: Uint32Array.of(0, 0, 0x10000),
  v6Leaves: Uint32Array.of(0, 1, 2),
};
const pops = new Set(["fra", "2"]);
const read = (lines: readonly string[], end = "\n") => readLatencies(lines.join(end), pops, map);
const many = (line: string): string[] => Array.from({ length: SAMPLES_MIN }, () => line);

test("the 95th percentile of each region and POP counts, if there are enough measurements", () => {
  const lines = Array.from({ length: 100 }, (_, i) => `10.0.0.${i} fra ${i + 1}`);
  const few = many("11.0.0.1 fra 5").slice(1);
  assert.deepEqual(read([...lines, ...few]).rows, [{ region: 1, pop: "fra", ms: 95 }]);
});

test("measurements are read as people and spreadsheets write them", () => {
  const wanted = [{ region: 1, pop: "fra", ms: 12.5 }];
  for (const line of [
    "10.1.2.3,fra,12.5",
    "fra\t10.1.2.0/24\t12.5",
    "10.1.2.3;fra;12,5",
    '10.1.2.3,fra,"12,5"',
    "10.1.2.3\tfra\t12,5",
    "::ffff:10.1.2.3 fra 12.5",
    '"2001:DB8::1","fra","12.5"',
  ]) {
    const { rows, skipped } = read(["client,pop,ms", ...many(line), "", ""], "\r\n");
    assert.deepEqual([rows, skipped], [wanted, 0], line);
  }
  assert.deepEqual(read(many("2001:db8:1::/48 2 7")).rows, [{ region: 2, pop: "2", ms: 7 }]);
});

test("a comma in a number never leaves only the digits after it", () => {
  assert.equal(read(many('10.1.2.3,fra,"1,250.5"')).rows[0]!.ms, 1250.5);
  assert.equal(read(many('10.1.2.3,fra,"0,250"')).rows[0]!.ms, 0.25);
  assert.match(read(["title", '10.1.2.3,fra,"1,250"']).why!, /thousands or decimals/);
  assert.deepEqual(read(many('"10.1.2.3",2,7')).rows, [{ region: 1, pop: "2", ms: 7 }]);
});

test("lines that are not measurements are skipped and counted", () => {
  const bad = [
    "10.0.0.1 lhr 5",
    "10.0.0.1 fra -1",
    "10.0.0.1 fra fast",
    "fra 5",
    "10.0.0.1 fra 99999",
  ];
  assert.deepEqual(read([...many("10.0.0.1 fra 3"), ...bad]), {
    rows: [{ region: 1, pop: "fra", ms: 3 }],
    skipped: 5,
    firstSkipped: SAMPLES_MIN + 1,
    why: "it names no known POP",
  });
});

test("a list without a column is reported with the missing column", () => {
  const why = (line: string) => read(["title", line]).why;
  assert.match(why("192.0.2.1,fra")!, /no latency/);
  assert.match(why("192.0.2.1,12")!, /no known POP/);
  assert.match(why("fra,12")!, /no client address/);
});

test("by network, the far end of a region does not decide for all", () => {
  const map = { regions: [], v4Starts: Uint32Array.of(0), v4Leaves: Uint32Array.of(0) };
  const text = Array.from({ length: 30 }, (_, i) => `10.0.${i}.1,fra,${i < 20 ? 10 : 80}`).join(
    "\n",
  );
  const msOf = (isByNetwork: boolean) =>
    readLatencies(text, new Set(["fra"]), map, isByNetwork).rows[0].ms;
  assert.deepEqual([msOf(false), msOf(true)], [80, 10]);
});

test("the header decides which column is which", () => {
  for (const [header, line] of [
    ["client,pop,ms,samples", "10.1.2.3,fra,12.5,900"],
    ["client,pop,ms,samples", "10.1.2.3,fra,12.5"],
    ["Latency by POP\n\nsamples;RTT (ms);POP;Network", "2;12,5;fra;10.1.2.0/24"],
    ["# client pop latency count", "10.1.2.3  fra  12.5  900"],
    ["ip\tnote\tsite\trttMs\tjitterMs", "10.1.2.3\t\tfra\t12,5\t3"],
    ["server,city,client_ip,pop,ms,asn", '11.0.0.1,"Bonn, DE",10.1.2.3,fra,12.5,3320'],
    ["client,pop,rtt_us", "10.1.2.3,fra,12500"],
    ["client,pop,latency_seconds", "10.1.2.3,fra,0.0125"],
    ["Latency by POP", "10.1.2.3 fra 12.5"],
    ["", "1700000000,10.1.2.3,fra,12.5"],
  ]) {
    const wanted = { rows: [{ region: 1, pop: "fra", ms: 12.5 }], skipped: 0, firstSkipped: 0 };
    assert.deepEqual(read([header, ...many(line)]), wanted, header);
  }
});

test("a line whose milliseconds are unclear is named and left out", () => {
  for (const header of [[], ["client,pop,ms"], ["client,pop,min_ms,max_ms"]]) {
    const { rows, firstSkipped, why } = read([...header, ...many("10.1.2.3,fra,12,900")]);
    assert.deepEqual([rows, firstSkipped], [[], header.length + 1]);
    assert.match(why!, /several numbers \(12, 900\)/);
  }
  assert.match(read(["client,pop,ms,samples", "10.1.2.3,fra,,900"]).why!, /no latency/);
});

test("a header distinguishes client from server, and may give the unit anywhere in a title", () => {
  const wanted = [{ region: 1, pop: "fra", ms: 12.5 }];
  for (const [header, time] of [
    ["server_ip,ip,pop,ms", "12.5"],
    ["server,client,pop,rtt_seconds_p95", "0.0125"],
    ["server,client,pop,tcpinfo_rtt", "12500"],
  ])
    assert.deepEqual(
      read([header, ...many(`192.0.2.1,10.1.2.3,fra,${time}`)]).rows,
      wanted,
      header,
    );

  assert.match(read(["to,from,pop,ms", "192.0.2.1,10.1.2.3,fra,12.5"]).why!, /several addresses/);
});
