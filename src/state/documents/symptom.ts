// SPDX-License-Identifier: Apache-2.0
/**
 * A symptom is a problem that a service of the server currently reports. src/features/troubles
 * collects the symptoms, records when each began, and turns them into the troubles that operators
 * see.
 */
import type { TroubleKind } from "./trouble-kinds.ts";

/** There is at most one symptom for each kind and subject. */
export interface Symptom {
  readonly kind: TroubleKind;
  /** The id of the affected POP, zone or other object; "" for this server. */
  readonly subject: string;
  /** The causes. Any token with the role `read` can see them. */
  readonly details: readonly string[];
  /** UNIX time in milliseconds, if the service knows when it began. */
  readonly sinceMs?: number | undefined;
  /**
   * Numbers for the title: `count` of the subject's `total` items, such as endpoints, are affected,
   * and the server has `all` of them.
   */
  readonly figures?: { readonly count: number; readonly total?: number; readonly all?: number };
  /** Replaces the usual `effect` of the kind, if that does not apply. */
  readonly effect?: string | undefined;
  /** Raises the severity above that of the kind. */
  readonly isCritical?: boolean;
}

/** A slow search for symptoms yields null from time to time, so that other work can run. */
export type Symptoms = Iterable<Symptom | null>;

/**
 * Turns the warnings of a service into one symptom of this server, or into none if there are no
 * warnings.
 */
export function symptomsFromWarnings(
  kind: TroubleKind,
  details: readonly string[],
): readonly Symptom[] {
  return details.length === 0 ? [] : [{ kind, subject: "", details }];
}
