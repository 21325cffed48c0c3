// SPDX-License-Identifier: Apache-2.0
/**
 * The two ways in which a compiler job fails: a step returns a fault in place of its result, or
 * the job ends with an error, which is turned into a fault.
 */

import { type Fault, fault } from "../../base/common/faults.ts";
import { findRefusal } from "../../base/system/budget/room.ts";

export function isFault<T extends object>(result: T | Fault): result is Fault {
  return "key" in result;
}

/**
 * The memory budget refuses a job that needs too much ("shortage"), has waited too long for other
 * work ("busy"), or was running at two failures of the server ("set-aside").
 */
export function compilerFault(file: string, error: Error): Fault {
  const keys = {
    shortage: "MEMORY_SHORT",
    busy: "MEMORY_SHORT",
    "set-aside": "SET_ASIDE",
  } as const;
  const refusal = findRefusal(error);
  const key = refusal === null ? "COMPILER_FAILED" : keys[refusal.kind];
  return fault(key, { file, line: 0, column: 0 }, error.message);
}
