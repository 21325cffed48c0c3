// SPDX-License-Identifier: Apache-2.0
/** Writes the findings of a compilation into the log, as far as the log is the place for them. */
import { faults as catalogue, errorsFirst, type Fault } from "../../base/common/faults.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { CompiledZone } from "../compile/batches.ts";

/** A file of the wrong kind has a fault in every line; the log is not the place for all of them. */
const LOGGED_FAULTS_MAX = 10;

/**
 * One line per fault, with its place, as `azimuth check` would print it, errors first; of many the
 * first LOGGED_FAULTS_MAX and their number. `/api/v1/zones` has the rest.
 */
export function logFaults(log: Log, what: string, list: readonly Fault[]): void {
  for (const { key, place, detail } of errorsFirst(list).slice(0, LOGGED_FAULTS_MAX)) {
    const { severity } = catalogue[key];
    const fields = { code: key, file: place.file, line: place.line, column: place.column };
    // Findings of a map begin with its name already.
    const text = detail.startsWith(`${what}: `) ? detail : `${what}: ${detail}`;
    if (severity === "error") log.error(fields, text);
    else log.warn(fields, text);
  }
  const more = list.length - LOGGED_FAULTS_MAX;
  if (more > 0) log.warn({ faults: list.length }, `${what}: ${more} more findings are not logged`);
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
