// SPDX-License-Identifier: Apache-2.0
/**
 * The closed loop of load sharing: six POPs report the load of 1,500 resolvers of very different sizes,
 * which keep each answer for its TTL. 55 % of the capacity is in use. The largest POP is lost and comes
 * back, then one country sends three times its traffic, and then the name server may be restarted.
 * Cases with `rented` have the smaller network of examples/multi-cdn.
 *
 * The name server is an argument: the control core in simulated time (load-loop-core.ts), or a real
 * process (bench/steering/load-loop-server.ts).
 */
import { stringify } from "yaml";
import { countryMmdb, zoneText } from "../daemon.ts";
import { createPrng, nextRandom } from "../prng.ts";

export interface LoopCase {
  readonly seed?: number;
  /** False: the POPs report no load. */
  readonly reports?: boolean;
  /** 300 and 60 seconds instead of 10; all phases are five times as long. */
  readonly defaultTtls?: boolean;
  /** So many pools and names share the machines. */
  readonly pools?: number;
  /** Of the name `mail`, whose pool has no load. */
  readonly mailTtlSecs?: number;
  /** A policy for the same pool that nobody asks. */
  readonly idleTtlSecs?: number;
  /** The first load reports come before the first results of probes. */
  readonly probesLate?: boolean;
  /** After the crowd has settled, the name server is away for so long. */
  readonly restartSecs?: number;
  /** The crowd comes with resolvers of its own, so it shows in the queries too. */
  readonly crowdAsks?: boolean;
  /** What lhr, the neighbour of the lost POP, reports instead of its load. */
  readonly lie?: "zero" | "frozen" | "thousandth";
  /** Reports are off by up to this part. */
  readonly noise?: number;
  /** Between two reports; not given: 5. */
  readonly reportSecs?: number;
  /** Steady, loss, return and crowd take 250 seconds instead of 480. */
  readonly isShort?: boolean;
  /** Percent of the clients for a CDN without reports, which also takes the overflow; 0: only that. */
  readonly rented?: number;
  /** The POP that is lost; not given: the first. */
  readonly lost?: string;
  /** How many times its traffic the crowded country sends; not given: 3. */
  readonly crowd?: number;
  /** The same before the crowd; not given: 1. */
  readonly calm?: number;
  /** The crowd comes 15 seconds after the start, and no POP is lost before. */
  readonly isEarly?: boolean;
}

/** The rows of the benchmark. */
export const LOOP_CASES: Readonly<Record<string, LoopCase>> = {
  "no reports": { reports: false },
  "default preset": {},
  "three pools on the same machines": { pools: 3 },
  "default TTLs (300, 60)": { defaultTtls: true },
  "unrelated TTL of 3600, reports before probes": { mailTtlSecs: 3600, probesLate: true },
  "unrelated TTL of 3600, probes first": { mailTtlSecs: 3600 },
  "a policy that nobody asks": { idleTtlSecs: 10 },
  "restart in 2 s": { restartSecs: 2 },
  "restart in 45 s": { restartSecs: 45 },
  "the crowd brings its own resolvers": { crowdAsks: true },
  "the same with a report every 30 s": { crowdAsks: true, reportSecs: 30 },
  "reports are off by up to 10 %": { noise: 0.1 },
  "a POP reports 0": { lie: "zero" },
  "a POP reports a frozen value": { lie: "frozen", noise: 0.02 },
  "a POP reports a thousandth": { lie: "thousandth" },
  "overflow to a CDN, fivefold crowd": { rented: 0, crowd: 5 },
  "overflow and 10 % to a CDN, fivefold crowd": { rented: 10, crowd: 5 },
  "overflow and 10 %, threefold 15 s after the start": { rented: 10, isEarly: true },
  "overflow and 10 %, fivefold 15 s after the start": { rented: 10, crowd: 5, isEarly: true },
  "overflow and 50 %, the CDN is lost": { rented: 50, calm: 2.5, crowd: 5, lost: "cdn" },
};

interface LoopPop {
  readonly id: string;
  readonly at: readonly [number, number];
  readonly capacity: number;
  /** Of the countries that are nearest to it. */
  readonly demand: Readonly<Record<string, number>>;
}

