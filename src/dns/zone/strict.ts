// SPDX-License-Identifier: Apache-2.0
/**
 * Decides which findings make a server refuse a zone. Errors always do. With `strict: true` most
 * warnings do too.
 *
 * Warnings about likely typing errors are guesses, and the records may be meant. So a server does
 * not refuse a zone for those in `EXEMPT_WARNINGS`. `azimuth check` does not use that list.
 */
import { type Fault, severityOf } from "../../base/common/faults.ts";

const EXEMPT_WARNINGS: ReadonlySet<Fault["key"]> = new Set([
  "ZONE_ALIAS_NUMBER",
  "ZONE_ALIAS_OPAQUE",
  "ZONE_DOT_MISSING",
  "ZONE_NAME_LETTERS",
  "ZONE_NAME_REMARK",
  "ZONE_SOA_MAILBOX",
  "ZONE_STEERED_LEFT_OUT",
  "ZONE_TEXT_LETTERS",
  "ZONE_TEXT_QUOTES",
  "ZONE_TTL_UNSET",
  "ZONE_WARNINGS_MANY",
]);

/**
 * Whether a finding fails a strict check. Those about merging a file with changes by API do not,
 * since the zone is not at fault.
 */
export const failsStrictCheck = ({ key }: Fault): boolean =>
  !["ZONE_EXPORT_LINE", "ZONE_EXPORT_STALE", "ZONE_CHANGE_RETURNS", "CONFIG_OVERRIDE"].includes(
    key,
  );

export const refusesStrict = (fault: Fault): boolean =>
  failsStrictCheck(fault) && !EXEMPT_WARNINGS.has(fault.key);

export const refusesZone = (fault: Fault, isStrict = false): boolean =>
  severityOf(fault) === "error" || (isStrict && refusesStrict(fault));
