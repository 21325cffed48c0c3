// SPDX-License-Identifier: Apache-2.0
/**
 * Compares the answers of the old and the new server to one question. A draw sends the question to
 * both for one client, and a sweep has one draw from every region. Captured clients come from
 * `--queries`, and synthetic ones from `World`. A static name has the same answer for all clients.
 * The causes of outcomes are listed in types.ts.
 *
 * The configuration shows which names the new server steers, but nothing about the old one. Nor
 * does an ECS scope of 0 prove that a name is static: Knot returns it to every client that has no
 * view. So a name counts as static only after clients from around the world have got the same
 * answers. All other names go on to sweep.ts.
 */
import { append } from "../../base/common/append.ts";
import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { RUN_DRAWS } from "./divided.ts";
import type { Plans, SteeredQuestion } from "./plans.ts";
import { createSampler, describeDraw, type Sampler } from "./sampler.ts";
import { followScopes } from "./scopes.ts";
import { NoAnswerError, type Sides } from "./side.ts";
import { type Draw, findSampleDifference, isSame, varies } from "./statistics.ts";
import { DRAWS, FIRST_DRAWS, SHARE_DRAWS } from "./steered.ts";
import { compareSweep, type History, isAmongFirst, type Policy } from "./sweep.ts";
import { CAUSES, type Clients, type Outcome, type Question } from "./types.ts";
import type { World } from "./world.ts";

export interface Judging extends Sides {
  /** Null without a configuration. */
  readonly plans: Plans | null;
  readonly world: World;
  /**
   * Whether the questions come from the configuration, in which case both servers should answer
   * each.
   */
  readonly isOwn: boolean;
  /**
   * The number of static questions that are asked from many places. Further ones are only
   * spot-checked.
   */
  readonly thoroughMax?: number;
}

export interface Task {
  readonly question: Question;
  /** Null if the configuration does not steer the name. */
  readonly policy: Policy | null;
  /** Whether a static name is asked from many places, and not only from each continent. */
  readonly isThorough: boolean;
  /** The expected number of queries to each server, if the answers show nothing unexpected. */
  readonly draws: number;
}

export interface Judge {
  plan(question: Question): Task;
  /** Tasks must begin in the order in which they were planned. */
  run(task: Task, onDraw: () => void): Promise<readonly Outcome[]>;
}

interface State extends Judging {
  /** What is known so far about each policy, by its id and the queried type. */
  readonly histories: Map<string, History>;
  /** The number of questions planned so far that the configuration does not steer. */
  staticQuestions: number;
}

/**
 * The default of `thoroughMax`. This many questions take some minutes at the highest rate. A zone
 * of a million records would take a day.
 */
const THOROUGH_MAX = 10_000;
/** The most CNAMEs that are followed. */
const ALIASES_MAX = 8;
/**
 * The weight of the synthetic clients when there are captured ones too. It is tiny, since
 * percentages refer to the captured traffic.
 */
const SYNTHETIC_WEIGHT = 1e-6;

/** The types whose data usually differs after a move to another server. */
const APEX_TYPES: readonly number[] = [
  Type.SOA,
  Type.NS,
  Type.DNSKEY,
  Type.CDS,
  Type.CDNSKEY,
  Type.NSEC3PARAM,
];

const EQUAL: readonly Outcome[] = [{ part: 1, cause: null, verdict: "equal" }];

export function createJudge(judging: Judging): Judge {
  const state: State = { ...judging, histories: new Map(), staticQuestions: 0 };
  return {
    plan: (question) => planTask(state, question),
    run: (task, onDraw) => judgeTask(state, task, onDraw, 0),
  };
}

/**
 * Estimates the draws for a question. It also counts the question in `state`, so the order of calls
 * matters.
 */
