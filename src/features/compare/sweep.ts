// SPDX-License-Identifier: Apache-2.0
/**
 * Compares a question that either server steers, beginning with a sweep: one draw from every region.
 *
 * The first names of a policy are then measured (steered.ts). That shows in which regions the new server draws its
 * answers, and from which endpoints. For its other names the sweep is enough, unless a draw does not fit.
 *
 * Invariant
 *   no draw is dropped  If the servers have given a client different answers, a sample of its region shows that
 *       both give these answers there, or the client is asked again.
 */
import { append } from "../../base/common/append.ts";
import { findDivided } from "./divided.ts";
import type { SteeredQuestion } from "./plans.ts";
import { describeDraw, type Sampler } from "./sampler.ts";
import { type Draw, differenceOf, factsOf, isSame, varies, type Which } from "./statistics.ts";
import {
  clientsOf,
  compareSteered,
  DRAWS,
  describeDifference,
  firstDraws,
  groupsOf,
  isImpossible,
  listGiven,
  partOf,
  type Usual,
} from "./steered.ts";
import type { Clients, Outcome } from "./types.ts";

/** Of the questions with one policy and type. */
export interface History {
  questions: number;
  /** By region. */
  readonly usual: Map<string, Usual>;
  /** The comparisons of its first names. They never reject. */
  readonly firsts: Promise<unknown>[];
}

export interface Sweep {
  readonly sampler: Sampler;
  readonly draws: readonly Draw[];
  /** The clients of a measurement. Their parts add up to 1. */
  readonly regions: readonly Clients[];
  /** Null if the configuration does not steer the name. */
  readonly policy: Policy | null;
}

export interface Policy {
  readonly steering: SteeredQuestion;
  readonly history: History;
  /** Among the questions of the history, from 1. */
  readonly turn: number;
}

/** Names of one policy that are measured: in any case, and if the new server draws its answers. */
const MEASURED = { first: 3, drawn: 20 } as const;

export const isAmongFirst = ({ turn }: Policy): boolean => turn <= MEASURED.first;

export async function compareSweep(sweep: Sweep): Promise<readonly Outcome[]> {
  const { sampler, draws, regions, policy } = sweep;
  const lacksSubnets = (which: Which) => draws.every((draw) => draw[which].scope === null);
  const isBlind = policy?.steering.ignoresSubnets || lacksSubnets("old") || lacksSubnets("new");
  if (!isBlind && (policy === null || !isAmongFirst(policy))) {
    await Promise.all(policy?.history.firsts ?? []);
    const outcomes = await judgeBySweep(sweep);
    if (outcomes !== null) return outcomes;
  }

  const clients = policy?.steering.withPlans(regions) ?? regions;
  const unseen = [describeDraw(sampler.question, "subnets", draws[0]!)];
  if (isBlind && new Set(clients.map(({ plan }) => plan)).size > 1) return unseen;

  const first = await firstDraws(sampler, clients);
  return isBlind && dependsOnClient(first) ? unseen : measure(sweep, first);
}

function dependsOnClient(draws: readonly Draw[]): boolean {
  const swapped = draws.map((draw) => ({ ...draw, new: draw.old }));
  const isDivided = (all: readonly Draw[]) =>
    all.some((draw) => draw.new.scope) && groupsOf(all).length > 1;
  return isDivided(draws) || isDivided(swapped);
}

