// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import {
  PATIENCE_MS,
  secondaryDueAt,
  stepSecondary,
} from "../../../../src/serving/transfer/secondary.ts";
import {
  createSecondary,
  type Secondary,
  type SecondaryEffect,
  type SecondaryReport,
  type SoaTimes,
} from "../../../../src/serving/transfer/secondary-state.ts";
import {
  computeZoneExpiry,
  spreadRefresh,
} from "../../../../src/serving/transfer/secondary-times.ts";

const TIMES: SoaTimes = { refreshSecs: 3600, retrySecs: 600, expireSecs: 86_400 };
const HOUR = 3_600_000;

/** A secondary in a world of its own: says what was asked for, in short. */
function world(primaries: number, kept: Partial<Secondary> = {}) {
  let state = createSecondary(primaries, {
    ...{ serial: null, times: null, confirmedAt: null, expiresAt: null },
    ...kept,
  });
  return {
    get state() {
      return state;
    },
    say(now: number, event: SecondaryReport): string {
      const step = stepSecondary(state, { ...event, now, chance: 0 });
      state = step.secondary;
      return step.effects.map(short).join(" ");
    },
  };
}

function short(effect: SecondaryEffect): string {
  if (effect.kind === "ask-soa") return `soa@${effect.primary}`;
  if (effect.kind === "transfer") return `${effect.whole ? "axfr" : "ixfr"}@${effect.primary}`;
  return effect.kind;
}

const tick = { kind: "tick" } as const;
const failed = { kind: "failed", reason: "timeout" } as const;
const received = (serial: number) => ({ kind: "received", serial, times: TIMES }) as const;
const soa = (serial: number, primary = 0) => ({ kind: "soa", primary, serial }) as const;
const noSoa = (primary = 0) => ({ kind: "no-soa", primary, reason: "timeout" }) as const;
const notified = (primary: number, serial: number | null) =>
  ({ kind: "notified", primary, serial }) as const;
const KEPT = { serial: 5, times: TIMES, confirmedAt: 0, expiresAt: 86_400_000 };

test("a new zone is fetched whole, then refreshed by its SOA (RFC 1034 §4.3.5)", () => {
  const w = world(1);
  assert.equal(w.say(0, tick), "axfr@0");
  assert.equal(w.say(10, tick), "", "one thing at a time");
  assert.equal(w.say(20, received(5)), "");
  assert.equal(w.say(HOUR, tick), "", "not yet");
  assert.equal(w.say(20 + HOUR, tick), "soa@0");
  assert.equal(w.say(20 + HOUR, soa(5)), "");
  assert.equal(w.say(20 + 2 * HOUR, tick), "soa@0");
  assert.equal(w.say(20 + 2 * HOUR, soa(6)), "ixfr@0");
  assert.equal(w.say(20 + 2 * HOUR, received(6)), "");
  assert.equal(w.state.serial, 6);
});

test("B4: a failed incremental transfer is followed by a whole one", () => {
  const w = world(2, KEPT);
  assert.equal(w.say(1, tick), "soa@0");
  assert.equal(w.say(1, soa(6)), "ixfr@0");
  assert.equal(w.say(1, failed), "axfr@0");
  assert.equal(w.say(1, failed), "soa@1");
});

test("B3, B1: each primary is tried once, followed by a pause of `retry`", () => {
  const w = world(3, KEPT);
  assert.equal(w.say(1, tick), "soa@0");
  assert.equal(w.say(1, noSoa(0)), "soa@1");
  assert.equal(w.say(1, soa(4, 1)), "soa@2", "one that is behind confirms nothing");
  assert.match(w.state.lastError!, /older than ours, 5/);
  assert.equal(w.say(1, noSoa(2)), "");
  assert.equal(w.state.lastError, "timeout");
  assert.equal(w.say(600_000, tick), "");
  assert.equal(w.say(600_001, tick), "soa@0");
});

test("B3: a primary with our serial does not hide a newer one", () => {
  const w = world(2, KEPT);
  assert.equal(w.say(1, tick), "soa@0");
  assert.equal(w.say(1, soa(5)), "soa@1");
  assert.equal(w.say(1, soa(6, 1)), "ixfr@1");
  assert.equal(w.say(1, received(6)), "");
  assert.equal(w.say(1 + HOUR, tick), "soa@1", "the next round begins with it");
  assert.equal(w.say(1 + HOUR, soa(6, 1)), "soa@0");
  assert.equal(w.say(1 + HOUR, soa(5)), "");
  assert.deepEqual([w.state.lastError, w.state.nextAt], [null, 1 + 2 * HOUR]);
});

