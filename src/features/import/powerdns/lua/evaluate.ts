// SPDX-License-Identifier: Apache-2.0
/**
 * What a LUA record answers to a client, as tiers of failover.
 *
 * Real records are programs that also work on the results of their checks, so no pattern is matched.
 * The script runs with all addresses up; those in its answer are the first tier. Then these are
 * taken down, and so on. The tiers are then tried against the script in other states of health.
 *
 * Invariants
 *   E1  An address is in a tier only if the script answers with it while all earlier tiers are down.
 *       So a standby gets no traffic.
 *   E2  If the tiers and the script disagree in a state that was tried, that is a difference.
 */
import { type Client, type Question, Unconvertible } from "../clients.ts";
import type { Checked } from "./checks.ts";
import { type DrawKind, FUNCTIONS, plainAddress, type World } from "./functions.ts";
import { openSandbox, type RunLua } from "./sandbox.ts";

export interface Item extends Checked {
  readonly value: string;
  readonly weight: number;
}

/** `count` of the items, or all. */
export interface Selection {
  readonly kind: DrawKind | "all";
  readonly count: number;
  readonly items: readonly Item[];
}

export interface Answer {
  /** The last one has no checks, and may be empty. */
  readonly tiers: readonly Selection[];
  readonly differences: readonly string[];
}

export interface Script {
  readonly code: string;
  /** The zone, and the scripts of a name in it. */
  readonly zone: string;
  include(name: string): readonly string[];
}

/** Throws Unconvertible. */
export type Evaluate = (script: Script, client: Client) => Answer;

/** Of one script, for all clients. One that uses regions and has ten tiers needs some thousands. */
const RUNS_MAX = 100_000;
/** Addresses whose failure is tried one by one (E2). */
const TRIED_MAX = 16;

interface Memory {
  runs: number;
  failure?: Unconvertible;
  readonly byClient: Map<string, { answer: Answer; questions: readonly Question[] }>;
  readonly byCalls: Map<string, Answer>;
}

/** `library`: scripts that run before each one. Zones often repeat a script, so answers are kept. */
export async function openEvaluator(
  library: readonly string[],
  intervalSecs = "5",
): Promise<Evaluate> {
  const lua = await openSandbox(Object.keys(FUNCTIONS), library);
  const mayInclude = library.some((code) => code.includes("include"));
  const memories = new Map<string, Memory>();
  return (script, client) => {
    const key =
      mayInclude || script.code.includes("include") ? `${script.zone} ${script.code}` : script.code;
    const memory = memories.get(key) ?? { runs: 0, byClient: new Map(), byCalls: new Map() };
    memories.set(key, memory);
    return remembered({ lua, script, intervalSecs, memory }, client);
  };
}

interface Subject {
  readonly lua: RunLua;
  readonly script: Script;
  readonly intervalSecs: string;
  readonly memory: Memory;
}

function remembered(subject: Subject, client: Client): Answer {
  const { memory } = subject;
  if (memory.failure !== undefined) throw memory.failure;
  const known = memory.byClient.get(client.key);
  // The caller learns from the questions which clients to try next.
  for (const question of known?.questions ?? []) client.ask(question);
  if (known !== undefined) return known.answer;
  const questions = new Map<string, Question>();
  const ask = (question: Question) => {
    questions.set(JSON.stringify(question), question);
    return client.ask(question);
  };
  try {
    const answer = answerOf(createTrial(subject, ask), memory);
    memory.byClient.set(client.key, { answer, questions: [...questions.values()] });
    return answer;
  } catch (error) {
    if (error instanceof Unconvertible) memory.failure = error;
    throw error;
  }
}

/** Runs of a script for one client. */
interface Trial {
  readonly checked: ReadonlyMap<string, Checked>;
  readonly differences: Set<string>;
  /** For each run so far, the functions that it called, with their arguments. */
  readonly calls: Set<string>;
  select(isUp: World["isUp"]): Selection;
}

