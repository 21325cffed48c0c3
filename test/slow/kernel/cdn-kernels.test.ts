// SPDX-License-Identifier: Apache-2.0
/** The queries of a CDN: all three kernels give the same octets, and nearly all of them stay at XDP. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { cdnQuestions } from "../../../bench/cdn/workload.ts";
import { queryOf } from "../../../bench/load/questions.ts";
import { addressFromText } from "../../../src/base/common/address.ts";
import { mixHash } from "../../../src/base/common/hash.ts";
import { askXdp, compareXdpCounters, openXdpWorld, xdpReason } from "../../support/kernel/xdp.ts";
import { nativeForTests } from "../../support/native.ts";
import { createPrng, nextRandom } from "../../support/prng.ts";
import { cdnWorld, SMALL_CDN_NAMES } from "../../support/steering/cdn-world.ts";
import { shakePlans } from "../../support/steering/random-steering.ts";
import { askOctets, hex, type World } from "../../support/world.ts";

const { addon, reason } = nativeForTests();
const QUESTIONS = 10_000;

test("XDP answers 98 % of a CDN's queries, also while machines fail", {
  skip: xdpReason(addon, reason),
}, (t) => {
  let world: World;
  const xdp = openXdpWorld(addon!, (memory) => (world = cdnWorld(memory)));
  t.after(() => xdp.close());
  const random = createPrng(1);
  for (const question of cdnQuestions(QUESTIONS, SMALL_CDN_NAMES)) {
    if (xdp.asked >= QUESTIONS / 2 && xdp.asked % 100 === 0) shakePlans(random, world!);
    const chance = nextRandom(random);
    const client = chance % 3 === 0 ? `2a0${chance % 8}::53` : `${11 + (chance % 200)}.0.0.53`;
    const message = queryOf(question);
    if (!askXdp(xdp, addressFromText(client)!, message, chance)) continue;
    const expected = askOctets(world!, message, { client, random: mixHash(chance) >>> 0 });
    assert.equal(hex(xdp.lastAnswer), hex(expected), JSON.stringify(question));
  }
  compareXdpCounters(xdp, []);
  t.diagnostic(`${xdp.answered} of ${xdp.asked} were answered`);
  assert.ok(xdp.answered >= 0.98 * xdp.asked, `${xdp.answered} of ${xdp.asked} were answered`);
});
