// SPDX-License-Identifier: Apache-2.0
/**
 * A survey asks all servers and followers of a cluster one question, and adds up their answers
 * (src/cluster/survey). Answers are sums and notes, so a relay can merge those of a topic
 * that it does not know.
 */
import * as z from "zod";
import type { Plain } from "../../base/common/plain.ts";

export type SurveyQuestion =
  | { readonly topic: "regions" | "pops" | "busiest" | "troubles" | "secrets" | "private-zones" }
  | { readonly topic: "unsigned"; readonly zone: string }
  | { readonly topic: "sign-out"; readonly mark: string }
  | HistoryQuestion
  | NotifiedQuestion
  | SerialsQuestion;

/** Compares the serials of secondary zones (src/features/zones/serial-comparison.ts). */
export interface SerialsQuestion {
  readonly topic: "serials";
  /** The buckets whose serials are wanted. Not given: the digests of all buckets. */
  readonly buckets?: readonly number[];
}

/** Passes on NOTIFY messages that a server has accepted (src/features/zones/shared-notifies.ts). */
export interface NotifiedQuestion {
  readonly topic: "notified";
  readonly from: string;
  /** Makes each question a new one, since equal questions share a survey. */
  readonly round: number;
  readonly zones?: readonly (readonly [apex: string, serial: number | null])[];
  /** In the place of many `zones`: a bit for the hash of each apex, in Base64. */
  readonly bitmap?: string;
}

/** Steps of the span's length from `fromMs` to `toMs`, in UNIX time. The last may be shorter. */
export interface HistoryQuestion {
  readonly topic: "history";
  readonly span: "hour" | "day" | "week";
  readonly fromMs: number;
  readonly toMs: number;
  /** A POP that is wanted even if it is small; "" for none. */
  readonly pop: string;
}

/** Lists of positive numbers by key. Each list has only the places that are not 0. */
export type Sums = Map<string, Map<number, number>>;

/** Of notes with the same key, that with the highest rank is kept. */
export interface Note {
  readonly text: string;
  readonly rank: number;
}

export interface SharedNote extends Note {
  /** The first few by name that have a note with this key, and the number of all. */
  readonly servers: readonly string[];
  readonly count: number;
}

/** The answer of one server. */
export interface SurveyPart {
  readonly sums: Sums;
  readonly notes?: ReadonlyMap<string, Note>;
}

export interface Survey {
  readonly sums: Sums;
  readonly notes: ReadonlyMap<string, SharedNote>;
  readonly counted: ReadonlySet<string>;
  readonly coverage: Coverage;
  /** For so long the question should not be asked again. It grows with the cost. Milliseconds. */
  readonly freshMs: number;
}

export function addSum(sums: Sums, key: string, amount: number, place = 0): void {
  if (!(amount > 0 && Number.isFinite(amount))) return;
  const list = sums.get(key) ?? new Map<number, number>();
  sums.set(key, list.set(place, (list.get(place) ?? 0) + amount));
}

export const sumOf = (sums: Sums, key: string, place = 0): number => sums.get(key)?.get(place) ?? 0;

/** The first numbers of the lists whose keys begin with `prefix`, by the rest of the key. Largest first. */
export function rankedSums(sums: Sums, prefix: string): (readonly [string, number])[] {
  const keys = [...sums.keys()].filter((key) => key.startsWith(prefix));
  const rows = keys.map((key) => [key.slice(prefix.length), sumOf(sums, key)] as const);
  return rows.sort((a, b) => b[1] - a[1]);
}

export const coverageShape = z
  .looseObject({
    counted: z.int().nonnegative().describe("Servers and followers whose figures are included."),
    missing: z
      .array(z.looseObject({ name: z.string(), reason: z.string() }))
      .describe("The first twenty that are not included."),
    missingCount: z.int().nonnegative(),
  })
  .describe("Only with `scope=cluster`, in a cluster.");

export type Coverage = Plain<z.infer<typeof coverageShape>>;

/** The query parameter of routes that can count the whole cluster. */
export const scopeField = z
  .enum(["server", "cluster"])
  .describe("`cluster` counts all servers and followers that can be reached.")
  .default("server");

export type Scope = z.infer<typeof scopeField>;
