// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  assessServers,
  countSpareServers,
  DIFFERENCE_MS,
  describeOwnFollower,
  LAG_MS,
  listGuardRows,
  listMemberServers,
  listRolloutStages,
  messageToSentence,
  shortenSharedPaths,
} from "../../../../../src/app/console/cluster/server-states.ts";

const NOW = Date.parse("2026-12-20T10:00:00Z");

function clusterOf(...servers: object[]) {
  const well = { role: "follower", revision: 7, reasons: [], progress: "serves" };
  const revisionSince = new Date(NOW).toISOString();
  const members = servers.map((one, i) => ({ name: `ns${i + 1}`, ...well, revisionSince, ...one }));
  return { revision: 7, members };
}

function statesAt(cluster, ms: number, seen = new Map()) {
  const { rows, sightings } = assessServers(listMemberServers(cluster), cluster, seen, NOW + ms);
  return { states: rows.map(({ name, state }) => `${name} ${state.text}`), sightings, rows };
}

test("a lag is a fault only when others have served the revision for a while", () => {
  const cluster = clusterOf({}, { revision: 6, progress: "pending" });
  assert.deepEqual(statesAt(cluster, LAG_MS - 1).states, ["ns1 up to date", "ns2 catching up"]);
  assert.deepEqual(statesAt(cluster, LAG_MS).states, ["ns2 behind", "ns1 up to date"]);
});

test("a difference is reported only if it persists, and its timer restarts after a pause", () => {
  const cluster = clusterOf({}, { differs: ["maps"] });
  const { states, sightings } = statesAt(cluster, 0);
  assert.deepEqual(states, ["ns1 up to date", "ns2 up to date"]);
  const [first] = statesAt(cluster, DIFFERENCE_MS, sightings).rows;
  assert.match(`${first.name} ${first.state.text}: ${first.notes[0].text}`, /^ns2 differs: .*maps/);
  const paused = statesAt(clusterOf({}, {}), 1, sightings).sightings;
  assert.deepEqual(statesAt(cluster, DIFFERENCE_MS, paused).states, states);
});

test("local drains and serials are named, and sort below faults", () => {
  const localForced = [{ subject: "pop:fra", state: "draining" }];
  const report = { warnings: [], localForced, serials: [{ zone: "a.", serial: 9 }] };
  const { rows } = statesAt(clusterOf({}, { report }, { progress: "unreachable" }), 0);
  assert.equal(rows.map(({ name }) => name).join(), "ns3,ns2,ns1");
  assert.match(rows[1].notes.map(({ text }) => text).join(), /only: pop:fra draining.*a\. 9/);
});

test("a joining server does not count towards the majority", () => {
  const spare = (...roles: string[]) =>
    countSpareServers(clusterOf(...roles.map((role) => ({ role }))));
  assert.equal(spare("leader", "follower", "follower", "follower"), 1);
  assert.equal(spare("leader", "follower", "unreachable", "learner"), 0);
  assert.equal(spare("follower", "unreachable", "unreachable"), -1);
});

test("the list of stages includes a current share between two stages, and the final 100 %", () => {
  const rollout = { stages: [5, 30], percent: 10, next: { inSecs: 25 }, stageSecs: 100 };
  assert.deepEqual(
    listRolloutStages(rollout).map(({ percent, state, passed }) => `${percent} ${state} ${passed}`),
    ["5 done 1", "10 now 0.75", "30 next 0", "100 next 0"],
  );
});

test("guards that fail come first, and a server without any has a row", () => {
  const guards = [{ holds: true }, { holds: false }];
  const servers = [
    { name: "a", guards: [] },
    { name: "b", guards },
  ];
  const rows = listGuardRows({ servers }).map(({ server, guard }) => `${server} ${guard?.holds}`);
  assert.deepEqual(rows, ["b false", "a undefined", "b true"]);
});

test("messages become sentences, and name files as the revision does", () => {
  assert.equal(messageToSentence("no change is possible"), "No change is possible.");
  assert.equal(messageToSentence("ns1 takes no changes."), "ns1 takes no changes.");
  assert.equal(
    shortenSharedPaths("ns1: /var/x/cluster/config/z/a.zone:5 bad"),
    "ns1: z/a.zone:5 bad",
  );
});

test("a follower that receives no updates is not up to date", () => {
  const stateWith = (trouble: string) => {
    const following = { server: "ns1", inForce: 4, reasons: [] };
    const cluster = { name: "e1", revision: 4, members: [], following, trouble };
    return assessServers([describeOwnFollower(cluster)], cluster, new Map(), 0).rows[0].state.text;
  };
  assert.deepEqual([stateWith(""), stateWith("silence")], ["up to date", "receives no updates"]);
});
