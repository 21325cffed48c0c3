// SPDX-License-Identifier: Apache-2.0
/**
 * The service behind the console's overview and `azimuth top`. It samples the query counters into a
 * history, and saves that history to the state folder.
 */

import { counters } from "../../base/layout/counters.ts";
import { impactService } from "../../reconciler/impact/service.ts";
import { defineService, type Service } from "../../reconciler/service-host/service.ts";
import {
  countReaderQueries,
  createMetricReader,
  listCountingReaders,
  readersEnd,
  sumAnswerTimes,
} from "../../runtime/dataplane/reader-counts.ts";
import { totalsByPop, watchTallies } from "../../runtime/dataplane/tally-sums.ts";
import { breakdownKey } from "../../runtime/telemetry/breakdown.ts";
import { createOverview } from "./overview.ts";
import {
  collectHistoryPoints,
  createSavedBreakdowns,
  createSavedHistory,
  readBreakdowns,
} from "./saved-history.ts";
import { answerOverviewSurvey, createScopedOverview, type Scoped } from "./scoped.ts";
import { SAVED_POPS_MAX } from "./traffic-file.ts";

export const service = defineService("overview", (host): Scoped & Service => {
  const { data, loop, memory, stateFolder, log, transitions } = host;
  const readers = listCountingReaders(data).map(({ reader }) => reader);
  const { tallies } = loop.publisher;
  const haveTalliesChanged = watchTallies(tallies, readersEnd(data));
  const codes = createMetricReader(memory, readers, counters.noerror.metric);
  const types = createMetricReader(memory, readers, counters.typeOther.metric);

  const overview = createOverview({
    core: loop.core,
    queries: () => readers.reduce((sum, reader) => sum + countReaderQueries(memory, reader), 0),
    durations: () => sumAnswerTimes(memory, data.readers),
    answers: () => (haveTalliesChanged() ? totalsByPop(tallies, readersEnd(data)) : null),
    traffic: host.services.get(impactService).traffic,
    kinds: () => [
      ...codes().map(([name, count]) => [breakdownKey("code", name), count] as const),
      ...types().map(([name, count]) => [breakdownKey("type", name), count] as const),
    ],
    points: host.earlierPoints,
    breakdowns: readBreakdowns(stateFolder, log),
  });

  const points = () => collectHistoryPoints(overview.history);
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
    ...createScopedOverview(overview, host),
    surveyPart: (question) => answerOverviewSurvey(overview, question),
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
