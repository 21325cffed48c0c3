// SPDX-License-Identifier: Apache-2.0
/** Finds some steered names among all zones, in small steps: there may be a million. */
import { isHidden } from "../../base/common/alias-id.ts";
import { valuesOf } from "../../base/common/packed-map.ts";
import type { FoundName } from "../../state/documents/documents.ts";
import { isPacked, namesIn } from "../../steering/resource/steered-names.ts";
import type { SteeredNames, Zone } from "../../steering/resource/types.ts";

export interface NamesQuery {
  /** "" for all. */
  readonly policy: string;
  readonly find: string;
  readonly limit: number;
}

export function* findNames(
  zones: Iterable<Pick<Zone, "steered">>,
  { policy, find, limit }: NamesQuery,
): Generator<void, readonly FoundName[]> {
  const wanted = find.toLowerCase();
  const isOwn = (row: { policy: string }): boolean =>
    policy === "" ? !isHidden(row.policy) : row.policy === policy;
  // A page that cannot have such a name is not unpacked.
  const mayHave = (part: SteeredNames): boolean =>
    !isPacked(part) ||
    (part[0]!.keys.includes(wanted) && [...valuesOf(part)].some((rows) => rows.some(isOwn)));
  const found: FoundName[] = [];
  for (const { steered } of zones) {
    for (const part of isPacked(steered) ? steered.map((page) => [page]) : [steered]) {
      yield;
      for (const row of mayHave(part) ? namesIn(part) : []) {
        if (!isOwn(row) || !row.owner.includes(wanted)) continue;
        if (found.push({ name: row.owner, types: row.types, policy: row.policy }) === limit)
          return found;
      }
    }
  }
  return found;
}