function createTrial({ lua, script, intervalSecs, memory }: Subject, ask: World["ask"]): Trial {
  const found = { checked: new Map<string, Checked>(), differences: new Set<string>() };
  const calls = new Set<string>();
  // An expression, unless it begins with a semicolon.
  const code = script.code.startsWith(";") ? script.code : `return ${script.code}`;
  const run = (isUp: World["isUp"], outcome: number) => {
    memory.runs += 1;
    if (memory.runs > RUNS_MAX) throw new Unconvertible("it has too many cases");
    const { include } = script;
    const world: World = { ...found, ask, isUp, outcome, include, intervalSecs, draw: null };
    const own: unknown[] = [];
    const result = lua(code, (name, args) => {
      own.push(name, args);
      return FUNCTIONS[name]!(world, args, name);
    });
    calls.add(JSON.stringify(own));
    const values = typeof result === "object" && result !== null ? Object.values(result) : [result];
    if (!values.every((one) => typeof one === "string")) {
      throw new Unconvertible("it returns neither a string nor a list of strings");
    }
    return { values: [...new Set(values.map(plainAddress))], draw: world.draw };
  };
  const select = (isUp: World["isUp"]): Selection => {
    const { values, draw } = run(isUp, 0);
    const weights = new Map<string, number>();
    for (const [i, weight] of (draw?.weights ?? [1]).entries()) {
      const own = i === 0 ? values : run(isUp, i).values;
      if (own.length !== values.length) throw new Unconvertible(SETS);
      for (const value of own) weights.set(value, (weights.get(value) ?? 0) + weight);
    }
    const items = [...weights].map(([value, weight]) => ({ value, weight }));
    if (items.length === values.length) return allOf(values);
    // Only a sample has each value in as many outcomes as an answer has values.
    const isSample = items.every(({ weight }) => weight === values.length);
    if (values.length > 1 && !isSample) throw new Unconvertible(SETS);
    return { kind: draw!.kind, count: values.length, items };
  };
  return { ...found, calls, select };
}

const SETS = "it picks among whole sets of records";

export function allOf(values: readonly string[]): Selection {
  return { kind: "all", count: 1, items: values.map((value) => ({ value, weight: 1 })) };
}

function answerOf(trial: Trial, { byCalls }: Memory): Answer {
  const first = trial.select(() => true);
  const key = JSON.stringify([[...trial.calls], first, [...trial.differences]]);
  const known = byCalls.get(key);
  if (known !== undefined) return known;
  const callCount = trial.calls.size;
  const { tiers, needs } = tiersOf(trial, first);
  verify(trial, tiers, needs);
  const answer = { tiers, differences: [...trial.differences] };
  // Then the arguments of its checks decide, and other clients with the same need no more runs.
  const isPlain = tiers.every(({ items }) => items.every(({ value }) => trial.checked.has(value)));
  if (trial.checked.size === 0 || (isPlain && trial.calls.size === callCount)) {
    byCalls.set(key, answer);
  }
  return answer;
}

/** E1. `needs` has for each value the address that must be up for it. */
function tiersOf({ checked, select }: Trial, first: Selection) {
  const down = new Set<string>();
  const isUp = (address: string): boolean => !down.has(address);
  const needs = new Map<Item, string>();
  const needOf = (value: string): string | undefined => {
    if (checked.has(value)) return isUp(value) ? value : undefined;
    // Such as a CNAME that is answered while an address is up.
    return [...checked.keys()].filter(isUp).find((address) => {
      const { items } = select((one) => one !== address && isUp(one));
      return !items.some((item) => item.value === value);
    });
  };
  const tiers: Selection[] = [];
  for (let tier = first; ; tier = select(isUp)) {
    const before = down.size;
    const items = tier.items.map((plain) => {
      const address = needOf(plain.value);
      if (address === undefined) return plain;
      const item = { ...plain, checkAddress: address, ...checked.get(address) };
      needs.set(item, address);
      return item;
    });
    for (const item of items) if (needs.has(item)) down.add(needs.get(item)!);
    tiers.push({ ...tier, items });
    if (down.size === before) return { tiers, needs };
  }
}

/** E2: with each address alone down, alone up, and with all down. */
function verify(trial: Trial, tiers: readonly Selection[], needs: ReadonlyMap<Item, string>): void {
  const agrees = (isUp: World["isUp"]): boolean => {
    const works = (item: Item): boolean => !needs.has(item) || isUp(needs.get(item)!);
    const tier = tiers.find(({ items }) => items.some(works)) ?? tiers.at(-1)!;
    return (
      outlineOf({ ...tier, items: tier.items.filter(works) }) === outlineOf(trial.select(isUp))
    );
  };
  const addresses = [...trial.checked.keys()].slice(0, TRIED_MAX);
  const states = addresses.flatMap((address): [string, World["isUp"]][] => [
    [`${address} is down`, (one) => one !== address],
    [`only ${address} is up`, (one) => one === address],
  ]);
  if (addresses.length > 0) states.push(["all addresses are down", () => false]);
  const [state] = states.find(([, isUp]) => !agrees(isUp)) ?? [];
  if (state !== undefined)
    trial.differences.add(`its answers differ from those of PowerDNS while ${state}`);
}

/** Equal for selections that give the same answers, whatever their checks. */
export function outlineOf({ kind, count, items }: Selection): string {
  const isAll = kind === "all" || items.length <= count;
  const total = items.reduce((sum, { weight }) => sum + weight, 0);
  const parts = items.map(({ value, weight }) => (isAll ? value : `${value} ${weight / total}`));
  return JSON.stringify([isAll || [kind, count], parts.sort()]);
}
