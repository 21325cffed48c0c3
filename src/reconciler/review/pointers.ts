// SPDX-License-Identifier: Apache-2.0
/**
 * Follows a name through the zones of this server, to tell where its addresses come from. Unlike alias/follow.ts it
 * needs no compiled zones, so it works on files and changes that are not served yet.
 */
import type { ChainEnd } from "../../base/common/chain-end.ts";
import { NAME_SIZE_MAX } from "../../base/layout/limits.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { equalName, lowerName, nameToText, parentName } from "../../dns/protocol/names.ts";
import { isAliasTarget } from "../../dns/zone/exclusion.ts";

export interface NameRecords {
  /** The types of its records, with ALIAS. */
  readonly records: readonly number[];
  readonly steered: readonly number[];
  /** Of its CNAME or ALIAS. */
  readonly target: Uint8Array | null;
  readonly dname: Uint8Array | null;
  /** At or below a zone cut. */
  readonly isDelegated: boolean;
  /** For a name without records or policies. It may read the whole zone. */
  hasNamesBelow(): boolean;
}

export type RecordsAt = (owner: Uint8Array) => NameRecords;

/** Undefined if there is no such zone, null if its records are not known. */
export type Zones = (apex: Uint8Array) => RecordsAt | null | undefined;

const FAMILIES: readonly number[] = [Type.A, Type.AAAA];
const CHAIN_MAX = 16;
const ASTERISK = 0x2a;
const NO_ADDRESS: ChainEnd = { types: [] };

export const withZone =
  (zones: Zones, apex: Uint8Array, recordsAt: RecordsAt): Zones =>
  (name) =>
    equalName(name, apex) ? recordsAt : zones(name);

/** Without the zones that fail `isShown`. */
export const filterZones =
  (zones: Zones, isShown: (apex: Uint8Array) => boolean): Zones =>
  (name) => {
    const found = zones(name);
    return found !== undefined && isShown(name) ? found : undefined;
  };

export function chainEnd(owner: Uint8Array, zones: Zones): ChainEnd {
  let name = owner;
  for (let i = 0; i <= CHAIN_MAX; i += 1) {
    const step = stepFrom(name, zones) ?? { unknown: nameToText(name) };
    if (!(step instanceof Uint8Array)) return step;
    name = lowerName(step);
  }
  return NO_ADDRESS;
}

/** The end, the next name, or null if neither is known. */
type Step = ChainEnd | Uint8Array | null;

function stepFrom(name: Uint8Array, zones: Zones): Step {
  for (let apex: Uint8Array | null = name; apex !== null; apex = parentName(apex)) {
    const recordsAt = zones(apex);
    if (recordsAt !== undefined) return recordsAt && stepIn(name, apex, recordsAt);
  }
  return null;
}

/** RFC 4592 §3.3.1; RFC 6672 §3.2. */
function stepIn(name: Uint8Array, apex: Uint8Array, recordsAt: RecordsAt): Step {
  let found = recordsAt(name);
  if (!isEmpty(found)) return stepAt(name, apex, found);
  for (let above = name; above.length > apex.length && isEmpty(found); ) {
    const below = found;
    above = parentName(above)!;
    found = recordsAt(above);
    if (found.isDelegated) return null;
    if (found.dname !== null) {
      const next = Uint8Array.of(...name.subarray(0, -above.length), ...found.dname);
      return next.length <= NAME_SIZE_MAX ? next : NO_ADDRESS;
    }
    const wildcard = recordsAt(wildcardBelow(above));
    if (!isEmpty(wildcard))
      return below.hasNamesBelow() ? NO_ADDRESS : stepAt(wildcardBelow(above), apex, wildcard);
  }
  return NO_ADDRESS;
}

function stepAt(owner: Uint8Array, apex: Uint8Array, found: NameRecords): Step {
  const { records, steered, target } = found;
  if (found.isDelegated || steered.includes(Type.CNAME)) return null;
  const types = FAMILIES.filter((type) => records.includes(type));
  if (FAMILIES.some((type) => steered.includes(type)))
    return { types, steered: { apex: nameToText(apex), owner: nameToText(owner) } };
  return target !== null && isAliasTarget(target) ? target : { types };
}

const isEmpty = ({ records, steered }: NameRecords): boolean =>
  records.length + steered.length === 0;

export const wildcardBelow = (name: Uint8Array): Uint8Array => Uint8Array.of(1, ASTERISK, ...name);
