// SPDX-License-Identifier: Apache-2.0
/** The steps of keys, against a model of servers, a parent and caches. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { nameFromText } from "../../../../src/dns/protocol/names.ts";
import {
  applyDsConfirmation,
  type ParentView,
  withParent,
} from "../../../../src/serving/sign/key-parent.ts";
import { computePhaseEnd } from "../../../../src/serving/sign/key-phases.ts";
import {
  findRolloverRefusal,
  listFirstKeyNeeds,
  listTakenKeyTags,
} from "../../../../src/serving/sign/key-rollovers.ts";
import {
  createFirstKeyState,
  createImportedKeyState,
  type KeyState,
  signingSpecFromState,
} from "../../../../src/serving/sign/key-state.ts";
import { describeKeyState } from "../../../../src/serving/sign/key-status.ts";
import {
  abortKeyRollover,
  advanceKeyPhase,
  applyDnssecSetting,
  listKeysForProviders,
  replaceKeyState,
} from "../../../../src/serving/sign/key-steps.ts";
import { serialOffsetAt } from "../../../../src/serving/sign/windows.ts";
import type { SigningPolicy } from "../../../../src/steering/resource/types.ts";
import {
  APEX,
  type Cheat,
  createKeyWorld,
  type KeyWorld,
  modelKey,
  POLICY,
  START,
} from "../../../support/dnssec/key-world.ts";

const PAIR = { ...POLICY, zskSecs: 1e6 };
const SEEDS = [0, 1, 22, 333, 4444, 55_555, 666_666, 7_777_777];

const first = (policy: SigningPolicy, now = START): KeyState =>
  createFirstKeyState(policy, listFirstKeyNeeds(policy).map(modelKey), now);

function secure(policy: SigningPolicy, seed = 0, cheat: Cheat = {}): KeyWorld {
  const world = createKeyWorld(first(policy), [], seed, cheat);
  world.runUntil("secure");
  world.phases.length = 0;
  return world;
}

/** A pair of RSA keys, and the DNSKEY record of a retired ZSK. */
function imported(seed: number, cheat: Cheat): KeyWorld {
  const [ksk, zsk, retired] = (["ksk", "zsk", "zsk"] as const).map((role) => {
    return { key: modelKey({ algorithm: 8, role }), role };
  });
  const keys = [ksk!, zsk!, { ...retired!, signsZone: false }];
  const world = createKeyWorld(
    createImportedKeyState(POLICY, { keys }, START),
    [ksk!.key],
    seed,
    cheat,
  );
  world.runUntil("secure");
  world.run(30);
  assert.deepEqual(world.phases.slice(-2), ["awaiting-ds", "secure"]);
  assert.equal(world.state.step, 1);
  world.phases.length = 0;
  return world;
}

const keysOf = ({ state }: KeyWorld): string =>
  state.keys.map(({ role, algorithm }) => `${role} ${algorithm}`).join();

interface Scene {
  readonly start: (seed: number, cheat: Cheat) => KeyWorld;
  readonly begin: (world: KeyWorld) => void;
  readonly phases: string;
  readonly keys: string;
}

const ofPolicy = (policy: SigningPolicy) => (seed: number, cheat: Cheat) =>
  secure(policy, seed, cheat);
const setting = (value: KeyWorld["setting"]) => (world: KeyWorld) => {
  world.setting = value;
};
const ZSK = "zsk-published zsk-active secure";
const KSK = "ksk-published ksk-ds secure";
const ALGORITHM = "algorithm-signing algorithm-published algorithm-ds algorithm-withdrawn secure";

