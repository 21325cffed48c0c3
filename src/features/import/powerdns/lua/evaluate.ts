// SPDX-License-Identifier: Apache-2.0
/**
 * Determines what a LUA record of PowerDNS answers to a client, as failover tiers: lists of
 * addresses, of which the first with a healthy address is used.
 *
 * Real scripts also compute with the results of their health checks, so they are run instead of
 * being matched against patterns. The script first runs with all addresses up, and those in its
 * answer are the first tier. Then these are marked as down to find the next tier, and so on.
 * Finally the tiers are compared with the script in other states of health.
 *
 * Invariants
 *   E1  An address is in a tier only if the script answers with it while all earlier tiers are down.
 *       So a standby gets no traffic.
 *   E2  If the tiers and the script disagree in a state that was tried, that is a difference.
 */
import { type Client, type Question, Unconvertible } from "../clients.ts";
import type { Checked } from "./checks.ts";
import { type DrawKind, FUNCTIONS, normalizeAddressText, type World } from "./functions.ts";
import { openSandbox, type RunLua } from "./sandbox.ts";

/** One value of an answer, usually an address, with its health check if it has one. */
export interface Item extends Checked {
  readonly value: string;
  readonly weight: number;
}

/** One tier: an answer has `count` of the items, or all of them. */
export interface Selection {
  readonly kind: DrawKind | "all";
  readonly count: number;
  readonly items: readonly Item[];
}

export interface Answer {
  /** The last tier has no checks, and may be empty. */
  readonly tiers: readonly Selection[];
  /** How the tiers differ from the script, as texts for notes. */
  readonly differences: readonly string[];
}

export interface Script {
  readonly code: string;
  /** The zone's name. `include` returns the scripts of a name in that zone. */
  readonly zone: string;
  include(name: string): readonly string[];
}

/** Throws Unconvertible. */
export type Evaluate = (script: Script, client: Client) => Answer;

/**
 * The most runs of one script, for all clients together. A script that uses regions and has ten
 * tiers needs some thousands.
 */
const RUNS_MAX = 100_000;
/** The most addresses whose failure is tried one by one, to compare tiers and script (E2). */
const TRIED_MAX = 16;

/** The cached results of one script. */
interface ScriptCache {
  runs: number;
  /** Once the script has failed for one client, it fails for all. */
  failure?: Unconvertible;
  /** By the client's key: the answer, and the tests that the script applied to the client. */
  readonly byClient: Map<string, { answer: Answer; questions: readonly Question[] }>;
  /** Answers by the function calls of the first run, which many clients share. */
  readonly byCalls: Map<string, Answer>;
}

/**
 * `library` has the scripts that run before each record's script. Zones often repeat a script, so
 * answers are cached.
 */
export async function openEvaluator(
  library: readonly string[],
  intervalSecs = "5",
): Promise<Evaluate> {
  const lua = await openSandbox(Object.keys(FUNCTIONS), library);
  const libraryMayInclude = library.some((code) => code.includes("include"));
  const caches = new Map<string, ScriptCache>();
  return (script, client) => {
    // `include` reads other records of the zone, so a script that may use it is cached for each
    // zone.
    const key =
      libraryMayInclude || script.code.includes("include")
        ? `${script.zone} ${script.code}`
        : script.code;
    const memory = caches.get(key) ?? { runs: 0, byClient: new Map(), byCalls: new Map() };
    caches.set(key, memory);
    return evaluateCached({ lua, script, intervalSecs, memory }, client);
  };
}

interface Evaluation {
  readonly lua: RunLua;
  readonly script: Script;
  readonly intervalSecs: string;
  readonly memory: ScriptCache;
}

