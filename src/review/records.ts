// SPDX-License-Identifier: Apache-2.0
/** The harms of a change of records: names, address families and chains of trust that end. */
import { Type } from "../dns/iana.ts";
import { nameToText } from "../dns/names.ts";
import type { ZoneDiff } from "../zone/diff.ts";
import { rrsetKey } from "../zone/records.ts";

/** Names in one line. */
const NAMED_MAX = 3;
const UNDERSCORE = 0x5f;

/** The target of these is taken to have addresses. */
export const isPointer = (type: number): boolean => type === Type.CNAME || type === Type.ALIAS;

export interface RecordReview {
  /** `gone`: types that the name has no more. `left`: those of its records and policies afterwards. */
  add(owner: Uint8Array, gone: readonly number[], left: readonly number[]): void;
  /** The same in whatever order the names came. */
  lines(): string[];
}

/** Names such as `_acme-challenge` come and go all the time, so their end is no harm. */
export function createRecordReview(): RecordReview {
  const found = new Map<string, { first: string[]; count: number }>();
  return {
    add(owner, gone, left) {
      if (owner[1] === UNDERSCORE) return;
      for (const harm of new Set(gone.flatMap((type) => harmOf(type, left) ?? []))) {
        const { first = [], count = 0 } = found.get(harm) ?? {};
        const names = [...first, nameToText(owner)].sort().slice(0, NAMED_MAX);
        found.set(harm, { first: names, count: count + 1 });
      }
    },
    lines: () =>
      Array.from(found, ([harm, { first, count }]) => {
        const more = count > NAMED_MAX ? ` and ${count - NAMED_MAX} more` : "";
        return `${first.join(", ")}${more}: ${harm}`;
      }).sort(),
  };
}

/** `typesAfter`: of the records and policies that a name has afterwards. */
export function reviewRecords(
  { removed, added }: ZoneDiff,
  typesAfter: (owner: Uint8Array) => readonly number[],
): string[] {
  const replaced = new Set(added.map(rrsetKey));
  const gone = removed.filter((set) => !replaced.has(rrsetKey(set)));
  const review = createRecordReview();
  for (const sets of Map.groupBy(gone, ({ owner }) => nameToText(owner)).values()) {
    const { owner } = sets[0]!;
    review.add(
      owner,
      sets.map(({ type }) => type),
      typesAfter(owner),
    );
  }
  return review.lines();
}

function harmOf(gone: number, left: readonly number[]): string | null {
  if (left.length === 0) return "no records are left";
  if (left.includes(gone)) return null;
  if (gone === Type.DS) return "the zone stops validating without its DS";
  if (gone === Type.DNSKEY) return "validators reject the zone while its parent has a DS";
  if (left.some(isPointer)) return null;
  if (gone === Type.A || gone === Type.AAAA)
    return `all clients get no ${gone === Type.A ? "IPv4" : "IPv6"} address`;
  const hasAddress = left.includes(Type.A) || left.includes(Type.AAAA);
  return isPointer(gone) && !hasAddress ? "all clients get no address" : null;
}

/** For the refusal of a change with harms, under `node.requireForce`. */
export const NEEDS_FORCE = "The change would do harm. If this is intended, use force";
