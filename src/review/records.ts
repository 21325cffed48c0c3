// SPDX-License-Identifier: Apache-2.0
/** The harms of a change of records: names and address families that end. */
import { listText } from "../base/list-text.ts";
import { Type } from "../dns/iana.ts";
import { nameToText } from "../dns/names.ts";
import type { ZoneDiff } from "../zone/diff.ts";
import { rrsetKey } from "../zone/records.ts";

const FAMILIES = { A: "IPv4", AAAA: "IPv6" } as const;
export type Family = keyof typeof FAMILIES;

/** Names in one line. */
const NAMED_MAX = 3;
const UNDERSCORE = 0x5f;

/** The target of these is taken to have addresses. */
const isPointer = (type: number): boolean => type === Type.CNAME || type === Type.ALIAS;

/**
 * `typesAfter`: of the records and policies that a name has afterwards. Names such as `_acme-challenge` come and
 * go all the time, so their end is no harm.
 */
export function reviewRecords(
  { removed, added }: ZoneDiff,
  typesAfter: (owner: Uint8Array) => readonly number[],
): string[] {
  const replaced = new Set(added.map(rrsetKey));
  const namesBy = new Map<string, Set<string>>();
  for (const set of removed) {
    if (replaced.has(rrsetKey(set)) || set.owner[1] === UNDERSCORE) continue;
    const harm = harmOf(set.type, typesAfter(set.owner));
    if (harm !== null)
      namesBy.set(harm, (namesBy.get(harm) ?? new Set()).add(nameToText(set.owner)));
  }
  return [...namesBy].map(([harm, names]) => `${listText([...names], NAMED_MAX)}: ${harm}`);
}

function harmOf(gone: number, left: readonly number[]): string | null {
  if (left.length === 0) return "no records are left";
  if (left.includes(gone) || left.some(isPointer)) return null;
  if (gone === Type.A || gone === Type.AAAA)
    return `all clients get no ${gone === Type.A ? FAMILIES.A : FAMILIES.AAAA} address`;
  const hasAddress = left.includes(Type.A) || left.includes(Type.AAAA);
  return isPointer(gone) && !hasAddress ? "all clients get no address" : null;
}

/** For the refusal of a change with harms, under `node.requireForce`. */
export const NEEDS_FORCE = "The change would do harm. If this is intended, use force";
