// SPDX-License-Identifier: Apache-2.0
/** Which signer steps, and which absent servers a rollover waits for. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  chooseStepper,
  classifyAbsentServers,
  createRosterWrite,
  planRosterWrites,
  type RosterEntry,
} from "../../../../../src/features/dnssec/stepping/roster.ts";
import type { ClusterDocument } from "../../../../../src/state/revision/documents.ts";

const member = (name: string, report?: object) => {
  return { name, role: report === undefined ? "unreachable" : "follower", report };
};
const SIGNER = { signing: "signer" };
const fleetOf = (fields: object) =>
  ({ leader: "c", trouble: "", members: [], ...fields }) as unknown as ClusterDocument;
const entry = (absentSince: number | null, isDismissed = false): RosterEntry => {
  return { absentSince, isDismissed };
};

test("the leader advances rollovers if it can, else the first signer that can", () => {
  const among = (c: object, trouble = "") =>
    chooseStepper(
      fleetOf({ trouble, members: [member("a"), member("c", c), member("b", SIGNER)] }),
    );
  assert.equal(among(SIGNER), "c");
  assert.equal(among({ signing: "receiver" }), "b");
  assert.equal(among({ ...SIGNER, cannotAddKeys: true }), "b");
  assert.equal(among(SIGNER, "no majority"), "");
});

test("an absent follower is awaited until its signatures expire, a server until it is dismissed", () => {
  const fleet = fleetOf({ members: [member("a"), member("b"), member("c", SIGNER)] });
  const roster = new Map([
    ["b", entry(0, true)],
    ["forgotten", entry(100)],
    ["dismissed", entry(100, true)],
  ]);
  assert.deepEqual(classifyAbsentServers(roster, fleet, 150, 50).awaited, ["a", "forgotten"]);
  assert.deepEqual(classifyAbsentServers(roster, fleet, 151, 50).awaited, ["a"]);
});

test("followers are recorded when they join and leave, and a return cancels a dismissal", () => {
  const subscribers = ["new", "back", "stays"].map((name) => ({ name }));
  const fleet = fleetOf({ members: [member("c", SIGNER)], subscribers });
  const roster = new Map([
    ["c", entry(1, true)],
    ["back", entry(1, true)],
    ["stays", entry(null)],
    ["left", entry(null)],
    ["old", entry(1)],
  ]);
  assert.deepEqual(planRosterWrites(roster, fleet, 100, 50), [
    createRosterWrite("c", null),
    createRosterWrite("back", entry(null)),
    createRosterWrite("left", entry(100)),
    createRosterWrite("old", null),
    createRosterWrite("new", entry(null)),
  ]);
});
