// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  collectDnssecMetrics,
  listSigningWarnings,
} from "../../../../src/features/dnssec/reports.ts";
import type { ZoneFacts } from "../../../../src/features/dnssec/summary.ts";
import { createWatch } from "../../../../src/features/dnssec/watch.ts";
import { createTransitionRing } from "../../../../src/runtime/telemetry/transitions.ts";
import { exposition } from "../../../support/families.ts";
import { DAY, faultOf, NOW, PLAIN_ZONE, STATE, ZONE } from "./sample.ts";

/** Builds a DNSSEC watch over a signed zone whose facts and clock the test can change. */
function createWorld(apexes = [ZONE.apex], validityDays = 14) {
  const validitySecs = validityDays * DAY;
  const schedule = { ...STATE.schedule, validitySecs, renewSecs: (validitySecs * 2) / 7 };
  const windows = [{ inception: NOW, expiration: NOW + validitySecs }];
  const facts = {
    step: 1,
    spec: "",
    windows,
    serialOffset: 1,
    versions: {},
    largestTtl: 1,
    variants: 0,
  };
  const known: ZoneFacts = {
    zone: ZONE,
    state: { ...STATE, schedule },
    facts,
    fault: null,
    obstacle: null,
  };
  const world = { known: known as ZoneFacts | null, now: NOW, looks: 0 };
  const transitions = createTransitionRing();
  const factsOf = () => {
    world.looks += 1;
    return world.known;
  };
  const watch = createWatch({ factsOf, nowSecs: () => world.now, transitions });
  const change = (part: Partial<ZoneFacts> | null): void => {
    world.known = part && { ...known, ...part };
    watch.changed(apexes);
    watch.update();
  };
  change({});
  return { world, watch, transitions, change };
}

test("signatures that are not renewed warn at nine days of fourteen, and are critical at five", () => {
  for (const scale of [1, 0.5]) {
    const { world, watch, transitions } = createWorld([ZONE.apex], 14 * scale);
    const conditions = [9.01, 8.99, 5.01, 4.99, -0.01].map((daysLeft) => {
      world.now = NOW + (14 - daysLeft) * scale * DAY;
      watch.update();
      return watch.zones.get(ZONE.apex)!.condition;
    });
    assert.deepEqual(conditions, ["ok", "expiring", "expiring", "critical", "expired"]);
    const turns = transitions.list().map(({ to }) => to);
    assert.deepEqual(turns, ["expiring", "critical", "expired"]);
  }
});

test("a warning says what to do and by when, and ends with its cause", () => {
  const { watch, change } = createWorld();
  change({ fault: faultOf("DNSSEC_KEY_MISSING", "Restore the key") });
  const [warning] = listSigningWarnings(watch.troubled);
  assert.match(warning!, /1, such as example.org. \(Restore the key.* 2027-01-29T08:00:00Z\)$/);
  change({ zone: PLAIN_ZONE });
  assert.match(listSigningWarnings(watch.troubled).join(), /^signed zones without the option/);
  change(null);
  assert.deepEqual(
    [listSigningWarnings(watch.troubled), watch.zones.size, watch.failures()],
    [[], 0, 1],
  );
});

test("many zones add no work per tick, and no metric series", () => {
  const apexes = Array.from({ length: 300 }, (_, i) => `z${i}.test.`);
  const { world, watch } = createWorld(apexes);
  world.now += DAY;
  watch.update();
  assert.equal(world.looks, apexes.length);
  const text = exposition(
    collectDnssecMetrics({ watch, named: ["z1.test."], signatures: 0, doubt: null }),
  );
  assert.match(text, /^azimuth_dnssec_zones\{condition="ok"\} 300$/m);
  assert.match(
    text,
    new RegExp(`^azimuth_dnssec_expiry_timestamp_seconds ${NOW + 14 * DAY}$`, "m"),
  );
  assert.equal(text.match(/zone="/g)?.length, 1);
});

test("a zone already awaiting its DS at the first check is announced, unless it was before the start", () => {
  const turnsWith = (since: number) => {
    const { watch, world, transitions } = createWorld();
    world.known = { ...world.known!, state: { ...STATE, phase: "steady", since } };
    watch.changed(["other.example."]);
    watch.update();
    return transitions.list().map(({ to }) => to);
  };
  assert.deepEqual([turnsWith(NOW), turnsWith(NOW - 1)], [["awaiting-ds"], []]);
});

test("late keys are no failure, and a failure counts once", () => {
  const { watch, change } = createWorld();
  const counts = (["late", "failed", "failed"] as const).map((kind) => {
    change({ state: null, facts: null, obstacle: { kind, text: kind } });
    return watch.failures();
  });
  assert.deepEqual(counts, [0, 1, 1]);
});
