// SPDX-License-Identifier: Apache-2.0
/**
 * Follows the CNAME, ALIAS, DNAME and wildcard records of a name through the zones of this server,
 * to find where its addresses come from. Unlike alias/follow.ts it needs no compiled zones, so it
 * also works on files and changes that are not served yet.
 */
import type { ChainEnd } from "../../base/common/chain-end.ts";
import { NAME_SIZE_MAX } from "../../base/layout/limits.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { equalName, lowerName, nameToText, parentName } from "../../dns/protocol/names.ts";
import { isAliasTarget } from "../../dns/zone/exclusion.ts";

export interface NameRecords {
  /** The types of the name's records, including ALIAS. */
  readonly records: readonly number[];
  /** The types that a policy answers. */
  readonly steered: readonly number[];
  /** The target of its CNAME or ALIAS. */
  readonly target: Uint8Array | null;
  readonly dname: Uint8Array | null;
  /** Whether the name is at or below a zone cut. */
  readonly isDelegated: boolean;
  /**
   * Whether a name without records or policies is an empty non-terminal. It may read the whole
   * zone.
   */
  hasNamesBelow(): boolean;
}

export type RecordsAt = (owner: Uint8Array) => NameRecords;

/**
 * Looks up a zone by its apex. Returns undefined if there is no such zone, and null if its records
 * are unknown.
 */
export type Zones = (apex: Uint8Array) => RecordsAt | null | undefined;

const FAMILIES: readonly number[] = [Type.A, Type.AAAA];
const CHAIN_MAX = 16;
const ASTERISK = 0x2a;
const NO_ADDRESS: ChainEnd = { types: [] };

/** Returns `zones` with one zone replaced or added. */
export const withZone =
  (zones: Zones, apex: Uint8Array, recordsAt: RecordsAt): Zones =>
  (name) =>
    equalName(name, apex) ? recordsAt : zones(name);

/** Returns `zones` without those for which `isShown` is false. */
export const filterZones =
  (zones: Zones, isShown: (apex: Uint8Array) => boolean): Zones =>
  (name) => {
    const recordsAt = zones(name);
    return recordsAt !== undefined && isShown(name) ? recordsAt : undefined;
  };

/**
 * Follows a name to the end of its chain. A chain longer than CHAIN_MAX, such as a loop, gives no
 * address.
 */
export function findChainEnd(owner: Uint8Array, zones: Zones): ChainEnd {
  let name = owner;
  for (let i = 0; i <= CHAIN_MAX; i += 1) {
    const step = resolveStep(name, zones) ?? { unknown: nameToText(name) };
    if (!(step instanceof Uint8Array)) return step;
    name = lowerName(step);
  }
  return NO_ADDRESS;
}

/** The end of the chain, the next name in it, or null if neither is known. */
type Step = ChainEnd | Uint8Array | null;

/** Takes one step from a name, in the closest enclosing zone. */
function resolveStep(name: Uint8Array, zones: Zones): Step {
  for (let apex: Uint8Array | null = name; apex !== null; apex = parentName(apex)) {
    const recordsAt = zones(apex);
    if (recordsAt !== undefined) return recordsAt && resolveInZone(name, apex, recordsAt);
  }
  return null;
}

/**
 * Takes one step within a zone. A name without records may match a DNAME (RFC 6672 §3.2) or a
 * wildcard (RFC 4592 §3.3.1) above it.
 */
function resolveInZone(name: Uint8Array, apex: Uint8Array, recordsAt: RecordsAt): Step {
  let node = recordsAt(name);
  if (!isEmpty(node)) return resolveAtNode(name, apex, node);

  // Climbs to the closest ancestor with records, and looks for a DNAME or wildcard at each step.
  // `nextCloser` is the node one label below that ancestor. If it has names below it, it exists,
  // and the wildcard does not match.
  for (let ancestor = name; ancestor.length > apex.length && isEmpty(node); ) {
    const nextCloser = node;
    ancestor = parentName(ancestor)!;
    node = recordsAt(ancestor);
    if (node.isDelegated) return null;
    if (node.dname !== null) {
      // Replaces the ancestor at the end of the name by the target of the DNAME.
      const next = Uint8Array.of(...name.subarray(0, -ancestor.length), ...node.dname);
      return next.length <= NAME_SIZE_MAX ? next : NO_ADDRESS;
    }

    const wildcard = recordsAt(wildcardBelow(ancestor));
    if (!isEmpty(wildcard))
      return nextCloser.hasNamesBelow()
        ? NO_ADDRESS
        : resolveAtNode(wildcardBelow(ancestor), apex, wildcard);
  }
  return NO_ADDRESS;
}

/**
 * The result is unknown at a delegation, and for a steered CNAME, whose target a policy chooses.
 * Steered addresses end the chain. Otherwise it goes on to the name's target, or ends with its
 * records.
 */
function resolveAtNode(owner: Uint8Array, apex: Uint8Array, node: NameRecords): Step {
  const { records, steered, target } = node;
  if (node.isDelegated || steered.includes(Type.CNAME)) return null;

  const types = FAMILIES.filter((type) => records.includes(type));
  if (FAMILIES.some((type) => steered.includes(type)))
    return { types, steered: { apex: nameToText(apex), owner: nameToText(owner) } };
  // ALIAS has a private type number, so its RDATA need not be a domain name.
  return target !== null && isAliasTarget(target) ? target : { types };
}

const isEmpty = ({ records, steered }: NameRecords): boolean =>
  records.length + steered.length === 0;

/** Returns `*.name` in wire format, where 1 is the length of the label. */
export const wildcardBelow = (name: Uint8Array): Uint8Array => Uint8Array.of(1, ASTERISK, ...name);
