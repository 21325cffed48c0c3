// SPDX-License-Identifier: Apache-2.0
/**
 * The control thread's end of surveys. A survey asks all servers and followers one question and
 * adds up their answers. This file starts surveys, caches their results briefly so that requests
 * share them, and supplies this server's own answer.
 */

import { REST_OF_CLUSTER } from "../../base/common/coverage-text.ts";
import { withTimeout } from "../../base/system/timeout.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import type { Survey, SurveyQuestion } from "../../state/documents/survey.ts";
import { openLine } from "../signed/line.ts";
import { SURVEY_LINE } from "./messages.ts";
import { createTally, tallyFromPart } from "./tally.ts";
import type { Surveyed } from "./thread.ts";

/**
 * A result is cached for `each` per counted server, between `min` and `max`. So a large cluster is
 * asked less often.
 */
const FRESH_MS = { min: 1000, each: 20, max: 60_000 } as const;
/** How long to wait for the cluster thread. It is longer than that of a follower takes at worst. */
const WAIT_MS = 8000;
const MISSING_NAMED = 20;
/** The most characters of a name or a reason, which may come from a follower. */
const TEXT_MAX = 200;

export function openSurveys({ data, stateFolder, services }: Host) {
  const line = openLine<SurveyQuestion, SurveyQuestion>(
    stateFolder,
    async (question) => services.surveyPart(question),
    SURVEY_LINE,
  );

  const cache = new Map<string, Promise<Survey>>();
  const surveyOnlyThisServer = async (question: SurveyQuestion): Promise<Surveyed> => {
    const part = await services.surveyPart(question);
    const tally = part === null ? createTally() : tallyFromPart(data.node.name, part);
    tally.missing.set(REST_OF_CLUSTER, "the cluster thread does not answer");
    return { tally, pauseMs: 0 };
  };

  const runSurvey = async (question: SurveyQuestion): Promise<Survey> => {
    const request = (line.ask(question) as Promise<Surveyed>).catch(() => null);
    const result = await withTimeout(request, WAIT_MS, { ref: false });
    return buildSurvey(result ?? (await surveyOnlyThisServer(question)));
  };

  return {
    ask(question: SurveyQuestion): Promise<Survey> {
      const key = JSON.stringify(question);
      if (cache.has(key)) return cache.get(key)!;

      const survey = runSurvey(question);
      const forget = (ms: number) => setTimeout(() => cache.delete(key), ms).unref();
      cache.set(key, survey);
      survey.then(
        ({ freshMs }) => forget(freshMs),
        () => forget(0),
      );
      return survey;
    },
    close: line.close,
  };
}

function buildSurvey({ tally: { sums, notes, counted, missing }, pauseMs }: Surveyed): Survey {
  const names = [...missing.keys()].filter((name) => !counted.has(name)).sort();
  const named = names.slice(0, MISSING_NAMED).map((name) => ({
    name: name.slice(0, TEXT_MAX),
    reason: missing.get(name)!.slice(0, TEXT_MAX),
  }));
  const coverage = { counted: counted.size, missing: named, missingCount: names.length };

  const costMs = Math.max(FRESH_MS.min, FRESH_MS.each * counted.size, pauseMs);
  return { sums, notes, counted, coverage, freshMs: Math.min(costMs, FRESH_MS.max) };
}
