// SPDX-License-Identifier: Apache-2.0
/** Puts the changes of state that have one cause together, and finds their headline. */
import type { TransitionDocument as Change } from "../../../state/documents/documents.ts";
import { numberText, type Tone } from "../parts/words.ts";

/** Oldest first; never empty. */
export type Group = readonly Change[];

/** One step of steering records these together, in this order. */
const STEERING = new Set(["forced", "endpoint", "pop", "pool", "policy"]);
/** All in milliseconds: within one step; between the machines of one POP; between other equal changes. */
const [STEP_MS, POP_MS, SAME_MS] = [100, 15_000, 5000];
/** Between the machines of POPs that fail or return together. */
const TOGETHER_MS = 2000;

const ofKind = (group: Group, kind: string): Group => group.filter((one) => one.kind === kind);

/** The state of a zone has its serial. */
const bare = (state: string): string => state.replace(/^([a-z]+) \d+$/, "$1");

function stepsOf(changes: readonly Change[]): readonly Group[] {
  const steps: Change[][] = [];
  for (const one of changes) {
    const last = steps.at(-1)?.at(-1);
    const isNewOrder = one.kind === "forced" && (last?.kind !== "forced" || last.to !== one.to);
    const isNewRound =
      one.kind === "endpoint" && last?.kind !== "endpoint" && last?.kind !== "forced";
    if (last === undefined || one.atMs - last.atMs > STEP_MS || isNewOrder || isNewRound)
      steps.push([]);
    steps.at(-1)!.push(one);
  }
  return steps;
}

/** The machines of a POP fail or return one after the other, and it is degraded meanwhile. */
function continues(group: Group, step: Group): boolean {
  const [first, next] = [group[0]!, step[0]!];
  if (next.kind === "forced" || next.atMs - group.at(-1)!.atMs > POP_MS) return false;
  if (next.kind !== "endpoint") return next.atMs - group.at(-1)!.atMs <= 10 * STEP_MS;
  if (first.kind !== "endpoint" || first.to !== next.to) return false;
  const pops = new Map(ofKind(group, "pop").map(({ subject, to }) => [subject, to]));
  const own = ofKind(step, "pop");
  // A start, and an outage of many POPs, in which the machines of all of them take turns.
  const isUnfinished = first.from === "unknown" || [...pops.values()].includes("degraded");
  const isAlike = first.from === next.from && next.atMs - group.at(-1)!.atMs <= TOGETHER_MS;
  if (isUnfinished && isAlike) return true;
  if (own.length === 0) return pops.size === 0 || [...pops.values()].includes("degraded");
  return pops.size === 0 || own.every(({ subject }) => pops.has(subject));
}

/** `changes` are oldest first. The groups are newest first. */
export function groupsOf(changes: readonly Change[]): readonly Group[] {
  const groups: Change[][] = [];
  for (const step of stepsOf(changes.filter(({ kind }) => STEERING.has(kind)))) {
    const last = groups.at(-1);
    if (last !== undefined && continues(last, step)) last.push(...step);
    else groups.push([...step]);
  }
  const open = new Map<string, Change[]>();
  for (const one of changes.filter(({ kind }) => !STEERING.has(kind))) {
    const key = `${one.kind} ${bare(one.to)}`;
    const last = open.get(key);
    if (last !== undefined && one.atMs - last.at(-1)!.atMs <= SAME_MS) last.push(one);
    else groups.push(open.set(key, [one]).get(key)!);
  }
  return groups.sort((a, b) => b[0]!.sequence - a[0]!.sequence);
}

const TONES: readonly (readonly [Tone, RegExp])[] = [
  ["bad", /^(down|all-down|failed|expired|refused|critical|damaged|overloaded)$/],
  [
    "warn",
    /^(degraded|failing|stale|held|doubted|withdrawn|expiring|unsigned|unknown|stopped|unreachable|abstains)$/,
  ],
  ["good", /^(up|normal|loaded|ok|running|announced|believed|trusted|100 %)$/],
];

/** What an operator has ordered is no problem. */
export function toneOfChange({ kind, to }: Change): Tone {
  if (kind === "forced" && to !== "damaged") return "";
  return TONES.find(([, words]) => words.test(bare(to)))?.[0] ?? "";
}

export function isProblem(group: Group): boolean {
  if (group[0]!.kind === "forced") {
    return group.some((one) => one.to === "all-down" || one.to === "damaged");
  }
  const { tone } = headlineOf(group);
  return tone === "warn" || group.some((one) => toneOfChange(one) === "bad");
}

