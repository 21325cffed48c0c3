// SPDX-License-Identifier: Apache-2.0
/**
 * The warning about a steered name that no longer fits its zone. Signers of all versions send it to other servers with
 * only its key and its text, so the name at the start of the text is a part of that format.
 */
import { type Fault, fault, type Place } from "../../base/common/faults.ts";

export function reportLeftOut(owner: string, place: Place, reason: string): Fault {
  return fault("ZONE_STEERED_LEFT_OUT", place, `${owner} is not steered: ${reason}`);
}

export function findLeftOut(faults: readonly Fault[], owner: string): Fault | undefined {
  return faults.find(
    ({ key, detail }) => key === "ZONE_STEERED_LEFT_OUT" && detail.startsWith(`${owner} `),
  );
}
