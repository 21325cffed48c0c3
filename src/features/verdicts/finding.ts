// SPDX-License-Identifier: Apache-2.0
/** The types that the probe kinds `file` and `command` share in the prober. */
import type { ProbeTarget } from "../../steering/health/types.ts";

export interface Finding {
  /** unknown: the source has no verdict on the endpoint. abstained: this server cannot find out. */
  readonly state: "up" | "down" | "unknown" | "abstained";
  readonly reason: string;
  /** For the status of the server. */
  readonly warning?: string;
}

export interface OutsideRunner {
  setTargets(targets: readonly ProbeTarget[]): void;
  /** Never rejects. */
  run(target: ProbeTarget): Promise<Finding>;
}