const scenes: Readonly<Record<string, Scene>> = {
  "turning on": {
    start: (seed, cheat) => createKeyWorld(first(POLICY), [], seed, cheat),
    begin: () => {},
    phases: "signing awaiting-ds secure",
    keys: "csk 13",
  },
  "a rollover of the ZSK": {
    start: ofPolicy(PAIR),
    begin: (world) => world.roll("zsk"),
    phases: ZSK,
    keys: "ksk 13,zsk 13",
  },
  "a rollover of the KSK": {
    start: ofPolicy(PAIR),
    begin: (world) => world.roll("ksk"),
    phases: KSK,
    keys: "zsk 13,ksk 13",
  },
  "a rollover of a single key in a zone with long TTLs": {
    start: ofPolicy(POLICY),
    begin(world) {
      world.zoneTtl = 60;
      world.roll("ksk");
    },
    phases: KSK,
    keys: "csk 13",
  },
  "a rollover of the algorithm": {
    start: ofPolicy(PAIR),
    begin: setting({ ...PAIR, algorithm: 15 }),
    phases: ALGORITHM,
    keys: "ksk 15,zsk 15",
  },
  "the way from an imported RSA pair to one key": {
    start: imported,
    begin: (world) => world.roll("algorithm"),
    phases: ALGORITHM,
    keys: "csk 13",
  },
  "the way from a single key to a pair": {
    start: ofPolicy(POLICY),
    begin: setting(PAIR),
    phases: ZSK,
    keys: "ksk 13,zsk 13",
  },
  "the way from a pair to a single key": {
    start: ofPolicy(PAIR),
    begin: setting(POLICY),
    phases: ZSK,
    keys: "csk 13",
  },
  "a rollover just after all TTLs were lowered": {
    start: ofPolicy({ ...PAIR, dnskeyTtlSecs: 25 }),
    begin(world) {
      world.zoneTtl = 90;
      world.run(20);
      Object.assign(world, { zoneTtl: 3, setting: { ...PAIR, dnskeyTtlSecs: 2 } });
      world.run(1);
      world.phases.length = 0;
      world.roll("zsk");
    },
    phases: ZSK,
    keys: "ksk 13,zsk 13",
  },
  "a rollover while the parent lowers its TTL": {
    start: ofPolicy(PAIR),
    begin(world) {
      world.dsTtl = 80;
      world.run(30);
      world.phases.length = 0;
      world.dsTtl = 2;
      world.roll("ksk");
    },
    phases: KSK,
    keys: "zsk 13,ksk 13",
  },
  "turning off": {
    start: ofPolicy(POLICY),
    begin: setting("off"),
    phases: "unsigning off",
    keys: "",
  },
};

function play({ start, begin, phases }: Scene, seed: number, cheat: Cheat = {}): KeyWorld {
  const world = start(seed, cheat);
  begin(world);
  for (const phase of phases.split(" ")) world.runUntil(phase);
  world.run(30);
  return world;
}

for (const [name, scene] of Object.entries(scenes)) {
  test(`any cached DS, DNSKEY and signature fit together during ${name}`, () => {
    for (const seed of SEEDS) {
      const world = play(scene, seed);
      assert.equal(world.phases.join(" ").replace(/^secure /, ""), scene.phases);
      assert.equal(keysOf(world), scene.keys);
    }
  });
}

test("the model fails if any wait is shortened, or an observation is left out", () => {
  const cheats: readonly (readonly [string, Cheat])[] = [
    ["turning on", { shortened: "signing" }],
    ["a rollover of the ZSK", { shortened: "zsk-published" }],
    ["a rollover of the ZSK", { shortened: "zsk-active" }],
    ["a rollover of the KSK", { shortened: "ksk-published" }],
    ["a rollover of the KSK", { shortened: "ksk-ds" }],
    ["a rollover of a single key in a zone with long TTLs", { shortened: "ksk-ds" }],
    ...ALGORITHM.split(" ", 4).map((shortened) => {
      return ["a rollover of the algorithm", { shortened }] as const;
    }),
    ["turning off", { shortened: "unsigning" }],
    ["a rollover of the ZSK", { ignores: "servers" }],
    ["a rollover just after all TTLs were lowered", { ignores: "lowered TTL" }],
    ["a rollover of the KSK", { ignores: "TTL of the DS" }],
  ];
  for (const [name, cheat] of cheats) {
    const all = (): void => {
      for (let seed = 0; seed < 40; seed += 1) play(scenes[name]!, seed * 7919, cheat);
    };
    assert.throws(all, /bogus/, `${name}: ${JSON.stringify(cheat)}`);
  }
});

