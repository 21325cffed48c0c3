// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  createSignedKeeper,
  listZonesWithChangedPools,
} from "../../../../src/features/discovery/signed.ts";
import { servingConfiguration } from "../../../../src/steering/planning/state.ts";
import { createChangeWorld } from "../../../support/change-world.ts";
import { CONFIG, createFolder, desiredState } from "../../../support/control.ts";

test("every zone that gets the addresses of a kept pool is named, and no other", (t) => {
  const { folder } = createFolder(t);
  const text = `${CONFIG}  other.example: { file: plain.example.zone, steer: { www: nearest } }\n`;
  const state = desiredState(folder, text);
  const kept = desiredState(folder, text.replace("192.0.2.1", "192.0.2.2"));
  assert.deepEqual(listZonesWithChangedPools(state, kept), ["example.org.", "other.example."]);
  assert.deepEqual(listZonesWithChangedPools(state, desiredState(folder, text)), []);
});

test("a long job of a signed zone delays only the new endpoints of its own pool", async (t) => {
  const { folder } = createFolder(t);
  const { loop, touch, drain } = createChangeWorld(t, folder);
  const { core, serving, feed } = loop;
  const written = desiredState(
    folder,
    `
pops: { fra: { latitude: 50, longitude: 8 } }
pools:
  own: { endpoints: { a: { pop: fra, v4: 192.0.2.1 } } }
  unrelated: { endpoints: { a: { pop: fra, v4: 192.0.2.1 } } }
maps: { world: { default: EU } }
policies: { own: { map: world, pool: own }, unrelated: { map: world, pool: unrelated } }
zones: { example.org: { file: example.org.zone, dnssec: on, steer: { www: own } } }`,
  );
  let ms = 0;
  const keeper = createSignedKeeper({
    ...{ core, hasNewSteering: serving.hasNewSteering, isBusy: serving.isRunning },
    ...{ isReceived: () => false, isCutOff: () => false, now: () => (ms += 250) },
    holdBack: (states) => feed({ kind: "held-back", now: 0, states }),
  });
  const discover = async (lasts: number[], held = "") => {
    const pools = written.pools.map((pool) => {
      const found = (last) => ({ id: `${last}`, v4: `192.0.2.${last}`, from: { source: "s" } });
      return {
        ...pool,
        endpoints: lasts.map((last) => ({ ...pool.endpoints[0], ...found(last) })),
      };
    });
    for (let i = 0; i < 4; i += 1) {
      if (i === 0 || keeper.tick())
        feed({
          kind: "configured",
          now: 0,
          state: keeper.keep({ ...written, pools }),
          tableInForce: false,
        });
      await drain(held);
    }
    const active = ({ endpoints }) =>
      endpoints.flatMap(({ id, drain }) => (drain ? [] : id)).join();
    return servingConfiguration(core).desired.pools.map(active);
  };
  assert.deepEqual(await discover([1, 2]), ["1,2", "1,2"]);
  touch("example.org.");
  assert.deepEqual(await discover([2, 3], "example.org."), ["2", "2,3"]);
  assert.deepEqual(await discover([2, 3]), ["2,3", "2,3"]);
});
