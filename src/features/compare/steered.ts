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
import { answerText } from "./answer.ts";
import {
  type Difference,
  type Draw,
  differenceOf,
  factsOf,
  sampleTexts,
  sharesOf,
} from "./statistics.ts";
import type { Clients, Outcome, Question } from "./types.ts";

export interface Sampler {
  readonly question: Pick<Question, "name" | "type">;
  /** From the clients in turn, each time for another of their networks. */
  draw(clients: readonly Clients[], count: number): Promise<Draw[]>;
  /** Both servers give these answers alike. */
  noteAlike(draws: readonly Draw[]): void;
}

/** For each region, before any is grouped. */
const FIRST_DRAWS = 3;
/** They meet an answer with a share of 1 % in 19 of 20 runs. */
const DRAWS = 300;
/** Where there are several answers. They tell 80 % from 70 % in 99 of 100 runs. */
const SHARE_DRAWS = 1500;
/** For a few regions that have given the same answer each time. */
const STRAY_DRAWS = 40;

export const isSame = (draw: Draw): boolean => answerText(draw.old) === answerText(draw.new);

const clientsOf = (draws: readonly Draw[]): Clients[] => [
  ...new Set(draws.map((one) => one.clients)),
];
const partOf = (draws: readonly Draw[]): number =>
  clientsOf(draws).reduce((sum, { part }) => sum + part, 0);

export const firstDraws = (sampler: Sampler, clients: readonly Clients[]): Promise<Draw[]> =>
  sampler.draw(clients, FIRST_DRAWS * clients.length);

export async function compareSteered(sampler: Sampler, first: readonly Draw[]): Promise<Outcome[]> {
  const samples: (readonly Draw[])[] = [];
  for (const group of groupsOf(first)) {
    const { rest, strays } = withoutStrays(await fill(sampler, group, DRAWS));
    if (rest.length > 0) samples.push(await fill(sampler, rest, DRAWS));
    for (const stray of strays) samples.push(await fill(sampler, stray, STRAY_DRAWS));
  }
  const all = samples.flat();
  const given = { old: sharesOf(all, "old"), new: sharesOf(all, "new") };
  const isMove = ({ cause, only }: Difference): boolean =>
    cause === "records" &&
    only.old.every((one) => given.new.has(one)) &&
    only.new.every((one) => given.old.has(one));
  const outcomes: Outcome[] = [];
  for (const sample of samples) {
    const again = differenceOf(sample) && (await sampler.draw(clientsOf(sample), sample.length));
    const [draws, part] = [again ?? sample, partOf(sample)];
    const difference = again && differenceOf(again);
    if (difference === null) {
      sampler.noteAlike(draws);
      outcomes.push({ part, cause: null, verdict: draws.every(isSame) ? "equal" : "equivalent" });
      continue;
    }
    const { name, type } = sampler.question;
    const { subnet } = draws.find((one) => !isSame(one))!;
    const [old, next] = sampleTexts(
      draws.map((one) => answerText(one.old)),
      draws.map((one) => answerText(one.new)),
    );
    const cause = isMove(difference) ? "moved" : difference.cause;
    outcomes.push(
      { part: part * difference.size, cause, name, type, subnet, old, new: next },
      { part: part * (1 - difference.size), cause: null, verdict: "equivalent" },
    );
  }
  return outcomes;
}

/** Clients with one plan, as far as the new server's answers connect them: it may know of failures. */
export function groupsOf(draws: readonly Draw[]): Draw[][] {
  const parents = new Map<unknown, unknown>();
  const rootOf = (key: unknown): unknown => {
    let root = key;
    while (parents.has(root)) root = parents.get(root);
    if (root !== key) parents.set(key, root);
    return root;
  };
  for (const { clients, new: answer } of draws) {
    for (const record of answer.records.length > 0 ? answer.records : [answer.status]) {
      const [a, b] = [rootOf(clients), rootOf(`${clients.plan} ${record}`)];
      if (a !== b) parents.set(a, b);
    }
  }
  return [...Map.groupBy(draws, ({ clients }) => rootOf(clients)).values()];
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
  const varies = (which: "old" | "new") =>
    new Set(some.map((one) => `${one[which].records}`)).size > 1;
  // Strays are no reason for a large sample: they get their own.
  const isMixed =
    varies("new") || (varies("old") && withoutStrays(some).rest.length === some.length);
  return isMixed || (varies("old") && count < DRAWS) ? more(some, SHARE_DRAWS) : some;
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
