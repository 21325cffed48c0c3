// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  describeServerDifferences,
  listFleetWarnings,
} from "../../../../src/features/cluster/served-text.ts";
import type { ClusterDocument, ClusterMember } from "../../../../src/state/revision/documents.ts";
import { NO_REPORT } from "../../../../src/state/revision/served.ts";

const digest = { revision: 3, version: "0.3.0", zones: "", steering: "", maps: "", drains: "" };
const report = { ...NO_REPORT, digest };

function clusterOf(...members: readonly Partial<ClusterMember>[]): ClusterDocument {
  const rows = members.map((one, i) => ({ name: `ns${i + 1}`, revision: 3, ...one }));
  return { name: "ns1", revision: 3, members: rows } as unknown as ClusterDocument;
}

test("servers that differ are listed with the part that differs", () => {
  const fleet = clusterOf({ differs: [] }, { differs: ["maps"] }, { differs: ["zones", "maps"] });
  const [zones, maps, ...rest] = describeServerDifferences(fleet);
  assert.match(zones!, /^ns3 differs from the others: other zone data/);
  assert.match(maps!, /^ns2, ns3 differ from the others: other maps/);
  assert.deepEqual(rest, []);
});

test("warnings have the name of their server, and other versions are named as not compared", () => {
  const warned = { ...report, warnings: ["a certificate expires"] };
  const newer = { ...report, digest: { ...digest, version: "0.4.0" } };
  assert.deepEqual(
    listFleetWarnings(clusterOf({ report }, { report: warned }, { report: newer }, {})),
    [
      "ns2: a certificate expires",
      "These servers run another version than ns1, so their data is not compared: ns3",
    ],
  );
});
