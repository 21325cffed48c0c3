// SPDX-License-Identifier: Apache-2.0
/**
 * Compiles the first zones of a start without Turbofan, the second optimising compiler of V8. Its
 * code would be ready only when the work is done.
 *
 * It saves 12 to 16 % of the processor time until the first answer
 * (docs/internals/decisions/0019-shortcuts-of-the-start.md).
 */
import { setFlagsFromString } from "node:v8";

/**
 * Runs `work` without Turbofan, in all threads of the process: so it must be short. Nothing else may
 * start meanwhile, because the compile cache of Node.js is valid only for equal flags.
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