function evaluateCached(evaluation: Evaluation, client: Client): Answer {
  const { memory } = evaluation;
  if (memory.failure !== undefined) throw memory.failure;
  const cached = memory.byClient.get(client.key);
  // Repeat the cached questions, because the caller learns from them which clients to try next.
  for (const question of cached?.questions ?? []) client.ask(question);
  if (cached !== undefined) return cached.answer;

  const questions = new Map<string, Question>();
  const ask = (question: Question) => {
    questions.set(JSON.stringify(question), question);
    return client.ask(question);
  };

  try {
    const answer = computeAnswer(createTrial(evaluation, ask), memory);
    memory.byClient.set(client.key, { answer, questions: [...questions.values()] });
    return answer;
  } catch (error) {
    if (error instanceof Unconvertible) memory.failure = error;
    throw error;
  }
}

/** The runs of a script for one client, in different states of health. */
interface Trial {
  /** The health check of each address that the runs so far have checked. */
  readonly checked: ReadonlyMap<string, Checked>;
  readonly differences: Set<string>;
  /** For each run so far, the functions that it called, with their arguments. */
  readonly calls: Set<string>;
  /**
   * Runs the script with every outcome of its random choice, and returns the possible answers as
   * one tier.
   */
  select(isUp: World["isUp"]): Selection;
}

function createTrial({ lua, script, intervalSecs, memory }: Evaluation, ask: World["ask"]): Trial {
  const findings = { checked: new Map<string, Checked>(), differences: new Set<string>() };
  const calls = new Set<string>();
  // The script is an expression, unless it begins with a semicolon.
  const code = script.code.startsWith(";") ? script.code : `return ${script.code}`;

  // Runs the script once. A script may make one random choice, the draw; `outcome` is the index of
  // the alternative that it gets.
  const run = (isUp: World["isUp"], outcome: number) => {
    memory.runs += 1;
    if (memory.runs > RUNS_MAX) throw new Unconvertible("it has too many cases");

    const { include } = script;
    const world: World = { ...findings, ask, isUp, outcome, include, intervalSecs, draw: null };
    const runCalls: unknown[] = [];
    const result = lua(code, (name, args) => {
      runCalls.push(name, args);
      return FUNCTIONS[name]!(world, args, name);
    });
    calls.add(JSON.stringify(runCalls));

    const values = typeof result === "object" && result !== null ? Object.values(result) : [result];
    if (!values.every((value) => typeof value === "string")) {
      throw new Unconvertible("it returns neither a string nor a list of strings");
    }
    return { values: [...new Set(values.map(normalizeAddressText))], draw: world.draw };
  };

  const select = (isUp: World["isUp"]): Selection => {
    // The first run reveals the draw. Then run each other outcome, and sum the weights of the
    // outcomes in which a value occurs.
    const { values, draw } = run(isUp, 0);
    const weights = new Map<string, number>();
    for (const [i, weight] of (draw?.weights ?? [1]).entries()) {
      const outcomeValues = i === 0 ? values : run(isUp, i).values;
      if (outcomeValues.length !== values.length) throw new Unconvertible(PICKS_AMONG_SETS);
      for (const value of outcomeValues) weights.set(value, (weights.get(value) ?? 0) + weight);
    }

    const items = [...weights].map(([value, weight]) => ({ value, weight }));
    // All outcomes gave the same values, so chance plays no part.
    if (items.length === values.length) return selectAllValues(values);
    // Several values can only be converted if they are an even sample, in which each value occurs
    // in as many outcomes as an answer has values.
    const isSample = items.every(({ weight }) => weight === values.length);
    if (values.length > 1 && !isSample) throw new Unconvertible(PICKS_AMONG_SETS);
    return { kind: draw!.kind, count: values.length, items };
  };
  return { ...findings, calls, select };
}

const PICKS_AMONG_SETS = "it picks among whole sets of records";

export function selectAllValues(values: readonly string[]): Selection {
  return { kind: "all", count: 1, items: values.map((value) => ({ value, weight: 1 })) };
}

/**
 * Finds the tiers for one client. It reuses the answer of another client whose runs with all
 * addresses up had the same calls and result.
 */
