// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the counters of the data plane every few seconds: to know where clients are while there are
 * load reports, to compare the actual shares of POPs with the planned ones, and to notice an
 * overload.
 */

import { COUNTER_DROPPED_LATE } from "../../base/layout/gen/counters.ts";
import type { Loop } from "../../reconciler/jobs/loop.ts";
import { defineService, type Service } from "../../reconciler/service-host/service.ts";
import { counterBlock } from "../../runtime/dataplane/memory.ts";
import { answersByCell, answersByPart, watchTallies } from "../../runtime/dataplane/tallies.ts";
import type { MetricName } from "../../runtime/telemetry/metric-rows/index.ts";
import { type Family, family } from "../../runtime/telemetry/metrics.ts";
import type { ControlData } from "../../runtime/threads/messages.ts";
import { type Symptom, warned } from "../../state/documents/symptom.ts";
import {
  fadeShares,
  type PopShare,
  popShares,
  SHARE_STEP_MS,
  type ShareWatch,
  watchShares,
} from "../../steering/planning/shares.ts";
import { watchEstimate } from "./estimate-watch.ts";
import { createOverloadWatch } from "./overload.ts";

export interface AnswerCounter {
  /** To be called often. */
  poll(now: number): void;
  /** Shares that are not as wanted. */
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
    symptoms: () => [...warned("load-doubted", estimate.warnings()), ...symptomsOf(differences())],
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
  const end = Math.max(xdpReader ?? 0, ...readers.map(({ reader }) => reader)) + 1;
  let countedAt = Number.NEGATIVE_INFINITY;
  const watch: ShareWatch = new Map();
  const hasNews = watchTallies(tallies, end);
  let planned = core.planned.strengths;
  /** Steps without an answer are taken when their result is needed. */
  let idleSteps = 0;
  const caughtUp = (): ShareWatch => {
    fadeShares(watch, idleSteps);
    idleSteps = 0;
    return watch;
  };
  const overloadedSince = createOverloadWatch();
  const droppedLate = (): number =>
    readers.reduce((sum, { reader }) => {
      return sum + counterBlock(publisher.memory.shared, reader)[COUNTER_DROPPED_LATE]!;
    }, 0);
  return {
    poll(now) {
      if (now < countedAt + SHARE_STEP_MS) return;
      countedAt = now;
      const since = overloadedSince(droppedLate(), now);
      if (since !== core.overloadedSince) feed({ kind: "overloaded", now, since });
      if (hasNews() || planned !== core.planned.strengths) {
        watchShares(core, caughtUp(), answersByCell(tallies, end));
      } else idleSteps += 1;
      planned = core.planned.strengths;
      if (core.loads.size === 0) return;
      feed({
        kind: "answers-counted",
        now,
        answers: answersByPart(tallies, end),
      });
    },
    differences: () => popShares(core, caughtUp()).filter(({ differs }) => differs),
    metrics: () => familiesOf(popShares(core, caughtUp())),
  };
}

function symptomsOf(differences: readonly PopShare[]): readonly Symptom[] {
  const percent = (part: number): string => `${Math.round(100 * part)} %`;
  return [...Map.groupBy(differences, ({ policy }) => policy)].map(([subject, pops]) => ({
    kind: "share-differs",
    subject,
    details: pops.map((one) => `${one.pop} gets ${percent(one.given)}, not ${percent(one.wanted)}`),
  }));
}

function familiesOf(shares: readonly PopShare[]): readonly Family[] {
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
