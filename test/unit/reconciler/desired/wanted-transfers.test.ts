// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { test } from "node:test";
import { entriesOf, valuesOf } from "../../../../src/base/common/packed-map.ts";
import { rdataToText } from "../../../../src/dns/protocol/rdata.ts";
import {
  buildTransferWanted,
  createTransferWantedCache,
} from "../../../../src/reconciler/desired/wanted-transfers.ts";
import { changeState } from "../../../../src/steering/resource/changes.ts";
import { CONFIG, createFolder, desiredState } from "../../../support/control.ts";

test("a steered name is flattened to all endpoints of its policy, if the zone enables this", (t) => {
  const { folder } = createFolder(t);
  const text = CONFIG.replaceAll(/(\w+1): \{/g, "$1: { records: { TXT: [all, $1] },").replace(
    "www: nearest",
    "www: nearest, info: { types: TXT, policy: nearest }",
  );
  const state = desiredState(folder, text);
  const steeredZone = state.zones.find(({ steered }) => steered.length > 0)!;
  const flat = (steered: "refuse" | "flatten") => {
    const zones = [{ ...steeredZone, transfer: { ...steeredZone.transfer, steered } }];
    const [zone] = buildTransferWanted({ ...state, zones }, []).zones;
    assert.equal(zone!.steered, true);
    return [...entriesOf(zone!.flattened)].flatMap(([owner, rrsets]) =>
      rrsets.map(
        ({ type, ttl, rdatas }) =>
          `${owner} ${ttl} ${rdatas.map((one) => rdataToText(type, one)).join(" ")}`,
      ),
    );
  };
  assert.deepEqual(flat("refuse"), []);
  assert.deepEqual(flat("flatten"), [
    'info.example.org. 300 "all" "fra1" "iad1"',
    "www.example.org. 300 192.0.2.1 198.51.100.1",
  ]);
});

test("flattening includes the endpoints of nested policies, with the shortest TTL", (t) => {
  const text = CONFIG.replace("policies:", "policies:\n  www: { pool: policy:nearest }")
    .replace("www: nearest }", "www: www }, transferSteered: flatten")
    .replace("order: nearest", "ttlSecs: 20");
  const { zones } = buildTransferWanted(desiredState(createFolder(t).folder, text), []);
  const [{ ttl, rdatas } = assert.fail()] = zones.flatMap(({ flattened }) =>
    [...valuesOf(flattened)].flat(),
  );
  assert.deepEqual([ttl, rdatas.length], [20, 2]);
});

test("an edit rebuilds only the affected zones", (t) => {
  const text = CONFIG.replace("www: nearest }", "www: nearest }, transferSteered: flatten");
  const state = desiredState(createFolder(t).folder, text);
  const wants = createTransferWantedCache();
  const first = wants(state, []);
  assert.equal(wants(state, []), first);
  const edited = changeState(state, {
    policies: { removed: [], put: [{ ...state.policies[0]!, ttlSecs: 7 }] },
    zones: { removed: [], put: [{ ...state.zones[1]!, apex: "a.example." }] },
  });
  const second = wants(edited, []);
  assert.deepEqual(second, buildTransferWanted(edited, []));
  assert.equal(second.zones[1]!.flattened[0]!.values[0]![0]!.ttl, 7);
  assert.equal(second.zones[2], first.zones[1]);
});
