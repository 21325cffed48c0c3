// SPDX-License-Identifier: Apache-2.0
/**
 * Runs the operator's strategies (plug-ins that score POPs) for commands that need no server. They
 * run in the same kind of thread as on a server, with the same files and limits, so the results are
 * the same.
 *
 * When a strategy fails, a server continues with its last valid scores. These commands report the
 * error instead.
 */
import type { Worker } from "node:worker_threads";
import { type Fault, fault } from "../../base/common/faults.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { threadEntries } from "../../runtime/threads/entries.ts";
import {
  listStrategyFiles,
  STRATEGY_ANSWER_MS,
  type StrategyReport,
  startStrategyThread,
} from "../../runtime/threads/strategy-thread.ts";
import { buildScoreTable, listStrategyQuestions } from "../../steering/planning/strategies.ts";
import type { StrategyAnswer, StrategyInput } from "../../steering/plugins/strategy.ts";
import { suggestionText } from "../../steering/resource/suggest.ts";
import type { Compiled } from "./compiled.ts";

/** The scores of the POPs, with one entry for each `StrategyInput`, in the same order. */
type Scores = readonly StrategyAnswer["scores"][];

interface StrategyRunner {
  readonly names: readonly string[];
  score(inputs: readonly StrategyInput[]): Promise<Scores | { readonly error: string }>;
  close(): Promise<void>;
}

export interface Scorer {
  /**
   * Runs the strategies on the present state, and feeds their scores to the core. Returns null on
   * success, or if there is nothing to score.
   */
  score(): Promise<null | { readonly refusal: string }>;
  close(): Promise<void>;
}

/**
 * Creates the scorer of a compiled configuration. Its thread starts only when there is something to
 * score. `now` reads the core's clock, and `answerMs` is how long the thread may take to answer.
 */
export function createScorer(
  compiled: Compiled,
  now: () => number,
  answerMs = STRATEGY_ANSWER_MS,
): Scorer {
  const { core, loaded } = compiled;
  const folder = loaded.node.strategiesFolder;
  let opening: ReturnType<typeof openStrategies> | null = null;
  return {
    async score() {
      const questions = listStrategyQuestions(core);
      // Without a folder of strategies, a server ranks by distance too.
      if (questions.length === 0 || folder === null) return null;

      opening ??= openStrategies(folder, answerMs);
      const strategies = await opening;
      const refuse = (error: string) => ({ refusal: `strategies in ${folder}: ${error}` });
      if ("error" in strategies) return refuse(strategies.error);

      const scores = await strategies.score(questions);
      if ("error" in scores) return refuse(scores.error);
      compiled.feed({ kind: "scored", now: now(), scores: buildScoreTable(questions, scores) });
      return null;
    },
    async close() {
      const strategies = await opening;
      if (strategies !== null && !("error" in strategies)) await strategies.close();
    },
  };
}

/** For `azimuth check`: returns the faults that would keep a server from running the strategies. */
export async function checkStrategies({ core, loaded }: Compiled): Promise<readonly Fault[]> {
  const { node, state, placeOf } = loaded;
  const folder = node.strategiesFolder;
  const policies = state.policies.filter(({ strategy }) => strategy !== undefined);
  const cannotRun = ({ id, strategy }: (typeof policies)[number], cause: string): Fault => {
    const detail = `policy ${id}: strategy ${strategy} cannot run, because ${cause}`;
    return fault("CONFIG_REFERENCE", placeOf(["policies", id, "strategy"]), detail);
  };

  if (folder === null)
    return policies.map((policy) => cannotRun(policy, "node.strategies is not set"));
  if (listStrategyFiles(folder).files.length === 0)
    return policies.map((policy) => cannotRun(policy, `there are no strategies in ${folder}`));

  const strategies = await openStrategies(folder, STRATEGY_ANSWER_MS);
  const createFailureFaults = (error: string): readonly Fault[] => [
    fault("CONFIG_STRATEGY", placeOf(["node", "strategies"]), `${folder}: ${error}`),
  ];
  if ("error" in strategies) return createFailureFaults(strategies.error);

  try {
    const { names } = strategies;
    const missing = policies
      .filter(({ strategy }) => !names.includes(strategy!))
      .map((policy) => {
        const suggestion = suggestionText(policy.strategy!, names);
        return cannotRun(policy, `${folder} has no strategy of that name${suggestion}`);
      });
    if (missing.length > 0) return missing;

    const scores = await strategies.score(listStrategyQuestions(core));
    return "error" in scores ? createFailureFaults(scores.error) : [];
  } finally {
    await strategies.close();
  }
}

/** Loads the strategies of a folder in a new thread. Returns an error if a server would reject them. */
async function openStrategies(
  folder: string,
  answerMs: number,
): Promise<StrategyRunner | { readonly error: string }> {
  const { files } = listStrategyFiles(folder);
  const worker = startStrategyThread(threadEntries().strategy, files);
  const close = async (): Promise<void> => {
    await worker.terminate();
  };

  const loaded = await awaitReport(worker, answerMs);
  if (loaded.kind !== "loaded") {
    await close();
    return { error: loaded.kind === "failed" ? loaded.error : "it did not load" };
  }

  return {
    names: loaded.names,
    close,
    async score(inputs) {
      worker.postMessage(inputs);
      const report = await awaitReport(worker, answerMs);
      if (report.kind === "scored") return extractScores(inputs, report.answers);
      return { error: report.kind === "failed" ? report.error : "it did not answer" };
    },
  };
}

/**
 * Returns the scores, or the first error. An overflow pool takes the clients that full POPs cannot
 * take. An error for such a pool is ignored, because the built-in scorer then orders its POPs.
 */
function extractScores(
  inputs: readonly StrategyInput[],
  answers: readonly StrategyAnswer[],
): Scores | { readonly error: string } {
  const failed = answers.find(({ error }, i) => error !== null && inputs[i]!.isOverflow !== true);
  return failed === undefined ? answers.map(({ scores }) => scores) : { error: failed.error! };
}

function awaitReport(worker: Worker, answerMs: number): Promise<StrategyReport> {
  const { promise, resolve } = Promise.withResolvers<StrategyReport>();
  const fail = (error: string): void => resolve({ kind: "failed", error });
  const timer = setTimeout(() => fail(`no answer within ${answerMs} ms`), answerMs);
  const onError = (error: unknown): void => fail(reasonOf(error));
  const onExit = (): void => fail("its thread has ended");
  worker.once("message", resolve).once("error", onError).once("exit", onExit);
  return promise.finally(() => {
    clearTimeout(timer);
    worker.off("message", resolve).off("error", onError).off("exit", onExit);
  });
}
