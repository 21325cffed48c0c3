// SPDX-License-Identifier: Apache-2.0
/** The interface of a BGP daemon for `azimuth announce`. */

/** How many of the prefixes the daemon announces. */
export type Holding = "all" | "some" | "none";

export interface Route {
  /** Time from one `read` to the next while nothing changes; 0 for every round. Milliseconds. */
  readonly pollMs: number;
  /** Null if the daemon cannot tell. Rejects with the reason. */
  read(): Promise<Holding | null>;
  /** Rejects with the reason. */
  set(announced: boolean): Promise<void>;
}

/** Runs a program; resolves with its output, and rejects with its error. */
export type Run = (command: string, args: readonly string[]) => Promise<string>;

/** From whether the daemon has each prefix. */
export function holdingOf(found: readonly boolean[]): Holding {
  if (!found.includes(true)) return "none";
  return found.includes(false) ? "some" : "all";
}
