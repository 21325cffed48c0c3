// SPDX-License-Identifier: Apache-2.0
/**
 * Runs one file of the operator's strategies in a thread of its own, so that a loop or a crash in it
 * costs no other strategy anything.
 *
 * Invariants
 *   G1  A new version is loaded in a second thread, and first computes the scores that are needed now.
 *       If it has an error there and the running version has none, the running one stays.
 *   G2  An error for one region concerns that region and that round alone.
 *   G3  A thread that does not answer in time is ended. Whatever has failed is tried again, at longer
 *       and longer intervals: the cause may have been the moment.
 *   G4  A failure is reported when it begins and when it ends, not with each round.
 */
import { hash } from "node:crypto";
import { basename } from "node:path";
import type { Worker } from "node:worker_threads";
import { reasonOf } from "../../base/common/reason.ts";
import { readRegular } from "../../base/system/file.ts";
import { type StrategyReport, startStrategyThread } from "../../runtime/threads/strategy-thread.ts";
import type { StrategyQuestion } from "../../steering/planning/strategies.ts";
import type { StrategyAnswer } from "../../steering/plugins/strategy.ts";

/** G3: the first wait and the longest. Milliseconds. */
const RETRY_MS = 5000;
const RETRY_MS_MAX = 60_000;

/** What a file needs of the others and of the server. */
export interface StrategyHost {
  readonly entry: URL;
  readonly answerMs: number;
  readonly now: () => number;
  questions(strategy: string): readonly StrategyQuestion[];
  scored(questions: readonly StrategyQuestion[], answers: readonly StrategyAnswer[]): void;
  /** Another file has a strategy of this name. */
  isTaken(name: string, by: StrategyFile): boolean;
  /** `failure` null: it works. */
  report(file: StrategyFile, failure: Failure | null): void;
}

export interface Failure {
  /** put aside: this version of the file does not run. failing: it runs, and fails for some regions. */
  readonly state: "put aside" | "failing";
  readonly reason: string;
  /** What clients get meanwhile. */
  readonly effect: string;
}

interface Runner {
  readonly worker: Worker;
  /** Of the file, when the thread was started. */
  readonly digest: string;
  /** Of its strategy; null until it is loaded. */
  name: string | null;
  /** What it was asked last; null while nothing is under way. */
  asked: readonly StrategyQuestion[] | null;
  timer: NodeJS.Timeout | null;
}

export interface StrategyFile {
  readonly host: StrategyHost;
  readonly path: string;
  /** Of the strategy in the last version that could be loaded; null if none could. */
  name: string | null;
  /** The last version that has passed G1; null if none has. */
  accepted: { readonly name: string; readonly digest: string } | null;
  current: Runner | null;
  /** G1: on its way to become the current one. */
  next: Runner | null;
  /** The version on disk has not passed G1 yet. */
  isChanged: boolean;
  /** Why the version on disk does not run, and what failed in the last round of the one that does. */
  refusal: Failure | null;
  error: Failure | null;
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

/** The file may have changed, or one that it imports. */
export function reloadFile(file: StrategyFile): void {
  void end(file, file.next);
  file.isChanged = true;
  file.failures = 0;
  file.retryAt = Number.NEGATIVE_INFINITY;
}

/** One round. A strategy that is not among the `wanted` is only loaded, and keeps no thread. */
export function runFile(file: StrategyFile, wanted: ReadonlySet<string>): void {
  const { host, current } = file;
  if (current !== null && !wanted.has(current.name!)) {
    void end(file, current);
    file.error = null;
  } else if (current?.asked === null) ask(file, current);
  const isMissed = file.current === null && wanted.has(file.name ?? "");
  if (!file.isChanged && !isMissed) file.refusal = null;
  if (file.next === null && (file.isChanged || isMissed) && host.now() >= file.retryAt) start(file);
}

export async function closeFile(file: StrategyFile): Promise<void> {
  await Promise.all([end(file, file.current), end(file, file.next)]);
}

function start(file: StrategyFile): void {
  const digest = hash("sha256", readRegular(file.path));
  const worker = startStrategyThread(file.host.entry, [file.path]);
  const runner: Runner = { worker, digest, name: null, asked: null, timer: null };
  file.next = runner;
  expect(file, runner);
  worker.on("message", (report: StrategyReport) => hear(file, runner, report));
  worker.on("error", (error) => fail(file, runner, reasonOf(error)));
  worker.on("exit", () => fail(file, runner, "its thread has ended"));
}

/** G3 */
function expect(file: StrategyFile, runner: Runner): void {
  const { answerMs } = file.host;
  runner.timer = setTimeout(() => fail(file, runner, `no answer within ${answerMs} ms`), answerMs);
}

function ask(file: StrategyFile, runner: Runner): void {
  runner.asked = file.host.questions(runner.name!);
  expect(file, runner);
  runner.worker.postMessage(runner.asked);
}

function hear(file: StrategyFile, runner: Runner, report: StrategyReport): void {
  if (runner !== file.current && runner !== file.next) return;
  if (runner.timer !== null) clearTimeout(runner.timer);
  if (report.kind === "failed") fail(file, runner, report.error);
  else if (report.kind === "scored") take(file, runner, report.answers);
  else {
    file.name = report.names[0]!;
    if (file.host.isTaken(file.name, file)) {
      fail(file, runner, `${basename(file.path)}: another strategy is already named ${file.name}`);
      return;
    }
    runner.name = file.name;
    ask(file, runner);
  }
}

function take(file: StrategyFile, runner: Runner, answers: readonly StrategyAnswer[]): void {
  const asked = runner.asked ?? [];
  runner.asked = null;
  const failed = answers.filter(({ error }) => error !== null);
  const reason = failed[0]?.error ?? null;
  const isNew = runner === file.next;
  if (isNew && reason !== null && file.current !== null && file.error === null) {
    fail(file, runner, reason);
    return;
  }
  const mustReport =
    (isNew && (file.isChanged || file.refusal !== null)) || !file.error !== !reason;
  if (isNew) {
    void end(file, file.current);
    Object.assign(file, { current: runner, next: null, isChanged: false, refusal: null });
    file.accepted = { name: runner.name!, digest: runner.digest };
  } else if (file.refusal === null) file.failures = 0;
  const holds =
    failed[0]?.scores === null
      ? "the last good scores stay in use"
      : "the policy's scorer is used instead";
  const effect = `${holds} for ${failed.length === 1 ? "this region" : "such regions"}`;
  file.error = reason === null ? null : { state: "failing", reason, effect };
  if (mustReport) file.host.report(file, file.error);
  file.host.scored(asked, answers);
}

function fail(file: StrategyFile, runner: Runner, reason: string): void {
  if (runner !== file.current && runner !== file.next) return;
  void end(file, runner);
  file.retryAt = file.host.now() + Math.min(RETRY_MS_MAX, RETRY_MS * 2 ** file.failures);
  const mustReport = file.refusal === null || file.failures === 0;
  file.failures += 1;
  const effect =
    file.current === null
      ? "its last good scores stay in use, if it has any"
      : "the previous version stays in use";
  file.refusal = { state: "put aside", reason, effect };
  if (mustReport) file.host.report(file, file.refusal);
}

async function end(file: StrategyFile, runner: Runner | null): Promise<void> {
  if (runner === null) return;
  if (runner.timer !== null) clearTimeout(runner.timer);
  if (runner === file.current) file.current = null;
  if (runner === file.next) file.next = null;
  await runner.worker.terminate();
}