test("B1: a newer version that cannot be fetched is tried again after `retry`", () => {
  const w = world(2, KEPT);
  w.say(0, tick);
  w.say(0, soa(6));
  w.say(0, failed);
  assert.equal(w.say(0, failed), "soa@1");
  w.say(7, soa(5, 1));
  const { lastError, nextAt, confirmedAt } = w.state;
  assert.deepEqual([lastError, nextAt, confirmedAt], ["timeout", 600_000, 7]);
});

test("B3: a silent primary delays neither the first transfer, nor NOTIFY, nor refresh", () => {
  const w = world(2);
  assert.equal(w.say(0, tick), "soa@0");
  assert.equal(w.say(PATIENCE_MS - 1, tick), "");
  assert.equal(w.say(PATIENCE_MS, tick), "soa@1");
  assert.equal(w.say(PATIENCE_MS, soa(5, 1)), "axfr@1");
  assert.equal(w.say(PATIENCE_MS, received(5)), "");
  assert.equal(w.say(2000, notified(1, 6)), "soa@1");
  assert.equal(w.say(2000, soa(6, 1)), "ixfr@1");
  assert.equal(w.say(2000, received(6)), "");
  assert.equal(w.say(2000 + HOUR, tick), "soa@1");
});

test("B5: expired data gives way to an older serial", () => {
  const w = world(1, KEPT);
  w.say(1, tick);
  assert.equal(w.say(1, soa(2)), "");
  assert.equal(w.say(KEPT.expiresAt, tick), "expired soa@0");
  assert.equal(w.say(KEPT.expiresAt, soa(2)), "axfr@0");
  assert.equal(w.say(KEPT.expiresAt, received(2)), "restored");
});

test("B2: a zone that its primary confirms never expires, whatever its times", () => {
  const cases = [
    [60, 30, 5, null],
    [60, 30, 5, 5],
    [30, 30, 0, 0],
    [3600, 600, 86_400, 10],
  ] as const;
  for (const [refreshSecs, retrySecs, expireSecs, left] of cases) {
    const w = world(1);
    w.say(0, tick);
    w.say(0, { ...received(5), times: { refreshSecs, retrySecs, expireSecs }, left });
    for (let now = 0; now < 200_000; now += 500) {
      if (w.say(now, tick) !== "") w.say(now, { ...soa(5), left });
      assert.ok(w.state.confirmedAt! + 60_000 >= now && w.state.expiresAt! > now + 500);
    }
  }
  const times = { refreshSecs: 60, retrySecs: 30, expireSecs: 5 };
  assert.equal(computeZoneExpiry(0, times, null, null), 90_000);
});

test("without data retries are quick at first and then slower", () => {
  const w = world(1);
  let now = 0;
  const pauses: number[] = [];
  for (let i = 0; i < 12; i += 1) {
    assert.equal(w.say(now, tick), "axfr@0");
    w.say(now, failed);
    pauses.push((w.state.nextAt - now) / 1000);
    now = w.state.nextAt;
  }
  assert.deepEqual(pauses.slice(0, 4), [2, 4, 8, 16]);
  assert.equal(pauses.at(-1), 600);
});

test("B2: expiry counts from the last confirmation, and the next confirmation restores the zone", () => {
  const w = world(1, KEPT);
  w.say(1, tick);
  w.say(1, noSoa());
  const end = w.state.expiresAt!;
  assert.equal(end, 86_400_000);
  assert.match(w.say(end - 1, tick), /^soa@0$/);
  w.say(end - 1, noSoa());
  assert.equal(w.say(end, tick), "expired");
  assert.equal(w.say(end + 1, tick), "", "said once");
  assert.equal(w.say(end + HOUR, tick), "soa@0");
  assert.equal(w.say(end + HOUR, soa(5)), "restored");
  assert.equal(w.state.expired, false);
});

test("B2: a zone kept across a restart may have expired meanwhile", () => {
  const w = world(1, KEPT);
  assert.equal(w.say(86_400_000, tick), "expired soa@0");
});

test("RFC 1996 §3.11: NOTIFY begins a round with its sender, unless the serial is known", () => {
  const w = world(2, KEPT);
  w.say(1, tick);
  w.say(1, soa(5));
  w.say(1, soa(5, 1));
  assert.equal(w.say(2, notified(1, 5)), "");
  assert.equal(w.say(2, notified(1, 6)), "soa@1");
  assert.equal(w.say(3, soa(6, 1)), "ixfr@1");
  assert.equal(w.say(4, notified(0, 7)), "", "after the transfer");
  assert.equal(w.say(5, received(6)), "soa@0");
  assert.equal(w.say(6, notified(0, 8)), "soa@1", "it is asked again when it has answered");
  assert.equal(w.say(7, soa(6)), "soa@0");
  assert.equal(w.say(8, soa(8)), "ixfr@0");
});

