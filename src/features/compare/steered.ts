// SPDX-License-Identifier: Apache-2.0
/**
 * Compares the possible answers to one steered question and their shares, for all its clients. A
 * draw is the pair of answers for one client, and a fact is one part of an answer, such as a record
 * or its TTL. A sample is a list of draws. A `part` is a share of the question's queries. A plan is
 * the choice of endpoints that the configuration gives a region.
 *
 * Hundreds of draws for each region would take hours. So regions that the new server treats alike
 * are sampled together. Strays get a sample of their own: these are regions for which one server
 * has given a fact that the other never has.
 *
 * Invariant
 *   confirmed  A difference is reported only if a second sample has it too. The first may differ by chance,
 *       because of a failover, or because a server begins its checks only with the first query.
 */
import { append } from "../../base/common/append.ts";
import type { Sampler } from "./sampler.ts";
import {
  type Difference,
  type Draw,
  describeSamples,
  findSampleDifference,
  isSame,
  listAnswerFacts,
  measureFactShares,
  varies,
  type Which,
} from "./statistics.ts";
import type { Clients, Outcome, Question } from "./types.ts";

/** The facts that each server has given, with their shares. */
export type FactShares = Readonly<Record<Which, ReadonlyMap<string, number>>>;

/** The result of sampling a region: the answers that are usual there. */
export interface RegionSample extends FactShares {
  /** Whether the sample has shown no difference between the servers. */
  readonly isAlike: boolean;
  /** Whether the new server has given every endpoint that it has for the region. */
  readonly isComplete: boolean;
  /**
   * Whether the new server may give these clients varying answers: it has done so, or has endpoints
   * that were not seen. "Drawn" here means chosen by lot.
   */
  readonly isDrawn: boolean;
}

export interface Measured {
  readonly outcomes: readonly Outcome[];
  /** By region, the result of the sample that it was in. */
  readonly usual: ReadonlyMap<string, RegionSample>;
  /**
   * Draws that chance cannot explain, but that are too few to show in the statistics of their
   * sample.
   */
  readonly rare: readonly Draw[];
}

/** The draws for each region, before regions are grouped. */
export const FIRST_DRAWS = 3;
/**
 * The draws for a group of regions. In 19 of 20 runs, they contain an answer whose share is 1 %.
 */
export const DRAWS = 300;
/** The draws if there are several answers. They distinguish 80 % from 70 % in 99 of 100 runs. */
export const SHARE_DRAWS = 1500;
/** The draws for stray regions that have given the same answer each time. */
const STRAY_DRAWS = 40;
/** The most rare draws kept from one sample. A failover during the first sample leaves hundreds. */
const RARE_MAX = 32;

export const listDrawnClients = (draws: readonly Draw[]): Clients[] => [
  ...new Set(draws.map((draw) => draw.clients)),
];
export const sumClientParts = (draws: readonly Draw[]): number =>
  listDrawnClients(draws).reduce((sum, { part }) => sum + part, 0);
export const measureBothFactShares = (draws: readonly Draw[]): FactShares => ({
  old: measureFactShares(draws, "old"),
  new: measureFactShares(draws, "new"),
});

export const takeFirstDraws = (sampler: Sampler, clients: readonly Clients[]): Promise<Draw[]> =>
  sampler.draw(clients, FIRST_DRAWS * clients.length);

/**
 * Extends the `first` draws to full samples, and judges each. `others` are earlier draws, which
 * show what other clients get.
 */
export async function compareSteered(
  sampler: Sampler,
  first: readonly Draw[],
  others: readonly Draw[],
): Promise<Measured> {
  const samples: (readonly Draw[])[] = [];
  // Sample each group of regions. Then take out its strays, and fill up both kinds of sample.
  for (const group of groupDrawsByPlan(first)) {
    const { rest, strays } = splitOffStrays(await extendSample(sampler, group, DRAWS));
    if (rest.length > 0) samples.push(await extendSample(sampler, rest, DRAWS));
    for (const stray of strays) samples.push(await extendSample(sampler, stray, STRAY_DRAWS));
  }

  // The facts that each server has given to any client, to recognise clients that have only moved.
  const allShares = measureBothFactShares([...samples, others].flat());
  const outcomes: Outcome[] = [];
  const usual = new Map<string, RegionSample>();
  const rare: Draw[] = [];
  for (const sample of samples) {
    // Null if the sample shows no difference. Otherwise a second one of the same size must confirm
    // it.
    const secondSample =
      findSampleDifference(sample) && (await sampler.draw(listDrawnClients(sample), sample.length));
    const judged = judgeSample(sampler.question, sample, secondSample, allShares);
    for (const { region } of listDrawnClients(sample)) usual.set(region, judged.usual);
    append(rare, judged.rare);
    append(outcomes, judged.outcomes);
  }
  return { outcomes, usual, rare };
}

/** Judges one sample. `secondSample` is null if the first has shown no difference. */
function judgeSample(
  question: Question,
  sample: readonly Draw[],
  secondSample: readonly Draw[] | null,
  allShares: FactShares,
): Omit<Measured, "usual"> & { readonly usual: RegionSample } {
  const part = sumClientParts(sample);
  const draws = secondSample ?? sample;
  const bothSamples = [...(secondSample ?? []), ...sample];
  const difference = secondSample && findSampleDifference(secondSample);
  // The difference is confirmed. It affects the share `size` of the clients, and the rest counts as
  // equivalent.
  if (difference !== null) {
    const usual = { ...describeSample(bothSamples), isAlike: false };
    const outcomes: Outcome[] = [
      describeDifference(question, draws, difference, allShares),
      { part: part * (1 - difference.size), cause: null, verdict: "equivalent" },
    ];
    return { outcomes, usual, rare: [] };
  }

  // The shares agree. Single draws may still be impossible; each then stands for its own share of
  // the sample.
  const summary = describeSample(draws);
  const unexplained = bothSamples.filter((draw) => isImpossible(draw, summary));
  const withOwnPart = (draw: Draw) => ({
    ...draw,
    clients: { ...draw.clients, part: part / bothSamples.length },
  });
  return {
    outcomes: [{ part, cause: null, verdict: draws.every(isSame) ? "equal" : "equivalent" }],
    usual: { ...summary, isAlike: unexplained.length === 0 },
    rare: unexplained.slice(0, RARE_MAX).map(withOwnPart),
  };
}

