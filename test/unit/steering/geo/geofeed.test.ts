// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { findFeedProblem, readGeofeed } from "../../../../src/steering/geo/geofeed.ts";
import { printPrefix } from "../../../../src/steering/geo/prefix.ts";

const rowsOf = (text: string) =>
  readGeofeed(text).rows.map(({ prefix, place }) =>
    `${printPrefix(prefix)} ${place.country} ${place.subdivision} ${place.city}`.trim(),
  );

test("a geofeed is read in its common formats", () => {
  const rows = ["192.0.2.0/24 US CA San Jose", "2001:db8::/64 SA", "198.51.100.7/32 DE"];
  const clean = "192.0.2.0/24,US,US-CA,San Jose,\n2001:db8::/80,SA,,,\n198.51.100.7,DE\n";
  for (const text of [
    clean,
    `prefix,country,region,city\r\n\r\n# ours\r\n${clean.replaceAll("\n", "\r\n")}`,
    clean.replaceAll(",", ";").replace("US;US-CA", "us;us-ca"),
    clean.replace("US-CA", "US CA"),
    `${clean.replace("San Jose", '"San Jose"')}192.0.2.0/24,FR\n203.0.113.0/24,,,,\n,,,,\n`,
  ]) {
    assert.deepEqual(rowsOf(text), rows);
    assert.equal(readGeofeed(text).skipped, 0);
  }
});

test("a line or a feed that claims implausibly much address space is rejected", () => {
  const feed = readGeofeed("192.0.2.0/24,US\n0.0.0.0/1,US\n2000::/3,US\n192.0.3.0/24,USA\n");
  assert.deepEqual([feed.rows.length, feed.skipped, feed.firstSkipped], [1, 3, 2]);
  assert.equal(findFeedProblem(feed), null);
  const many = Array.from({ length: 17 }, (_, i) => `${20 + i}.0.0.0/8,US`).join("\n");
  assert.match(findFeedProblem(readGeofeed(many)), /more than a \/4/);
});

test("any text is parsed as a feed without an exception", () => {
  const part = fc.constantFrom(
    "1.2.3.0",
    "/24",
    "/",
    "::",
    "ffff:",
    "2001:db8::",
    ",",
    '"',
    "US",
    "-",
    "\n",
    " ",
    "#",
    "/200",
  );
  const text = fc.array(part, { maxLength: 20 }).map((parts) => parts.join(""));
  fc.assert(
    fc.property(text, (one) =>
      readGeofeed(one).rows.every(({ prefix }) => prefix.length >= 8 && prefix.length <= 64),
    ),
    { seed: 45, numRuns: 2000 },
  );
});

test("in a tab-separated line, an empty state still counts as a column", () => {
  assert.deepEqual(rowsOf("192.0.2.0/24\tSG\t\tSingapore\t\n198.51.100.0/24\t\tUS\t\tUS-CA\n"), [
    "192.0.2.0/24 SG  Singapore",
    "198.51.100.0/24 US CA",
  ]);
});