function computeAnswer(trial: Trial, { byCalls }: ScriptCache): Answer {
  const first = trial.select(() => true);
  const key = JSON.stringify([[...trial.calls], first, [...trial.differences]]);
  const cached = byCalls.get(key);
  if (cached !== undefined) return cached;

  const callCount = trial.calls.size;
  const { tiers, needs } = findTiers(trial, first);
  verifyTiers(trial, tiers, needs);
  const answer = { tiers, differences: [...trial.differences] };

  // Share the answer if the script has no checks. Also share it if all its values are checked
  // addresses, and later runs made no new calls: then failover cannot depend on the client.
  const isPlain = tiers.every(({ items }) => items.every(({ value }) => trial.checked.has(value)));
  if (trial.checked.size === 0 || (isPlain && trial.calls.size === callCount)) {
    byCalls.set(key, answer);
  }
  return answer;
}

/**
 * Finds the tiers by marking each answer's addresses as down in turn (E1). `needs` has for each
 * item the address that must be up for it.
 */
function findTiers({ checked, select }: Trial, first: Selection) {
  const down = new Set<string>();
  const isUp = (address: string): boolean => !down.has(address);
  const needs = new Map<Item, string>();

  // Returns the address whose failure removes this value from the answer, or undefined if there is
  // none that is still up.
  const findNeededAddress = (value: string): string | undefined => {
    if (checked.has(value)) return isUp(value) ? value : undefined;
    // The value may depend on another address, such as a CNAME that is answered while an address is
    // up.
    return [...checked.keys()].filter(isUp).find((address) => {
      const { items } = select((other) => other !== address && isUp(other));
      return !items.some((item) => item.value === value);
    });
  };

  const tiers: Selection[] = [];
  // The loop ends at the first tier that takes no further address down. That is the last resort.
  for (let tier = first; ; tier = select(isUp)) {
    const downCountBefore = down.size;
    const items = tier.items.map((plain) => {
      const address = findNeededAddress(plain.value);
      if (address === undefined) return plain;
      const item = { ...plain, checkAddress: address, ...checked.get(address) };
      needs.set(item, address);
      return item;
    });

    for (const item of items) if (needs.has(item)) down.add(needs.get(item)!);
    tiers.push({ ...tier, items });
    if (down.size === downCountBefore) return { tiers, needs };
  }
}

/**
 * Records a difference if tiers and script disagree with one address down, only one up, or all down
 * (E2).
 */
function verifyTiers(
  trial: Trial,
  tiers: readonly Selection[],
  needs: ReadonlyMap<Item, string>,
): void {
  // Whether the first tier with a working item gives the same answers as the script, in this state
  // of health.
  const agrees = (isUp: World["isUp"]): boolean => {
    const works = (item: Item): boolean => !needs.has(item) || isUp(needs.get(item)!);
    const tier = tiers.find(({ items }) => items.some(works)) ?? tiers.at(-1)!;
    return (
      summarizeSelection({ ...tier, items: tier.items.filter(works) }) ===
      summarizeSelection(trial.select(isUp))
    );
  };

  const addresses = [...trial.checked.keys()].slice(0, TRIED_MAX);
  const states = addresses.flatMap((address): [string, World["isUp"]][] => [
    [`${address} is down`, (other) => other !== address],
    [`only ${address} is up`, (other) => other === address],
  ]);
  if (addresses.length > 0) states.push(["all addresses are down", () => false]);

  const [state] = states.find(([, isUp]) => !agrees(isUp)) ?? [];
  if (state !== undefined)
    trial.differences.add(`its answers differ from those of PowerDNS while ${state}`);
}

/**
 * Returns a text that is equal for selections that give the same answers, whatever their checks.
 */
export function summarizeSelection({ kind, count, items }: Selection): string {
  const isAll = kind === "all" || items.length <= count;
  const total = items.reduce((sum, { weight }) => sum + weight, 0);
  const parts = items.map(({ value, weight }) => (isAll ? value : `${value} ${weight / total}`));
  return JSON.stringify([isAll || [kind, count], parts.sort()]);
}
