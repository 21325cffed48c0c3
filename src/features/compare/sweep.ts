// SPDX-License-Identifier: Apache-2.0
/**
 * Compares a question that either server steers. It begins with a sweep: one draw (a pair of
 * answers) from every region.
 *
 * The first names of a policy are then measured with large samples (steered.ts). That shows in
 * which regions the new server varies its answers, and among which endpoints. For the policy's
 * other names the sweep is enough, unless a draw does not fit those samples. A region's `usual`
 * sample has the facts (status, records, TTL) that each server gave there. Its `isAlike` means that
 * it showed no difference, and `isDrawn` that the new server chooses by lot there.
 *
 * Invariant
 *   no draw is dropped  If the servers have given a client different answers, a sample of its region shows that
 *       both give these answers there, or the client is asked again.
 */
import { append } from "../../base/common/append.ts";
import { findDividedPlaces } from "./divided.ts";
import type { SteeredQuestion } from "./plans.ts";
import { describeDraw, type Sampler } from "./sampler.ts";
import {
  type Draw,
  findSampleDifference,
  isSame,
  listAnswerFacts,
  varies,
  type Which,
} from "./statistics.ts";
import {
  compareSteered,
  DRAWS,
  describeDifference,
  groupDrawsByPlan,
  isImpossible,
  listDrawnClients,
  measureBothFactShares,
  type RegionSample,
  sumClientParts,
  takeFirstDraws,
} from "./steered.ts";
import type { Clients, Outcome } from "./types.ts";

/** The results so far for the questions with the same policy and type. */
export interface History {
  /** The number of these questions that have been planned. */
  questions: number;
  /** By region. */
  readonly usual: Map<string, RegionSample>;
  /** The comparisons of its first names. They never reject. */
  readonly firsts: Promise<unknown>[];
}

export interface Sweep {
  readonly sampler: Sampler;
  /** The draws of the sweep. */
  readonly draws: readonly Draw[];
  /** The clients of a measurement. Their parts add up to 1. */
  readonly regions: readonly Clients[];
  /** Null if the configuration does not steer the name. */
  readonly policy: Policy | null;
}

export interface Policy {
  readonly steering: SteeredQuestion;
  readonly history: History;
  /** The position of this question among those of the history, from 1. */
  readonly turn: number;
}

/**
 * How many names of one policy are measured: `first` in any case, and `drawn` if the new server
 * varies its answers.
 */
const MEASURED = { first: 3, drawn: 20 } as const;

export const isAmongFirst = ({ turn }: Policy): boolean => turn <= MEASURED.first;

/**
 * Judges a question by its sweep alone if that is enough, and otherwise measures it. If subnets are
 * ignored, the regions cannot be told apart, so a name that depends on the client is not compared.
 */
export async function compareSweep(sweep: Sweep): Promise<readonly Outcome[]> {
  const { sampler, draws, regions, policy } = sweep;
  const lacksSubnets = (which: Which) => draws.every((draw) => draw[which].scope === null);
  const ignoresSubnets =
    policy?.steering.ignoresSubnets || lacksSubnets("old") || lacksSubnets("new");
  if (!ignoresSubnets && (policy === null || !isAmongFirst(policy))) {
    await Promise.all(policy?.history.firsts ?? []);
    const outcomes = await judgeBySweep(sweep);
    if (outcomes !== null) return outcomes;
  }

  const clients = policy?.steering.withPlans(regions) ?? regions;
  const notCompared = [describeDraw(sampler.question, "subnets", draws[0]!)];
  // A plan is the choice of endpoints that a region gets. With several, the answer depends on the
  // client.
  if (ignoresSubnets && new Set(clients.map(({ plan }) => plan)).size > 1) return notCompared;

  const first = await takeFirstDraws(sampler, clients);
  return ignoresSubnets && dependsOnClient(first) ? notCompared : measureQuestion(sweep, first);
}

/**
 * Whether the answers of either server fall into several groups of regions, with an ECS scope above
 * 0.
 */
function dependsOnClient(draws: readonly Draw[]): boolean {
  // The grouping looks only at the new answers, so the old ones are put in their place for a second
  // test.
  const swapped = draws.map((draw) => ({ ...draw, new: draw.old }));
  const isDivided = (sample: readonly Draw[]) =>
    sample.some((draw) => draw.new.scope) && groupDrawsByPlan(sample).length > 1;
  return isDivided(draws) || isDivided(swapped);
}

/**
 * Judges a question by its sweep and the history of its policy. Returns null if it must be
 * measured.
 */