test("signing can be turned off, and on again, in any phase of a rollover", () => {
  for (const [i, phase] of ALGORITHM.split(" ").entries()) {
    for (const pause of [2, 12, 22]) {
      const world = secure(PAIR, i * pause);
      const policy = { ...PAIR, algorithm: 15 };
      world.setting = policy;
      if (phase === "secure") world.runUntil("algorithm-ds");
      world.runUntil(phase);
      world.setting = "off";
      world.run(pause);
      world.setting = policy;
      world.runUntil("secure");
      world.run(30);
      assert.equal(keysOf(world), "ksk 15,zsk 15");
    }
  }
});

function abort(world: KeyWorld): void {
  const next = abortKeyRollover(world.state, { apex: APEX, now: world.now });
  if (typeof next === "string") throw new Error(next);
  world.state = next;
}

test("a rollover that is aborted at any moment returns to the same keys, and stays valid", () => {
  for (const scene of Object.values(scenes)) {
    const phases = scene.phases
      .split(" ")
      .filter((one) => /^(.sk|algorithm)-(pub|ds|sig)/.test(one));
    for (const phase of phases) {
      for (const [i, seed] of SEEDS.entries()) {
        const world = scene.start(seed, {});
        const { keys, policy } = world.state;
        scene.begin(world);
        world.runUntil(phase);
        const isLast = () => world.now + 1 >= (computePhaseEnd(world.state) ?? Infinity);
        for (let secs = 0; secs < i * i && !isLast(); secs += 1) world.run(1);
        abort(world);
        world.setting = policy;
        world.runUntil("secure");
        world.run(30);
        assert.deepEqual(world.state.keys, keys, phase);
        assert.throws(() => abort(world), /no rollover/);
      }
    }
  }
});

test("a ZSK is replaced while the KSK waits for the parent, whose rollover then goes on", () => {
  for (const [i, seed] of SEEDS.entries()) {
    const world = secure(PAIR, seed);
    const [ksk, zsk] = world.state.keys.map(({ id }) => id);
    world.roll("ksk");
    world.runUntil("ksk-ds");
    world.run(2 * i);
    assert.equal(findRolloverRefusal(world.state, "zsk"), "");
    world.roll("zsk");
    world.runUntil("zsk-active");
    assert.throws(() => abort(world), /last phase/);
    world.runUntil("ksk-ds");
    world.runUntil("secure");
    world.run(30);
    assert.equal(keysOf(world), "ksk 13,zsk 13");
    assert.deepEqual(
      world.state.removed.map(({ id }) => id),
      [zsk, ksk],
    );
  }
});

test("keys are replaced by their lifetimes, one rollover at a time", () => {
  const world = secure({ ...POLICY, zskSecs: 150, kskSecs: 170 }, 5);
  const before = world.state.keys.map(({ tag }) => tag);
  world.runUntil("zsk-published");
  assert.equal(world.state.since, START + 150);
  assert.match(findRolloverRefusal(world.state, "ksk"), /another rollover is under way/);
  world.runUntil("ksk-ds");
  world.runUntil("secure");
  assert.ok(world.state.keys.every(({ tag }) => !before.includes(tag)));
  assert.ok(before.every((tag) => listTakenKeyTags(world.state).includes(tag)));
});

