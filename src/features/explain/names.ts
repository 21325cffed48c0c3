// SPDX-License-Identifier: Apache-2.0
/**
 * Searches the steered names of all zones by text and by policy. It is a generator that yields
 * often, since there may be a million names.
 */
import { isHidden } from "../../base/common/alias-id.ts";
import { valuesOf } from "../../base/common/packed-map.ts";
import type { FoundName } from "../../state/documents/documents.ts";
import { isPacked, iterateSteeredNames } from "../../steering/resource/steered-names.ts";
import type { SteeredNames, Zone } from "../../steering/resource/types.ts";

export interface NamesQuery {
  /** Only names of this policy; "" for all. */
  readonly policy: string;
  /** Only names that contain this text. */
  readonly find: string;
  readonly limit: number;
}

export function* findNames(
  zones: Iterable<Pick<Zone, "steered">>,
  { policy, find, limit }: NamesQuery,
): Generator<void, readonly FoundName[]> {
  const wanted = find.toLowerCase();
  const matchesPolicy = (row: { policy: string }): boolean =>
    policy === "" ? !isHidden(row.policy) : row.policy === policy;
  // A large zone keeps its names in packed pages. A page that cannot contain a match is not
  // unpacked.
  const mayContainMatch = (part: SteeredNames): boolean =>
    !isPacked(part) ||
    (part[0]!.keys.includes(wanted) &&
      [...valuesOf(part)].some((rows) => rows.some(matchesPolicy)));

  const matches: FoundName[] = [];
  for (const { steered } of zones) {
    for (const part of isPacked(steered) ? steered.map((page) => [page]) : [steered]) {
      yield;
      for (const row of mayContainMatch(part) ? iterateSteeredNames(part) : []) {
        if (!matchesPolicy(row) || !row.owner.includes(wanted)) continue;
        if (matches.push({ name: row.owner, types: row.types, policy: row.policy }) === limit)
          return matches;
      }
    }
  }
  return matches;
}