/** Null if the question must be measured. */
async function judgeBySweep({ sampler, draws, policy }: Sweep): Promise<readonly Outcome[] | null> {
  if (policy?.history.usual.size === 0) return null;
  const findUsual = ({ clients }: Draw) => policy?.history.usual.get(clients.region);
  const isVaried = varies(draws, "new");
  const isDrawn = (draw: Draw): boolean => findUsual(draw)?.isDrawn ?? isVaried;

  const odd = draws.filter((draw) => {
    if (isSame(draw)) return false;
    const usual = findUsual(draw);
    return !(usual?.isAlike && isUsual(draw, usual));
  });
  if (odd.some(isDrawn)) return null;

  // Servers that give hundreds of clients the same endpoint have the same hash, and so the same shares.
  const drawn = draws.filter(isDrawn);
  const needsShares = drawn.length > 0 && (drawn.length < DRAWS || !drawn.every(isSame));
  if (needsShares) {
    if (policy === null || policy.turn <= MEASURED.drawn) return null;
    const groups = [...Map.groupBy(drawn, findUsual).values()];
    if (groups.some((group) => differenceOf(group, Number.POSITIVE_INFINITY) !== null)) return null;
  }

  const { outcomes, loose } = await confirmOdd(sampler, odd, draws);
  if (loose.length > 0) return null;
  if (needsShares)
    outcomes.push(describeDraw(sampler.question, "weights", drawn[0]!, partOf(drawn)));

  // A sum of many parts would leave a rest of 1e-16 where nothing is equal.
  const isCounted = new Set(needsShares ? [...odd, ...drawn] : odd);
  const rest = partOf(draws.filter((draw) => !isCounted.has(draw)));
  return normalize([...outcomes, { part: rest, cause: null, verdict: "equal" }]);
}

async function measure(sweep: Sweep, first: readonly Draw[]): Promise<readonly Outcome[]> {
  const { sampler, draws, policy } = sweep;
  const { outcomes, usual, rare } = await compareSteered(sampler, first, draws);
  if (policy !== null) rememberUsual(policy.history, usual);

  // The sweep has clients that the sample of their region has not met.
  const isVaried = varies(draws, "new");
  const impossible = [...rare];
  const doubtful: Draw[] = [];
  for (const draw of draws) {
    const seen = usual.get(draw.clients.region);
    if (isSame(draw) || (seen !== undefined && isUsual(draw, seen))) continue;
    const isCertain = seen === undefined ? !isVaried : isImpossible(draw, seen);
    (isCertain ? impossible : doubtful).push(draw);
  }

  const { outcomes: more, loose } = await confirmOdd(sampler, impossible, draws);
  const left = clientsOf([...doubtful, ...loose]);
  if (left.length > 0) {
    const again = await firstDraws(sampler, policy?.steering.withPlans(left) ?? left);
    append(more, (await compareSteered(sampler, again, draws)).outcomes);
  }

  // These clients take their part from that of their regions.
  let rest = 1;
  for (const clients of await findDivided(sampler, draws, usual)) {
    const own = await firstDraws(sampler, clients);
    append(more, (await compareSteered(sampler, own, draws)).outcomes);
    rest -= partOf(own);
  }

  const shrink = (outcome: Outcome): Outcome =>
    outcome.cause === null ? { ...outcome, part: outcome.part * Math.max(0, rest) } : outcome;
  return normalize([...outcomes.map(shrink), ...more]);
}

function rememberUsual(history: History, usual: ReadonlyMap<string, Usual>): void {
  // A configuration may have thousands of policies with one name each.
  if (history.questions <= MEASURED.first) return;
  for (const [region, seen] of usual) {
    if (seen.isAlike || !history.usual.has(region)) history.usual.set(region, seen);
  }
}

function isUsual(draw: Draw, usual: Usual): boolean {
  const fits = (which: Which) => factsOf(draw[which]).every((fact) => usual[which].has(fact));
  return fits("old") && fits("new");
}

/** Asks these subnets twice more. A draw is `loose` if the difference goes, or the old server changes its answer. */
async function confirmOdd(sampler: Sampler, odd: readonly Draw[], all: readonly Draw[]) {
  const repeats = [await sampler.repeat(odd), await sampler.repeat(odd)];
  const { fixed = [], loose = [] } = Object.groupBy(odd, ({ old }, i) =>
    repeats.every((again) => again[i]!.old.text === old.text && !isSame(again[i]!))
      ? "fixed"
      : "loose",
  );

  const given = listGiven(fixed.length > 0 ? all : []);
  const byAnswers = Map.groupBy(fixed, (draw) => `${draw.old.text}\n${draw.new.text}`);
  const outcomes = [...byAnswers.values()].map((draws) =>
    describeDifference(sampler.question, draws, differenceOf(draws)!, given),
  );
  return { outcomes, loose };
}

/** Clients that were found on the way add to the parts. */
function normalize(outcomes: readonly Outcome[]): Outcome[] {
  const total = outcomes.reduce((sum, { part }) => sum + part, 0);
  return outcomes.map((outcome) => ({ ...outcome, part: outcome.part / total }));
}
