// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { buildFleetPage } from "../../../../src/features/cluster/fleet-page.ts";

const follower = (name: string, more = {}) => {
  return { name, follows: "ns1", revision: 7, reasons: [], report: { warnings: [] }, ...more };
};
const cluster = {
  name: "ns1",
  revision: 7,
  members: [{ name: "ns1", role: "leader", revision: 6, reasons: [] }],
  subscribers: [
    follower("b", { follows: "relay" }),
    follower("a"),
    follower("late", { revision: 6 }),
    follower("odd", { differs: ["maps"] }),
    follower("refuser", { revision: 6, refused: 7 }),
  ],
  absentSubscribers: [{ name: "gone", follows: "ns1", revision: 1, seenAt: "" }],
};
const namesOf = ({ subscribers, absentSubscribers }) =>
  [...subscribers, ...absentSubscribers].map(({ name }) => name).join();

test("followers come in pages, those in trouble first, with counts of all", () => {
  const pages: string[] = [];
  for (let cursor = ""; cursor !== "" || pages.length === 0; ) {
    const page = buildFleetPage(cluster, { find: "", limit: 2, cursor });
    const { next, ...counts } = page.followers;
    assert.deepEqual(counts, { connected: 5, serving: 3, absent: 1 });
    pages.push(namesOf(page));
    cursor = next;
  }
  assert.deepEqual(pages, ["refuser,gone", "odd,late", "a,b"]);
});

test("without a query followers keep their order; a search also matches the followed server", () => {
  const all = buildFleetPage(cluster, { find: "", cursor: "" });
  assert.deepEqual(
    [namesOf(all), all.members[0].progress],
    ["b,a,late,odd,refuser,gone", "pending"],
  );
  assert.equal(namesOf(buildFleetPage(cluster, { find: "RELAY", cursor: "" })), "b");
});
