// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type AnnouncementState,
  createAnnouncementState,
  type Decision,
  decideAnnouncement,
  type Finding,
  type Forced,
  isOwnTurn,
  updateSiteHealth,
  wantsToLeave,
} from "../../../../src/features/anycast/decide.ts";
import { createPrng, nextRandom } from "../../../support/prng.ts";

const RULES = { downMs: 3000, upMs: 10_000, keepAnnounced: 1 };
const SOUND: Finding = { kind: "sound", reason: "" };
const FAULTY: Finding = { kind: "faulty", reason: "SERVFAIL" };
const DEAD: Finding = { kind: "dead", reason: "no answer" };
const ALONE = Number.POSITIVE_INFINITY;

/** One round each second; gives the seconds at which the route changed. */
function play(
  site: AnnouncementState,
  findings: readonly Finding[],
  { forced = null, others = ALONE }: { forced?: Forced; others?: number } = {},
) {
  const changes: string[] = [];
  let last: Decision = { announced: site.announced, reason: "" };
  for (const [second, finding] of findings.entries()) {
    const judged = updateSiteHealth(site, finding, second * 1000, RULES);
    last = decideAnnouncement(judged, finding, { forced, others, isOwnTurn: true }, RULES);
    if (last.announced !== site.announced) changes.push(`${second} ${last.announced}`);
    site = { ...judged, announced: last.announced };
  }
  return { changes, reason: last.reason, site };
}

const times = (count: number, finding: Finding): readonly Finding[] => Array(count).fill(finding);

test("a route is withdrawn after downMs without answers, and announced after upMs with them", () => {
  const up = createAnnouncementState(true, 0);
  assert.deepEqual(play(up, times(20, SOUND)).changes, []);
  assert.deepEqual(play(up, [...times(5, DEAD), ...times(20, SOUND)]).changes, [
    "3 false",
    "14 true",
  ]);
  assert.deepEqual(play(createAnnouncementState(false, 0), times(20, SOUND)).changes, ["10 true"]);
  // One lost round is no trouble.
  assert.deepEqual(
    play(up, [...times(3, DEAD), ...times(3, SOUND), ...times(3, DEAD)]).changes,
    [],
  );
});

test("good rounds between bad ones do not hide a thread that is stuck", () => {
  const mixed = Array.from({ length: 8 }, (_, i) => (i % 2 === 0 ? FAULTY : SOUND));
  assert.deepEqual(play(createAnnouncementState(true, 0), mixed).changes, ["4 false"]);
});

test("a server that answers is withdrawn only while enough others are announced", () => {
  const up = createAnnouncementState(true, 0);
  const few = play(up, times(9, FAULTY), { others: 0 });
  assert.deepEqual(few.changes, []);
  assert.equal(
    few.reason,
    "SERVFAIL, but this site is not withdrawn, because only 0 other sites are announced",
  );
  assert.deepEqual(play(up, times(9, FAULTY), { others: 1 }).changes, ["3 false"]);
  assert.deepEqual(play(up, times(9, DEAD), { others: 0 }).changes, ["3 false"]);
  const drained = play(up, times(2, SOUND), { forced: "draining", others: 1 });
  assert.deepEqual(drained.changes, ["0 false"]);
  // The others have gone meanwhile.
  assert.deepEqual(play(drained.site, [SOUND], { forced: "draining", others: 0 }).changes, [
    "0 true",
  ]);
  assert.deepEqual(play(drained.site, [SOUND], { forced: null, others: 1 }).changes, ["0 true"]);
});

test("a server that never worked is not announced, even if no other site is", () => {
  assert.deepEqual(
    play(createAnnouncementState(false, 0), times(20, FAULTY), { others: 0 }).changes,
    [],
  );
});

test("forced states override self-tests, but a dead server is never announced", () => {
  const up = createAnnouncementState(true, 0);
  assert.deepEqual(play(up, [SOUND], { forced: "down", others: 0 }).changes, ["0 false"]);
  assert.deepEqual(play(up, times(9, FAULTY), { forced: "up", others: 5 }).changes, []);
  assert.deepEqual(play(up, times(9, DEAD), { forced: "up", others: 5 }).changes, ["3 false"]);
});

test("each site has its own time slots, whatever the order of the names", () => {
  const names = ["b", "c", "a"];
  const owners = Array.from({ length: 48 }, (_, i) =>
    names.filter((name) => isOwnTurn(i % 2 === 0 ? names : names.toReversed(), name, i * 500)),
  );
  assert.ok(owners.every((all) => all.length <= 1));
  for (const name of names) assert.equal(owners.filter(([one]) => one === name).length, 8);
});

test("however many sites are drained at once, the configured minimum stays announced", () => {
  const prng = createPrng(17);
  const below = (end: number): number => nextRandom(prng) % end;
  const names = ["a", "b", "c", "d", "e"];
  for (let world = 0; world < 50; world += 1) {
    const keepAnnounced = 1 + below(3);
    // Clocks that differ, rounds that begin at any time, and answers that are late.
    const sites = names.map((name) => ({
      ...{ name, skewMs: below(1000) - 500, phaseMs: below(10) * 100 },
      ...{
        site: createAnnouncementState(true, 0),
        plan: null as { at: number; others: number } | null,
      },
    }));
    const announced = () => sites.filter(({ site }) => site.announced).length;
    for (let now = 0; now < 60_000; now += 100) {
      for (const one of sites) {
        const others = announced() - Number(one.site.announced);
        if (now % 1000 === one.phaseMs && wantsToLeave(one.site, "draining")) {
          const isTurn = isOwnTurn(names, one.name, 1e12 + now + one.skewMs);
          one.plan = isTurn ? { at: now + below(9) * 100, others } : null;
        }
        if (one.plan?.at !== now) continue;
        const around = { forced: "draining", others: one.plan.others, isOwnTurn: true } as const;
        const decided = decideAnnouncement(one.site, SOUND, around, { ...RULES, keepAnnounced });
        one.site = { ...one.site, announced: decided.announced };
      }
      assert.ok(announced() >= keepAnnounced, `${announced()} of ${keepAnnounced} at ${now}`);
    }
    assert.equal(announced(), keepAnnounced);
  }
});

test("a site that has lost an address stays only if it is the very last one", () => {
  const finding: Finding = { kind: "partial", reason: "no IPv6 address" };
  const site = { ...createAnnouncementState(true, 0), isWell: false };
  const stays = (others: number): boolean =>
    decideAnnouncement(
      site,
      finding,
      { forced: null, others, isOwnTurn: true },
      { ...RULES, keepAnnounced: 2 },
    ).announced;
  assert.deepEqual([ALONE, 1, 0].map(stays), [false, false, true]);
});