test("an operator can request a refresh or a full transfer", () => {
  const w = world(1, KEPT);
  w.say(1, tick);
  w.say(1, soa(5));
  assert.equal(w.say(2, { kind: "asked", whole: false }), "soa@0");
  assert.equal(w.say(2, { kind: "asked", whole: true }), "", "busy: afterwards");
  assert.equal(w.say(2, soa(5)), "axfr@0");
  assert.equal(w.say(3, received(5)), "");
  assert.equal(w.state.wantsWhole, false);
});

test("the timers of a SOA are clamped to bounds", () => {
  const times = { refreshSecs: 0, retrySecs: 0, expireSecs: 10 };
  const w = world(1, { ...KEPT, times });
  w.say(0, tick);
  w.say(0, soa(5));
  assert.equal(w.state.nextAt, 2000);
});

test("after any sequence of events a secondary has the newest version of its primaries", () => {
  const serial = fc.integer({ min: 5, max: 12 });
  const happening = fc.record({
    kind: fc.constantFrom("tick", "change", "answer", "fail", "retransfer"),
    primary: fc.nat(2),
    later: fc.nat(HOUR / 100),
    serial,
  });
  fc.assert(
    fc.property(fc.array(happening, { maxLength: 60 }), (happenings) => {
      const w = world(3, KEPT);
      const serials = [5, 5, 5];
      const open: string[] = [];
      let now = 0;
      const say = (news: SecondaryReport): void => {
        open.push(...(w.say(now, news).match(/\w+@\d/g) ?? []));
        assert.equal(new Set(open).size, open.length, "one query to each");
        assert.ok(open.filter((one) => one.includes("xfr")).length <= 1, "one transfer");
      };
      const end = (at: number, fails: boolean): void => {
        const [kind, number] = open.splice(at % open.length, 1)[0]!.split("@");
        const primary = Number(number);
        if (kind === "soa") say(fails ? noSoa(primary) : soa(serials[primary]!, primary));
        else say(fails ? failed : received(serials[primary]!));
      };
      for (const { kind, primary, later, serial } of happenings) {
        now += later;
        if (kind === "tick") say(tick);
        else if (kind === "retransfer") say({ kind: "asked", whole: true });
        else if (kind === "change") {
          serials[primary] = Math.max(serials[primary]!, serial);
          say(notified(primary, null));
        } else if (open.length > 0) end(primary, kind === "fail");
      }
      while (open.length > 0) end(0, false);
      now += HOUR;
      say(tick);
      while (open.length > 0) end(0, false);
      assert.equal(w.state.serial, Math.max(...serials));
    }),
  );
});

test("RFC 7314 §4: a primary's EXPIRE option can shorten the expiry, but never extend it", () => {
  const w = world(1);
  const DAY = 24 * HOUR;
  w.say(0, tick);
  // A new version: what the server says counts, within what the SOA says.
  w.say(0, { ...received(5), left: 3600 });
  assert.equal(w.state.expiresAt, HOUR);
  // The same version: the later of the two ends, within what the SOA says.
  assert.equal(w.state.nextAt, HOUR / 2, "it asks before the end");
  assert.equal(w.say(HOUR, tick), "expired soa@0");
  assert.equal(w.say(HOUR, { ...soa(5), left: 7200 }), "restored");
  assert.equal(w.state.expiresAt, 3 * HOUR);
  w.say(2 * HOUR, tick);
  w.say(2 * HOUR, { ...soa(5), left: 60 });
  assert.equal(w.state.expiresAt, 3 * HOUR);
  w.say(3 * HOUR - 1, { kind: "asked", whole: false });
  w.say(3 * HOUR - 1, { ...soa(5), left: 100 * 86_400 });
  assert.equal(w.state.expiresAt, 3 * HOUR - 1 + DAY);
  // A new version begins anew, even if that is sooner.
  w.say(4 * HOUR, tick);
  assert.equal(w.say(4 * HOUR, soa(6)), "ixfr@0");
  w.say(4 * HOUR, { ...received(6), left: 1 });
  assert.equal(w.state.expiresAt, 4 * HOUR + 1000);
  assert.equal(computeZoneExpiry(0, TIMES, null, 5 * DAY), DAY, "a server without the option");
});

test("no tick before `dueAt` changes anything, and a spread refresh comes no later", () => {
  const w = world(2, KEPT);
  const events = [tick, noSoa(), soa(6, 1), received(6), tick, soa(6), tick, tick];
  let now = 0;
  for (const event of events) {
    const due = secondaryDueAt(w.state)!;
    const early = stepSecondary(w.state, { ...tick, now: due - 1, chance: 0 });
    assert.equal(early.secondary, w.state);
    now = event === tick ? due : now + 1;
    w.say(now, event);
  }
  const state = { ...w.state, nextAt: HOUR };
  const spread = [0, 0.5, 1].map((chance) => spreadRefresh(state, { now: 0, chance }).nextAt);
  assert.deepEqual(spread, [2000, HOUR / 2 + 1000, HOUR]);
});
