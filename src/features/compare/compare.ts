// SPDX-License-Identifier: Apache-2.0
/**
 * Runs `azimuth compare`. It collects the questions from the configuration or a file, sends each to
 * the old and the new server (`judge.ts`), and builds the report. A side is one of the two servers.
 * A draw is one question to both servers for one client. An outcome is the result for a share
 * (`part`) of a question's clients.
 */
import { hasError } from "../../base/common/faults.ts";
import { typeText } from "../../dns/protocol/iana.ts";
import { type Compiled, compileAll } from "../../reconciler/offline/compiled.ts";
import type { Refusal } from "../../runtime/terminal/actions.ts";
import { findEnclosingZone } from "../../steering/resource/changes.ts";
import { printServer, type ServerAddress } from "../../steering/resource/server-address.ts";
import {
  type CoveredZones,
  createZoneTally,
  listLimits,
  mayDependOnSourceAddress,
} from "./coverage.ts";
import { createJudge, type Judge, type Task } from "./judge.ts";
import { createPlans, type Plans } from "./plans.ts";
import { describeProgress, estimateDuration } from "./progress.ts";
import { type QueryFile, readQueryFile } from "./query-file.ts";
import { type Accepts, createTotals, type Finding, readAccepted } from "./report.ts";
import { createSide, type Side } from "./side.ts";
import type { Example, Outcome, Question, Verdict } from "./types.ts";
import { createWorld, type World } from "./world.ts";
import { listZoneQuestions } from "./zone-questions.ts";

export interface CompareRequest {
  readonly old: ServerAddress;
  readonly new: ServerAddress;
  /** At least one of `config` and `queries` is given. */
  readonly config: string | null;
  readonly queries: string | null;
  /** The file of intended differences, if there is one. */
  readonly accept: string | null;
  readonly perSecond: number;
  /** Called once with the expected duration, before the questions are asked. */
  onEstimate(text: string): void;
  onProgress(text: string): void;
}

export interface ShownExample {
  readonly name: string;
  readonly type: string;
  readonly subnet: string;
  /** The share of all queries that this example stands for, from 0 to 1. */
  readonly part: number;
  /** The old server's answer as text, and below the new one's. */
  readonly old: string;
  readonly new: string;
  /** A `dig` command that repeats the query to the new server. */
  readonly dig: string;
  /** Not given without a configuration. */
  readonly explanation?: string;
}

export interface CompareReport {
  readonly old: string;
  readonly new: string;
  readonly questions: number;
  /** The number of queries sent to both servers together. */
  readonly queries: number;
  readonly zones: CoveredZones;
  /** The share of all questions, from 0 to 1, that has each verdict. */
  readonly parts: Readonly<Record<Verdict, number>>;
  readonly findings: readonly Finding<ShownExample>[];
  /** What the result does not cover. */
  readonly limits: readonly string[];
}

const QUESTIONS_AT_ONCE = 16;

export async function compare(request: CompareRequest): Promise<CompareReport | Refusal> {
  const { config, perSecond, onProgress } = request;
  const inputs = readInputs(request);
  if ("error" in inputs) return inputs;
  const { accepts, file, compiled, plans, world } = inputs;

  const [oldSide, newSide] = [
    createSide(request.old, perSecond),
    createSide(request.new, perSecond),
  ];
  // Without a file of queries, the questions come from the zones.
  const listed = file === null ? await listZoneQuestions(compiled!, oldSide, onProgress) : [];
  const questions = file?.questions ?? listed.flatMap((zone) => zone.questions);
  if (questions.length === 0) return { error: `${config} has no zone` };

  // The estimate depends on whether the old server accepts subnets. One query finds that out: its
  // answer is ignored, but it updates `oldSide.counts`.
  const { name, type } = questions[0]!;
  await Promise.allSettled([oldSide.prepare(name, type)(world.continents[0]!.subnet(0))]);

  const sides = { old: oldSide, new: newSide };
  const judge = createJudge({ ...sides, plans, world, isOwn: file === null });
  const totals = createTotals(accepts);
  const tally = createZoneTally(compiled?.loaded.state.zones.map(({ apex }) => apex) ?? []);
  // An estimate is of no use if the old server does not answer.
  const onEstimate = oldSide.counts.answers > 0 ? request.onEstimate : () => {};
  await judgeAll(judge, questions, { ...request, onEstimate }, (question, outcomes) => {
    totals.add(question.count, outcomes);
    tally.add(question, outcomes);
  });

  const error = findWhyMeaningless([oldSide, newSide], questions, inputs);
  if (error !== null) return { error };

  if (file?.rare) totals.add(file.rare, [RARE]);

  const showExample = (example: Example, part: number) =>
    toShownExample(example, part, request.new, plans);
  // Pass the zones that the old server did not transfer: it may have names that were not asked.
  const zones = tally.result(listed.flatMap((zone) => (zone.isTransferred ? [] : zone.apex)));
  return {
    old: printServer(request.old),
    new: printServer(request.new),
    questions: questions.length,
    queries: oldSide.counts.queries + newSide.counts.queries,
    zones,
    ...totals.result(showExample, mayDependOnSourceAddress(sides)),
    limits: listLimits(sides, zones, file),
  };
}

