// SPDX-License-Identifier: Apache-2.0
/** What the kinds `file` and `command` have in common in the prober. */
import type { ProbeTarget } from "../../steering/health/types.ts";

export interface Finding {
  /** unknown: there is no verdict about it. abstained: this server cannot find out. */
  readonly state: "up" | "down" | "unknown" | "abstained";
  readonly reason: string;
  /** For the status of the server. */
  readonly warning?: string;
}

export interface OutsideRunner {
  /** All targets of its kind. */
  setTargets(targets: readonly ProbeTarget[]): void;
  /** Never rejects. */
  run(target: ProbeTarget): Promise<Finding>;
}
