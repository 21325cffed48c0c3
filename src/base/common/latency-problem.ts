// SPDX-License-Identifier: Apache-2.0
/**
 * The report of an agent on why it has measured no latencies. Agents send it to the name servers,
 * which show it in their list of troubles.
 */

export interface LatencyProblem {
  /** When it was found: UNIX time by the clock of the agent, milliseconds. */
  readonly at: number;
  readonly reason: string;
  /**
   * The cause may be just that the machine has no clients. Only the name servers know whether it
   * has any.
   */
  readonly mayBeIdle: boolean;
}

/** The most characters of a reason that a name server keeps. */
export const REASON_MAX = 400;
