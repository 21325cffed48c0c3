// SPDX-License-Identifier: Apache-2.0
/** The interface of a BGP daemon for `azimuth announce`. */

/** How many of the anycast prefixes the daemon announces. */
export type Holding = "all" | "some" | "none";

/** The route of the anycast prefixes in one BGP daemon. */
export interface Route {
  /** Time from one `read` to the next while nothing changes; 0 for every round. Milliseconds. */
  readonly pollMs: number;
  /** Reads what the daemon announces; null if it cannot show that. Rejects on failure. */
  read(): Promise<Holding | null>;
  /** Announces or withdraws all prefixes. Rejects on failure. */
  set(announced: boolean): Promise<void>;
}

/** Runs a program; resolves with its output, and rejects with its error. */
export type Run = (command: string, args: readonly string[]) => Promise<string>;

/** Summarizes, from one flag for each prefix, how many of them the daemon announces. */
export function summarizeAnnounced(isAnnounced: readonly boolean[]): Holding {
  if (!isAnnounced.includes(true)) return "none";
  return isAnnounced.includes(false) ? "some" : "all";
}
