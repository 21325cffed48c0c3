// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Fault } from "../../../../src/base/common/faults.ts";
import {
  createOrders,
  FIRST_KEYS_MS,
  KEYS_PATIENCE_MS,
} from "../../../../src/features/dnssec/orders.ts";
import type { KeyState } from "../../../../src/serving/sign/key-state.ts";
import { DAY, faultOf, NOW, PLAIN_ZONE, STATE, ZONE } from "./sample.ts";

function createWorld() {
  const world = {
    state: null as KeyState | Fault | null,
    obstacle: null as Fault | null,
    keyFault: null as Fault | null,
    ...{ isSigner: true, isSigned: false, isUnsignedThere: false, aheadSecs: 0, ms: 0 },
    ...{ isOrphan: false, unconfirmedSecs: 0 },
  };
  const orders = createOrders({
    stepper: {
      stateOf: () => world.state,
      obstacleOf: () => world.obstacle,
      isOrphan: () => world.isOrphan,
    },
    keyring: { isSigner: () => world.isSigner, privateKeysOf: () => world.keyFault ?? new Map() },
    clock: {
      nowSecs: () => NOW,
      aheadSecs: () => world.aheadSecs,
      behindSecs: () => 0,
      unconfirmedSecs: () => world.unconfirmedSecs,
    },
    isMember: () => false,
    isUnsignedThere: () => world.isUnsignedThere,
    ...{ isSigned: () => world.isSigned, variantsMax: () => 10, now: () => world.ms },
  });
  /** With `dnssec: on`, without the option, and with `dnssec: off`. */
  const kinds = () =>
    [ZONE, PLAIN_ZONE, { ...ZONE, dnssec: "off" as const }].map((zone) => orders.decide(zone).kind);
  return { world, orders, kinds };
}

test("a zone with a row is signed by it, whatever its option says", () => {
  const { world, kinds } = createWorld();
  assert.deepEqual(kinds(), ["wait", "plain", "plain"]);
  world.state = STATE;
  assert.deepEqual(kinds(), ["sign", "sign", "sign"]);
});

test("a signed zone without its row or key is blocked, and never unsigned", () => {
  const { world, kinds } = createWorld();
  const blocked = ["blocked", "blocked", "blocked"];
  Object.assign(world, { isSigned: true, obstacle: faultOf("DNSSEC_KEY_UNSAVED") });
  assert.deepEqual(kinds(), blocked);
  world.state = faultOf("DNSSEC_STATE_UNREADABLE");
  assert.deepEqual(kinds(), blocked);
  Object.assign(world, { state: STATE, keyFault: faultOf("DNSSEC_KEY_MISSING") });
  assert.deepEqual(kinds(), blocked);
});

test("a zone stops waiting if its first keys fail, or take too long", () => {
  const { world, orders } = createWorld();
  world.obstacle = faultOf("DNSSEC_KEY_UNSAVED");
  assert.equal(orders.decide(ZONE).kind, "plain");
  world.obstacle = null;
  assert.equal(orders.decide(ZONE).kind, "wait");
  world.ms = FIRST_KEYS_MS - 1;
  assert.deepEqual([orders.overdue(), orders.decide(ZONE).kind], [[], "wait"]);
  world.ms += 1;
  assert.deepEqual([orders.overdue(), orders.decide(ZONE).kind], [[ZONE.apex], "plain"]);
});

test("a zone may become unsigned only after its parent was seen without a DS", () => {
  const { world, orders } = createWorld();
  const refusalWith = (facts: object) =>
    Object.assign(world, facts) && orders.overdue() && orders.decide(ZONE).ifNewlyUnsigned?.key;
  orders.decide(ZONE);
  assert.equal(refusalWith({ ms: FIRST_KEYS_MS }), "DNSSEC_KEY_AWAITED");
  assert.equal(refusalWith({ ms: KEYS_PATIENCE_MS }), "DNSSEC_NO_KEYS");
  for (const key of ["DNSSEC_EARLIER_KEYS", "DNSSEC_FOREIGN_DS", "DNSSEC_NO_KEYS"] as const)
    assert.equal(refusalWith({ obstacle: faultOf(key) }), key);
  assert.equal(refusalWith({ obstacle: faultOf("DNSSEC_KEY_UNSAVED") }), undefined);
  assert.equal(refusalWith({ isOrphan: true }), "DNSSEC_KEY_UNSAVED");
});

