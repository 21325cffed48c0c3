// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the data plane's counters of answers every few seconds, for three purposes: to give load
 * sharing the demand of each region, to compare the actual share of each POP with the planned one,
 * and to detect that this server is overloaded.
 */

import { COUNTER_DROPPED_LATE } from "../../base/layout/gen/counters.ts";
import type { Loop } from "../../reconciler/jobs/loop.ts";
import { defineService, type Service } from "../../reconciler/service-host/service.ts";
import { counterBlock } from "../../runtime/dataplane/memory.ts";
import { answersByCell, answersByPart, watchTallies } from "../../runtime/dataplane/tally-sums.ts";
import type { MetricName } from "../../runtime/telemetry/metric-rows/index.ts";
import { type Family, family } from "../../runtime/telemetry/metrics.ts";
import type { ControlData } from "../../runtime/threads/messages.ts";
import { type Symptom, symptomsFromWarnings } from "../../state/documents/symptom.ts";
import {
  comparePopShares,
  fadeShares,
  type PopShare,
  SHARE_STEP_MS,
  type ShareWatch,
  watchShares,
} from "../../steering/planning/shares.ts";
import { watchEstimate } from "./estimate-watch.ts";
import { createOverloadWatch } from "./overload.ts";

export interface AnswerCounter {
  /** To be called often. */
  poll(now: number): void;
  /** The shares of POPs that differ from the plan. */
  differences(): readonly PopShare[];
  metrics(): readonly Family[];
}

export const service = defineService("shares", ({ data, loop, now, transitions }): Service => {
  const { poll, differences, metrics } = createAnswerCounter(data, loop);
  const estimate = watchEstimate(loop.core, transitions);
  return {
    tick() {
      poll(now());
      estimate.tick();
    },
    metrics: () => [...metrics(), ...estimate.metrics()],
    warnings: estimate.warnings,
    symptoms: () => [
      ...symptomsFromWarnings("load-doubted", estimate.warnings()),
      ...listShareSymptoms(differences()),
    ],
    statusPart: () => ({
      shares: differences().map(({ differs: _differs, ...share }) => share),
      ...estimate.statusPart(),
    }),
  };
});

export function createAnswerCounter(
  { readers, xdpReader }: Pick<ControlData, "readers" | "xdpReader">,
  { core, feed, publisher }: Pick<Loop, "core" | "feed" | "publisher">,
): AnswerCounter {
  const { tallies } = publisher;
  // Readers are the threads that answer queries, and XDP. Each has its own counters, numbered from
  // 0.
  const readerCount = Math.max(xdpReader ?? 0, ...readers.map(({ reader }) => reader)) + 1;
  let countedAt = Number.NEGATIVE_INFINITY;
  // The recent counts of answers from which the actual shares are computed. They decay with each
  // step.
  const watch: ShareWatch = new Map();
  const hasNewAnswers = watchTallies(tallies, readerCount);
  let lastStrengths = core.planned.strengths;

  /** Steps without any new answer. Their decay is applied only when the shares are read. */
  let idleSteps = 0;
  const applyIdleSteps = (): ShareWatch => {
    fadeShares(watch, idleSteps);
    idleSteps = 0;
    return watch;
  };

  const checkOverload = createOverloadWatch();
  const countDroppedLate = (): number =>
    readers.reduce((sum, { reader }) => {
      return sum + counterBlock(publisher.memory.shared, reader)[COUNTER_DROPPED_LATE]!;
    }, 0);

  return {
    poll(now) {
      if (now < countedAt + SHARE_STEP_MS) return;
      countedAt = now;

      // Since when this server is overloaded, judged by the queries that were dropped as too late.
      const since = checkOverload(countDroppedLate(), now);
      if (since !== core.overloadedSince) feed({ kind: "overloaded", now, since });

      // The comparison is renewed only if there are new answers, or the planned strengths have
      // changed.
      if (hasNewAnswers() || lastStrengths !== core.planned.strengths) {
        watchShares(core, applyIdleSteps(), answersByCell(tallies, readerCount));
      } else idleSteps += 1;
      lastStrengths = core.planned.strengths;

      // Demand is passed on only if there are load figures.
      if (core.loads.size === 0) return;
      feed({
        kind: "answers-counted",
        now,
        answers: answersByPart(tallies, readerCount),
      });
    },
    differences: () => comparePopShares(core, applyIdleSteps()).filter(({ differs }) => differs),
    metrics: () => buildShareMetrics(comparePopShares(core, applyIdleSteps())),
  };
}

function listShareSymptoms(differences: readonly PopShare[]): readonly Symptom[] {
  const percent = (part: number): string => `${Math.round(100 * part)} %`;
  return [...Map.groupBy(differences, ({ policy }) => policy)].map(([subject, pops]) => ({
    kind: "share-differs",
    subject,
    details: pops.map(
      (share) => `${share.pop} gets ${percent(share.given)}, not ${percent(share.wanted)}`,
    ),
  }));
}

function buildShareMetrics(shares: readonly PopShare[]): readonly Family[] {
  const byPop = (
    name: Extract<MetricName, `azimuth_steered_share_${string}`>,
    figure: (share: PopShare) => number,
  ): Family => {
    const samples = shares.map((share) => {
      const { policy, pop } = share;
      return { labels: { policy, pop }, value: figure(share) };
    });
    return family(name, samples);
  };
  return [
    byPop("azimuth_steered_share_ratio", ({ given }) => given),
    byPop("azimuth_steered_share_wanted_ratio", ({ wanted }) => wanted),
    byPop("azimuth_steered_share_differs", ({ differs }) => (differs ? 1 : 0)),
  ];
}