/**
 * Whether the answers differ in a way that no random choice of the new server explains. That is so
 * if the new server has no choice, or if all its endpoints were seen and the old answer has a fact
 * that it never gave.
 */
export function isImpossible(draw: Draw, usual: Omit<RegionSample, "isAlike">): boolean {
  if (isSame(draw)) return false;
  if (!usual.isDrawn) return true;
  return usual.isComplete && listAnswerFacts(draw.old).some((fact) => !usual.new.has(fact));
}

/**
 * Turns a difference into an outcome. It counts as "moved" if each server gives the other's records
 * to some other clients.
 */
export function describeDifference(
  { name, type }: Pick<Question, "name" | "type">,
  draws: readonly Draw[],
  { cause, size, only }: Difference,
  allShares: FactShares,
): Outcome {
  const isMove =
    cause === "records" &&
    only.old.every((fact) => allShares.new.has(fact)) &&
    only.new.every((fact) => allShares.old.has(fact));
  const { subnet } = draws.find((draw) => !isSame(draw))!;
  const [old, next] = describeSamples(
    draws.map((draw) => draw.old.text),
    draws.map((draw) => draw.new.text),
  );

  const part = sumClientParts(draws) * size;
  return { part, cause: isMove ? "moved" : cause, name, type, subnet, old, new: next };
}

function describeSample(draws: readonly Draw[]): Omit<RegionSample, "isAlike"> {
  // The number of endpoints among which the configuration chooses for these clients.
  const choices = draws.reduce((most, { clients }) => Math.max(most, clients.choices ?? 0), 0);
  const records = new Set(draws.flatMap((draw) => draw.new.records));
  const isVaried = varies(draws, "new");
  // Without a configuration, the number of endpoints is unknown.
  const isComplete = choices === 0 ? !isVaried : records.size >= choices;
  return { ...measureBothFactShares(draws), isComplete, isDrawn: isVaried || !isComplete };
}

/**
 * Groups the draws of regions that have the same plan and are connected by common answers of the
 * new server. The plan alone is not enough, because the server may know of failures. This is a
 * union-find.
 */
export function groupDrawsByPlan(draws: readonly Draw[]): Draw[][] {
  const parents = new Map<string, string>();
  const findRoot = (key: string): string => {
    let root = key;
    while (parents.has(root)) root = parents.get(root)!;
    if (root !== key) parents.set(key, root);
    return root;
  };

  // Join each region with the pair of its plan and each record that it got. Regions that share such
  // a pair end up with one root.
  for (const { clients, new: answer } of draws) {
    for (const record of answer.records.length > 0 ? answer.records : [answer.status]) {
      const [a, b] = [findRoot(clients.region), findRoot(`${clients.plan}\n${record}`)];
      if (a !== b) parents.set(a, b);
    }
  }

  return [...Map.groupBy(draws, ({ clients }) => findRoot(clients.region)).values()];
}

/**
 * Draws until there are `count`, in whole rounds over the clients. It goes on to SHARE_DRAWS if the
 * new server varies its records, or if the old one does so without strays, or within a sample of
 * strays (`count < DRAWS`).
 */
async function extendSample(
  sampler: Sampler,
  draws: readonly Draw[],
  count: number,
): Promise<readonly Draw[]> {
  const drawUpTo = async (known: readonly Draw[], wanted: number) => {
    const clients = listDrawnClients(known);
    const rounds = Math.ceil(Math.max(0, wanted - known.length) / clients.length);
    return [...known, ...(await sampler.draw(clients, rounds * clients.length))];
  };

  const sample = await drawUpTo(draws, count);
  const hasChoice = (which: Which) =>
    new Set(sample.map((draw) => `${draw[which].records}`)).size > 1;
  // Variation that comes from strays is no reason for a large sample, because they get their own.
  const isMixed =
    hasChoice("new") || (hasChoice("old") && splitOffStrays(sample).rest.length === sample.length);
  return isMixed || (hasChoice("old") && count < DRAWS) ? drawUpTo(sample, SHARE_DRAWS) : sample;
}

/** Separates the strays, and groups them by the facts that only one server has given them. */
function splitOffStrays(draws: readonly Draw[]): { rest: readonly Draw[]; strays: Draw[][] } {
  const [old, next] = [measureFactShares(draws, "old"), measureFactShares(draws, "new")];
  const listForeignFacts = (draw: Draw): string[] => [
    ...listAnswerFacts(draw.old).filter((fact) => !next.has(fact)),
    ...listAnswerFacts(draw.new).filter((fact) => !old.has(fact)),
  ];

  const byClients = [...Map.groupBy(draws, ({ clients }) => clients).values()];
  const byFacts = Map.groupBy(byClients, (clientDraws) =>
    [...new Set(clientDraws.flatMap(listForeignFacts))].sort().join("\n"),
  );
  // The key "" has the clients without any foreign fact.
  const rest = byFacts.get("")?.flat() ?? [];
  byFacts.delete("");
  return { rest, strays: [...byFacts.values()].map((group) => group.flat()) };
}
