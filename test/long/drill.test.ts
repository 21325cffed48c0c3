// SPDX-License-Identifier: Apache-2.0
/** Long plans of the drill: signing, discovery and writers under the worst troubles. */
import { planOf, testPlans } from "../drill/test-plans.ts";

const FOR_BOTH = [
  ["create a zone", "set weights by command", "SIGKILL", "partition", "sync by the PowerDNS API"],
  ["store lost", "edit the file of a zone with updates", "SIGKILL"],
  ["backup restored in a cluster", "partition", "delete a zone and create it again"],
];
const raft = planOf({ kind: "raft", hasWriters: true }, [
  ...FOR_BOTH,
  ["majority killed"],
  ["majority lost and recovered", "put a record by API"],
]);
const etcd = planOf({ kind: "etcd", hasWriters: true }, [
  ...FOR_BOTH,
  ["etcd killed", "SIGKILL"],
  ["etcd restored", "put a record by API"],
]);

const signed = planOf({ kind: "raft", isSigned: true }, [
  ["roll a key", "edit addresses", "SIGKILL", "put a record by API"],
  ["partition", "apply in stages", "state folder lost"],
]);

const outside = planOf({ kind: "single", outside: "url", isSigned: true }, [
  ["a source lists an endpoint", "a host moves", "set an ALIAS by API", "send a verdict"],
  ["source fails", "resolver of hosts fails", "SIGKILL", "the target of an ALIAS moves"],
  ["discovery thread killed", "a source drains an endpoint", "send a verdict", "change shares"],
  ["peers have no route", "a host moves", "edit a zone on the primaries"],
]);
const outsideInCluster = planOf({ kind: "raft", outside: "consul", isSigned: true }, [
  ["a source drains an endpoint", "leader cannot look up", "set an ALIAS by API", "send a verdict"],
  ["source fails", "a host moves", "discovery thread killed", "SIGKILL", "change shares"],
]);

const MOVES = [
  ["server moved", "put a record by API"],
  ["backup restored at another address", "put a record by API"],
  ["server moved", "SIGKILL", "put a record by API"],
];
const moved = planOf({ kind: "single" }, MOVES);
const movedInCluster = planOf({ kind: "raft", hasTokens: true }, [
  ...MOVES,
  ["majority lost and recovered"],
]);

const CHILD = "add or remove a signed child zone";
const nested = planOf({ kind: "raft", isSigned: true }, [
  [CHILD, "SIGKILL"],
  [CHILD, "partition"],
]);

const acknowledged = planOf({ kind: "raft" }, [
  ["SIGKILL just after a change", "put a record by API"],
  ["voter returns from a full disk", "put a record by API"],
]);

testPlans([
  [
    "a cluster keeps its changes through a crash, and its majority through a full disk",
    acknowledged,
  ],
  ["a DS goes with its zone after a crash", nested],
  ["a single server changes its address", moved],
  ["the servers of a cluster change their addresses", movedInCluster],
  ["signed zones validate through a rollover, new addresses and lost servers", signed],
  ["a server follows source and resolver through their troubles", outside],
  ["a cluster follows its source when the leader cannot", outsideInCluster],
  ["writers on all servers lose nothing, with the own log", raft],
  ["writers on all servers lose nothing, with etcd", etcd],
]);