const SIX_POPS: readonly LoopPop[] = [
  { id: "fra", at: [50.1, 8.7], capacity: 2400, demand: { DE: 880, CH: 220, IT: 400 } },
  { id: "lhr", at: [51.5, -0.5], capacity: 2000, demand: { GB: 850, IE: 200, PT: 200 } },
  { id: "waw", at: [52.2, 21], capacity: 1600, demand: { PL: 450, SE: 200, UA: 150 } },
  { id: "iad", at: [39, -77.5], capacity: 2000, demand: { US: 800, CA: 200 } },
  { id: "sin", at: [1.4, 104], capacity: 1200, demand: { IN: 250, ID: 200, JP: 150 } },
  { id: "gru", at: [-23.4, -46.5], capacity: 800, demand: { BR: 250, AR: 100 } },
];

/** As in a real map, most countries have addresses and no clients. */
const IDLE = { FR: 0, ES: 0, IT: 0, NL: 0, SE: 0, IE: 0, PT: 0, CH: 0 };
const WITH_CDN: readonly LoopPop[] = [
  { id: "fra", at: [50.1, 8.7], capacity: 8000, demand: { DE: 3800, GB: 1200, PL: 600, ...IDLE } },
  { id: "iad", at: [39, -77.5], capacity: 8000, demand: { US: 1200 } },
  { id: "cdn", at: [52.3, 4.8], capacity: Number.POSITIVE_INFINITY, demand: {} },
];

export const popsOf = ({ rented }: LoopCase) => (rented === undefined ? SIX_POPS : WITH_CDN);
export const ttlSecsOf = ({ defaultTtls, rented }: LoopCase): number =>
  defaultTtls === true ? 300 : rented === undefined ? 10 : 5;
export const reportSecsOf = ({ reportSecs, rented }: LoopCase): number =>
  reportSecs ?? (rented === undefined ? 5 : 1);

const countriesOf = (one: LoopCase) =>
  popsOf(one).flatMap(({ demand }, pop) =>
    Object.entries(demand).map(([code, load]) => ({ code, load, pop })),
  );
const demandOf = (one: LoopCase) => countriesOf(one).reduce((sum, { load }) => sum + load, 0);
const RESOLVERS = 1500;
const EARLY_SECS = 15;
const CROWDED = "DE";
/** Steady, loss, return, crowd, and after a restart. */
const PHASE_SECS = [90, 90, 120, 180, 180];
const SHORT_SECS = [45, 50, 75, 80, 40];
const FROZEN_FROM_SECS = 12;

export interface Resolver {
  /** The name that it asks for, which is that of the policy. */
  readonly policy: string;
  readonly country: string;
  readonly subnet: string;
  readonly key: number;
}

/** What the POPs would say at the moment. */
export interface Machines {
  /** As reported. */
  loads: readonly number[];
  /** Index of the POP that is lost; -1: none. */
  lost: number;
}

export interface LoopServer {
  /** Lets the time pass until this second. */
  reach(secs: number): Promise<void>;
  /** `pop` is an index. Null: no answer. */
  ask(resolver: Resolver): Promise<{ readonly pop: number; readonly ttlSecs: number } | null>;
  stop(): Promise<void>;
  start(): Promise<void>;
}

export const addressOf = (pop: number): string => `127.0.0.${11 + pop}`;

