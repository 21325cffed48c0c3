// SPDX-License-Identifier: Apache-2.0
/** Why an agent has measured no latencies. Agents send it, and name servers make a trouble of it. */

export interface LatencyProblem {
  /** When it was found: UNIX time by the clock of the agent, milliseconds. */
  readonly at: number;
  readonly reason: string;
  /** A machine without clients looks the same. Only the name servers know whether it has any. */
  readonly mayBeIdle: boolean;
}

/** Characters of a reason that a name server keeps. */
export const REASON_MAX = 400;
