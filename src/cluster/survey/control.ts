// SPDX-License-Identifier: Apache-2.0
/** Surveys in the control thread. Requests that come soon after each other share one. */

import { setTimeout as pause } from "node:timers/promises";
import { REST_OF_CLUSTER } from "../../base/common/coverage-text.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import type { Survey, SurveyQuestion } from "../../state/documents/survey.ts";
import { openLine } from "../signed/line.ts";
import { SURVEY_LINE } from "./messages.ts";
import { createTally, tallyOf } from "./tally.ts";
import type { Surveyed } from "./thread.ts";

/** A result is used for `min`, or `each` for every server. So a large cluster is asked less often. Milliseconds. */
const FRESH_MS = { min: 1000, each: 20, max: 60_000 } as const;
/** Longer than the cluster thread of a follower takes at worst. Milliseconds. */
const WAIT_MS = 8000;
const MISSING_NAMED = 20;
/** Characters of a name or a reason, which may come from a follower. */
const TEXT_MAX = 200;

export function openSurveys({ data, stateFolder, services }: Host) {
  const line = openLine<SurveyQuestion, SurveyQuestion>(
    stateFolder,
    async (question) => services.surveyPart(question),
    SURVEY_LINE,
  );
  const known = new Map<string, Promise<Survey>>();
  const alone = async (question: SurveyQuestion): Promise<Surveyed> => {
    const part = await services.surveyPart(question);
    const tally = part === null ? createTally() : tallyOf(data.node.name, part);
    tally.missing.set(REST_OF_CLUSTER, "the cluster thread does not answer");
    return { tally, pauseMs: 0 };
  };
  const run = async (question: SurveyQuestion): Promise<Survey> => {
    const asked = (line.ask(question) as Promise<Surveyed>).catch(() => null);
    const found = await Promise.race([asked, pause(WAIT_MS, null, { ref: false })]);
    return surveyOf(found ?? (await alone(question)));
  };
  return {
    ask(question: SurveyQuestion): Promise<Survey> {
      const key = JSON.stringify(question);
      if (known.has(key)) return known.get(key)!;
      const survey = run(question);
      const forget = (ms: number) => setTimeout(() => known.delete(key), ms).unref();
      known.set(key, survey);
      survey.then(
        ({ freshMs }) => forget(freshMs),
        () => forget(0),
      );
      return survey;
    },
    close: line.close,
  };
}

function surveyOf({ tally: { sums, notes, counted, missing }, pauseMs }: Surveyed): Survey {
  const names = [...missing.keys()].filter((name) => !counted.has(name)).sort();
  const named = names.slice(0, MISSING_NAMED).map((name) => ({
    name: name.slice(0, TEXT_MAX),
    reason: missing.get(name)!.slice(0, TEXT_MAX),
  }));
  const coverage = { counted: counted.size, missing: named, missingCount: names.length };
  const costMs = Math.max(FRESH_MS.min, FRESH_MS.each * counted.size, pauseMs);
  return { sums, notes, counted, coverage, freshMs: Math.min(costMs, FRESH_MS.max) };
}
