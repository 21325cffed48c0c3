// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type ClusterServer,
  checkServerOptions,
  listConnectedServers,
  listCurrentServers,
} from "../../../../src/cluster/raft/servers.ts";
import { listenText } from "../../../../src/state/config/listen.ts";
import { found } from "../../../../src/state/raft/members.ts";
import { createRaft, NO_SNAPSHOT } from "../../../../src/state/raft/raft.ts";
import type { ServerChange } from "../../../../src/state/revision/changes.ts";

const serverAt = (name: string, last: number): ClusterServer => {
  const address = { family: 4, address: `192.0.2.${last}`, port: 5301, every: false } as const;
  return { name, address };
};
const configured = [serverAt("ns1", 1), serverAt("ns2", 2), serverAt("ns3", 3)];
const changeOf = (name: string, address: string, removed = false): ServerChange => {
  return { name, address, removed, author: "ada", atMs: 0 };
};
const textOf = (servers: readonly ClusterServer[]) =>
  servers.map(({ name, address }) => `${name} ${listenText(address)}`);

/** The core of ns1 in a cluster of three. */
function raftOfThree() {
  const timing = { electionMs: 100, spreadMs: 100, heartbeatMs: 30, snapshotMs: 1000 };
  const hardState = { term: 0, vote: "" };
  const kept = { hardState, snapshot: NO_SNAPSHOT, entries: [], now: 0 };
  const raft = createRaft({ id: "ns1/a", timing, random: () => 0.5, ...kept });
  found(raft, ["ns1/a", "ns2/a", "ns3/a"], 0);
  return raft;
}

test("decisions of the cluster override the configurations of the machines", () => {
  const changes = [
    changeOf("ns2", "192.0.2.22:5301"),
    changeOf("ns3", "192.0.2.3:5301", true),
    changeOf("ns4", "192.0.2.4:5301"),
  ];
  const wanted = ["ns1 192.0.2.1:5301", "ns2 192.0.2.22:5301", "ns4 192.0.2.4:5301"];
  assert.deepEqual(textOf(listCurrentServers(configured, changes)), wanted);
  // As long as its vote counts, it has to hear of everything.
  const connected = textOf(listConnectedServers(configured, changes, raftOfThree()));
  assert.deepEqual(connected, [...wanted, "ns3 192.0.2.3:5301"]);
});

test("a harmful request is refused with advice", () => {
  const check = (
    name: string,
    removed: boolean,
    { address = "", reachable = ["ns1", "ns2", "ns3"], changes = [] as ServerChange[] } = {},
  ) => {
    const servers = listCurrentServers(configured, changes);
    const present = { servers, changes, raft: raftOfThree(), reachable: new Set(reachable) };
    return checkServerOptions({ name, address, removed, author: "ada" }, present);
  };
  assert.equal(check("ns3", true), "192.0.2.3:5301");
  assert.equal(check("ns3", true, { reachable: ["ns1", "ns2"] }), "192.0.2.3:5301");
  assert.throws(
    () => check("ns2", true, { reachable: ["ns1", "ns2"] }),
    /the cluster would have no majority, because ns3 cannot be reached\. First start or remove ns3/,
  );
  assert.throws(() => check("ns9", true), /no server ns9 in the cluster: it has ns1, ns2, ns3/);
  assert.equal(check("ns4", false, { address: "192.0.2.4:5301" }), "192.0.2.4:5301");
  assert.throws(() => check("ns4", false), /needs an address/);
  assert.throws(() => check("ns4", false, { address: "*:5301" }), /not an address with a port/);
  assert.throws(() => check("ns1", false), /in the cluster already/);
  const changes = [changeOf("ns3", "192.0.2.3:5301", true)];
  assert.equal(check("ns3", false, { changes }), "192.0.2.3:5301");
});
