// SPDX-License-Identifier: Apache-2.0
/**
 * Runs one strategy file of the operator in its own thread, so that an endless loop or a crash in
 * it affects no other strategy. In each round the thread gets "questions", the inputs of each
 * region, and returns scores.
 *
 * Invariants
 *   G1  A new version is loaded in a second thread, and first computes the scores that are needed now.
 *       If it has an error there and the running version has none, the running one stays.
 *   G2  An error for one region affects only that region in that round.
 *   G3  A thread that does not answer in time is ended. A failed version is retried at growing
 *       intervals, since the cause may be temporary.
 *   G4  A failure is reported when it begins and when it ends, not with each round.
 */

import { hash } from "node:crypto";
import { basename } from "node:path";
import type { Worker } from "node:worker_threads";
import { computeBackoff } from "../../base/common/backoff.ts";
import { isTransient, reasonOf } from "../../base/common/reason.ts";
import { readRegular } from "../../base/system/file.ts";
import { type StrategyReport, startStrategyThread } from "../../runtime/threads/strategy-thread.ts";
import type { StrategyQuestion } from "../../steering/planning/strategies.ts";
import type { StrategyAnswer } from "../../steering/plugins/strategy.ts";

/** The first and the longest delay before a retry (G3). Milliseconds. */
const RETRY_MS = { min: 5000, max: 60_000 } as const;

export interface StrategyHost {
  /** The module with which a strategy's thread starts. */
  readonly entry: URL;
  /** How long a thread may take to answer (G3). */
  readonly answerMs: number;
  readonly now: () => number;
  questions(strategy: string): readonly StrategyQuestion[];
  /** Passes the scores of a round on to the plans. */
  scored(questions: readonly StrategyQuestion[], answers: readonly StrategyAnswer[]): void;
  isTaken(name: string, by: StrategyFile): boolean;
  /** Reports a failure, or with null that the file works. */
  report(file: StrategyFile, failure: Failure | null): void;
}

export interface Failure {
  /** put aside: this version of the file does not run. failing: it runs, and fails for some regions. */
  readonly state: "put aside" | "failing";
  readonly reason: string;
  /** What clients get meanwhile. */
  readonly effect: string;
}

/** A thread with one version of the file. */
interface Runner {
  readonly worker: Worker;
  /** The digest of the file when the thread was started. */
  readonly digest: string;
  /** The name of its strategy; null until it is loaded. */
  name: string | null;
  /** The questions that it is working on; null while it is idle. */
  asked: readonly StrategyQuestion[] | null;
  timer: NodeJS.Timeout | null;
}

export interface StrategyFile {
  readonly host: StrategyHost;
  readonly path: string;
  /** The name of the strategy in the last version that could be loaded; null if none could. */
  name: string | null;
  /** The last version that has passed its trial round (G1); null if none has. */
  accepted: { readonly name: string; readonly digest: string } | null;
  current: Runner | null;
  /** A new version in its trial round, after which it becomes the current one (G1). */
  next: Runner | null;
  /** The version on disk has not passed its trial round yet. */
  isChanged: boolean;
  /** Why the version on disk does not run. */
  refusal: Failure | null;
  /** What failed in the last round of the running version. */
  error: Failure | null;
  /** The number of failed threads in a row, which sets the delay until `retryAt` (G3). */
  failures: number;
  retryAt: number;
}

export function createStrategyFile(host: StrategyHost, path: string): StrategyFile {
  return {
    host,
    path,
    name: null,
    accepted: null,
    current: null,
    next: null,
    isChanged: true,
    refusal: null,
    error: null,
    failures: 0,
    retryAt: Number.NEGATIVE_INFINITY,
  };
}

/** Schedules a new load, because the file or one that it imports may have changed. */
export function reloadFile(file: StrategyFile): void {
  void endRunner(file, file.next);
  file.isChanged = true;
  file.failures = 0;
  file.retryAt = Number.NEGATIVE_INFINITY;
}

/**
 * Runs one round. A strategy that is not among the `wanted` is only loaded to learn its name, and
 * keeps no thread.
 */
export function runStrategyRound(file: StrategyFile, wanted: ReadonlySet<string>): void {
  const { host, current } = file;
  if (current !== null && !wanted.has(current.name!)) {
    void endRunner(file, current);
    file.error = null;
  } else if (current?.asked === null) sendQuestions(file, current);

  // A thread is started for a changed file, or for a wanted strategy that has none. If neither
  // applies, an old refusal no longer matters.
  const lacksRunner = file.current === null && wanted.has(file.name ?? "");
  if (!file.isChanged && !lacksRunner) file.refusal = null;
  if (file.next === null && (file.isChanged || lacksRunner) && host.now() >= file.retryAt)
    startRunner(file);
}

