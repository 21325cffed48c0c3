// SPDX-License-Identifier: Apache-2.0
/** Lists of RRsets, in the form that blocks of variants are built from. */
import type { VariantSets } from "../../../src/serving/table/variants.ts";

/** All subsets of one to `most` items, each in the order of `items`. */
export function subsetsOf<T>(items: readonly T[], most: number): T[][] {
  const all: T[][] = [[]];
  for (const item of items) {
    all.push(...all.filter((one) => one.length < most).map((one) => [...one, item]));
  }
  return all.slice(1);
}

export function variantSets(rrsets: readonly (readonly Uint8Array[])[]): VariantSets {
  const rdatas = [...new Set(rrsets.flat())];
  let end = 0;
  return {
    rdatas,
    members: Uint32Array.from(rrsets.flat(), (rdata) => rdatas.indexOf(rdata)),
    ends: Uint32Array.from(rrsets, ({ length }) => {
      end += length;
      return end;
    }),
  };
}
