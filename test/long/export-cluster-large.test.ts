// SPDX-License-Identifier: Apache-2.0
/** Exports after many changes. One at a time: beside other clusters, the compile threads get too little time. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import {
  apply,
  changeAroundExport,
  createWorld,
  ip,
  remove,
  rollback,
  set,
} from "../support/cluster/export-cluster.ts";
import { stateFolder } from "../support/cluster/follow.ts";
import { httpRequest } from "../support/daemon.ts";

test("deletions work in a zone with 16,000 exported RRsets", async (t) => {
  const { step, cluster, editZone } = await createWorld(t);
  const socket = join(stateFolder(cluster, "one"), "control.sock");
  const url = "http://localhost/api/v1/zones/example.org/records";
  for (let from = 0; from < 16_000; from += 1000) {
    const changes = Array.from({ length: 1000 }, (_, i) => {
      return { name: `host${from + i}.example.org`, type: "A", ttl: 60, data: [ip(7)] };
    });
    const { status, text } = await httpRequest(url, "POST", socket, { changes });
    assert.equal(status, 200, text);
  }
  await step([set("host0", 8)], { host0: "8", host15999: "7" });
  await step(["export out", remove("host1"), apply("out")], { host1: "" });
  await step([remove("host2"), rollback(1)], { host2: "" });
  await step([remove("host3"), set("host4", 8), rollback(2)], { host3: "", host4: "8" });
  await step([rollback(1)]);
  editZone("out/zone", { host5: 0 });
  await step([apply("out")], { host5: "" });
});

test("an export that the history cannot verify gets a warning", async (t) => {
  const { run, step, cluster, apply: applyFiles } = await changeAroundExport(t);
  const review = (folder: string) => run(`${apply(folder)} --dry-run`);
  const [ofConfig, ofZone] = [
    /this export cannot be merged/,
    /ZONE_EXPORT_STALE.* of example.org. cannot be/,
  ];
  assert.doesNotMatch(await review("out"), /cannot be merged/);
  await applyFiles("one", 2, `old A ${ip(9)}`, `file A ${ip(9)}`, `more A ${ip(9)}`);
  await step([], { more: "9" });
  assert.match(await review("out"), ofZone, "other files came between");
  await run("export second", remove("same"));
  const socket = join(stateFolder(cluster, "two"), "control.sock");
  for (let i = 0; i < 500; i += 1) {
    const changes = [{ name: `n${i}.example.org`, type: "A", ttl: 60, data: [ip(7)] }];
    const url = "http://localhost/api/v1/zones/example.org/records";
    assert.equal((await httpRequest(url, "POST", socket, { changes })).status, 200);
  }
  const text = await review("second");
  for (const warning of [ofConfig, ofZone]) assert.match(text, warning, "the history has a gap");
  assert.doesNotMatch(await run("export third", apply("third")), /cannot be merged/);
  await step([remove("n1")], { n1: "", n2: "7", same: "" });
  assert.match(await review("second"), ofConfig, "another export came between");
});
