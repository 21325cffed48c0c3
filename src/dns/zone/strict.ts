// SPDX-License-Identifier: Apache-2.0
/**
 * The findings for which a server refuses a zone with `strict: true`.
 *
 * A zone that a released version has served must not stop answering after an upgrade. So a warning
 * about something that was served silently belongs on the list below. `azimuth check` spares none.
 */
import { type Fault, severityOf } from "../../base/common/faults.ts";

const SPARED: ReadonlySet<Fault["key"]> = new Set([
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

/** A finding about the merge of an export with the changes by API is no fault of the zone. */
export const failsStrictCheck = ({ key }: Fault): boolean => !key.startsWith("ZONE_EXPORT_");

export const refusesStrict = (fault: Fault): boolean =>
  failsStrictCheck(fault) && !SPARED.has(fault.key);

export const refusesZone = (fault: Fault, isStrict = false): boolean =>
  severityOf(fault) === "error" || (isStrict && refusesStrict(fault));
