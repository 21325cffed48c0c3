// SPDX-License-Identifier: Apache-2.0
/** Recognises zones that only lack something from another server. */

import { type FaultKey } from "../../base/common/faults.ts";
import { type ZoneRecord } from "./state.ts";

/** Something that a zone needs from another server. The zone is tried again when it has arrived. */
type Lack = "revision" | "store" | "keys" | "signatures";

/** The faults that mean only that something has not arrived yet. */
const LACKS: Partial<Record<FaultKey, Lack>> = {
  ZONE_AWAITS_REVISION: "revision",
  ZONE_STORE_UNREADABLE: "store",
  DNSSEC_KEY_AWAITED: "keys",
  DNSSEC_NOT_RECEIVED: "signatures",
};

/** The thing that the zone still needs from other servers, according to its faults. */
export function findZoneLack({ faults }: Pick<ZoneRecord, "faults">): Lack | undefined {
  return faults.map(({ key }) => LACKS[key]).find((lack) => lack !== undefined);
}