test("after a long stop nothing is signed by the time of the last run", () => {
  const { world, orders } = createWorld();
  world.state = STATE;
  const kindAfter = (days: number) =>
    Object.assign(world, { unconfirmedSecs: days * DAY }) && orders.decide(ZONE).kind;
  assert.deepEqual([1, 15, 0].map(kindAfter), ["sign", "wait", "sign"]);
});

test("a zone does not wait for ever for keys that are being fetched", () => {
  const { world, orders } = createWorld();
  world.state = STATE;
  for (let round = 0; round < 2; round += 1) {
    world.keyFault = faultOf("DNSSEC_KEY_AWAITED");
    assert.equal(orders.decide(ZONE).kind, "wait");
    world.ms += FIRST_KEYS_MS;
    assert.deepEqual([orders.overdue(), orders.decide(ZONE).kind], [[ZONE.apex], "blocked"]);
    assert.equal(orders.awaitsKeys(), true);
    world.keyFault = null;
    assert.equal(orders.decide(ZONE).kind, "sign");
  }
});

test("a server without keys never serves the source of a zone that is to be signed", () => {
  const { world, kinds } = createWorld();
  world.isSigner = false;
  assert.deepEqual(kinds(), ["receive", "plain", "plain"]);
  world.state = STATE;
  assert.deepEqual(kinds(), ["receive", "receive", "receive"]);
});

test("a server without keys serves a zone unsigned only as its signer does, and never after a key", () => {
  const { world, orders } = createWorld();
  const kindWith = (facts: object) => Object.assign(world, facts) && orders.decide(ZONE).kind;
  assert.equal(kindWith({ isSigner: false, isUnsignedThere: true }), "plain");
  const moving = { ...ZONE, dnssec: { ...ZONE.dnssec, awaitsImport: true } };
  assert.equal(orders.decide(moving).kind, "receive");
  assert.equal(kindWith({ isSigned: true }), "receive");
  assert.equal(kindWith({ isSigned: false, state: faultOf("DNSSEC_STATE_UNREADABLE") }), "receive");
  assert.equal(kindWith({ state: STATE }), "receive");
});

test("signatures are extended if they would expire by a doubted clock that may be right", () => {
  const { world, orders } = createWorld();
  world.state = STATE;
  const validityDays = [0, 4, 12, 400].map((days) => {
    world.aheadSecs = days * DAY;
    const order = orders.decide(ZONE);
    assert.ok(order.kind === "sign" && order.nowSecs === NOW);
    return order.spec.schedule.validitySecs / DAY;
  });
  assert.deepEqual(validityDays, [14, 14, 27, 14]);
});

test("a zone whose signing is off needs no signer, until it is turned on again", () => {
  const { world, kinds } = createWorld();
  Object.assign(world, { isSigner: false, state: { ...STATE, phase: "off", keys: [] } });
  assert.deepEqual(kinds(), ["receive", "sign", "sign"]);
});

test("late keys are awaited until they arrive, an obstacle is known, or the wait times out", () => {
  const endings = [
    { state: STATE },
    { obstacle: faultOf("DNSSEC_KEY_UNSAVED") },
    { ms: KEYS_PATIENCE_MS },
  ];
  for (const ending of endings) {
    const { world, orders } = createWorld();
    orders.decide(ZONE);
    world.ms = FIRST_KEYS_MS;
    orders.overdue();
    assert.deepEqual([orders.decide(ZONE).kind, orders.awaitsKeys()], ["plain", true]);
    Object.assign(world, ending);
    orders.overdue();
    orders.decide(ZONE);
    assert.equal(orders.awaitsKeys(), false);
  }
});

test("a zone that got no keys extends no later wait, and a zone of the API delays no reload", () => {
  const { world, orders } = createWorld();
  orders.decide(ZONE);
  world.ms = KEYS_PATIENCE_MS;
  orders.overdue();
  assert.deepEqual([...orders.missed], [ZONE.apex]);
  const later = { ...ZONE, apex: "later.example." };
  orders.decide(later);
  orders.decide({ ...ZONE, apex: "api.example.", isFromApi: true });
  assert.equal(orders.awaitsKeys(), true);
  world.state = STATE;
  orders.decide(later);
  assert.equal(orders.awaitsKeys(), false);
});
