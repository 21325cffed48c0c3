// SPDX-License-Identifier: Apache-2.0
/** Follows CNAME and ALIAS records within their zone, to tell which addresses clients get. */
import { equalName, isSubdomain, lowerName, parentName } from "../dns/names.ts";
import { isAliasTarget } from "../zone/exclusion.ts";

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
const ASTERISK = 0x2a;

/** The types at the end of the chain; none for a loop. Null if a policy, a distant wildcard or another zone may answer. */
export function reachedTypes(
  owner: Uint8Array,
  apex: Uint8Array,
  recordsAt: RecordsAt,
  isInChild: (name: Uint8Array) => boolean,
): readonly number[] | null {
  const chain: Uint8Array[] = [];
  for (let name = owner; chain.length <= CHAIN_MAX; ) {
    if (!isSubdomain(name, apex) || isInChild(name)) return null;
    if (chain.some((one) => equalName(one, name))) return [];
    let found = recordsAt(name);
    if (
      chain.length > 0 &&
      name.length > apex.length &&
      found.records.length + found.steered.length === 0
    )
      found = recordsAt(wildcardBelow(parentName(name)!));
    const { records, steered, target, isDelegated } = found;
    if (isDelegated || steered.length > 0 || records.length === 0) return null;
    if (target === null || !isAliasTarget(target)) return records;
    chain.push(name);
    name = lowerName(target);
  }
  return null;
}

export const wildcardBelow = (name: Uint8Array): Uint8Array => Uint8Array.of(1, ASTERISK, ...name);
