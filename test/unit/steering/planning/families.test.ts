// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { endpointFlags } from "../../../../src/base/layout/table.ts";
import { createCore } from "../../../../src/reconciler/core/core.ts";
import type { ControlCore } from "../../../../src/reconciler/core/state.ts";
import { findTargetList } from "../../../../src/steering/health/agree.ts";
import { encodeStatuses } from "../../../../src/steering/health/beliefs.ts";
import { type EndpointVerdict, VERDICT_UNPROBED } from "../../../../src/steering/health/verdict.ts";
import { followOtherFamily } from "../../../../src/steering/planning/families.ts";
import type { EndpointIndex } from "../../../../src/steering/rules/endpoints.ts";
import { ways } from "../../../../src/steering/rules/ways.ts";
import { createFolder, desiredState, drive } from "../../../support/control.ts";

const { V4, V6 } = endpointFlags;
const CONFIG = `pops: { fra: { latitude: 50, longitude: 8 } }
probes: { web: { kind: tcp, port: 80, fall: 1, rise: 1 } }
pools:
  cdn: { probes: [web], endpoints: { c: { pop: fra, v4: 192.0.2.1, v6: "2001:db8::1" } } }
  own: { probes: [web], endpoints: { o: { pop: fra, v4: 192.0.2.2 } } }
maps: { world: { default: EU } }
policies: { www: { map: world, pools: [cdn, own], slowStartSecs: 0 } }
zones: { plain.example: { file: plain.example.zone } }
`;

function open(t: TestContext, isFollower = false): ControlCore {
  const core = createCore();
  if (isFollower) drive(core, { kind: "followed", now: 0, followed: null });
  const state = desiredState(createFolder(t).folder, CONFIG);
  drive(core, { kind: "configured", now: 0, state, tableInForce: false });
  return core;
}

/** A round of a server without IPv6. */
function probe(core: ControlCore, now: number, dead = ""): void {
  const outcomes = [...core.probed.values()].map(({ key, address, family }) => {
    const passed = family === 4 && address !== dead;
    return { key, at: now, passed, abstained: family === 6, rttMs: 1, reason: "" };
  });
  drive(core, { kind: "probe-reported", now, outcomes });
  drive(core, { kind: "tick", now });
}

/** The families in which the pool `cdn` is up, and those in which it is a last resort. */
function servesOf({ planned: { groups, strengths } }: ControlCore) {
  const { serves } = strengths[groups.findIndex(({ pool }) => pool === "cdn")]!;
  return [serves[ways.up], serves[ways.unknown]];
}

test("IPv6 that cannot be probed follows the status of IPv4, on a follower too", (t) => {
  const [core, follower] = [open(t), open(t, true)];
  const round = (now: number, dead?: string) => {
    probe(core, now, dead);
    const list = findTargetList(core.probed);
    const beliefs = {
      digest: list.digest,
      statuses: encodeStatuses(list, core.tracks),
      loads: null,
    };
    // A new revision each time, so that the follower doubts no failure.
    const followed = { revision: now, beliefs, at: now, own: null };
    drive(follower, { kind: "followed", now, followed });
    assert.deepEqual(servesOf(follower), servesOf(core));
    return servesOf(core);
  };
  assert.deepEqual(round(1), [V4 | V6, 0]);
  assert.equal(core.verdicts[0]!.v6, "unknown", "it is not shown as probed");
  assert.deepEqual(round(2, "192.0.2.1"), [0, 0]);
  assert.deepEqual(round(3), [V4 | V6, 0]);
});

test("the IPv6 addresses of a host follow the best of its IPv4 addresses", () => {
  const index = { endpoints: [{}, { parent: 0 }, { parent: 0 }, { parent: 0 }] };
  const v4 = (status: "up" | "down" | "unknown", more = {}): EndpointVerdict => ({
    ...VERDICT_UNPROBED,
    ...{ status, v4: status, ...more },
  });
  const follow = (...members: EndpointVerdict[]) => {
    const own = { ...VERDICT_UNPROBED, status: "unknown", v6: "unknown", unprobed: V6 } as const;
    const all = [VERDICT_UNPROBED, ...members, own];
    const found = followOtherFamily(index as unknown as EndpointIndex, all)[3]!;
    return [found.v4, found.v6, found.lingers ?? 0];
  };
  assert.deepEqual(follow(v4("down"), v4("up")), [null, "up", 0]);
  assert.deepEqual(follow(v4("down"), v4("down")), [null, "down", 0]);
  assert.deepEqual(follow(v4("down"), v4("unknown")), [null, "unknown", 0]);
  assert.deepEqual(follow(v4("down"), v4("down", { lingers: V4 })), [null, "down", V6]);
});
