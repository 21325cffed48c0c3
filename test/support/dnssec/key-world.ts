// SPDX-License-Identifier: Apache-2.0
/**
 * A model of a signed zone with a turned clock: servers that lag, a parent that follows CDS, and caches that
 * keep everything that was ever served for its whole TTL. One tick is one second.
 */

import { type ParentView, withParent } from "../../../src/serving/sign/key-parent.ts";
import { dnskeyRdata, FLAGS_KSK, FLAGS_ZSK } from "../../../src/serving/sign/key-records.ts";
import {
  type KeyNeed,
  listRolloverKeyNeeds,
  planNextRollover,
  type Rollover,
} from "../../../src/serving/sign/key-rollovers.ts";
import { type KeyState, signingSpecFromState } from "../../../src/serving/sign/key-state.ts";
import { keyPhaseOf } from "../../../src/serving/sign/key-status.ts";
import {
  advanceKeyPhase,
  applyDnssecSetting,
  awaitsServers,
  beginKeyRollover,
  recordServedByAll,
  recordZoneTtl,
} from "../../../src/serving/sign/key-steps.ts";
import type { KeyUse, PublicKey, SigningSpec } from "../../../src/serving/sign/types.ts";
import type { SigningPolicy, Zone } from "../../../src/steering/resource/types.ts";

export const APEX = "example.test.";
export const START = 1_800_000_000;
export const POLICY: SigningPolicy = {
  id: "model",
  validitySecs: 1400,
  renewSecs: 400,
  dnskeyTtlSecs: 6,
  marginSecs: 0,
  parentCheckSecs: 1,
  parents: [],
  providers: [],
};

let keyCount = 0;

export function modelKey({ algorithm, role }: KeyNeed): PublicKey {
  keyCount += 1;
  const flags = role === "zsk" ? FLAGS_ZSK : FLAGS_KSK;
  const rdata = dnskeyRdata(flags, algorithm, Uint8Array.of(keyCount >> 8, keyCount));
  const dnskey = Buffer.from(rdata).toString("base64");
  return { id: `key ${keyCount}`, algorithm, tag: keyCount, dnskey };
}

/** A mistake that the model has to notice. */
export interface Cheat {
  /** This phase ends some seconds early. */
  readonly shortened?: string;
  readonly ignores?: "servers" | "lowered TTL" | "TTL of the DS";
}

export interface KeyWorld {
  now: number;
  state: KeyState;
  setting: Zone["dnssec"];
  zoneTtl: number;
  dsTtl: number;
  /** Each phase that was entered. */
  readonly phases: string[];
  roll(kind: Rollover): void;
  /** Throws when a validator could fail. */
  run(secs: number): void;
  runUntil(phase: string): void;
}

interface Version {
  readonly spec: SigningSpec | null;
  readonly zoneTtl: number;
}

type Ds = readonly PublicKey[];

