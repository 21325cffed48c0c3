// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { test } from "node:test";
import { listDataWarnings } from "../../../../src/features/status/readiness.ts";
import { createCore } from "../../../../src/reconciler/core/core.ts";
import { createZoneTable, putZone } from "../../../../src/reconciler/core/zone-table.ts";
import { NOTHING_DESIRED } from "../../../../src/steering/planning/state.ts";

test("after a start, zones of the saved table are warnings until their files are read", () => {
  const zone = (phase: string, inForce: boolean) => ({
    zone: { transfer: { primaries: [] } },
    phase,
    inForce,
    waiting: null,
    faults: [],
  });
  const zones = createZoneTable();
  putZone(zones, "a.", zone("loading", true) as never);
  putZone(zones, "b.", zone("loading", false) as never);
  putZone(zones, "c.", zone("loaded", true) as never);
  const state = {
    isConfigured: true,
    isRefused: false,
    credentialFaults: [],
    loaded: { state: NOTHING_DESIRED, node: { tls: {}, edns: { cookies: { secretFile: "" } } } },
  };
  const host = {
    loop: { core: { ...createCore(), zones } },
    configuration: { state },
    unsaved: () => null,
    store: { trouble: () => "" },
    joining: { isHolding: () => false },
  };
  assert.deepEqual(listDataWarnings(host as never), [
    "zones that are still being compiled, and are served from the saved table meanwhile: 1",
  ]);
});
