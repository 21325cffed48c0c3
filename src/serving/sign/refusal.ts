// SPDX-License-Identifier: Apache-2.0
/**
 * Aborts the signing of a zone from any depth, by an exception that `catchRefusal` turns back into a
 * fault. Nothing of a zone with a fault is published.
 */
import { type Fault, type FaultKey, fault } from "../../base/common/faults.ts";

export class Refusal extends Error {
  readonly fault: Fault;
  constructor(reason: Fault) {
    super(reason.detail);
    this.fault = reason;
  }
}

/** A fault without a position: signing reads the table, which has no file names or lines. */
export function makeSigningFault(key: FaultKey, detail: string): Fault {
  return fault(key, { file: "", line: 0, column: 0 }, detail);
}

export function refuseSigning(key: FaultKey, detail: string): never {
  throw new Refusal(makeSigningFault(key, detail));
}

/** The result of `run`, or the fault that ended it. */
export function catchRefusal<T>(run: () => T): T | Fault {
  try {
    return run();
  } catch (error) {
    if (error instanceof Refusal) return error.fault;
    throw error;
  }
}
