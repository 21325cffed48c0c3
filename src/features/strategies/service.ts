// SPDX-License-Identifier: Apache-2.0
/**
 * Runs the operator's own strategies, which are files of code that score POPs for each region. It
 * watches their folder, has each file compute its scores every few seconds (strategy-file.ts), and
 * reports those that fail.
 */

import { basename, parse } from "node:path";
import type { Loop } from "../../reconciler/jobs/loop.ts";
import { defineService } from "../../reconciler/service-host/service.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import { type Family, family } from "../../runtime/telemetry/metrics.ts";
import type { TransitionRing } from "../../runtime/telemetry/transitions.ts";
import { listStrategyFiles, STRATEGY_ANSWER_MS } from "../../runtime/threads/strategy-thread.ts";
import { type Symptom, symptomsFromWarnings } from "../../state/documents/symptom.ts";
import {
  keepScores,
  listStrategyQuestions,
  listWantedStrategies,
  mergeScores,
  type StrategyQuestion,
} from "../../steering/planning/strategies.ts";
import {
  closeFile,
  createStrategyFile,
  type Failure,
  reloadFile,
  runStrategyRound,
  type StrategyFile,
  type StrategyHost,
} from "./strategy-file.ts";

/** Time between two rounds, each of which polls the folder and computes scores. Milliseconds. */
const STEP_MS = 5000;

export interface Strategies {
  /** To be called often; does something every few seconds. */
  tick(): void;
  warnings(): readonly string[];
  symptoms(): readonly Symptom[];
  /** Names and digests of the files whose strategies policies use, to compare servers by. */
  versions(): string;
  /** Whether it is certain that no file has the strategy of this name. */
  lacks(name: string): boolean;
  metrics(): readonly Family[];
  close(): Promise<void>;
}

export interface StrategiesOptions {
  /** Null if no folder is configured. */
  readonly folder: string | null;
  readonly entry: URL;
  readonly loop: Pick<Loop, "core" | "feed">;
  readonly log: Log;
  readonly transitions: Pick<TransitionRing, "record">;
  readonly now: () => number;
  /** How long a strategy may take to answer. */
  readonly answerMs?: number;
}

interface State extends StrategiesOptions {
  /** A fingerprint of the folder's content at the last poll. */
  stamp: string;
  checkedAt: number;
  /** By path. */
  readonly files: Map<string, StrategyFile>;
  /** Strategies that policies name and no file has. */
  missing: readonly string[];
  /** The inputs to score in this round, by strategy; null until first needed. */
  questions: ReadonlyMap<string, readonly StrategyQuestion[]> | null;
}

export const service = defineService(
  "strategies",
  ({ data, entries, loop, log, transitions, now }) =>
    createStrategies({
      folder: data.node.strategiesFolder,
      entry: entries.strategy,
      loop,
      log,
      transitions,
      now,
    }),
);

export function createStrategies(options: StrategiesOptions): Strategies {
  const state: State = {
    ...options,
    stamp: "",
    checkedAt: Number.NEGATIVE_INFINITY,
    files: new Map(),
    missing: [],
    questions: null,
  };
  const host = createStrategyHost(state);

  return {
    tick() {
      if (state.now() < state.checkedAt + STEP_MS) return;
      state.checkedAt = state.now();
      state.questions = null;

      if (state.folder !== null) checkFolder(state, state.folder, host);
      const wanted = listWantedStrategies(state.loop.core);
      for (const file of state.files.values()) runStrategyRound(file, wanted);
      forgetMissing(state, wanted);
    },
    warnings: () => [
      ...[...state.files.values()].flatMap((file) =>
        [file.refusal, file.error].flatMap((failure) =>
          failure ? describeFailure(file, failure) : [],
        ),
      ),
      ...state.missing.map(
        (name) =>
          `there is no strategy ${name} in node.strategies, so policies that name it use their scorer instead`,
      ),
    ],
    symptoms() {
      return symptomsFromWarnings("strategies", this.warnings());
    },
    versions() {
      const accepted = [...state.files.values()].flatMap((file) => file.accepted ?? []);
      if (accepted.length === 0) return "";

      const wanted = listWantedStrategies(state.loop.core);
      const used = accepted.filter(({ name }) => wanted.has(name));
      return used
        .map(({ name, digest }) => `${name} ${digest}`)
        .sort()
        .join();
    },
    lacks(name) {
      // If the folder has changed since the last poll, a new file may have the strategy.
      const isUpToDate =
        state.folder === null || listStrategyFiles(state.folder).stamp === state.stamp;
      return isUpToDate && isMissing(state, name);
    },
    metrics: () => buildStrategyMetrics(state),
    async close() {
      await Promise.all([...state.files.values()].map(closeFile));
    },
  };
}

