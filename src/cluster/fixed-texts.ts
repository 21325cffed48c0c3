// SPDX-License-Identifier: Apache-2.0
/**
 * Texts that are part of the protocol. Released servers send them without a code, and recognise them by
 * their words, so they must not be reworded.
 */

/** Release 0.3.0 refuses an upgrade with "FILE has errors; `azimuth check` lists them", and names no error. */
export const isUnexplainedRefusal = (reason: string): boolean => reason.endsWith("lists them");
