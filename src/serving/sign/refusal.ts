// SPDX-License-Identifier: Apache-2.0
/** Ends the signing of a zone from any depth: nothing of a zone with a fault is published. */
import { type Fault, type FaultKey, fault } from "../../base/common/faults.ts";

export class Refusal extends Error {
  readonly fault: Fault;
  constructor(found: Fault) {
    super(found.detail);
    this.fault = found;
  }
}

/** Signing reads the table, which knows no files and lines. */
export function finding(key: FaultKey, detail: string): Fault {
  return fault(key, { file: "", line: 0, column: 0 }, detail);
}

export function refuse(key: FaultKey, detail: string): never {
  throw new Refusal(finding(key, detail));
}

/** The result of `run`, or the fault that ended it. */
export function orFault<T>(run: () => T): T | Fault {
  try {
    return run();
  } catch (error) {
    if (error instanceof Refusal) return error.fault;
    throw error;
  }
}
