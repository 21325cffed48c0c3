// SPDX-License-Identifier: Apache-2.0
/**
 * Runs the operator's own strategies for commands that need no server. They run in the same kind of
 * thread, with the same files and limits, so the results are those of a server.
 *
 * When a strategy fails, a server continues with its last valid scores. These commands report the
 * error instead.
 */
import type { Worker } from "node:worker_threads";
import { type Fault, fault } from "../../base/common/faults.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { threadEntries } from "../../runtime/threads/entries.ts";
import {
  STRATEGY_ANSWER_MS,
  type StrategyReport,
  startStrategyThread,
  strategyFiles,
} from "../../runtime/threads/strategy-thread.ts";
import { scoreTable, strategyQuestions } from "../../steering/planning/strategies.ts";
import type { StrategyAnswer, StrategyInput } from "../../steering/plugins/strategy.ts";
import { suggestionText } from "../../steering/resource/suggest.ts";
import type { Compiled } from "./compiled.ts";

type Scores = readonly StrategyAnswer["scores"][];

/** Strategies that are loaded. */
interface Strategies {
  readonly names: readonly string[];
  score(inputs: readonly StrategyInput[]): Promise<Scores | { readonly error: string }>;
  close(): Promise<void>;
}

export interface Scorer {
  /** Has them look at the present state; null if no policy has a strategy. */
  score(): Promise<null | { readonly refusal: string }>;
  close(): Promise<void>;
}

/** The strategies of a compiled configuration; nothing is started before there is a question. */
export function createScorer(
  compiled: Compiled,
  now: () => number,
  answerMs = STRATEGY_ANSWER_MS,
): Scorer {
  const { core, loaded } = compiled;
  const folder = loaded.node.strategiesFolder;
  let opened: ReturnType<typeof openStrategies> | null = null;
  return {
    async score() {
      const questions = strategyQuestions(core);
      // Without a folder a server goes by distance, too.
      if (questions.length === 0 || folder === null) return null;
      opened ??= openStrategies(folder, answerMs);
      const strategies = await opened;
      const refuse = (error: string) => ({ refusal: `strategies in ${folder}: ${error}` });
      if ("error" in strategies) return refuse(strategies.error);
      const scores = await strategies.score(questions);
      if ("error" in scores) return refuse(scores.error);
      compiled.feed({ kind: "scored", now: now(), scores: scoreTable(questions, scores) });
      return null;
    },
    async close() {
      const strategies = await opened;
      if (strategies !== null && !("error" in strategies)) await strategies.close();
    },
  };
}

/** For `azimuth check`: what keeps a server from running them. */
export async function strategyFaults({ core, loaded }: Compiled): Promise<readonly Fault[]> {
  const { node, state, placeOf } = loaded;
  const folder = node.strategiesFolder;
  const wanted = state.policies.filter(({ strategy }) => strategy !== undefined);
  const refer = (why: (name: string) => string): readonly Fault[] =>
    wanted.map(({ id, strategy }) => {
      const detail = `policy ${id}: strategy ${strategy} cannot run, because ${why(strategy!)}`;
      return fault("CONFIG_REFERENCE", placeOf(["policies", id, "strategy"]), detail);
    });
  if (folder === null) return refer(() => "node.strategies is not set");
  if (strategyFiles(folder).files.length === 0) {
    return refer(() => `there are no strategies in ${folder}`);
  }
  const strategies = await openStrategies(folder, STRATEGY_ANSWER_MS);
  const failed = (error: string): readonly Fault[] => [
    fault("CONFIG_STRATEGY", placeOf(["node", "strategies"]), `${folder}: ${error}`),
  ];
  if ("error" in strategies) return failed(strategies.error);
  try {
    const { names } = strategies;
    const unknown = refer(
      (name) => `${folder} has no strategy of that name${suggestionText(name, names)}`,
    );
    const missing = unknown.filter((_, i) => !names.includes(wanted[i]!.strategy!));
    if (missing.length > 0) return missing;
    const scores = await strategies.score(strategyQuestions(core));
    return "error" in scores ? failed(scores.error) : [];
  } finally {
    await strategies.close();
  }
}

/** Loads the strategies of a folder; an error if a server would put them aside. */
async function openStrategies(
  folder: string,
  answerMs: number,
): Promise<Strategies | { readonly error: string }> {
  const { files } = strategyFiles(folder);
  const worker = startStrategyThread(threadEntries().strategy, files);
  const close = async (): Promise<void> => void (await worker.terminate());
  const loaded = await reportOf(worker, answerMs);
  if (loaded.kind !== "loaded") {
    await close();
    return { error: loaded.kind === "failed" ? loaded.error : "it did not load" };
  }
  return {
    names: loaded.names,
    close,
    async score(inputs) {
      worker.postMessage(inputs);
      const report = await reportOf(worker, answerMs);
      if (report.kind === "scored") return scoresOf(inputs, report.answers);
      return { error: report.kind === "failed" ? report.error : "it did not answer" };
    },
  };
}

/** An error for a later pool refuses nothing: the scorer then orders its POPs. */
function scoresOf(
  inputs: readonly StrategyInput[],
  answers: readonly StrategyAnswer[],
): Scores | { readonly error: string } {
  const failed = answers.find(({ error }, i) => error !== null && inputs[i]!.isOverflow !== true);
  return failed === undefined ? answers.map(({ scores }) => scores) : { error: failed.error! };
}

/** What the thread says next. */
function reportOf(worker: Worker, answerMs: number): Promise<StrategyReport> {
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
