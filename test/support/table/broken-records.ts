// SPDX-License-Identifier: Apache-2.0
/** The ways in which the records of an endpoint are broken, for the tables of broken.ts. */
import { ENDPOINT_FLAG_RECORDS, RRSET_FLAG_STEERED } from "../../../src/base/layout/gen/enums.ts";
import * as at from "../../../src/base/layout/gen/table.ts";
import type { BrokenRow, Sites } from "./broken.ts";

/** Places of web/c, the third endpoint, which has an MX and a TXT. */
function placesOf({ v, steering }: Sites) {
  const list = v.u32[(steering + at.SEGMENT_SIZE + at.STEERING_ENDPOINTS) >> 2]!;
  const endpoint = steering + list + 2 * at.ENDPOINT_SIZE;
  const targetSize = v.u16[(endpoint + at.ENDPOINT_TARGET_SIZE) >> 1]!;
  const target = steering + v.u32[(endpoint + at.ENDPOINT_TARGET) >> 2]!;
  const node = target + Math.ceil(targetSize / 4) * 4;
  const ref = node + at.NODE_SIZE;
  return { endpoint, node, ref, rrset: steering + v.u32[(ref + at.RRSET_REF_DATA) >> 2]! };
}

type Breaker = (s: Sites, places: ReturnType<typeof placesOf>) => void;

const rows: readonly (readonly [string, Breaker])[] = [
  [
    "records-without-kind",
    ({ v }, { endpoint }) => {
      v.u16[(endpoint + at.ENDPOINT_FLAGS) >> 1] = ENDPOINT_FLAG_RECORDS;
    },
  ],
  ["records-none", ({ v }, { node }) => v.u8.fill(0, node, node + at.NODE_SIZE)],
  ["records-many", ({ v }, { node }) => v.u8.fill(255, node, node + at.NODE_SIZE)],
  ["records-descend", ({ v }, { ref }) => v.u8.set([17], ref + at.RRSET_REF_TYPE)],
  ["records-steered", ({ v }, { ref }) => v.u8.set([RRSET_FLAG_STEERED], ref + at.RRSET_REF_FLAGS)],
  ["records-outside", ({ v }, { ref }) => v.u8.set([0x10], ref + at.RRSET_REF_DATA + 3)],
  ["records-count", ({ v }, { rrset }) => v.u8.set([2], rrset + at.RRSET_COUNT)],
  // Behind RR head, preference and `mx` stands a pointer that nobody would patch.
  [
    "records-pointer",
    ({ v }, { rrset }) => v.u8.set([0xc0, 0], rrset + at.RRSET_SIZE + 12 + 2 + 3),
  ],
];

export function recordRows(): readonly BrokenRow[] {
  return rows.map(([name, breaker]) => ({
    ...{ name, base: "steered", key: "TABLE_STEERING", opener: "open-steering" },
    break: (s) => breaker(s, placesOf(s)),
  }));
}