/** The files of the name server. The POPs answer probes and report at `port`. */
export function loopFiles(one: LoopCase, port: number, node: object = {}) {
  const { reports = true, mailTtlSecs, idleTtlSecs, rented } = one;
  const intervalMs = 1000 * reportSecsOf(one);
  const byName = <T>(value: (name: string) => T) =>
    Object.fromEntries(namesOf(one).map((name) => [name, value(name)]));
  const { cdn, ...endpoints } = Object.fromEntries(
    popsOf(one).map(({ id, capacity }, i) => [id, { pop: id, v4: addressOf(i), capacity }]),
  );
  const ttlSecs = ttlSecsOf(one);
  const ttls = one.defaultTtls === true ? {} : { ttlSecs, ttlDegradedSecs: ttlSecs };
  const pools: Record<string, object> = byName(() => ({
    probes: ["web"],
    load: reports ? "agent" : undefined,
    endpoints,
  }));
  const policies: Record<string, object> = byName((pool) => {
    if (rented === undefined) return { pool, ...ttls };
    if (rented === 0) return { pools: [pool, "rented"], ...ttls };
    return { shares: { [pool]: 100 - rented, rented }, overflow: "rented", ...ttls };
  });
  if (cdn !== undefined) {
    pools["rented"] = { probes: ["web"], endpoints: { cdn: { pop: cdn.pop, v4: cdn.v4 } } };
  }
  if (mailTtlSecs !== undefined) {
    pools["mail"] = { endpoints: { mx: { pop: "fra", v4: "192.0.2.25" } } };
    policies["mail"] = { pool: "mail", ttlSecs: mailTtlSecs };
  }
  if (idleTtlSecs !== undefined) policies["idle"] = { pool: "www0", ttlSecs: idleTtlSecs };
  const steer = Object.fromEntries(Object.keys(policies).map((id) => [id, id]));
  const config = {
    node,
    pops: Object.fromEntries(
      popsOf(one).map(({ id, at: [latitude, longitude] }) => [id, { latitude, longitude }]),
    ),
    probes: { web: { kind: "http", port, path: "/health", intervalMs: 1000, timeoutMs: 1000 } },
    loads: { agent: { format: "json", port, path: "/load", load: "load", intervalMs } },
    pools,
    maps: { world: { country: "loop.mmdb", default: "EU/DE" } },
    policies,
    zones: { "example.org": { file: "example.org.zone", steer } },
  };
  const networks = countriesOf(one).map(({ code }, i) => [`${20 + i}.0.0.0/8`, code]);
  return {
    "azimuth.yaml": stringify(config, { aliasDuplicateObjects: false }),
    "example.org.zone": zoneText(1),
    "loop.mmdb": countryMmdb(Object.fromEntries(networks)),
  };
}

function namesOf({ pools = 1 }: LoopCase): readonly string[] {
  return Array.from({ length: pools }, (_, i) => `www${i}`);
}

/** Load ÷ capacity of the fullest living POP during one phase. */
export interface Phase {
  readonly peak: number;
  /** On average over the last 20 seconds. */
  readonly end: number;
  readonly overSecs: number;
  /** From then on it stays within 5 points of the end. */
  readonly settledSecs: number;
  /** Part of the load that has changed its POP in the last 20 seconds. */
  readonly moved: number;
}

export interface LoopCourse {
  readonly steady: Phase;
  readonly loss: Phase | null;
  readonly crowd: Phase;
  readonly restart: Phase | null;
}

/** `open` starts the name server. */
export async function runLoop(
  one: LoopCase,
  open: (machines: Machines) => Promise<LoopServer>,
): Promise<LoopCourse> {
  const pops = popsOf(one);
  const usual = createResolvers(one);
  let resolvers = usual;
  const report = createReports(one);
  const machines: Machines = {
    loads: report(loadsOf(pops, resolvers, one.calm ?? 1), 0),
    lost: -1,
  };
  const server = await open(machines);
  let now = 0;
  const run = async (secs: number, crowd = one.calm ?? 1, isAway = false): Promise<Phase> => {
    const fullest: number[] = [];
    let moved = 0;
    for (const end = now + secs; now < end; now += 1) {
      await server.reach(now);
      const more = isAway
        ? 0
        : await askAgain(server, resolvers, now, one.mailTtlSecs !== undefined);
      const loads = loadsOf(pops, resolvers, crowd);
      if (end - now <= 20) moved += more / demandOf(one);
      machines.loads = report(loads, now);
      const ratios = loads.map((load, i) => load / pops[i]!.capacity);
      fullest.push(Math.max(...ratios.filter((_, i) => i !== machines.lost)));
    }
    return { ...phaseOf(fullest), moved };
  };
  try {
    const scale = one.defaultTtls === true ? 5 : 1;
    const secs = (one.isShort === true ? SHORT_SECS : PHASE_SECS).map((own) => own * scale);
    const steady = await run(one.isEarly === true ? EARLY_SECS : secs[0]!);
    let loss: Phase | null = null;
    if (one.isEarly !== true) {
      machines.lost = pops.findIndex(({ id }) => id === (one.lost ?? "fra"));
      loss = await run(secs[1]!);
      machines.lost = -1;
      await run(secs[2]!);
    }
    if (one.crowdAsks === true) resolvers = [...usual, ...crowdOf(usual, now)];
    const factor = one.crowdAsks === true ? 1 : (one.crowd ?? 3);
    const crowd = await run(secs[3]!, factor);
    if (one.restartSecs === undefined) return { steady, loss, crowd, restart: null };
    await server.stop();
    await run(one.restartSecs, factor, true);
    await server.start();
    return { steady, loss, crowd, restart: await run(secs[4]!, factor) };
  } finally {
    await server.stop();
  }
}

