// SPDX-License-Identifier: Apache-2.0
/**
 * Runs the operator's own strategies: watches their folder, has each file compute its scores every few
 * seconds (strategy-file.ts), and shows which of them fail.
 */

import { basename, parse } from "node:path";
import type { Loop } from "../../reconciler/jobs/loop.ts";
import { defineService } from "../../reconciler/service-host/service.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import { type Family, family } from "../../runtime/telemetry/metrics.ts";
import type { TransitionRing } from "../../runtime/telemetry/transitions.ts";
import { STRATEGY_ANSWER_MS, strategyFiles } from "../../runtime/threads/strategy-thread.ts";
import { type Symptom, warned } from "../../state/documents/symptom.ts";
import {
  keepScores,
  mergeScores,
  type StrategyQuestion,
  strategyQuestions,
  wantedStrategies,
} from "../../steering/planning/strategies.ts";
import {
  closeFile,
  createStrategyFile,
  type Failure,
  reloadFile,
  runFile,
  type StrategyFile,
  type StrategyHost,
} from "./strategy-file.ts";

/** Between two polls of the folder and the questions. Milliseconds. */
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
  /** Null: there are none. */
  readonly folder: string | null;
  readonly entry: URL;
  readonly loop: Pick<Loop, "core" | "feed">;
  readonly log: Log;
  readonly transitions: Pick<TransitionRing, "record">;
  readonly now: () => number;
  readonly answerMs?: number;
}

interface State extends StrategiesOptions {
  /** The content of the folder at the last poll. */
  stamp: string;
  checkedAt: number;
  /** By path. */
  readonly files: Map<string, StrategyFile>;
  /** Strategies that policies name and no file has. */
  missing: readonly string[];
  /** By strategy: those of this round, once one was asked for. */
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
  const s: State = {
    ...options,
    stamp: "",
    checkedAt: Number.NEGATIVE_INFINITY,
    files: new Map(),
    missing: [],
    questions: null,
  };
  const host = hostOf(s);
  return {
    tick() {
      if (s.now() < s.checkedAt + STEP_MS) return;
      s.checkedAt = s.now();
      s.questions = null;
      if (s.folder !== null) checkFolder(s, s.folder, host);
      const wanted = wantedStrategies(s.loop.core);
      for (const file of s.files.values()) runFile(file, wanted);
      forgetMissing(s, wanted);
    },
    warnings: () => [
      ...[...s.files.values()].flatMap((file) =>
        [file.refusal, file.error].flatMap((failure) => (failure ? textOf(file, failure) : [])),
      ),
      ...s.missing.map(
        (name) =>
          `there is no strategy ${name} in node.strategies, so policies that name it use their scorer instead`,
      ),
    ],
    symptoms() {
      return warned("strategies", this.warnings());
    },
    versions() {
      const accepted = [...s.files.values()].flatMap((file) => file.accepted ?? []);
      if (accepted.length === 0) return "";
      const wanted = wantedStrategies(s.loop.core);
      const used = accepted.filter(({ name }) => wanted.has(name));
      return used
        .map(({ name, digest }) => `${name} ${digest}`)
        .sort()
        .join();
    },
    lacks(name) {
      const isPolled = s.folder === null || strategyFiles(s.folder).stamp === s.stamp;
      return isPolled && isMissing(s, name);
    },
    metrics: () => familiesOf(s),
    async close() {
      await Promise.all([...s.files.values()].map(closeFile));
    },
  };
}

function checkFolder(s: State, folder: string, host: StrategyHost): void {
  const { files, stamp } = strategyFiles(folder);
  if (stamp === s.stamp) return;
  s.stamp = stamp;
  for (const [path, file] of s.files) {
    if (files.includes(path)) reloadFile(file);
    else {
      void closeFile(file);
      s.files.delete(path);
    }
  }
  for (const path of files) {
    if (!s.files.has(path)) s.files.set(path, createStrategyFile(host, path));
  }
}

/** A file that was never loaded may have any name. */
function isMissing(s: State, wanted: string): boolean {
  const names = [...s.files.values()].flatMap(({ name, current }) => [name, current?.name]);
  return !names.includes(null) && !names.includes(wanted);
}

/** Drops the scores of strategies that are gone. */
function forgetMissing(s: State, wanted: ReadonlySet<string>): void {
  s.missing = [...wanted].filter((name) => isMissing(s, name));
  const { core, feed } = s.loop;
  const scores = keepScores(core, (name) => !s.missing.includes(name));
  if (scores.size < core.scores.size) feed({ kind: "scored", now: s.now(), scores });
}

function hostOf(s: State): StrategyHost {
  const { entry, now, loop, answerMs = STRATEGY_ANSWER_MS } = s;
  return {
    entry,
    answerMs,
    now,
    questions(name) {
      s.questions ??= Map.groupBy(strategyQuestions(loop.core), ({ strategy }) => strategy);
      return s.questions.get(name) ?? [];
    },
    scored(questions, answers) {
      if (questions.length === 0) return;
      const own = answers.map(({ scores }) => scores);
      loop.feed({ kind: "scored", now: now(), scores: mergeScores(loop.core, questions, own) });
    },
    isTaken: (name, by) =>
      [...s.files.values()].some(
        (file) =>
          file !== by && file.name === name && [file.current?.name, file.next?.name].includes(name),
      ),
    report(file, failure) {
      if (failure !== null) s.log.error({ reason: failure.reason }, textOf(file, failure));
      s.transitions.record({
        atMs: Date.now(),
        kind: "server",
        subject: "strategies",
        from: failure === null ? "loaded" : "running",
        to: failure?.state ?? "running",
        reason: failure === null ? basename(file.path) : reasonOf(file, failure),
      });
    },
  };
}

/** Errors of a strategy begin with its name, and those of a file with the file's. Others get it here. */
function reasonOf({ path, name }: StrategyFile, { reason }: Failure): string {
  const isNamed = [basename(path), name].some((own) => reason.startsWith(`${own}: `));
  return isNamed ? reason : `${basename(path)}: ${reason}`;
}

function textOf(file: StrategyFile, failure: Failure): string {
  const state = failure.state === "put aside" ? "cannot be used" : "is failing";
  return `a strategy ${state}: ${reasonOf(file, failure)}; ${failure.effect}`;
}

function familiesOf({ files, missing }: State): readonly Family[] {
  const failed = new Map(missing.map((name) => [name, 1]));
  for (const { path, name, refusal, error } of files.values()) {
    const strategy = name ?? parse(path).name;
    failed.set(strategy, (refusal ?? error) === null ? (failed.get(strategy) ?? 0) : 1);
  }
  return [
    family(
      "azimuth_strategy_failed",
      [...failed].map(([strategy, value]) => ({ labels: { strategy }, value })),
    ),
  ];
}
