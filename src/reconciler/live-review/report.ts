// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the harms and new warnings of edits until a reload reports them. The file watcher often
 * loads an edit before the operator runs `reload`. That reload then finds no change, and would
 * otherwise report nothing.
 */

import { type Fault, severityOf } from "../../base/common/faults.ts";
import { reasonOf } from "../../base/common/reason.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import { faultLine } from "../desired/unserved-text.ts";

/** The most lines in a report. Further lines are only counted. */
const LINES_MAX = 100;
/** A report is dropped if nothing was added to it for this long. */
const KEPT_MS = 600_000;

export class EditReport {
  readonly #log: Log;
  readonly #isInCluster: () => boolean;
  /** Each line with the apex of its zone, if an edit of that zone's file has caused it. */
  readonly #lines = new Map<string, string | undefined>();
  #omittedCount = 0;
  #changedAtMs = 0;
  #joiningHarms: readonly string[] = [];

  constructor(log: Log, isInCluster: () => boolean) {
    this.#log = log;
    this.#isInCluster = isInCluster;
  }

  get isEmpty(): boolean {
    return this.#lines.size === 0;
  }

  get omittedCount(): number {
    return this.#omittedCount;
  }

  /** The harms of the revision that has replaced the server's own files. They outlast `clear`. */
  get joiningHarms(): readonly string[] {
    return this.#joiningHarms;
  }

  listLines(): string[] {
    return [...this.#lines.keys()];
  }

  /** Adds a line without logging it. */
  addLine(line: string, apex?: string): void {
    this.postponeExpiry();
    if (this.#lines.size < LINES_MAX) this.#lines.set(line, apex);
    else this.#omittedCount += 1;
  }

  /** Adds the warnings of `after` that `before` lacks, and returns them. */
  addNewWarnings(before: readonly Fault[], after: readonly Fault[], apex?: string): Fault[] {
    const warnings = after.filter((fault) => severityOf(fault) === "warning");
    return this.addNewFindings(before, warnings, apex);
  }

  /** Adds errors too. It is for those that do not keep a zone from being served. */
  addNewFindings(before: readonly Fault[], after: readonly Fault[], apex?: string): Fault[] {
    const known = new Set(before.map(({ detail }) => detail));
    const newFindings = after.filter(({ detail }) => !known.has(detail));
    for (const fault of newFindings) this.addLine(faultLine(fault), apex);
    return newFindings;
  }

  /** Adds harms to the report, and logs them. */
  addHarms(harms: readonly string[], apex?: string): void {
    for (const harm of harms) {
      this.#logHarm(harm);
      this.addLine(harm, apex);
    }
    // In a cluster only the first revision is reviewed here, so all harms are those of joining.
    if (this.#isInCluster())
      this.#joiningHarms = [...this.#joiningHarms, ...harms].slice(0, LINES_MAX);
  }

  #logHarm(harm: string): void {
    this.#log.warn({ harm }, "the edited configuration does harm");
  }

  /** A review that fails is only logged, since it must not keep the files from being served. */
  logFailure(error: unknown): void {
    this.#log.error({ reason: reasonOf(error) }, "the review has failed");
  }

  /** Marks the lines of a zone that was edited again, since the new edit may have made them untrue. */
  markAsEarlier(apex: string): void {
    for (const [line, zone] of this.#lines) {
      if (zone !== apex) continue;
      // The line is added again without its apex, so it is marked only once.
      this.#lines.delete(line);
      this.addLine(`after an earlier edit: ${line}`);
    }
  }

  postponeExpiry(): void {
    this.#changedAtMs = performance.now();
  }

  hasExpired(): boolean {
    return performance.now() > this.#changedAtMs + KEPT_MS;
  }

  clear(): void {
    this.#lines.clear();
    this.#omittedCount = 0;
    this.#changedAtMs = 0;
  }
}
