// SPDX-License-Identifier: Apache-2.0
/**
 * Does something once that clients wait for.
 *
 * V8 has two optimising compilers. The second one, Turbofan, takes as much processor time for the first
 * zone as the zone itself, and its code is ready when the work is done.
 */
import { setFlagsFromString } from "node:v8";

/**
 * Runs `work` without Turbofan, in all threads of the process: so it must be short, and nothing else may
 * begin meanwhile, since what Node has kept of compiled modules is good for equal flags only.
 */
export function inHaste<T>(work: () => T): T {
  setFlagsFromString("--force-emit-interrupt-budget-checks");
  setFlagsFromString("--no-turbofan");
  try {
    return work();
  } finally {
    setFlagsFromString("--turbofan");
    setFlagsFromString("--no-force-emit-interrupt-budget-checks");
  }
}