/** `seed` 0: nobody lags. `ds`: what the parent has; if it has one, the zone was served with `first` before. */
export function createKeyWorld(first: KeyState, ds: Ds, seed: number, cheat: Cheat = {}): KeyWorld {
  let random = seed;
  const below = (limit: number): number => {
    random = (random * 48_271) % 2_147_483_647;
    return random % limit;
  };
  const start: Version = { spec: ds.length > 0 ? signingSpecFromState(first) : null, zoneTtl: 14 };
  const servers = [start, start, start];
  const parents = [ds, ds];
  const caches = createCaches();
  const serve = (): void => {
    const latest = { spec: signingSpecFromState(world.state), zoneTtl: world.zoneTtl };
    for (const i of servers.keys()) if (below(1 + 4 * i) === 0) servers[i] = latest;
    // The parent sees the zone through a cache, or through a server that lags.
    const seen = [...caches.dnskeys.keys()];
    const wanted = seen[below(seen.length || 1)];
    const cds = wanted?.keys.filter((key) => key.isForParent) ?? [];
    if (below(2) === 0 && (wanted?.deletesDs || cds.length > 0)) parents[0] = cds;
    if (below(5) === 0) parents[1] = parents[0]!;
  };
  const step = (): void => {
    const at = { apex: APEX, now: world.now };
    const stored = world.state;
    let state = recordZoneTtl(applyDnssecSetting(stored, world.setting, at), world.zoneTtl);
    if (cheat.ignores === "lowered TTL") {
      state = { ...state, zoneTtl: { ...state.zoneTtl, ttlSecs: world.zoneTtl } };
    }
    const hasIt = ({ spec, zoneTtl }: Version) =>
      spec?.step === state.step && zoneTtl === world.zoneTtl;
    const isServed = cheat.ignores === "servers" ? hasIt(servers[0]!) : servers.every(hasIt);
    if (isServed && awaitsServers(state, world.zoneTtl)) {
      state = recordServedByAll(state, world.zoneTtl, at.now);
    }
    // The parent is not asked all the time.
    const isAsked = below(3) === 0;
    const ttl = cheat.ignores === "TTL of the DS" ? 2 : world.dsTtl;
    if (isAsked) state = withParent(state, viewOf(parents, ttl), at.now);
    const early = cheat.shortened === keyPhaseOf(state) ? 4 : 0;
    state = advanceKeyPhase(state, { ...at, now: at.now + early }, isAsked);
    world.state = state;
    const planned = state.step === stored.step ? planNextRollover(state) : null;
    if (planned !== null && planned.at <= at.now) world.roll(planned.kind);
  };
  const tick = (): void => {
    caches.keep(world.now, servers, parents, world.dsTtl);
    const failure = caches.failure();
    if (failure !== "") throw new Error(`bogus in ${keyPhaseOf(world.state)}: ${failure}`);
    const phase = keyPhaseOf(world.state);
    if (world.phases.at(-1) !== phase) world.phases.push(phase);
    world.now += 1;
    step();
    serve();
  };
  const world: KeyWorld = {
    now: START,
    state: first,
    setting: first.policy,
    zoneTtl: start.zoneTtl,
    dsTtl: 20,
    phases: [],
    roll(kind) {
      const made = listRolloverKeyNeeds(world.state, kind).map(modelKey);
      world.state = beginKeyRollover(world.state, kind, made, { apex: APEX, now: world.now });
    },
    run(secs) {
      for (let i = 0; i < secs; i += 1) tick();
    },
    runUntil(phase) {
      const end = world.now + 1000;
      do tick();
      while (world.phases.at(-1) !== phase && world.now < end);
      if (world.now === end) throw new Error(`${phase} is not reached: ${world.phases}`);
    },
  };
  return world;
}

function viewOf(parents: readonly Ds[], ttlSecs: number): ParentView {
  const atAny = parents.flat().map(({ id }) => id);
  return {
    isComplete: true,
    atAll: atAny.filter((id) => parents.every((ds) => ds.some((key) => key.id === id))),
    atAny,
    algorithms: parents.flat().map(({ algorithm }) => algorithm),
    ttlSecs: atAny.length === 0 ? null : ttlSecs,
  };
}

/** Each value with the time at which the last cache drops it. */
function createCaches() {
  const dnskeys = new Map<SigningSpec | null, number>();
  const data = new Map<SigningSpec | null, number>();
  const dsSets = new Map<Ds, number>();
  return {
    dnskeys,
    keep(now: number, servers: readonly Version[], parents: readonly Ds[], dsTtl: number): void {
      const put = <T>(cache: Map<T, number>, value: T, ttl: number): void =>
        void cache.set(value, Math.max(cache.get(value) ?? 0, now + ttl));
      for (const { spec, zoneTtl } of servers) {
        put(dnskeys, spec, spec?.keys.length ? spec.dnskeyTtlSecs : zoneTtl);
        put(data, spec, zoneTtl);
      }
      for (const ds of parents) put(dsSets, ds, dsTtl);
      for (const cache of [dnskeys, data, dsSets] as Map<unknown, number>[]) {
        for (const [value, until] of cache) if (until <= now) cache.delete(value);
      }
    },
    /** By the strict rule: each algorithm of a DS set, and of a DNSKEY set, must be usable. */
    failure(): string {
      const dsKeys = [...dsSets.keys()].filter(({ length }) => length > 0);
      for (const spec of dsKeys.length === 0 ? [] : dnskeys.keys()) {
        const published = spec?.keys.filter((key) => key.isPublished) ?? [];
        const entries = published.filter((key) => key.signsKeys);
        if (dsKeys.some((ds) => !covers(ds, entries))) return "a DS has no key";
        for (const signed of data.keys()) {
          const signers = signed?.keys.filter((key) => key.signsZone) ?? [];
          if (!covers(published, signers)) return "records have no signature of a known key";
        }
      }
      return "";
    },
  };
}

/** For each algorithm among `known`, one of them is among `used`. */
function covers(known: readonly PublicKey[], used: readonly KeyUse[]): boolean {
  const usable = used.filter(({ id }) => known.some((key) => key.id === id));
  return known.every(({ algorithm }) => usable.some((key) => key.algorithm === algorithm));
}