function planTask(state: State, question: Question): Task {
  const { name, type } = question;
  const capturedCount = question.clients().length;
  const steering = state.plans?.findSteering(name, type) ?? null;

  if (steering === null) {
    state.staticQuestions += 1;
    const isThorough = state.staticQuestions <= (state.thoroughMax ?? THOROUGH_MAX);
    const hasFurther = isThorough && !APEX_TYPES.includes(type);
    const further = hasFurther ? listFurtherClients(state, capturedCount > 0).length : 0;
    const draws = capturedCount + state.world.continents.length + further;
    return { question, policy: null, isThorough, draws };
  }

  const history = getOrCompute(state.histories, `${steering.id} ${type}`, () => {
    return { questions: 0, usual: new Map(), firsts: [] };
  });
  history.questions += 1;
  const policy = { steering, history, turn: history.questions };

  const sweep = capturedCount + state.world.listSweep(steering.map).length;
  // Only the first names of a policy are always measured with large samples.
  const measured = isAmongFirst(policy) ? estimateMeasurement(steering, capturedCount, sweep) : 0;
  return { question, policy, isThorough: true, draws: sweep + measured };
}

/**
 * Estimates the draws needed to measure a policy. The largest region is taken as typical of whether
 * the new server has a choice of endpoints.
 */
function estimateMeasurement(steering: SteeredQuestion, captured: number, sweep: number): number {
  const { regions } = steering.map;
  const first = FIRST_DRAWS * (captured + regions.length);
  const { choices = 0 } = steering.withPlans(regions.slice(0, 1))[0]!;
  return first + (choices > 1 ? SHARE_DRAWS + RUN_DRAWS * sweep : DRAWS);
}

/**
 * Lists the clients for a second round. More places are of no use if the old server ignores
 * subnets, or if a capture provides the clients. The continents are then asked again, since a
 * server may choose its answers at random without any sign of it.
 */
function listFurtherClients({ old, world }: State, isCaptured: boolean): readonly Clients[] {
  return isCaptured || old.counts.withSubnet === 0 ? world.continents : world.further;
}

/**
 * Compares one question, and then the target of its CNAME. `depth` counts the CNAMEs followed so
 * far.
 */
async function judgeTask(
  state: State,
  task: Task,
  onDraw: () => void,
  depth: number,
): Promise<readonly Outcome[]> {
  const { question, policy } = task;
  const { name, type } = question;
  const sampler = createSampler(state, question, onDraw);
  try {
    const compared =
      policy === null
        ? compareStatic(state, task, sampler)
        : sweepRegions(state, task, sampler, []);
    // Later names of the policy wait for this result.
    if (policy !== null && isAmongFirst(policy))
      policy.history.firsts.push(Promise.allSettled([compared]));
    const outcomes = await compared;

    // Follow a CNAME, because resolvers take its target from the same reply, so a capture has no
    // query for it. Do so only for questions from a file, if there is exactly one target, and if
    // the name itself has shown no finding.
    const [target, secondTarget] = sampler.targets;
    if (state.isOwn || target === undefined || secondTarget !== undefined || depth === ALIASES_MAX)
      return outcomes;
    if (type === Type.CNAME || outcomes.some(isFinding)) return outcomes;

    const targetOutcomes = await judgeTask(
      state,
      planTask(state, { ...question, name: target }),
      onDraw,
      depth + 1,
    );
    // The target's result stands for the name. But if the name was only spot-checked and the target
    // has no finding, that caveat is kept.
    const isSpotCheck = outcomes.some(({ cause }) => cause !== null);
    return isSpotCheck && !targetOutcomes.some(isFinding) ? outcomes : targetOutcomes;
  } catch (error) {
    if (!(error instanceof NoAnswerError)) throw error;
    const [old, next] = [state.old, state.new].map((side) =>
      side === error.side ? error.message : "…",
    );
    return [{ part: 1, cause: "silent", name, type, subnet: error.subnet, old: old!, new: next! }];
  }
}

/** Whether an outcome reports something other than a match or a spot check. */
const isFinding = ({ cause }: Outcome): boolean =>
  cause !== null && CAUSES[cause][0] !== "spot-checked";

const reduceWeight = remembered((clients: Clients) => ({
  ...clients,
  part: clients.part * SYNTHETIC_WEIGHT,
}));

function weighSyntheticClients(
  world: readonly Clients[],
  captured: readonly Clients[],
): readonly Clients[] {
  return captured.length > 0 ? world.map(reduceWeight) : world;
}