export async function closeFile(file: StrategyFile): Promise<void> {
  await Promise.all([endRunner(file, file.current), endRunner(file, file.next)]);
}

function startRunner(file: StrategyFile): void {
  const content = readRegular(file.path);
  // The next round tries again.
  if (typeof content === "string" && isTransient(content)) return;

  const digest = hash("sha256", content);
  const worker = startStrategyThread(file.host.entry, [file.path]);
  const runner: Runner = { worker, digest, name: null, asked: null, timer: null };
  file.next = runner;

  startAnswerTimer(file, runner);
  worker.on("message", (report: StrategyReport) => handleReport(file, runner, report));
  worker.on("error", (error) => failRunner(file, runner, reasonOf(error)));
  worker.on("exit", () => failRunner(file, runner, "its thread has ended"));
}

function startAnswerTimer(file: StrategyFile, runner: Runner): void {
  const { answerMs } = file.host;
  runner.timer = setTimeout(
    () => failRunner(file, runner, `no answer within ${answerMs} ms`),
    answerMs,
  );
}

function sendQuestions(file: StrategyFile, runner: Runner): void {
  runner.asked = file.host.questions(runner.name!);
  startAnswerTimer(file, runner);
  runner.worker.postMessage(runner.asked);
}

function handleReport(file: StrategyFile, runner: Runner, report: StrategyReport): void {
  if (runner !== file.current && runner !== file.next) return;
  if (runner.timer !== null) clearTimeout(runner.timer);
  if (report.kind === "failed") failRunner(file, runner, report.error);
  else if (report.kind === "scored") handleScores(file, runner, report.answers);
  else {
    file.name = report.names[0]!;
    if (file.host.isTaken(file.name, file)) {
      failRunner(
        file,
        runner,
        `${basename(file.path)}: another strategy is already named ${file.name}`,
      );
      return;
    }
    runner.name = file.name;
    sendQuestions(file, runner);
  }
}

function handleScores(
  file: StrategyFile,
  runner: Runner,
  answers: readonly StrategyAnswer[],
): void {
  const asked = runner.asked ?? [];
  runner.asked = null;
  const failed = answers.filter(({ error }) => error !== null);
  const reason = failed[0]?.error ?? null;

  const isNew = runner === file.next;
  if (isNew && reason !== null && file.current !== null && file.error === null) {
    failRunner(file, runner, reason);
    return;
  }

  // A report is due if a changed or refused file now runs, or if an error begins or ends (G4). `!a
  // !== !b` is true if exactly one of the two is set.
  const mustReport =
    (isNew && (file.isChanged || file.refusal !== null)) || !file.error !== !reason;

  if (isNew) {
    void endRunner(file, file.current);
    Object.assign(file, { current: runner, next: null, isChanged: false, refusal: null });
    file.accepted = { name: runner.name!, digest: runner.digest };
  } else if (file.refusal === null) file.failures = 0;

  const fallback =
    failed[0]?.scores === null
      ? "the last good scores stay in use"
      : "the policy's scorer is used instead";
  const effect = `${fallback} for ${failed.length === 1 ? "this region" : "such regions"}`;
  file.error = reason === null ? null : { state: "failing", reason, effect };

  if (mustReport) file.host.report(file, file.error);
  file.host.scored(asked, answers);
}

function failRunner(file: StrategyFile, runner: Runner, reason: string): void {
  if (runner !== file.current && runner !== file.next) return;
  void endRunner(file, runner);
  // Only the first failure in a row is reported (G4).
  const mustReport = file.refusal === null || file.failures === 0;
  file.failures += 1;
  file.retryAt = file.host.now() + computeBackoff(file.failures, RETRY_MS);

  const effect =
    file.current === null
      ? "its last good scores stay in use, if it has any"
      : "the previous version stays in use";
  file.refusal = { state: "put aside", reason, effect };
  if (mustReport) file.host.report(file, file.refusal);
}

async function endRunner(file: StrategyFile, runner: Runner | null): Promise<void> {
  if (runner === null) return;
  if (runner.timer !== null) clearTimeout(runner.timer);
  if (runner === file.current) file.current = null;
  if (runner === file.next) file.next = null;
  await runner.worker.terminate();
}
