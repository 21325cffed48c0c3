// SPDX-License-Identifier: Apache-2.0
/**
 * Groups state transitions ("changes") that probably have one cause, such as the failures of all
 * endpoints of a POP, and writes a headline for each group. The tab "Changes of state" shows one
 * row for each group. The cause is inferred from the kinds, order and times of the changes. A
 * "step" is the changes that steering records at one moment: those of endpoints, and then their
 * effects on POPs, pools and policies. A group has one or more steps.
 */
import type { TransitionDocument as Change } from "../../../state/documents/documents.ts";
import { numberText, type Tone } from "../parts/words.ts";

/** Changes with one cause, oldest first. Never empty. */
export type Group = readonly Change[];

/**
 * The kinds of change that one step of steering records together, in this order. "forced" is a
 * drain or forced state that an operator has set.
 */
const STEERING_KINDS = new Set(["forced", "endpoint", "pop", "pool", "policy"]);
/**
 * The longest gaps between changes that belong together: within one step of steering, between the
 * machines of one POP, and between equal changes outside steering.
 */
const [STEP_MS, POP_MS, SAME_MS] = [100, 15_000, 5000];
/** The longest gap between the machines of several POPs that fail or recover together. */
const TOGETHER_MS = 2000;

const filterByKind = (group: Group, kind: string): Group =>
  group.filter((change) => change.kind === kind);

/** Removes the serial that ends the state of a zone: "loaded 7" becomes "loaded". */
const stripSerial = (state: string): string => state.replace(/^([a-z]+) \d+$/, "$1");

function splitIntoSteps(changes: readonly Change[]): readonly Group[] {
  const steps: Change[][] = [];
  for (const change of changes) {
    const last = steps.at(-1)?.at(-1);
    // A step begins after a pause, with an operator's command, or with an endpoint that follows the
    // effects (POP, pool, policy) of the previous step. Adjacent forced changes to the same state
    // are one command.
    const isNewCommand =
      change.kind === "forced" && (last?.kind !== "forced" || last.to !== change.to);
    const isNewRound =
      change.kind === "endpoint" && last?.kind !== "endpoint" && last?.kind !== "forced";
    if (last === undefined || change.atMs - last.atMs > STEP_MS || isNewCommand || isNewRound)
      steps.push([]);
    steps.at(-1)!.push(change);
  }
  return steps;
}

/**
 * Whether `step` has the same cause as `group`. The machines of a POP fail or recover one after the
 * other, so one outage spans several steps, and the POP is degraded meanwhile.
 */
function continuesGroup(group: Group, step: Group): boolean {
  const [first, next] = [group[0]!, step[0]!];
  if (next.kind === "forced" || next.atMs - group.at(-1)!.atMs > POP_MS) return false;
  // A step without endpoints is a late effect of the group, if it follows within a second.
  if (next.kind !== "endpoint") return next.atMs - group.at(-1)!.atMs <= 10 * STEP_MS;
  // Endpoints only join a group that began with an endpoint going to the same state.
  if (first.kind !== "endpoint" || first.to !== next.to) return false;

  const popStates = new Map(filterByKind(group, "pop").map(({ subject, to }) => [subject, to]));
  const popChanges = filterByKind(step, "pop");

  // At a start, and in an outage of many POPs, the changes of the machines of different POPs are
  // interleaved. So while the group is such a start, or has a POP that is still degraded, the same
  // change joins it from any POP.
  const isUnfinished = first.from === "unknown" || [...popStates.values()].includes("degraded");
  const isAlike = first.from === next.from && next.atMs - group.at(-1)!.atMs <= TOGETHER_MS;
  if (isUnfinished && isAlike) return true;

  // Otherwise the step joins if no POP of the group has changed yet. If one has, a step that
  // changes no POP joins while a POP is degraded, and any other step joins if it changes only POPs
  // of the group.
  if (popChanges.length === 0)
    return popStates.size === 0 || [...popStates.values()].includes("degraded");
  return popStates.size === 0 || popChanges.every(({ subject }) => popStates.has(subject));
}

