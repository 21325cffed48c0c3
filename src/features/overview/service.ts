// SPDX-License-Identifier: Apache-2.0
/** Samples the counters for the overview, and saves its history. */

import {
  allAnswerTimes,
  countingReaders,
  queriesOf,
  readersEnd,
} from "../../dataplane/reader-counts.ts";
import { answersByPop, watchTallies } from "../../dataplane/tallies.ts";
import { defineService, type Service } from "../../reload/service.ts";
import { service as impact } from "../impact/service.ts";
import { createOverview, type Overview } from "./overview.ts";
import { createSavedHistory, pointsOf } from "./saved-history.ts";

export const service = defineService("overview", (host): Overview & Service => {
  const { data, loop, memory, stateFolder, log, transitions } = host;
  const counting = countingReaders(data).map(({ reader }) => reader);
  const { tallies } = loop.publisher;
  const hasNews = watchTallies(tallies, readersEnd(data));
  const overview = createOverview({
    core: loop.core,
    queries: () => counting.reduce((sum, reader) => sum + queriesOf(memory, reader), 0),
    durations: () => allAnswerTimes(memory, data.readers),
    answers: () => (hasNews() ? answersByPop(tallies, readersEnd(data)) : null),
    traffic: host.services.get(impact).traffic,
    points: host.earlierPoints,
  });
  const points = () => pointsOf(overview.history);
  const saved = createSavedHistory({ stateFolder, log, transitions: transitions.list, points });
  return {
    ...overview,
    tick() {
      overview.sample(Date.now());
      saved.tick();
    },
    close: saved.close,
  };
});