/** Gives what the POPs report of their loads. */
function createReports(one: LoopCase) {
  const { lie, noise = 0, seed = 1 } = one;
  const prng = createPrng(seed + 1);
  let frozen = 0;
  return (loads: readonly number[], secs: number): readonly number[] =>
    loads.map((load, pop) => {
      const value = load * (1 + noise * (nextRandom(prng) / 2 ** 31 - 1));
      if (lie === undefined || popsOf(one)[pop]!.id !== "lhr") return value;
      if (secs < FROZEN_FROM_SECS) frozen = value;
      return { zero: 0, frozen, thousandth: value / 1000 }[lie];
    });
}

/** Two more resolvers for each one of the crowded country. They have no answer yet. */
function crowdOf(usual: readonly Caching[], now: number): readonly Caching[] {
  return usual
    .filter(({ country }) => country === CROWDED)
    .flatMap((one) =>
      [1, 2].map((n) => ({
        ...one,
        subnet: one.subnet.replace(/\.(\d+)\./, (_, part) => `.${(Number(part) + n) % 256}.`),
        key: Math.imul(one.key + n, 0x9e3779b1),
        pop: -1,
        until: Math.max(now, one.until - n),
      })),
    );
}

interface Caching extends Resolver {
  readonly load: number;
  /** The POP of its answer, and the second in which that ends. */
  pop: number;
  until: number;
}

function createResolvers(one: LoopCase): readonly Caching[] {
  const prng = createPrng(one.seed ?? 1);
  const names = namesOf(one);
  return countriesOf(one).flatMap(({ code, load, pop }, country) => {
    const length = Math.round((RESOLVERS * load) / demandOf(one));
    const sizes = Array.from({ length }, (_, i) => (i + 1) ** -0.6);
    const sum = sizes.reduce((all, size) => all + size, 0);
    return sizes.map((size, i) => ({
      policy: names[i % names.length]!,
      country: code,
      subnet: `${20 + country}.${nextRandom(prng) % 256}.${i % 256}.0/24`,
      key: nextRandom(prng) | 0,
      load: (load * size) / sum,
      pop,
      until: nextRandom(prng) % ttlSecsOf(one),
    }));
  });
}

/** Resolvers whose answer has ended ask again, and keep the old one if they get none. Gives the load that has moved. */
async function askAgain(
  server: LoopServer,
  resolvers: readonly Caching[],
  now: number,
  hasMail: boolean,
): Promise<number> {
  let moved = 0;
  const due = resolvers.filter(({ until }) => until <= now);
  const answers = await Promise.all(due.map((resolver) => server.ask(resolver)));
  due.forEach((resolver, i) => {
    const answer = answers[i] ?? null;
    if (answer === null) return;
    if (resolver.pop !== answer.pop) moved += resolver.load;
    resolver.pop = answer.pop;
    resolver.until = now + answer.ttlSecs;
  });
  if (hasMail) await server.ask({ ...resolvers[(now * 97) % resolvers.length]!, policy: "mail" });
  return moved;
}

function loadsOf(pops: readonly LoopPop[], resolvers: readonly Caching[], crowd: number) {
  const loads = pops.map(() => 0);
  for (const { pop, load, country } of resolvers) {
    if (pop >= 0) loads[pop]! += load * (country === CROWDED ? crowd : 1);
  }
  return loads;
}

function phaseOf(fullest: readonly number[]): Omit<Phase, "moved"> {
  const last = fullest.slice(-20);
  const end = last.reduce((sum, one) => sum + one, 0) / last.length;
  return {
    peak: Math.max(...fullest),
    end,
    overSecs: fullest.filter((one) => one > 1).length,
    settledSecs: fullest.findLastIndex((one) => Math.abs(one - end) > 0.05) + 1,
  };
}
