// SPDX-License-Identifier: Apache-2.0
/**
 * The service behind the console's overview and `azimuth top`. It samples the query counters into a
 * history, and saves that history to the state folder.
 */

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
  const readers = countingReaders(data).map(({ reader }) => reader);
  const { tallies } = loop.publisher;
  const haveTalliesChanged = watchTallies(tallies, readersEnd(data));
  const codes = followMetric(memory, readers, counters.noerror.metric);
  const types = followMetric(memory, readers, counters.typeOther.metric);

  const overview = createOverview({
    core: loop.core,
    queries: () => readers.reduce((sum, reader) => sum + queriesOf(memory, reader), 0),
    durations: () => allAnswerTimes(memory, data.readers),
    answers: () => (haveTalliesChanged() ? totalsByPop(tallies, readersEnd(data)) : null),
    traffic: host.services.get(impactService).traffic,
    kinds: () => [
      ...codes().map(([name, count]) => [keyOf("code", name), count] as const),
      ...types().map(([name, count]) => [keyOf("type", name), count] as const),
    ],
    points: host.earlierPoints,
    breakdowns: readBreakdowns(stateFolder, log),
  });

  const points = () => pointsOf(overview.history);
  const savedHistory = createSavedHistory({
    stateFolder,
    log,
    transitions: transitions.list,
    points,
  });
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
      savedHistory.tick();
      savedBreakdowns.tick();
    },
    async close() {
      await Promise.all([savedHistory.close(), savedBreakdowns.close()]);
    },
  };
});
