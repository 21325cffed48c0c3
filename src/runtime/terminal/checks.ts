// SPDX-License-Identifier: Apache-2.0
/** Validators for the command-line arguments and options that commands of several folders share. */

import { typeNumber } from "../../dns/protocol/iana.ts";
import { nameFromText } from "../../dns/protocol/names.ts";
import { parseAddress } from "../../steering/geo/prefix.ts";
import { DURATION_WORDS, parseDuration } from "../../steering/planning/forced-durations.ts";
import { isPlainText, REASON_MAX } from "../../steering/planning/forced-order.ts";
import { parseMoment } from "../../steering/resource/moment.ts";
import { parseServer } from "../../steering/resource/server-address.ts";
import type { Check } from "./verb-rows.ts";

export function must(holds: (text: string) => boolean, message: string): Check {
  return { holds, message };
}

export const nameCheck = must((text) => nameFromText(text) !== null, "It is not a domain name.");

export const typeCheck = must((text) => typeNumber(text) >= 0, "It is not an RR type.");

export const addressCheck = must((text) => parseAddress(text) !== null, "It is not an IP address.");

export const percentCheck = must(
  (text) => /^\d+(\.\d+)?$/.test(text) && Number(text) <= 100,
  "It must be a percentage, 0 to 100.",
);

export const timeCheck = must(
  (text) => parseMoment(text) !== null,
  'It must be a time such as "2026-12-20 14:02".',
);

export const durationCheck = must(
  (text) => parseDuration(text) !== null,
  `It must be a duration ${DURATION_WORDS}.`,
);

export const reasonCheck = must(
  (text) => text.length <= REASON_MAX && isPlainText(text),
  `It must have at most ${REASON_MAX} characters and no control characters.`,
);

export const serverAddressCheck = must((text) => {
  const server = parseServer(text, 53);
  return typeof server !== "string" && !/^(0\.0\.0\.0|::)$/.test(server.host);
}, "It must be an IP address that others can reach, such as 192.0.2.53.");
