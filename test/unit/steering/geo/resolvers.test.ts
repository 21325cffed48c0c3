// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { printPrefix } from "../../../../src/steering/geo/prefix.ts";
import {
  findResolverListProblem,
  findResolverListWarning,
  placeResolvers,
  readResolvers,
} from "../../../../src/steering/geo/resolvers.ts";
import { database } from "../../../support/steering/geo.ts";

test("each line has a network and where its users are, in whatever form a table is exported", () => {
  const { rows, skipped } = readResolvers(
    [
      "network,location",
      "8.8.8.0/24,EU/DE",
      '"2001:db8:1:2::53";"EU/DE/HE/Bad Homburg"',
      "192.0.2.53\tNA/US # ours",
      "# a comment",
      " 2001:db8::/32 AS ",
      "",
    ].join("\r\n"),
  );
  assert.deepEqual(
    rows.map(({ prefix, path }) => `${printPrefix(prefix)} ${path}`),
    [
      "8.8.8.0/24 EU/DE",
      "2001:db8:1:2::/64 EU/DE/HE/Bad Homburg",
      "192.0.2.53/32 NA/US",
      "2001:db8::/32 AS",
    ],
  );
  assert.equal(skipped, 0);
});

test("an observed resolver is located by counting the distinct networks of its users", () => {
  const geo = database([
    ["10.0.0.0/16", { country: "DE", subdivision: "BE" }],
    ["10.1.0.0/16", { country: "DE", subdivision: "HE" }],
    ["10.2.0.0/16", { country: "FR" }],
    ["2001:db8:1::/48", { country: "FR" }],
  ]);
  const uses = (count: number, user: string) =>
    Array.from({ length: count }, (_, i) => `192.0.2.${i},${user.replace("#", String(i))}`);
  const placeOf = (...lines: string[]) =>
    placeResolvers(readResolvers(lines.join("\n")), geo, "subdivision").map(
      ({ prefix, path }) => `${printPrefix(prefix)} ${path}`,
    );
  assert.deepEqual(placeOf(...uses(19, "10.0.#.1"), ...uses(19, "10.0.#.2")), []);
  assert.deepEqual(placeOf(...uses(20, "10.0.#.1")), ["192.0.2.0/24 EU/DE/BE"]);
  const german = [...uses(8, "10.0.#.1"), ...uses(7, "10.1.#.1")];
  assert.deepEqual(placeOf(...german, ...uses(14, "10.2.#.1")), ["192.0.2.0/24 EU/DE"]);
  // A continent says less than the address of the resolver.
  assert.deepEqual(placeOf(...german, ...uses(15, "10.2.#.1")), []);
  // Nobody knows where these are.
  assert.deepEqual(placeOf(...german, ...uses(15, "10.9.#.1")), []);
  const listed = placeOf(...uses(20, "10.0.#.1"), "192.0.2.0/24,NA/US");
  assert.deepEqual(listed.at(-1), "192.0.2.0/24 NA/US");
  const v6 = uses(10, "10.2.#.1").concat("192.0.2.9,2001:db8:1::9", ...uses(9, "10.1.#.1"));
  assert.deepEqual(placeOf(...v6), ["192.0.2.0/24 EU/FR"]);
});

test("invalid lines are counted, and the error of the first is reported", () => {
  const lines = ["8.8.8.9", "8.8.8.1/24,EU", "8.8.8.8,DE", "x,EU", "8.8.8.0/33,EU"];
  const { rows, uses, order: _, ...seen } = readResolvers(["8.8.8.8,EU", "", ...lines].join("\n"));
  assert.deepEqual([rows.length, uses.length], [1, 0]);
  assert.deepEqual(seen, { skipped: 5, firstSkipped: 3, why: "8.8.8.9 has no location" });
  assert.deepEqual(
    lines.map((line) => readResolvers(`8.8.8.8,EU\n${line}`).why),
    [
      "8.8.8.9 has no location",
      "8.8.8.1/24: host bits set",
      "DE is not a location such as EU/DE",
      "x: not an address",
      "8.8.8.0/33: length out of range",
    ],
  );
});

test("the first of two locations for a network counts, and the line of the other is named", () => {
  const lines = ["8.8.8.0/24,EU/DE", "8.8.0.0/16,AS", "8.8.8.0/24,EU/DE", "8.8.8.0/24,OC/AU"];
  const { rows, uses: _, order, ...seen } = readResolvers(lines.join("\n"));
  assert.deepEqual(new Set(rows.map(({ path }) => path)), new Set(["EU/DE", "AS"]));
  const why = "8.8.8.0/24 already has the location EU/DE from an earlier line";
  assert.deepEqual(seen, { skipped: 1, firstSkipped: 4, why });
});

