// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { formatFleet } from "../../../../src/features/cluster/text.ts";
import type { FollowerDocument } from "../../../../src/state/revision/followers.ts";

const FLEET = {
  name: "ns1",
  leader: "ns1",
  term: 3,
  revision: 12,
  trouble: "",
  members: [],
  rollout: null,
};

const subscriber = (name: string, revision: number, reasons: readonly string[] = []) =>
  ({
    name,
    follows: "ns1",
    revision,
    reasons,
    since: "2026-12-20T10:00:00.000Z",
    generation: "12.3.456",
  }) satisfies FollowerDocument;

test("servers that lack something come first, and many are counted", () => {
  const many = Array.from({ length: 60 }, (_, i) => subscriber(`edge${i}`, 12));
  const subscribers = [...many, subscriber("late", 11, ["it refuses the signature"])];
  const lines = formatFleet({ ...FLEET, subscribers }, false).split("\n");
  const at = lines.findIndex((line) => /^SERVER +FOLLOWS/.test(line));
  assert.match(lines[at + 1]!, /^late +ns1 +11 +2026-12-20 10:00:00Z +12\.3\.456 +it refuses/);
  assert.match(lines[at + 2]!, /^edge0 /);
  assert.ok(lines.includes("and 21 more; --json lists all"));
  assert.ok(lines.includes("60 of 61 servers that follow the cluster have revision 12."));
});

test("followers are listed with their stores, if one has changes", () => {
  const store = { version: 77, digest: "0123456789ab", isShared: true };
  const subscribers = [{ ...subscriber("new", 12), store }, subscriber("old", 12)];
  const text = formatFleet({ ...FLEET, subscribers }, false);
  assert.match(text, /GENERATION +STORE +DIGEST *\nnew .*456 +77 +0123456789ab *\nold .*456 *\n/);
});

test("a follower shows its source, and how old its health is", () => {
  const following = { server: "ns2", generation: "12.3.456", ageSecs: 1, doubted: 2, inForce: 12 };
  const text = formatFleet(
    { ...FLEET, name: "edge1", following: { ...following, refused: 0, refusal: "" } },
    false,
  );
  assert.match(text, /^edge1 follows ns2, and has revision 12\.\n/);
  assert.match(text, /is 1 s old \(generation 12\.3\.456\)\.\nIt has not confirmed 2 failures/);
  const alone = {
    server: null,
    generation: "",
    ageSecs: null,
    doubted: 0,
    refused: 3,
    refusal: "",
  };
  const lost = formatFleet({ ...FLEET, name: "edge1", following: alone }, false);
  assert.match(lost, /cannot reach any server.*\nIt has no health data yet\.\nIt has refused 3/);
});

test("a revision that is served except for one zone is shown as partly served", () => {
  const report = { digest: { revision: 12 }, warnings: [] };
  const partial = { ...subscriber("edge", 0, ["a key is missing"]), refused: 12, report };
  const member = { ...partial, name: "ns1", address: "", role: "leader", revisionSince: null };
  const refusing = { ...partial, name: "old", revision: 11, report: { digest: { revision: 11 } } };
  const text = formatFleet(
    { ...FLEET, members: [member], subscribers: [partial, refusing] },
    false,
  );
  assert.match(text, /^ns1 +leader .* 12, in part/m);
  assert.match(text, /^edge +ns1 +12, in part /m);
  assert.match(text, /^old +ns1 +11 /m);
  assert.match(text, /^0 of 2 .* have revision 12, and 1 in part\.$/m);
});