function checkFolder(state: State, folder: string, host: StrategyHost): void {
  const { files, stamp } = listStrategyFiles(folder);
  if (stamp === state.stamp) return;
  state.stamp = stamp;

  for (const [path, file] of state.files) {
    if (files.includes(path)) reloadFile(file);
    else {
      void closeFile(file);
      state.files.delete(path);
    }
  }
  for (const path of files) {
    if (!state.files.has(path)) state.files.set(path, createStrategyFile(host, path));
  }
}

/**
 * Whether no file has this strategy. That is uncertain while a file has never been loaded, since it
 * may have any name.
 */
function isMissing(state: State, wanted: string): boolean {
  // A file's `name` is null until it has been loaded. Its running version (`current`) may have an
  // older name.
  const names = [...state.files.values()].flatMap(({ name, current }) => [name, current?.name]);
  return !names.includes(null) && !names.includes(wanted);
}

/** Drops the scores of strategies that are gone. */
function forgetMissing(state: State, wanted: ReadonlySet<string>): void {
  state.missing = [...wanted].filter((name) => isMissing(state, name));
  const { core, feed } = state.loop;
  const scores = keepScores(core, (name) => !state.missing.includes(name));
  if (scores.size < core.scores.size) feed({ kind: "scored", now: state.now(), scores });
}

function createStrategyHost(state: State): StrategyHost {
  const { entry, now, loop, answerMs = STRATEGY_ANSWER_MS } = state;
  return {
    entry,
    answerMs,
    now,
    questions(name) {
      state.questions ??= Map.groupBy(listStrategyQuestions(loop.core), ({ strategy }) => strategy);
      return state.questions.get(name) ?? [];
    },
    scored(questions, answers) {
      if (questions.length === 0) return;
      const answerScores = answers.map(({ scores }) => scores);
      loop.feed({
        kind: "scored",
        now: now(),
        scores: mergeScores(loop.core, questions, answerScores),
      });
    },
    /** Another file has this name, and runs it or tries a new version with it. */
    isTaken: (name, by) =>
      [...state.files.values()].some(
        (file) =>
          file !== by && file.name === name && [file.current?.name, file.next?.name].includes(name),
      ),
    report(file, failure) {
      if (failure !== null)
        state.log.error({ reason: failure.reason }, describeFailure(file, failure));
      state.transitions.record({
        atMs: Date.now(),
        kind: "server",
        subject: "strategies",
        from: failure === null ? "loaded" : "running",
        to: failure?.state ?? "running",
        reason: failure === null ? basename(file.path) : prefixReason(file, failure),
      });
    },
  };
}

/**
 * Prefixes a reason with the file's name, unless it begins with that or the strategy's name
 * already.
 */
function prefixReason({ path, name }: StrategyFile, { reason }: Failure): string {
  const isNamed = [basename(path), name].some((prefix) => reason.startsWith(`${prefix}: `));
  return isNamed ? reason : `${basename(path)}: ${reason}`;
}

function describeFailure(file: StrategyFile, failure: Failure): string {
  const state = failure.state === "put aside" ? "cannot be used" : "is failing";
  return `a strategy ${state}: ${prefixReason(file, failure)}; ${failure.effect}`;
}

function buildStrategyMetrics({ files, missing }: State): readonly Family[] {
  const failed = new Map(missing.map((name) => [name, 1]));
  for (const { path, name, refusal, error } of files.values()) {
    const strategy = name ?? parse(path).name;
    // A name stays failed if it is also missing, or another file with that name has failed.
    failed.set(strategy, (refusal ?? error) === null ? (failed.get(strategy) ?? 0) : 1);
  }
  return [
    family(
      "azimuth_strategy_failed",
      [...failed].map(([strategy, value]) => ({ labels: { strategy }, value })),
    ),
  ];
}
