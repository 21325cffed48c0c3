// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createCore } from "../../../../src/reconciler/core/core.ts";
import { joinRows } from "../../../../src/reconciler/resources/join.ts";
import { changeOf, createWorld } from "../../steering/resource/overlay/support.ts";

type World = ReturnType<typeof createWorld>;

function join(cluster: World, own: World) {
  const present = { ...cluster, merged: cluster.merged(), core: createCore() };
  const { writes, lost } = joinRows(present, own.overrides.rows, () => false);
  return { taken: writes.map(({ key }) => key).filter((key) => !key.startsWith("copy")), lost };
}

const video = changeOf("policies  video", { value: { pool: "spare" } });

test("a row is accepted if the cluster has its base and its dependencies", () => {
  const own = createWorld({ pops: { ams: { latitude: 52, longitude: 5 } } });
  const cluster = createWorld({ pools: { spare: { endpoints: { c: { weight: 3 } } } } }, 1);
  own.change(
    video,
    changeOf("endpoints edge a", { set: { weight: 5 } }),
    changeOf("endpoints edge b", { set: { weight: 5 } }),
    changeOf("endpoints edge d", { value: { pop: "ams", v4: "192.0.2.4" } }),
    changeOf("endpoints spare c", { set: { weight: 5 } }),
  );
  cluster.change(changeOf("endpoints edge b", { set: { weight: 6 } }));
  const { taken, lost } = join(cluster, own);
  assert.deepEqual(taken, ["endpoints edge a", "policies  video"]);
  assert.deepEqual(lost, ["endpoints edge b", "endpoints edge d", "endpoints spare c"]);
});

test("two changes that together leave a name without addresses are not joined", () => {
  const [own, cluster] = [createWorld(), createWorld({}, 1)];
  own.change(video, changeOf("endpoints edge a", { set: { drain: true } }));
  cluster.change(changeOf("endpoints edge b", { value: null }));
  assert.deepEqual(join(cluster, own), { taken: ["policies  video"], lost: ["endpoints edge a"] });
});
