// SPDX-License-Identifier: Apache-2.0
/** Follows CNAME and ALIAS records within their zone, to tell which addresses clients get. */
import { isSubdomain, lowerName } from "../dns/names.ts";

export interface NameRecords {
  /** The types of its records, with ALIAS. */
  readonly records: readonly number[];
  readonly steered: readonly number[];
  /** Of its CNAME or ALIAS. */
  readonly target: Uint8Array | null;
  /** At or below a zone cut. */
  readonly isDelegated: boolean;
}

export type RecordsAt = (owner: Uint8Array) => NameRecords;

const CHAIN_MAX = 8;

/** The types of the name at the end of the chain. Null if a policy, a wildcard or another zone may answer there. */
export function reachedTypes(
  owner: Uint8Array,
  apex: Uint8Array,
  recordsAt: RecordsAt,
  isInChild: (name: Uint8Array) => boolean,
): readonly number[] | null {
  let name = owner;
  for (let i = 0; i <= CHAIN_MAX && isSubdomain(name, apex) && !isInChild(name); i += 1) {
    const { records, steered, target, isDelegated } = recordsAt(name);
    if (isDelegated || steered.length > 0 || records.length === 0) return null;
    if (target === null) return records;
    name = lowerName(target);
  }
  return null;
}