test("each changed spec raises step and serial, also through off and on", () => {
  const world = secure(PAIR, 3);
  const offsetOf = (state: KeyState) =>
    serialOffsetAt(signingSpecFromState(state), nameFromText(APEX)!, world.now);
  const changes = [{ ...PAIR, denial: "nsec3", renewSecs: 32 }, { ...POLICY }, "off"] as const;
  for (let secs = 0; secs < 400; secs += 1) {
    const before = world.state;
    world.setting = changes[Math.min(2, Math.floor(secs / 100))];
    world.run(1);
    if (world.state.step === before.step)
      assert.deepEqual(signingSpecFromState(world.state), signingSpecFromState(before));
    else assert.ok(offsetOf(world.state) > offsetOf(before));
  }
  const off = world.state;
  assert.deepEqual([off.phase, signingSpecFromState(off).denial], ["off", "nsec3"]);
  world.state = replaceKeyState(off, first(POLICY, world.now), { apex: APEX, now: world.now });
  assert.ok(world.state.step > off.step && offsetOf(world.state) > offsetOf(off));
  world.setting = POLICY;
  world.runUntil("secure");
});

test("a zone whose line is removed stays signed, and a changed policy restarts no wait", () => {
  const world = secure(PAIR);
  world.roll("zsk");
  world.run(2);
  const [{ state }, at] = [world, { apex: APEX, now: world.now }];
  assert.equal(applyDnssecSetting(state, undefined, at), state);
  const changed = applyDnssecSetting(state, { ...PAIR, validitySecs: 900 }, at);
  assert.deepEqual(
    [changed.step, computePhaseEnd(changed)],
    [state.step + 1, computePhaseEnd(state)],
  );
  assert.equal(
    applyDnssecSetting(applyDnssecSetting(state, "off", at), undefined, at).isLeaving,
    false,
  );
});

test("the old key stays unless all servers of the parent agree, also at the end of the wait", () => {
  const world = secure(POLICY);
  world.roll("ksk");
  world.runUntil("ksk-ds");
  world.run(1);
  const [old, next] = world.state.keys.map(({ id }) => id) as [string, string];
  const at = { apex: APEX, now: world.now + 100 };
  const done = { isComplete: true, atAll: [next], atAny: [next], algorithms: [13], ttlSecs: 20 };
  const endWith = (state: KeyState, view: Partial<ParentView>) =>
    computePhaseEnd(withParent(state, { ...done, ...view }, at.now));
  assert.equal(endWith(world.state, {}), at.now + 20);
  for (const view of [{ isComplete: false }, { atAll: [] }, { atAny: [old, next] }]) {
    assert.equal(endWith(world.state, view), null);
  }
  const waiting = withParent(world.state, done, at.now);
  const late = { ...at, now: at.now + 20 };
  assert.equal(endWith(waiting, { isComplete: false, atAny: [old] }), null);
  assert.equal(advanceKeyPhase(waiting, late, false), waiting);
  assert.equal(advanceKeyPhase(waiting, late, true).phase, "steady");
  const confirmed = applyDsConfirmation(world.state, { kind: "ds-seen", ttlSecs: 50 }, at.now);
  assert.equal(computePhaseEnd(confirmed as KeyState), at.now + 50);
  assert.equal(
    advanceKeyPhase(confirmed as KeyState, { ...at, now: at.now + 50 }, false).phase,
    "steady",
  );
  assert.equal(endWith(confirmed as KeyState, { atAny: [old] }), null);
});

test("the status gives a DS only when it is safe, and names the next step", () => {
  const world = createKeyWorld(first(PAIR), [], 0);
  const status = () => describeKeyState(world.state, world.now);
  assert.deepEqual([status().dsKeys, status().until], [[], null]);
  assert.match(
    `${applyDsConfirmation(world.state, { kind: "ds-seen" }, START)}`,
    /no change of the DS is expected/,
  );
  assert.deepEqual(listKeysForProviders(world.state), world.state.keys.slice(1));
  world.run(2);
  assert.match(status().next, /^CDS and CDNSKEY are published.* at 2027-01-15T08:00:16Z$/);
  world.runUntil("awaiting-ds");
  assert.equal(status().action, `give the DS of key ${world.state.keys[0]!.tag} to the parent`);
  world.runUntil("secure");
  assert.match(status().next, /^a rollover of the ZSK begins at 2027-01-26T/);
});
