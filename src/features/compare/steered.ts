// SPDX-License-Identifier: Apache-2.0
/**
 * Compares the possible answers to one question and their shares, for all its clients.
 *
 * Hundreds of draws for each region would take hours. So regions that the new server treats alike are sampled
 * together, and those for which one server has given something that the other never has get a sample of their own.
 *
 * Invariant
 *   confirmed  A difference is reported only if a second sample has it too. The first may have met chance, a
 *       failover, or a server whose checks begin with the first query.
 */
import { append } from "../../base/common/append.ts";
import type { Sampler } from "./sampler.ts";
import {
  type Difference,
  type Draw,
  differenceOf,
  factsOf,
  isSame,
  sampleTexts,
  sharesOf,
  varies,
  type Which,
} from "./statistics.ts";
import type { Clients, Outcome, Question } from "./types.ts";

/** The facts that each server has given, with their shares. */
export type Given = Readonly<Record<Which, ReadonlyMap<string, number>>>;

/** What the sample of a region has shown. */
export interface Usual extends Given {
  /** It has shown no difference. */
  readonly isAlike: boolean;
  /** The new server has given every endpoint that it has for the region. */
  readonly isComplete: boolean;
  /** The new server may give these clients different answers. */
  readonly isDrawn: boolean;
}

export interface Measured {
  readonly outcomes: readonly Outcome[];
  /** By region. */
  readonly usual: ReadonlyMap<string, Usual>;
  /** Draws that chance cannot explain, but too few for the statistics of their sample. */
  readonly rare: readonly Draw[];
}

/** For each region, before any is grouped. */
export const FIRST_DRAWS = 3;
/** They meet an answer with a share of 1 % in 19 of 20 runs. */
export const DRAWS = 300;
/** Where there are several answers. They tell 80 % from 70 % in 99 of 100 runs. */
export const SHARE_DRAWS = 1500;
/** For a few regions that have given the same answer each time. */
const STRAY_DRAWS = 40;
/** Of one sample. A failover during the first sample leaves hundreds. */
const RARE_MAX = 32;

export const clientsOf = (draws: readonly Draw[]): Clients[] => [
  ...new Set(draws.map((one) => one.clients)),
];
export const partOf = (draws: readonly Draw[]): number =>
  clientsOf(draws).reduce((sum, { part }) => sum + part, 0);
export const listGiven = (draws: readonly Draw[]): Given => ({
  old: sharesOf(draws, "old"),
  new: sharesOf(draws, "new"),
});

export const firstDraws = (sampler: Sampler, clients: readonly Clients[]): Promise<Draw[]> =>
  sampler.draw(clients, FIRST_DRAWS * clients.length);

/** `others`: earlier draws, which show what other clients get. */
export async function compareSteered(
  sampler: Sampler,
  first: readonly Draw[],
  others: readonly Draw[],
): Promise<Measured> {
  const samples: (readonly Draw[])[] = [];
  for (const group of groupsOf(first)) {
    const { rest, strays } = withoutStrays(await fill(sampler, group, DRAWS));
    if (rest.length > 0) samples.push(await fill(sampler, rest, DRAWS));
    for (const stray of strays) samples.push(await fill(sampler, stray, STRAY_DRAWS));
  }

  const given = listGiven([...samples, others].flat());
  const outcomes: Outcome[] = [];
  const usual = new Map<string, Usual>();
  const rare: Draw[] = [];
  for (const sample of samples) {
    const again = differenceOf(sample) && (await sampler.draw(clientsOf(sample), sample.length));
    const [draws, part] = [again ?? sample, partOf(sample)];
    const difference = again && differenceOf(again);
    const both = [...(again ?? []), ...sample];
    const seen = describeSample(difference === null ? draws : both);
    const odd = difference === null ? both.filter((draw) => isImpossible(draw, seen)) : [];

    const shown = { ...seen, isAlike: difference === null && odd.length === 0 };
    for (const { region } of clientsOf(sample)) usual.set(region, shown);
    const alone = (draw: Draw) => ({
      ...draw,
      clients: { ...draw.clients, part: part / both.length },
    });
    append(rare, odd.slice(0, RARE_MAX).map(alone));

    if (difference === null) {
      outcomes.push({ part, cause: null, verdict: draws.every(isSame) ? "equal" : "equivalent" });
      continue;
    }
    outcomes.push(describeDifference(sampler.question, draws, difference, given), {
      part: part * (1 - difference.size),
      cause: null,
      verdict: "equivalent",
    });
  }
  return { outcomes, usual, rare };
}

