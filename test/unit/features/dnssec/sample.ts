// SPDX-License-Identifier: Apache-2.0
/** A signed zone for the tests of this folder. */
import { type Fault, type FaultKey, fault } from "../../../../src/base/common/faults.ts";
import { generateKey } from "../../../../src/runtime/keys/key-pair.ts";
import { FLAGS_KSK } from "../../../../src/serving/sign/key-records.ts";
import { createFirstKeyState } from "../../../../src/serving/sign/key-state.ts";
import { DEFAULT_SIGNING } from "../../../../src/steering/resource/signing.ts";
import type { Zone } from "../../../../src/steering/resource/types.ts";

export const DAY = 86_400;
/** 2027-01-15T08:00:00Z */
export const NOW = 1_800_000_000;

export const PLAIN_ZONE: Zone = {
  ...{ apex: "example.org.", file: "org", steered: [] },
  transfer: {
    ...{ primaries: [], notify: [], catalog: null, steered: "refuse" },
    ...{ allowTransfer: [], allowNotify: [], allowUpdate: [] },
  },
};
export const ZONE: Zone = { ...PLAIN_ZONE, dnssec: DEFAULT_SIGNING };
export const STATE = createFirstKeyState(DEFAULT_SIGNING, [generateKey(13, FLAGS_KSK).key], NOW);

export const faultOf = (key: FaultKey, detail = key as string): Fault =>
  fault(key, { file: "", line: 0, column: 0 }, detail);
