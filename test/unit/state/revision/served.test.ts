// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  compareServers,
  NO_REPORT,
  type ServedDigest,
} from "../../../../src/state/revision/served.ts";

const serving = (other: Partial<ServedDigest> = {}) => {
  const digest = {
    revision: 3,
    version: "0.3.0",
    zones: "z",
    steering: "s",
    maps: "m",
    drains: "d",
  };
  return { report: { ...NO_REPORT, digest: { ...digest, ...other } } };
};

test("W3: the majority of the cluster's servers decides, however many followers there are", () => {
  const members = [serving({ steering: "old" }), serving(), serving()];
  const followers = Array.from({ length: 5 }, () => serving({ maps: "other" }));
  const differences = [...members, followers[0]!].map(compareServers(members, followers));
  assert.deepEqual(differences, [["steering"], [], [], ["maps"]]);
});

test("W1, W2: other revisions, other versions and servers that compile are not compared", () => {
  const others = [{ revision: 2 }, { version: "0.4.0" }].map((one) =>
    serving({ ...one, zones: "other" }),
  );
  const members = [serving(), serving(), ...others, { report: NO_REPORT }, {}];
  assert.deepEqual(members.flatMap(compareServers(members, [])), []);
});

test("W4: servers are compared only at the same version of the store", () => {
  const at = (version: number, zones: string, digest: string, isShared = true) => ({
    ...serving({ storeVersion: version, zones }),
    store: { version, digest, isShared },
  });
  const members = [at(7, "z", "a"), at(7, "z", "a"), at(8, "later", "b"), at(7, "other", "c")];
  members.push(at(7, "z", "foreign", false));
  assert.deepEqual(members.map(compareServers(members, [])), [[], [], [], ["zones", "store"], []]);
});
