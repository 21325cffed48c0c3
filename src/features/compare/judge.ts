// SPDX-License-Identifier: Apache-2.0
/**
 * Compares the answers to one question.
 *
 * The configuration says what the new server steers, and nothing about the old one. Nor does a scope of 0 show that
 * a name is static: Knot gives it to every client that has no view. So a name counts as static only after clients
 * from around the world have got the same answers. All others go on to sweep.ts.
 */
import { append } from "../../base/common/append.ts";
import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { RUN_DRAWS } from "./divided.ts";
import type { Plans, SteeredQuestion } from "./plans.ts";
import { createSampler, describeDraw, type Sampler } from "./sampler.ts";
import { followScopes } from "./scopes.ts";
import { type Sides, Silent } from "./side.ts";
import { type Draw, differenceOf, isSame, varies } from "./statistics.ts";
import { DRAWS, FIRST_DRAWS, SHARE_DRAWS } from "./steered.ts";
import { compareSweep, type History, isAmongFirst, type Policy } from "./sweep.ts";
import { CAUSES, type Clients, type Outcome, type Question } from "./types.ts";
import type { World } from "./world.ts";

export interface Judging extends Sides {
  /** Null without a configuration. */
  readonly plans: Plans | null;
  readonly world: World;
  /** The questions come from the configuration, so both servers should answer each. */
  readonly isOwn: boolean;
  /** Further static questions are spot-checked. */
  readonly thoroughMax?: number;
}

export interface Task {
  readonly question: Question;
  readonly policy: Policy | null;
  readonly isThorough: boolean;
  /** Queries to each server, if they show nothing unexpected. */
  readonly draws: number;
}

export interface Judge {
  plan(question: Question): Task;
  /** Tasks must begin in the order in which they were planned. */
  run(task: Task, onDraw: () => void): Promise<readonly Outcome[]>;
}

interface State extends Judging {
  /** By policy and type. */
  readonly histories: Map<string, History>;
  staticQuestions: number;
}

/** They take some minutes at the highest rate. A zone of a million records would take a day. */
const THOROUGH_MAX = 10_000;
const ALIASES_MAX = 8;
/** The weight of the world beside the clients of a capture, since percentages refer to its traffic. */
const FAINT = 1e-6;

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
  const s: State = { ...judging, histories: new Map(), staticQuestions: 0 };
  return {
    plan: (question) => planTask(s, question),
    run: (task, onDraw) => judge(s, task, onDraw, 0),
  };
}

function planTask(s: State, question: Question): Task {
  const { name, type } = question;
  const captured = question.clients().length;
  const steering = s.plans?.findSteering(name, type) ?? null;
  if (steering === null) {
    s.staticQuestions += 1;
    const isThorough = s.staticQuestions <= (s.thoroughMax ?? THOROUGH_MAX);
    const hasFurther = isThorough && !APEX_TYPES.includes(type);
    const further = hasFurther ? listFurther(s, captured > 0).length : 0;
    const draws = captured + s.world.continents.length + further;
    return { question, policy: null, isThorough, draws };
  }

  const history = getOrCompute(s.histories, `${steering.id} ${type}`, () => {
    return { questions: 0, usual: new Map(), firsts: [] };
  });
  history.questions += 1;
  const policy = { steering, history, turn: history.questions };

  const sweep = captured + s.world.listSweep(steering.map).length;
  const measured = isAmongFirst(policy) ? estimateMeasurement(steering, captured, sweep) : 0;
  return { question, policy, isThorough: true, draws: sweep + measured };
}

/** In draws. The largest region stands for all in whether the new server has a choice of endpoints. */
function estimateMeasurement(steering: SteeredQuestion, captured: number, sweep: number): number {
  const { regions } = steering.map;
  const first = FIRST_DRAWS * (captured + regions.length);
  const { choices = 0 } = steering.withPlans(regions.slice(0, 1))[0]!;
  return first + (choices > 1 ? SHARE_DRAWS + RUN_DRAWS * sweep : DRAWS);
}

/**
 * More places show nothing if the old server ignores subnets, and a capture has its own. The continents are then
 * asked again, since a server may draw its answers without a sign of it.
 */
function listFurther({ old, world }: State, isCaptured: boolean): readonly Clients[] {
  return isCaptured || old.counts.withSubnet === 0 ? world.continents : world.further;
}