async function judgeBySweep({ sampler, draws, policy }: Sweep): Promise<readonly Outcome[] | null> {
  // The first names have left no samples to compare with.
  if (policy?.history.usual.size === 0) return null;
  const findUsual = ({ clients }: Draw) => policy?.history.usual.get(clients.region);
  const isVaried = varies(draws, "new");
  const isDrawn = (draw: Draw): boolean => findUsual(draw)?.isDrawn ?? isVaried;

  // Different answers are explained if both are usual in a region where the servers were alike.
  const unexplained = draws.filter((draw) => {
    if (isSame(draw)) return false;
    const usual = findUsual(draw);
    return !(usual?.isAlike && isUsual(draw, usual));
  });
  // Where the new server chooses by lot, only a sample can judge a difference.
  if (unexplained.some(isDrawn)) return null;

  // Servers that give hundreds of clients the same endpoints have the same hash function, and so
  // the same shares. Otherwise the shares are still unknown.
  const drawn = draws.filter(isDrawn);
  const needsShares = drawn.length > 0 && (drawn.length < DRAWS || !drawn.every(isSame));
  if (needsShares) {
    // The early names are measured. Later ones only get a rough test of the sweep, and are reported
    // as spot-checked (`weights`). Infinity turns off the test for facts that only one server gave.
    if (policy === null || policy.turn <= MEASURED.drawn) return null;
    const groups = [...Map.groupBy(drawn, findUsual).values()];
    if (groups.some((group) => findSampleDifference(group, Number.POSITIVE_INFINITY) !== null))
      return null;
  }

  const { outcomes, loose } = await confirmDifferences(sampler, unexplained, draws);
  if (loose.length > 0) return null;
  if (needsShares)
    outcomes.push(describeDraw(sampler.question, "weights", drawn[0]!, sumClientParts(drawn)));

  // Add up the equal draws instead of subtracting from 1, which would leave 1e-16 where nothing is
  // equal.
  const isCounted = new Set(needsShares ? [...unexplained, ...drawn] : unexplained);
  const equalPart = sumClientParts(draws.filter((draw) => !isCounted.has(draw)));
  return normalize([...outcomes, { part: equalPart, cause: null, verdict: "equal" }]);
}

/**
 * Samples the regions, then follows up on the draws of the sweep that the samples do not explain.
 */
async function measureQuestion(sweep: Sweep, first: readonly Draw[]): Promise<readonly Outcome[]> {
  const { sampler, draws, policy } = sweep;
  const { outcomes, usual, rare } = await compareSteered(sampler, first, draws);
  if (policy !== null) rememberUsual(policy.history, usual);

  // The sweep has clients that the sample of their region did not include. A draw that does not fit
  // the sample is `impossible` if chance cannot explain it, and is asked again. Otherwise it is
  // `doubtful`, and its clients are measured again.
  const isVaried = varies(draws, "new");
  const impossible = [...rare];
  const doubtful: Draw[] = [];
  for (const draw of draws) {
    const sample = usual.get(draw.clients.region);
    if (isSame(draw) || (sample !== undefined && isUsual(draw, sample))) continue;
    const isCertain = sample === undefined ? !isVaried : isImpossible(draw, sample);
    (isCertain ? impossible : doubtful).push(draw);
  }

  const { outcomes: extraOutcomes, loose } = await confirmDifferences(sampler, impossible, draws);
  const unresolved = listDrawnClients([...doubtful, ...loose]);
  if (unresolved.length > 0) {
    const again = await takeFirstDraws(
      sampler,
      policy?.steering.withPlans(unresolved) ?? unresolved,
    );
    append(extraOutcomes, (await compareSteered(sampler, again, draws)).outcomes);
  }

  // A divided place is one that the old server treats differently from the rest of its sample. Such
  // places are measured separately, so their part is taken from the matching outcomes of the
  // regions.
  let remainingPart = 1;
  for (const clients of await findDividedPlaces(sampler, draws, usual)) {
    const placeDraws = await takeFirstDraws(sampler, clients);
    append(extraOutcomes, (await compareSteered(sampler, placeDraws, draws)).outcomes);
    remainingPart -= sumClientParts(placeDraws);
  }

  const shrink = (outcome: Outcome): Outcome =>
    outcome.cause === null
      ? { ...outcome, part: outcome.part * Math.max(0, remainingPart) }
      : outcome;
  return normalize([...outcomes.map(shrink), ...extraOutcomes]);
}

function rememberUsual(history: History, usual: ReadonlyMap<string, RegionSample>): void {
  // Keep the samples only if more names need them: a configuration may have thousands of policies
  // with one name each.
  if (history.questions <= MEASURED.first) return;
  // A sample without a difference replaces an earlier one. Any other only fills a gap.
  for (const [region, sample] of usual) {
    if (sample.isAlike || !history.usual.has(region)) history.usual.set(region, sample);
  }
}

/** Whether each server's answer has only facts that it also gave in the sample. */
function isUsual(draw: Draw, usual: RegionSample): boolean {
  const fits = (which: Which) =>
    listAnswerFacts(draw[which]).every((fact) => usual[which].has(fact));
  return fits("old") && fits("new");
}

/**
 * Asks the subnets of unexplained draws twice more, and reports the differences that persist. A
 * draw is `loose` if the difference disappears, or if the old server changes its answer.
 */
async function confirmDifferences(
  sampler: Sampler,
  unexplained: readonly Draw[],
  allDraws: readonly Draw[],
) {
  const repeats = [await sampler.repeat(unexplained), await sampler.repeat(unexplained)];
  const { fixed = [], loose = [] } = Object.groupBy(unexplained, ({ old }, i) =>
    repeats.every((again) => again[i]!.old.text === old.text && !isSame(again[i]!))
      ? "fixed"
      : "loose",
  );

  const allShares = measureBothFactShares(fixed.length > 0 ? allDraws : []);
  const byAnswers = Map.groupBy(fixed, (draw) => `${draw.old.text}\n${draw.new.text}`);
  const outcomes = [...byAnswers.values()].map((draws) =>
    describeDifference(sampler.question, draws, findSampleDifference(draws)!, allShares),
  );
  return { outcomes, loose };
}

/** Scales the parts to a sum of 1, since clients that were found on the way add to them. */
function normalize(outcomes: readonly Outcome[]): Outcome[] {
  const total = outcomes.reduce((sum, { part }) => sum + part, 0);
  return outcomes.map((outcome) => ({ ...outcome, part: outcome.part / total }));
}