interface Inputs {
  /** Whether a difference is intended. */
  readonly accepts: Accepts;
  readonly file: QueryFile | null;
  readonly compiled: Compiled | null;
  /** Tells which names the new server steers, and how. Null without a configuration. */
  readonly plans: Plans | null;
  /** The synthetic clients from around the world. */
  readonly world: World;
}

/** Reads the files of the request, and the built-in database. */
function readInputs({ config, queries, accept, onProgress }: CompareRequest): Inputs | Refusal {
  const accepts = accept === null ? () => false : readAccepted(accept);
  if (typeof accepts === "string") return { error: accepts };

  const onRead = (part: number) => onProgress(`${Math.floor(100 * part)} % of the file is read`);
  const file = queries === null ? null : readQueryFile(queries, onRead);
  if (typeof file === "string") return { error: file };

  const { compiled = null, faults = [] } =
    config === null ? {} : compileAll(config, { served: true, allUp: true });
  if (hasError(faults)) return { error: `${config} has errors`, faults };

  const plans = compiled && createPlans(compiled);
  const world = createWorld(plans?.maps ?? []);
  if (world === null) return { error: "cannot read the built-in database: install Azimuth again" };

  return { accepts, file, compiled, plans, world };
}

/** Returns the reason why the replies allow no comparison, or null if they allow one. */
function findWhyMeaningless(
  sides: readonly Side[],
  questions: readonly Question[],
  { compiled, file }: Inputs,
): string | null {
  const silentSide = sides.find(({ counts }) => counts.answers === 0);
  if (silentSide !== undefined) return `${printServer(silentSide.address)} does not answer`;

  // A file may have names of other servers, so a single refusal by both counts as an equal answer.
  // But if all are refused, the comparison is meaningless.
  const isAllRefused = sides.every(({ counts }) => counts.refused === counts.answers);
  const mayBeOwn = ({ name }: Question): boolean =>
    compiled === null || findEnclosingZone(compiled.loaded.state, name) !== undefined;
  if (file !== null && isAllRefused && questions.some(mayBeOwn))
    return "both servers refuse every query: ask from an address that may query the zones";
  return null;
}

function toShownExample(
  { name, type, subnet, ...answers }: Example,
  part: number,
  newServer: ServerAddress,
  plans: Plans | null,
): ShownExample {
  return {
    name,
    type: typeText(type),
    subnet,
    part,
    old: answers.old,
    new: answers.new,
    dig: buildDigCommand(newServer, name, type, subnet),
    ...(plans && { explanation: plans.explain(name, type, subnet) }),
  };
}

/** The outcome for the queries of a file that were too rare to be kept. */
const RARE: Outcome = { part: 1, cause: "rare", name: ".", type: 0, subnet: "", old: "", new: "" };

/** Plans all questions, reports the estimate, and then runs QUESTIONS_AT_ONCE of them at a time. */
async function judgeAll(
  judge: Judge,
  questions: readonly Question[],
  { perSecond, onEstimate, onProgress }: CompareRequest,
  onJudged: (question: Question, outcomes: readonly Outcome[]) => void,
): Promise<void> {
  const tasks = questions.map((question, i) => {
    onProgress(`${i} of ${questions.length} questions are prepared`);
    return judge.plan(question);
  });
  const planned = tasks.reduce((sum, { draws }) => sum + draws, 0);
  onEstimate(estimateDuration(tasks.length, planned, perSecond));

  const done = { questions: 0, draws: 0 };
  const runTask = async (task: Task): Promise<void> => {
    // Progress is counted in planned draws. A draw counts until only a tenth of the task's plan is
    // left. That rest counts when the task ends, so that 100 % means done. Further draws take time
    // but make no progress, which corrects the estimate.
    let drawsLeft = task.draws;
    const advance = (draws: number): void => {
      drawsLeft -= draws;
      done.draws += draws;
    };
    const onDraw = (): void => advance(drawsLeft > task.draws / 10 ? 1 : 0);
    onJudged(task.question, await judge.run(task, onDraw));
    advance(drawsLeft);
    done.questions += 1;
  };

  const startedAt = performance.now();
  const timer = setInterval(() => {
    const progress = describeProgress(done.draws / planned, performance.now() - startedAt);
    onProgress(`${done.questions} of ${tasks.length} questions, ${progress}`);
  }, 1000).unref();

  // All workers share one iterator, so each task runs once, and they begin in order.
  const queue = tasks.values();
  const work = async (): Promise<void> => {
    for (const task of queue) await runTask(task);
  };
  await Promise.all(Array.from({ length: QUESTIONS_AT_ONCE }, work)).finally(() =>
    clearInterval(timer),
  );
}

/**
 * Builds a `dig` command. The name is quoted, because it may come from any client's query and the
 * line is pasted into a shell.
 */
function buildDigCommand(
  { host, port }: ServerAddress,
  name: string,
  type: number,
  subnet: string,
): string {
  // `\039` is the DNS escape for a single quote.
  const word = /^\w[\w.-]*$/.test(name) ? name : `-q '${name.replaceAll("'", "\\039")}'`;
  return `dig @${host}${port === 53 ? "" : ` -p ${port}`} ${word} ${typeText(type)} +norec +dnssec +subnet=${subnet}`;
}
