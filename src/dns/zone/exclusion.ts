// SPDX-License-Identifier: Apache-2.0
/**
 * Predicates for the record types that one name cannot have together: CNAME and other data, ALIAS
 * and addresses, and static records beside the types that a steering policy answers.
 */
import { isSteerable, Type } from "../protocol/iana.ts";
import { rdataNames } from "../protocol/rdata.ts";
import { mayCoexistWithCname } from "./findings.ts";
import type { RRset } from "./records.ts";

/** Whether one name cannot have both types (RFC 2181 §10.1). */
export function excludes(a: number, b: number): boolean {
  if (a === b) return false;
  return (
    (a === Type.CNAME && !mayCoexistWithCname(b)) || (b === Type.CNAME && !mayCoexistWithCname(a))
  );
}

/**
 * Whether a policy answers this type, or one that excludes it. A stored record of this type is not
 * served while that holds.
 */
export function isSteeredAway(steeredTypes: readonly number[], type: number): boolean {
  return steeredTypes.some((steeredType) => steeredType === type || excludes(steeredType, type));
}

/**
 * Whether a secondary serves its own steering in place of a record from its primary. It never hides
 * structural types such as NS.
 */
export function isCoveredBySteering(steeredTypes: readonly number[], type: number): boolean {
  return isSteeredAway(steeredTypes, type) && isSteerable(type);
}

const isAddress = (type: number): boolean => type === Type.A || type === Type.AAAA;

/** Whether a name has to lose one of these types to get the other. */
export const displaces = (a: number, b: number): boolean =>
  excludes(a, b) || ([a, b].includes(Type.ALIAS) && [a, b].some(isAddress));

/**
 * Whether ALIAS RDATA is a domain name. Other data under that private type number is served
 * unchanged.
 */
export const isAliasTarget = (rdata: Uint8Array): boolean =>
  rdataNames(Type.ALIAS, rdata)[0]?.size === rdata.length;

/**
 * Whether these RRsets of one name have an ALIAS that cannot be followed because of A or AAAA
 * records beside it.
 */
export function hasBlockedAlias(sets: readonly RRset[]): boolean {
  const target = sets.find(({ type }) => type === Type.ALIAS)?.rdatas[0];
  const isName = target !== undefined && isAliasTarget(target);
  return isName && sets.some(({ type }) => isAddress(type));
}
