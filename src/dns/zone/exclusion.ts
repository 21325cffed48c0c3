// SPDX-License-Identifier: Apache-2.0
/** Which RRsets and steered types cannot stand at the same name. */
import { isSteerable, Type } from "../protocol/iana.ts";
import { rdataNames } from "../protocol/rdata.ts";
import { standsBesideCname } from "./findings.ts";
import type { RRset } from "./records.ts";

/** Whether one name cannot have both types (RFC 2181 §10.1). */
export function excludes(a: number, b: number): boolean {
  if (a === b) return false;
  return (a === Type.CNAME && !standsBesideCname(b)) || (b === Type.CNAME && !standsBesideCname(a));
}

/** Whether a policy answers in the place of this type. A row of it rests as long as that is so. */
export function isSteeredAway(steeredTypes: readonly number[], type: number): boolean {
  return steeredTypes.some((one) => one === type || excludes(one, type));
}

/** Whether a secondary hides a record of its primary behind the steering. It never hides a delegation or the like. */
export function isCoveredBySteering(steeredTypes: readonly number[], type: number): boolean {
  return isSteeredAway(steeredTypes, type) && isSteerable(type);
}

const isAddress = (type: number): boolean => type === Type.A || type === Type.AAAA;

/** Whether a name has to lose one of these types to get the other. */
export const displaces = (a: number, b: number): boolean =>
  excludes(a, b) || ([a, b].includes(Type.ALIAS) && [a, b].some(isAddress));

/** Data of the type of ALIAS that is no name is served as it is. */
export const isAliasTarget = (rdata: Uint8Array): boolean =>
  rdataNames(Type.ALIAS, rdata)[0]?.size === rdata.length;

/** Whether these RRsets of one name have an ALIAS that addresses keep from being followed. */
export function blockAlias(sets: readonly RRset[]): boolean {
  const target = sets.find(({ type }) => type === Type.ALIAS)?.rdatas[0];
  const isName = target !== undefined && isAliasTarget(target);
  return isName && sets.some(({ type }) => isAddress(type));
}
