// SPDX-License-Identifier: Apache-2.0
/**
 * Logs the errors and warnings of a compilation, and the changes that a zone file overrides. The
 * number of lines is limited.
 */
import { faults as catalogue, errorsFirst, type Fault } from "../../base/common/faults.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { CompiledZone } from "../compile/batches.ts";

/** A file of the wrong kind has a fault in every line, which would flood the log. */
const LOGGED_FAULTS_MAX = 10;

/**
 * Logs one line per fault, with its place, errors first. Beyond LOGGED_FAULTS_MAX only their number
 * is logged. `/api/v1/zones` has the rest.
 */
export function logFaults(log: Log, subject: string, list: readonly Fault[]): void {
  for (const { key, place, detail } of errorsFirst(list).slice(0, LOGGED_FAULTS_MAX)) {
    const { severity } = catalogue[key];
    const fields = { code: key, file: place.file, line: place.line, column: place.column };
    // Findings of a map begin with its name already.
    const text = detail.startsWith(`${subject}: `) ? detail : `${subject}: ${detail}`;
    if (severity === "error") log.error(fields, text);
    else log.warn(fields, text);
  }
  const unloggedCount = list.length - LOGGED_FAULTS_MAX;
  if (unloggedCount > 0)
    log.warn({ faults: list.length }, `${subject}: ${unloggedCount} more findings are not logged`);
}

/** A file from an old checkout may override any number of changes. */
const LOGGED_OVERRIDES_MAX = 1000;

export function logOverridden(log: Log, { apex: zone, overridden = [] }: CompiledZone): void {
  for (const rrset of overridden.slice(0, LOGGED_OVERRIDES_MAX)) {
    log.warn({ zone, rrset }, "the zone file overrides an earlier change by API or UPDATE");
  }
  const more = overridden.length - LOGGED_OVERRIDES_MAX;
  if (more > 0) log.warn({ zone, more }, "the zone file overrides more changes than are logged");
}
