// SPDX-License-Identifier: Apache-2.0
/**
 * The types of surveys. In a survey, one server asks all servers and followers of a cluster a
 * question, and adds up their answers (src/cluster/survey). Every answer consists of sums (numbers
 * that are added) and notes (texts), so a relay can merge the answers for a topic that it does not
 * know.
 */
import * as z from "zod";
import { deferLooseObject } from "../../base/common/deferred-object.ts";
import type { Plain } from "../../base/common/plain.ts";

export type SurveyQuestion =
  | { readonly topic: "regions" | "pops" | "busiest" | "troubles" | "secrets" }
  | { readonly topic: "unsigned"; readonly zone: string }
  | { readonly topic: "sign-out"; readonly mark: string }
  /** Which serials of these zones were sent to which clients. */
  | { readonly topic: "sent"; readonly zones: readonly string[] }
  | ForcedQuestion
  | HistoryQuestion
  | NotifiedQuestion
  | SerialsQuestion;

/** A server answers when it has saved this list of forced states, or a later one. */
export interface ForcedQuestion {
  readonly topic: "forced";
  readonly index: number;
  /** Of the list. A server need not learn a new index if the list stays the same. */
  readonly digest: string;
}

/** Compares the serials of secondary zones (src/features/zones/serial-comparison.ts). */
export interface SerialsQuestion {
  readonly topic: "serials";
  /** The buckets whose serials are wanted. If absent, the digests of all buckets are wanted. */
  readonly buckets?: readonly number[];
}

/** Passes on NOTIFY messages that a server has accepted (src/features/zones/shared-notifies.ts). */
export interface NotifiedQuestion {
  readonly topic: "notified";
  readonly from: string;
  /** Makes each question unique, because equal questions would share one survey. */
  readonly round: number;
  readonly zones?: readonly (readonly [apex: string, serial: number | null])[];
  /** Replaces `zones` if there are many: a bit for the hash of each apex, in Base64. */
  readonly bitmap?: string;
}

/**
 * Asks for the traffic history from `fromMs` to `toMs`, in UNIX time. `span` decides the length of
 * a step. The last step may be shorter.
 */
export interface HistoryQuestion {
  readonly topic: "history";
  readonly span: "hour" | "day" | "week";
  readonly fromMs: number;
  readonly toMs: number;
  /** A POP that is wanted even if it is small; "" for none. */
  readonly pop: string;
}

/**
 * A sparse list of positive numbers for each key. The inner map goes from an index to its number,
 * and omits zeros.
 */
export type Sums = Map<string, Map<number, number>>;

/** Of notes with the same key, that with the highest rank is kept. */
export interface Note {
  readonly text: string;
  readonly rank: number;
}

/** A note after the answers have been merged. */
export interface SharedNote extends Note {
  /**
   * The names of the first few servers that have a note with this key. `count` is the number of all
   * of them.
   */
  readonly servers: readonly string[];
  readonly count: number;
}

export interface SurveyPart {
  readonly sums: Sums;
  readonly notes?: ReadonlyMap<string, Note>;
}

export interface Survey {
  readonly sums: Sums;
  readonly notes: ReadonlyMap<string, SharedNote>;
  readonly counted: ReadonlySet<string>;
  readonly coverage: Coverage;
  /**
   * How long the result should be reused before the question is asked again. It grows with the cost
   * of the survey.
   */
  readonly freshMs: number;
}

export function addSum(sums: Sums, key: string, amount: number, index = 0): void {
  if (!(amount > 0 && Number.isFinite(amount))) return;
  const list = sums.get(key) ?? new Map<number, number>();
  sums.set(key, list.set(index, (list.get(index) ?? 0) + amount));
}

export const sumOf = (sums: Sums, key: string, index = 0): number => sums.get(key)?.get(index) ?? 0;

/**
 * Returns the sums at index 0 of all keys that begin with `prefix`, largest first. The prefix is
 * removed from the keys.
 */
export function rankSumsByPrefix(sums: Sums, prefix: string): (readonly [string, number])[] {
  const keys = [...sums.keys()].filter((key) => key.startsWith(prefix));
  const rows = keys.map((key) => [key.slice(prefix.length), sumOf(sums, key)] as const);
  return rows.sort((a, b) => b[1] - a[1]);
}

export const coverageShape = deferLooseObject(() => ({
  counted: z.int().nonnegative().describe("Servers and followers whose figures are included."),
  missing: z
    .array(z.looseObject({ name: z.string(), reason: z.string() }))
    .describe("The first twenty that are not included."),
  missingCount: z.int().nonnegative(),
})).describe("Only with `scope=cluster`, in a cluster.");

export type Coverage = Plain<z.infer<typeof coverageShape>>;

export const scopeField = z
  .enum(["server", "cluster"])
  .describe("`cluster` counts all servers and followers that can be reached.")
  .default("server");

export type Scope = z.infer<typeof scopeField>;