test("a file of another kind has a short warning", () => {
  assert.equal(readResolvers(`\n{${"x".repeat(1e5)}\n1${"x".repeat(1e5)}`).why.length, 57);
});

test("titles may precede the first entry, but a line that starts like an address is not a title", () => {
  const skippedOf = (text: string) => {
    const { skipped, firstSkipped } = readResolvers(text);
    return [skipped, firstSkipped];
  };
  assert.deepEqual(skippedOf("# ours\n;;\nIPv4 network;location\n8.8.8.8;EU/DE"), [0, 0]);
  assert.deepEqual(skippedOf("Our list\n\nnetwork,location\n8.8.8.8,EU/DE\nx,EU/DE"), [1, 5]);
  for (const line of ["8.8.8.0/24,Germany", '"2001:db8::/32","e"', "fe80::1,x"]) {
    assert.deepEqual(skippedOf(line), [1, 1], line);
  }
});

test("addresses in log formats and cities with a comma are read", () => {
  const { rows, uses } = readResolvers(
    '::ffff:8.8.8.8,EU/DE\n8.8.8.9,"NA/US/DC/Washington, D.C."\n::ffff:8.8.8.8 ::FFFF:192.0.2.7',
  );
  assert.deepEqual(
    rows.map(({ prefix, path }) => `${printPrefix(prefix)} ${path}`),
    ["8.8.8.8/32 EU/DE", "8.8.8.9/32 NA/US/DC/Washington, D.C."],
  );
  const used = uses.map(({ resolver, user }) => [resolver, user].map(printPrefix));
  assert.deepEqual(used, [["8.8.8.0/24", "192.0.2.0/24"]]);
});

/** Uses of `resolvers` networks by 30 networks of users each. */
function usesOf(resolvers: number, line: (resolver: string, user: string) => string): string[] {
  return Array.from({ length: 30 * resolvers }, (_, i) =>
    line(`10.1.${i % resolvers}.1`, `10.2.${Math.floor(i / resolvers)}.1`),
  );
}

test("columns may have any order, and resolvers are recognised by a title or by their many users", () => {
  const read = (...lines: readonly string[]) => readResolvers(lines.join("\n"));
  const places = read("eu/de/be/Berlin,8.8.8.0/24", '"NA/US/DC/Washington, D.C.";8.8.4.4');
  assert.deepEqual(
    places.rows.map(({ path }) => path),
    ["EU/DE/BE/Berlin", "NA/US/DC/Washington, D.C."],
  );
  const usual = usesOf(2, (resolver, user) => `${resolver},${user}`);
  const turned = usesOf(2, (resolver, user) => `${user},${resolver}`);
  assert.equal(findResolverListProblem(read(...usual)), null);
  assert.match(
    findResolverListProblem(read(...turned))!,
    /columns seem to be swapped: name the columns/,
  );
  assert.match(findResolverListProblem(read("10.2.3.4,8.8.8.8"))!, /swapped/);
  const extra = turned.map((line) => `2026-12-20,${line},x`);
  for (const list of [
    read("user,resolver", ...turned),
    read("day;Client IP;DNS server", ...extra),
  ]) {
    assert.equal(findResolverListProblem(list), null);
    assert.deepEqual(list.uses, read(...usual).uses);
  }
});

test("if it is unclear which column has the resolvers, a title is asked for", () => {
  const even = usesOf(30, (resolver, user) => `${resolver},${user}`);
  assert.match(
    findResolverListWarning(readResolvers(even.join("\n")))!,
    /it is unclear which column/,
  );
  assert.equal(findResolverListWarning(readResolvers(["resolver,user", ...even].join("\n"))), null);
  assert.match(
    findResolverListWarning(readResolvers("10.1.1.1,10.2.1.1"))!,
    /no resolver is listed with users from 20 or more networks/,
  );
  assert.equal(findResolverListProblem(readResolvers("resolver,location")), "it has no entries");
});

test("a city that is not in UTF-8 is named, since no policy could name it", () => {
  assert.match(readResolvers("8.8.8.8,EU/CH/ZH/Z\ufffdrich").why, /is not a location/);
});
