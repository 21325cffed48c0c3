// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Fault } from "../../../../src/base/common/faults.ts";
import { createCore } from "../../../../src/reconciler/core/core.ts";
import { createAdviser, listAdvice } from "../../../../src/reconciler/jobs/advice.ts";
import { CONFIG, createFolder, desiredState, drive } from "../../../support/control.ts";
import { until } from "../../../support/daemon.ts";

test("a server logs advice about missing failover once, and later only new advice", async (t) => {
  const { folder } = createFolder(t);
  const here = "  here: { endpoints: { fra2: { pop: fra, v4: 192.0.2.2 } } }\nmaps:";
  const first = CONFIG.replace("maps:", here).replace("pool: web", "pool: here");
  const second = first.replace("zones:", "  other: { map: world, pool: here }\nzones:");
  const core = createCore();
  const said: string[][] = [];
  const places: Fault["place"][] = [];
  const place = { file: "azimuth.yaml", line: 7, column: 3 };
  const say = (faults: readonly Fault[]): void => {
    said.push(faults.map(({ detail }) => detail.split(",")[0]!));
    places.push(...faults.map((one) => one.place));
  };
  const adviser = createAdviser(say, () => () => place, 0);
  t.after(() => adviser.close());
  const publish = (text: string): void => {
    const state = desiredState(folder, text);
    drive(core, { kind: "configured", now: 0, state, tableInForce: false });
    adviser.published(core);
  };
  publish(first);
  await until("it has spoken", () => said.length === 1);
  publish(first);
  await new Promise((resolve) => setTimeout(resolve, 20));
  publish(second);
  await until("it has spoken again", () => said.length === 2);
  assert.deepEqual(said, [["policy nearest"], ["policy other"]]);
  assert.deepEqual(places, [place, place], "with its place in the configuration");
});

test("advice on a state is made once, and again when a map has other regions", (t) => {
  const core = createCore();
  const state = desiredState(createFolder(t).folder, CONFIG);
  drive(core, { kind: "configured", now: 0, state, tableInForce: false });
  const placeOf = () => ({ file: "azimuth.yaml", line: 1, column: 1 });
  const first = listAdvice(state, core.maps, placeOf);
  assert.equal(listAdvice(state, new Map(core.maps), placeOf), first);
  const world = core.maps.get("world")!;
  Object.assign(world, { regions: world.regions.slice(1) });
  assert.notEqual(listAdvice(state, core.maps, placeOf), first);
});