/** Groups changes by their cause. `changes` are oldest first, and the groups are newest first. */
export function groupChangesByCause(changes: readonly Change[]): readonly Group[] {
  const groups: Change[][] = [];
  for (const step of splitIntoSteps(changes.filter(({ kind }) => STEERING_KINDS.has(kind)))) {
    const last = groups.at(-1);
    if (last !== undefined && continuesGroup(last, step)) last.push(...step);
    else groups.push([...step]);
  }

  // Outside steering, changes of one kind to the same state are grouped if they are close in time.
  const latestGroupByKey = new Map<string, Change[]>();
  for (const change of changes.filter(({ kind }) => !STEERING_KINDS.has(kind))) {
    const key = `${change.kind} ${stripSerial(change.to)}`;
    const last = latestGroupByKey.get(key);
    if (last !== undefined && change.atMs - last.at(-1)!.atMs <= SAME_MS) last.push(change);
    else groups.push(latestGroupByKey.set(key, [change]).get(key)!);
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

/**
 * Returns the colour of a change. A state that an operator has forced is neutral, but "damaged" is
 * not.
 */
export function toneOfChange({ kind, to }: Change): Tone {
  if (kind === "forced" && to !== "damaged") return "";
  return TONES.find(([, words]) => words.test(stripSerial(to)))?.[0] ?? "";
}

/**
 * Whether "Problems only" shows a group. One that an operator began counts only if it has
 * "all-down" or "damaged". Any other counts if its headline is a warning, or if any of its changes
 * is bad.
 */
export function isProblem(group: Group): boolean {
  if (group[0]!.kind === "forced") {
    return group.some((change) => change.to === "all-down" || change.to === "damaged");
  }
  const { tone } = buildGroupHeadline(group);
  return tone === "warn" || group.some((change) => toneOfChange(change) === "bad");
}

/** For each kind of change: the words before a single subject, and the title for several. */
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

/**
 * Returns the object that a change applies to. For a forced state, that is the POP, pool or
 * endpoint.
 */
export function findChangeSubject({ kind, subject: id }: Change): { kind: string; id: string } {
  if (kind !== "forced") return { kind, id };
  // The subject of a forced state is `pop:fra`, `pool:web`, or `web/a` for an endpoint.
  const [, scope, idInScope = id] = /^(pop|pool):(.*)$/s.exec(id) ?? [];
  return { kind: scope ?? (id.includes("/") ? "endpoint" : kind), id: idInScope };
}

/** Matches the dot that ends a name, but not the root ".". */
const FINAL_DOT = /(?<=.)\.$/;

export function subjectText(change: Change): string {
  const { kind, id } = findChangeSubject(change);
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

const WORST_FIRST: readonly Tone[] = ["bad", "warn", "", "good"];
const NAMED_MAX = 3;

/**
 * Summarises a group by the final state of its most important subjects: forced states if it has
 * any, else POPs, else subjects of the kind of its first change. The title names those that ended
 * in the worst state.
 */
export function buildGroupHeadline(group: Group): Headline {
  const kind =
    ["forced", "pop"].find((candidate) => filterByKind(group, candidate).length > 0) ??
    group[0]!.kind;
  const finalChanges = [
    ...new Map(filterByKind(group, kind).map((change) => [change.subject, change])).values(),
  ];
  const rank = (change: Change): number => WORST_FIRST.indexOf(toneOfChange(change));
  const worst = finalChanges.reduce((a, b) => (rank(b) < rank(a) ? b : a));
  const equallyBad = finalChanges.filter(({ to }) => stripSerial(to) === stripSerial(worst.to));

  const names = equallyBad
    .slice(0, NAMED_MAX)
    .map((change) => findChangeSubject(change).id.replace(FINAL_DOT, ""));
  const rest =
    equallyBad.length > NAMED_MAX ? ` and ${numberText(equallyBad.length - NAMED_MAX)} more` : "";
  const noun = NOUNS[findChangeSubject(worst).kind]?.[1] ?? kind;

  // A headline about POPs also gives the reasons of their endpoints, and the POPs that ended in
  // another state.
  const causes = new Set(filterByKind(group, "endpoint").map(({ reason }) => reason));
  const cause = kind === "pop" ? [...causes].filter(Boolean).slice(0, NAMED_MAX).join(", ") : "";
  const otherPops = kind === "pop" ? finalChanges.filter(({ to }) => to !== worst.to) : [];
  const isPolicyDown =
    filterByKind(group, "policy").filter(({ to }) => to === "all-down").length > 0 &&
    kind !== "policy";
  // For a single zone, "loaded 7" gives "serial 7". Otherwise it is false.
  const serial =
    equallyBad.length === 1 &&
    stripSerial(worst.to) !== worst.to &&
    worst.to.replace(/^[a-z]+/, "serial");
  const reasons = [
    serial,
    equallyBad.length === 1 || !cause ? worst.reason : "",
    cause,
    ...otherPops.slice(0, NAMED_MAX).map(({ subject, to }) => `${subject} is ${to}`),
    isPolicyDown && "a policy has no healthy endpoint left",
  ];

  const isUndrain = kind === "forced" && worst.from === "draining" && worst.to === "auto";
  return {
    title: equallyBad.length === 1 ? subjectText(worst) : `${noun} ${names.join(", ")}${rest}`,
    state: isUndrain ? "drain ended" : stateText(kind, stripSerial(worst.to)),
    tone: toneOfChange(worst),
    reason: reasons.filter(Boolean).join("; "),
  };
}

export function hasWords(group: Group, text: string): boolean {
  const words = text.toLowerCase().split(/\s+/);
  return group.some((change) => {
    const searchable = `${change.kind} ${subjectText(change)} ${change.subject} ${change.to} ${stateText(change.kind, change.to)} ${change.reason}`;
    return words.every((word) => searchable.toLowerCase().includes(word));
  });
}
