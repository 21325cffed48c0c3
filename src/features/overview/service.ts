// SPDX-License-Identifier: Apache-2.0
/** Samples the counters for the overview, and saves its history. */

import { counters } from "../../base/layout/counters.ts";
import { impactService } from "../../reconciler/impact/service.ts";
import { defineService, type Service } from "../../reconciler/service-host/service.ts";
import {
  allAnswerTimes,
  countingReaders,
  followMetric,
  queriesOf,
  readersEnd,
} from "../../runtime/dataplane/reader-counts.ts";
import { totalsByPop, watchTallies } from "../../runtime/dataplane/tallies.ts";
import { keyOf } from "../../runtime/telemetry/breakdown.ts";
import { createOverview } from "./overview.ts";
import {
  createSavedBreakdowns,
  createSavedHistory,
  pointsOf,
  readBreakdowns,
} from "./saved-history.ts";
import { createScoped, type Scoped, surveyPartOf } from "./scoped.ts";
import { SAVED_POPS_MAX } from "./traffic-file.ts";

export const service = defineService("overview", (host): Scoped & Service => {
  const { data, loop, memory, stateFolder, log, transitions } = host;
  const counting = countingReaders(data).map(({ reader }) => reader);
  const { tallies } = loop.publisher;
  const hasNews = watchTallies(tallies, readersEnd(data));
  const codes = followMetric(memory, counting, counters.noerror.metric);
  const types = followMetric(memory, counting, counters.typeOther.metric);
  const overview = createOverview({
    core: loop.core,
    queries: () => counting.reduce((sum, reader) => sum + queriesOf(memory, reader), 0),
    durations: () => allAnswerTimes(memory, data.readers),
    answers: () => (hasNews() ? totalsByPop(tallies, readersEnd(data)) : null),
    traffic: host.services.get(impactService).traffic,
    kinds: () => [
      ...codes().map(([name, count]) => [keyOf("code", name), count] as const),
      ...types().map(([name, count]) => [keyOf("type", name), count] as const),
    ],
    points: host.earlierPoints,
    breakdowns: readBreakdowns(stateFolder, log),
  });
  const points = () => pointsOf(overview.history);
  const saved = createSavedHistory({ stateFolder, log, transitions: transitions.list, points });
  const savedBreakdowns = createSavedBreakdowns({
    stateFolder,
    log,
    breakdowns: () => overview.breakdowns(SAVED_POPS_MAX),
    hasTrafficSince: (atMs) => overview.busyAtMs() > atMs,
  });
  return {
    ...createScoped(overview, host),
    surveyPart: (question) => surveyPartOf(overview, question),
    tick() {
      overview.sample(Date.now());
      saved.tick();
      savedBreakdowns.tick();
    },
    async close() {
      await Promise.all([saved.close(), savedBreakdowns.close()]);
    },
  };
});