async function judge(
  s: State,
  task: Task,
  onDraw: () => void,
  depth: number,
): Promise<readonly Outcome[]> {
  const { question, policy } = task;
  const { name, type } = question;
  const sampler = createSampler(s, question, onDraw);
  try {
    const compared =
      policy === null ? compareStatic(s, task, sampler) : sweepRegions(s, task, sampler, []);
    if (policy !== null && isAmongFirst(policy))
      policy.history.firsts.push(Promise.allSettled([compared]));
    const outcomes = await compared;

    // Resolvers take the target from the same reply, so a capture has no query for it.
    const [target, other] = sampler.targets;
    if (s.isOwn || target === undefined || other !== undefined || depth === ALIASES_MAX)
      return outcomes;
    if (type === Type.CNAME || outcomes.some(isFinding)) return outcomes;

    const next = await judge(s, planTask(s, { ...question, name: target }), onDraw, depth + 1);
    const isSpotCheck = outcomes.some(({ cause }) => cause !== null);
    return isSpotCheck && !next.some(isFinding) ? outcomes : next;
  } catch (error) {
    if (!(error instanceof Silent)) throw error;
    const [old, next] = [s.old, s.new].map((side) => (side === error.side ? error.message : "…"));
    return [{ part: 1, cause: "silent", name, type, subnet: error.subnet, old: old!, new: next! }];
  }
}

const isFinding = ({ cause }: Outcome): boolean =>
  cause !== null && CAUSES[cause][0] !== "spot-checked";

const makeFaint = remembered((clients: Clients) => ({ ...clients, part: clients.part * FAINT }));

function weigh(world: readonly Clients[], captured: readonly Clients[]): readonly Clients[] {
  return captured.length > 0 ? world.map(makeFaint) : world;
}

/** For a name that the configuration does not steer. */
async function compareStatic(s: State, task: Task, sampler: Sampler): Promise<readonly Outcome[]> {
  const { question, isThorough } = task;
  const captured = question.clients();
  const continents = weigh(s.world.continents, captured);
  const draws = await sampler.sweep([...captured, ...continents]);

  // Other records of these types do no harm, wherever they are seen. A serial may even change meanwhile.
  const hasRecords = (draw: Draw) => draw.old.status === "NOERROR" && draw.new.status === "NOERROR";
  if (APEX_TYPES.includes(question.type) && draws.every(hasRecords)) {
    const differing = draws.find((draw) => !isSame(draw));
    if (differing === undefined) return EQUAL;
    const { cause } = differenceOf([differing])!;
    return [describeDraw(question, cause === "signatures" ? cause : "apex", differing)];
  }

  const first = draws[0]!;
  const further = listFurther(s, captured.length > 0);
  if (isThorough && isStatic(draws)) append(draws, await sampler.sweep(weigh(further, captured)));
  if (!isSame(first) && isStatic(draws)) append(draws, await sampler.sweep(continents));
  if (!isStatic(draws)) return sweepRegions(s, task, sampler, draws);

  if (!isSame(first)) return [describeDraw(question, differenceOf([first])!.cause, first)];
  if (first.old.status === "SERVFAIL" || (s.isOwn && first.old.status === "REFUSED"))
    return [describeDraw(question, "unserved", first)];
  return !isThorough && further === s.world.further
    ? [describeDraw(question, "places", first)]
    : EQUAL;
}

const hasScope = (draws: readonly Draw[]): boolean =>
  draws.some((draw) => draw.old.scope || draw.new.scope);

function isStatic(draws: readonly Draw[]): boolean {
  return !varies(draws, "old") && !varies(draws, "new") && !hasScope(draws);
}

/** `earlier`: draws that have shown that a server steers the name. */
async function sweepRegions(
  s: State,
  { question, policy }: Task,
  sampler: Sampler,
  earlier: readonly Draw[],
): Promise<readonly Outcome[]> {
  const map = policy?.steering.map ?? s.world.map;
  const locate = (clients: Clients) => ({ ...clients, region: map.findRegion(clients.subnet(0)) });
  const captured = policy === null ? question.clients() : question.clients().map(locate);

  const asked = new Set(earlier.map(({ subnet }) => subnet));
  const all = [...captured, ...weigh(s.world.listSweep(map), captured)];
  const unasked = all.filter((clients) => !asked.has(clients.subnet(0)));
  const swept = earlier.concat(await sampler.sweep(unasked));
  const draws = captured.length > 0 ? swept : await followScopes(sampler, swept, map);

  // A region of an unknown map may lie across several plans, and would join their samples.
  const isMapKnown = s.plans !== null;
  const ofMap = isMapKnown || captured.length === 0 ? weigh(map.regions, captured) : [];
  const outcomes = await compareSweep({ sampler, draws, regions: [...captured, ...ofMap], policy });

  // Clients from elsewhere can show a difference, but not that the regions of the new server have none.
  const lacksClients = !isMapKnown && captured.length === 0 && hasScope(draws);
  return lacksClients && !outcomes.some(isFinding)
    ? [describeDraw(question, "clients", draws[0]!)]
    : outcomes;
}
