// SPDX-License-Identifier: Apache-2.0
/**
 * Creates and finds the warning that a steered name is left out because it conflicts with its zone.
 * Signers of all versions send only its key and text to other servers, so the text must keep
 * starting with the name.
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