/**
 * Compares a name that the configuration does not steer. If the answers show that a server does, it
 * goes on to `sweepRegions`.
 */
async function compareStatic(
  state: State,
  task: Task,
  sampler: Sampler,
): Promise<readonly Outcome[]> {
  const { question, isThorough } = task;
  const captured = question.clients();
  const continents = weighSyntheticClients(state.world.continents, captured);
  const draws = await sampler.sweep([...captured, ...continents]);

  // Different data of these types is harmless in any region, so one round is enough. A serial may
  // even change between queries.
  const hasRecords = (draw: Draw) => draw.old.status === "NOERROR" && draw.new.status === "NOERROR";
  if (APEX_TYPES.includes(question.type) && draws.every(hasRecords)) {
    const differing = draws.find((draw) => !isSame(draw));
    if (differing === undefined) return EQUAL;
    const { cause } = findSampleDifference([differing])!;
    return [describeDraw(question, cause === "signatures" ? cause : "apex", differing)];
  }

  const first = draws[0]!;
  const further = listFurtherClients(state, captured.length > 0);
  // While the name looks static, try more clients. If the servers differ, ask the continents again,
  // to see whether that is chance.
  if (isThorough && isStatic(draws))
    append(draws, await sampler.sweep(weighSyntheticClients(further, captured)));
  if (!isSame(first) && isStatic(draws)) append(draws, await sampler.sweep(continents));
  if (!isStatic(draws)) return sweepRegions(state, task, sampler, draws);

  // Both servers are static, so the first draw stands for all.
  if (!isSame(first)) return [describeDraw(question, findSampleDifference([first])!.cause, first)];
  if (first.old.status === "SERVFAIL" || (state.isOwn && first.old.status === "REFUSED"))
    return [describeDraw(question, "unserved", first)];
  // `places`: equal, but the further places were skipped although they could have shown a
  // difference.
  return !isThorough && further === state.world.further
    ? [describeDraw(question, "places", first)]
    : EQUAL;
}

/**
 * Whether a server has returned an ECS scope above 0, which says that its answer depends on the
 * client.
 */
const hasScope = (draws: readonly Draw[]): boolean =>
  draws.some((draw) => draw.old.scope || draw.new.scope);

function isStatic(draws: readonly Draw[]): boolean {
  return !varies(draws, "old") && !varies(draws, "new") && !hasScope(draws);
}

/**
 * Compares a steered name in every region. `earlier` are the draws that have shown that a server
 * steers it.
 */
async function sweepRegions(
  state: State,
  { question, policy }: Task,
  sampler: Sampler,
  earlier: readonly Draw[],
): Promise<readonly Outcome[]> {
  const map = policy?.steering.map ?? state.world.map;
  const locate = (clients: Clients) => ({ ...clients, region: map.findRegion(clients.subnet(0)) });
  const captured = policy === null ? question.clients() : question.clients().map(locate);

  const asked = new Set(earlier.map(({ subnet }) => subnet));
  const allClients = [...captured, ...weighSyntheticClients(state.world.listSweep(map), captured)];
  const unasked = allClients.filter((clients) => !asked.has(clients.subnet(0)));
  const swept = earlier.concat(await sampler.sweep(unasked));
  // Without captured clients, also ask from the networks that the old server's scopes point to.
  const draws = captured.length > 0 ? swept : await followScopes(sampler, swept, map);

  // Choose the regions to measure. Without a configuration, the map is only the built-in one. One
  // of its regions may then span several plans (sets of endpoints) and mix their samples, so
  // captured clients are used alone if there are any.
  const isMapKnown = state.plans !== null;
  const mapRegions =
    isMapKnown || captured.length === 0 ? weighSyntheticClients(map.regions, captured) : [];
  const outcomes = await compareSweep({
    sampler,
    draws,
    regions: [...captured, ...mapRegions],
    policy,
  });

  // Clients from the built-in map can reveal a difference, but cannot prove that there is none in
  // the regions of the new server.
  const lacksClients = !isMapKnown && captured.length === 0 && hasScope(draws);
  return lacksClients && !outcomes.some(isFinding)
    ? [describeDraw(question, "clients", draws[0]!)]
    : outcomes;
}
