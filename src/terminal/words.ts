// SPDX-License-Identifier: Apache-2.0
/** Checks of command-line arguments that several commands use. */
import { InvalidArgumentError } from "commander";
import { isStagedId } from "../base/staged-id.ts";
import {
  DURATION_WORDS,
  isPlainText,
  parseDuration,
  parseRate,
  parseSubject,
  RATE_WORDS,
  REASON_MAX,
} from "../control/forced-order.ts";
import { typeNumber } from "../dns/iana.ts";
import { nameFromText } from "../dns/names.ts";
import { parseAddress, parsePrefix } from "../geo/prefix.ts";
import { parseMoment } from "../resource/moment.ts";
import { STAGE_SECS_MAX, STAGES_WANTED, stagesTrouble } from "../revision/rollout.ts";
import { completionShells, importSources } from "./verb-rows.ts";

/** What a word of the command line must be, by the name of the argument or option. */
export const checks: Readonly<Record<string, (text: string) => string>> = {
  name: must((text) => nameFromText(text) !== null, "It is not a domain name."),
  type: must((text) => typeNumber(text) >= 0, "It is not an RR type."),
  client: must((text) => parseAddress(text) !== null, "It is not an IP address."),
  subnet: must((text) => typeof parsePrefix(text) !== "string", "It is not a network."),
  subject: must((text) => parseSubject(text) !== null, "It is not a POP, pool or endpoint."),
  rate: must((text) => parseRate(text) !== null, `It must be a rate ${RATE_WORDS}.`),
  for: must((text) => parseDuration(text) !== null, `It must be a duration ${DURATION_WORDS}.`),
  reason: must(
    (text) => text.length <= REASON_MAX && isPlainText(text),
    `It must have at most ${REASON_MAX} characters and no control characters.`,
  ),
  apex: must((text) => nameFromText(text) !== null, "It is not a domain name."),
  shell: must(
    (text) => completionShells.some((one) => one === text),
    `It must be one of ${completionShells.join(", ")}.`,
  ),
  from: must(
    (text) => importSources.some((one) => one === text),
    `It must be one of ${importSources.join(", ")}.`,
  ),
  at: must((text) => parseMoment(text) !== null, 'It must be a time such as "2026-12-20 14:02".'),
  load: must((text) => Number(text) > 0, "It must be a positive number."),
  maxMoved: must(
    (text) => /^\d+(\.\d+)?$/.test(text) && Number(text) <= 100,
    "It must be a percentage, 0 to 100.",
  ),
  // Written as an id without a scope.
  member: must(
    (text) => parseSubject(text)?.scope === null && !isStagedId(text),
    "It is not the name of a server.",
  ),
  revision: must((text) => /^[1-9]\d{0,8}$/.test(text), "It must be the number of a revision."),
  other: must((text) => /^[1-9]\d{0,8}$/.test(text), "It must be the number of a revision."),
  stages: must((text) => stagesTrouble(parseStages(text)) === "", `${STAGES_WANTED}.`),
  stageTime: must(
    (text) => (parseDuration(text) ?? Number.POSITIVE_INFINITY) <= STAGE_SECS_MAX * 1000,
    "It must be a duration such as 90s, 10m or 2h, at most 30 days.",
  ),
  to: must(
    (text) => /^[1-9]\d{0,2}$/.test(text) && Number(text) <= 100,
    "It must be a percentage, 1 to 100.",
  ),
  after: must((text) => /^[1-9]\d?$/.test(text), "It must be a percentage, 1 to 99."),
  wait: must(
    (text) => /^[1-9]\d{0,3}$/.test(text) && Number(text) <= 3600,
    "It must be 1 to 3600.",
  ),
  limit: must((text) => /^[1-9]\d{0,8}$/.test(text), "It must be a positive number."),
};

/** `5,30,100`, also with percent signs. */
export function parseStages(text: string): readonly number[] {
  return text.split(",").map((one) => Number(one.trim().replace(/%$/, "") || Number.NaN));
}

function must(holds: (text: string) => boolean, message: string): (text: string) => string {
  return (text) => {
    if (!holds(text)) throw new InvalidArgumentError(message);
    return text;
  };
}
