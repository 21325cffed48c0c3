// SPDX-License-Identifier: Apache-2.0
/** Machines that are added to a pool with `minUpRatio` before they run. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { readHealth, writeHealth } from "../../../../src/features/probes/health-file.ts";
import { createCore } from "../../../../src/reconciler/core/core.ts";
import {
  createHealthReporter,
  eventFromClusterHealth,
} from "../../../../src/runtime/failover/cluster-health.ts";
import { listTargetsToRemember } from "../../../../src/steering/planning/earlier.ts";
import { HANDOVER_MS_MAX } from "../../../../src/steering/planning/handover.ts";
import { listAnsweredEndpoints } from "../../../../src/steering/planning/in-service.ts";
import { createFolder, desiredState, drive } from "../../../support/control.ts";

const YEAR_MS = 365 * 86_400_000;

/** `machines`: the last part of each address, by id. */
const writeConfig = (machines: object, settings: string) => `
pops: { fra: { latitude: 50, longitude: 8 } }
probes: { web: { kind: tcp, port: 80, rise: 1, fall: 1, intervalMs: 60000 } }
pools:
  own:
    { probes: [web], minUpRatio: 0.7, ${settings} endpoints: {
      ${Object.entries(machines).map(([id, last]) => `${id}: { pop: fra, v4: 192.0.2.${last} }`)} } }
  spare: { endpoints: { spare: { pop: fra, v4: 198.51.100.2 } } }
maps: { world: { country: country.mmdb, granularity: country, default: EU } }
policies: { www: { map: world, pools: [own, spare], slowStartSecs: 0 } }
zones: { example.org: { file: example.org.zone, steer: { www: www } } }
`;

function open(t: TestContext, { earlier = [], settings = "" } = {}) {
  const { folder } = createFolder(t);
  const core = createCore();
  let now = 0;

  /** Gives the endpoints that are answered afterwards. */
  const probe = (down: readonly number[], afterMs = HANDOVER_MS_MAX + 1000): string => {
    now += afterMs;
    const outcomes = [...core.probed.values()].map(({ key, address }) => {
      const passed = !down.some((last) => address === `192.0.2.${last}`);
      return { key, at: now, passed, rttMs: 1, reason: "" };
    });
    drive(core, { kind: "probe-reported", now, outcomes });
    drive(core, { kind: "tick", now });
    return listAnsweredEndpoints(core)
      .map(({ endpoint }) => endpoint.id)
      .join(" ");
  };
  const configure = (machines: object, down: readonly number[] = []): string => {
    const state = desiredState(folder, writeConfig(machines, settings));
    drive(core, { kind: "configured", now, state, tableInForce: false, earlier });
    return probe(down);
  };
  const restart = () => {
    writeHealth(folder, listTargetsToRemember(core, now), -now);
    return open(t, { earlier: readHealth(folder, 0, 0).targets, settings });
  };
  /** Passes what the servers of a cluster exchange to another one, which is a voter or a follower. */
  const tell = (other, follows = false): void => {
    const node = {
      name: "other",
      cluster: { verdicts: "majority", ...(follows && { follow: [] }) },
    };
    createHealthReporter({ name: "own", cluster: { verdicts: "majority" } }, core, (sent) => {
      if (sent.kind === "vantage")
        other.take(node, { kind: "vantages", vantages: { servers: 2, reports: [sent.report] } });
      else other.take(node, { ...sent, kind: "followed", unixMs: Date.now(), own: null });
    })();
  };
  const take = (node, news): void => {
    const event = eventFromClusterHealth(node, news, now);
    if (event !== null) drive(core, event);
  };
  return { configure, probe, restart, tell, take };
}

const [TWO, THREE] = [
  { a: 1, b: 2 },
  { a: 1, b: 2, c: 3 },
];

test("new-until-up: a new machine does not count as missing before it was up, however long that takes", (t) => {
  const first = open(t);
  first.configure(TWO);
  assert.equal(first.configure(THREE, [3]), "a b");
  assert.equal(first.probe([3], YEAR_MS), "a b");
  assert.equal(first.probe([2, 3]), "spare", "the others still count");

  const { configure, probe } = first.restart();
  assert.equal(configure(THREE, [3]), "a b");
  assert.equal(probe([]), "a b c");
  assert.equal(probe([3]), "spare");
});

test("a new machine that waits for its failback delay does not count as missing", (t) => {
  const { configure, probe } = open(t, { settings: "failbackDelaySecs: 600," });
  configure(TWO);
  configure(THREE, [3]);
  assert.equal(probe([]), "a b");
  assert.equal(probe([], 601_000), "a b c");
});

test("a machine with a new address counts as a new machine", (t) => {
  const { configure } = open(t);
  configure(TWO);
  assert.equal(configure({ a: 1, b: 3 }, [3]), "a");
});

test("new-needs-company: machines count at once in a first configuration, or if they replace most", (t) => {
  assert.equal(open(t).configure(THREE, [3]), "spare");

  const { configure } = open(t);
  configure(THREE);
  assert.equal(configure({ a: 1, d: 4, e: 5 }, [4, 5]), "spare");
});

for (const follows of [false, true]) {
  test(`new-for-all: a ${follows ? "follower" : "voter"} that joins later counts the same machines`, (t) => {
    const [first, later] = [open(t), open(t)];
    first.configure(TWO);
    assert.equal(first.configure(THREE, [3]), "a b");
    assert.equal(later.configure(THREE, [3]), "spare");
    first.tell(later, follows);
    assert.equal(later.probe([3], 1000), "a b");

    // The other server misses the time in which the machine is up.
    first.probe([]);
    assert.equal(first.probe([3]), "spare");
    later.tell(first);
    assert.equal(first.probe([3], 1000), "spare");
    first.tell(later, follows);
    assert.equal(later.probe([3], 1000), "spare");
  });
}
