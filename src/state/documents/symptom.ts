// SPDX-License-Identifier: Apache-2.0
/** What a service reports as wrong. src/features/troubles notes since when, and makes troubles of it. */
import type { TroubleKind } from "./trouble-kinds.ts";

/** At most one for each kind and subject. */
export interface Symptom {
  readonly kind: TroubleKind;
  /** Id of the POP, zone or whatever its kind is about; "" for this server. */
  readonly subject: string;
  /** The causes. Tokens of the role `read` see them. */
  readonly details: readonly string[];
  /** UNIX time in milliseconds, if the service knows when it began. */
  readonly sinceMs?: number | undefined;
  /** For the title: `count` of the subject's `total` things are affected, and the server has `all`. */
  readonly figures?: { readonly count: number; readonly total?: number; readonly all?: number };
  /** What clients get, if the usual effect of its kind is not true now. */
  readonly effect?: string | undefined;
  /** It is worse than is usual for its kind. */
  readonly isCritical?: boolean;
}

/** A long search gives null now and then, so that other work can go on. */
export type Symptoms = Iterable<Symptom | null>;

/** The warnings of a service as one symptom of this server; none without warnings. */
export function warned(kind: TroubleKind, details: readonly string[]): readonly Symptom[] {
  return details.length === 0 ? [] : [{ kind, subject: "", details }];
}