/** By kind: one of them, and several. */
export const NOUNS: Readonly<Record<string, readonly [string, string]>> = {
  forced: ["", "Drains and forced states"],
  pop: ["POP", "POPs"],
  endpoint: ["Endpoint", "Endpoints"],
  pool: ["Pool", "Pools"],
  policy: ["Policy", "Policies"],
  load: ["Load of", "Load reports"],
  probe: ["Probe", "Probes"],
  source: ["Source", "Sources"],
  map: ["Map", "Maps"],
  zone: ["Zone", "Zones"],
  dnssec: ["DNSSEC of", "DNSSEC"],
  rollout: ["Rollout of", "Rollouts"],
  anycast: ["Anycast of", "Anycast"],
  store: ["Store", "Store"],
  worker: ["Thread", "Threads"],
  server: ["Server", "Server"],
};

/** What a change is about, with forced states as their POP, pool or endpoint. */
export function subjectOf({ kind, subject: id }: Change): { kind: string; id: string } {
  if (kind !== "forced") return { kind, id };
  const [, scope, own = id] = /^(pop|pool):(.*)$/s.exec(id) ?? [];
  return { kind: scope ?? (id.includes("/") ? "endpoint" : kind), id: own };
}

const FINAL_DOT = /(?<=.)\.$/;

export function subjectText(change: Change): string {
  const { kind, id } = subjectOf(change);
  return `${NOUNS[kind]?.[0] ?? kind} ${id.replace(FINAL_DOT, "")}`.trim();
}

const FORCED: Readonly<Record<string, string>> = {
  draining: "drained",
  auto: "not forced",
  up: "forced up",
  down: "forced down",
};

export function stateText(kind: string, state: string): string {
  if (kind === "forced") return FORCED[state] ?? state;
  return state === "all-down" ? "all down" : state;
}

export interface Headline {
  readonly title: string;
  readonly state: string;
  readonly tone: Tone;
  readonly reason: string;
}

const SEVERITY: readonly Tone[] = ["bad", "warn", "", "good"];
const NAMED_MAX = 3;

/** The last state of the subjects that matter most: an order, else POPs, else the first change. */
export function headlineOf(group: Group): Headline {
  const kind = ["forced", "pop"].find((one) => ofKind(group, one).length > 0) ?? group[0]!.kind;
  const ends = [...new Map(ofKind(group, kind).map((one) => [one.subject, one])).values()];
  const rank = (one: Change): number => SEVERITY.indexOf(toneOfChange(one));
  const worst = ends.reduce((a, b) => (rank(b) < rank(a) ? b : a));
  const same = ends.filter(({ to }) => bare(to) === bare(worst.to));
  const names = same.slice(0, NAMED_MAX).map((one) => subjectOf(one).id.replace(FINAL_DOT, ""));
  const rest = same.length > NAMED_MAX ? ` and ${numberText(same.length - NAMED_MAX)} more` : "";
  const noun = NOUNS[subjectOf(worst).kind]?.[1] ?? kind;
  const causes = new Set(ofKind(group, "endpoint").map(({ reason }) => reason));
  const cause = kind === "pop" ? [...causes].filter(Boolean).slice(0, NAMED_MAX).join(", ") : "";
  const others = kind === "pop" ? ends.filter(({ to }) => to !== worst.to) : [];
  const lost =
    ofKind(group, "policy").filter(({ to }) => to === "all-down").length > 0 && kind !== "policy";
  const serial =
    same.length === 1 && bare(worst.to) !== worst.to && worst.to.replace(/^[a-z]+/, "serial");
  const reasons = [
    serial,
    same.length === 1 || !cause ? worst.reason : "",
    cause,
    ...others.slice(0, NAMED_MAX).map(({ subject, to }) => `${subject} is ${to}`),
    lost && "a policy has no healthy endpoint left",
  ];
  const isUndrain = kind === "forced" && worst.from === "draining" && worst.to === "auto";
  return {
    title: same.length === 1 ? subjectText(worst) : `${noun} ${names.join(", ")}${rest}`,
    state: isUndrain ? "drain ended" : stateText(kind, bare(worst.to)),
    tone: toneOfChange(worst),
    reason: reasons.filter(Boolean).join("; "),
  };
}

/** Whether one of its changes has all the words. */
export function hasWords(group: Group, text: string): boolean {
  const words = text.toLowerCase().split(/\s+/);
  return group.some((one) => {
    const all = `${one.kind} ${subjectText(one)} ${one.subject} ${one.to} ${stateText(one.kind, one.to)} ${one.reason}`;
    return words.every((word) => all.toLowerCase().includes(word));
  });
}