/** Whether the answers differ in a way that no draw of the new server explains. */
export function isImpossible(draw: Draw, usual: Omit<Usual, "isAlike">): boolean {
  if (isSame(draw)) return false;
  if (!usual.isDrawn) return true;
  return usual.isComplete && factsOf(draw.old).some((fact) => !usual.new.has(fact));
}

export function describeDifference(
  { name, type }: Pick<Question, "name" | "type">,
  draws: readonly Draw[],
  { cause, size, only }: Difference,
  given: Given,
): Outcome {
  const isMove =
    cause === "records" &&
    only.old.every((fact) => given.new.has(fact)) &&
    only.new.every((fact) => given.old.has(fact));
  const { subnet } = draws.find((draw) => !isSame(draw))!;
  const [old, next] = sampleTexts(
    draws.map((draw) => draw.old.text),
    draws.map((draw) => draw.new.text),
  );

  const part = partOf(draws) * size;
  return { part, cause: isMove ? "moved" : cause, name, type, subnet, old, new: next };
}

function describeSample(draws: readonly Draw[]): Omit<Usual, "isAlike"> {
  const choices = draws.reduce((most, { clients }) => Math.max(most, clients.choices ?? 0), 0);
  const records = new Set(draws.flatMap((draw) => draw.new.records));
  const isVaried = varies(draws, "new");
  // Without a configuration, nothing says how many endpoints there are.
  const isComplete = choices === 0 ? !isVaried : records.size >= choices;
  return { ...listGiven(draws), isComplete, isDrawn: isVaried || !isComplete };
}

/** Regions with one plan, as far as the new server's answers connect them: it may know of failures. */
export function groupsOf(draws: readonly Draw[]): Draw[][] {
  const parents = new Map<string, string>();
  const rootOf = (key: string): string => {
    let root = key;
    while (parents.has(root)) root = parents.get(root)!;
    if (root !== key) parents.set(key, root);
    return root;
  };
  for (const { clients, new: answer } of draws) {
    for (const record of answer.records.length > 0 ? answer.records : [answer.status]) {
      const [a, b] = [rootOf(clients.region), rootOf(`${clients.plan}\n${record}`)];
      if (a !== b) parents.set(a, b);
    }
  }
  return [...Map.groupBy(draws, ({ clients }) => rootOf(clients.region)).values()];
}

/** Draws until there are `count`, or enough for shares if the answers vary. */
async function fill(
  sampler: Sampler,
  draws: readonly Draw[],
  count: number,
): Promise<readonly Draw[]> {
  const more = async (known: readonly Draw[], wanted: number) => {
    const clients = clientsOf(known);
    const rounds = Math.ceil(Math.max(0, wanted - known.length) / clients.length);
    return [...known, ...(await sampler.draw(clients, rounds * clients.length))];
  };
  const some = await more(draws, count);
  const hasChoice = (which: Which) => new Set(some.map((one) => `${one[which].records}`)).size > 1;
  // Strays are no reason for a large sample: they get their own.
  const isMixed =
    hasChoice("new") || (hasChoice("old") && withoutStrays(some).rest.length === some.length);
  return isMixed || (hasChoice("old") && count < DRAWS) ? more(some, SHARE_DRAWS) : some;
}

/** Strays are grouped by what only one server has given them. */
function withoutStrays(draws: readonly Draw[]): { rest: readonly Draw[]; strays: Draw[][] } {
  const [old, next] = [sharesOf(draws, "old"), sharesOf(draws, "new")];
  const foreign = (draw: Draw): string[] => [
    ...factsOf(draw.old).filter((fact) => !next.has(fact)),
    ...factsOf(draw.new).filter((fact) => !old.has(fact)),
  ];
  const byClients = [...Map.groupBy(draws, ({ clients }) => clients).values()];
  const byFacts = Map.groupBy(byClients, (own) =>
    [...new Set(own.flatMap(foreign))].sort().join("\n"),
  );
  const rest = byFacts.get("")?.flat() ?? [];
  byFacts.delete("");
  return { rest, strays: [...byFacts.values()].map((one) => one.flat()) };
}
