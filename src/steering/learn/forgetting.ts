// SPDX-License-Identifier: Apache-2.0
/**
 * Selects the measured latencies that an operator wants the server to forget, by map, region and
 * POP.
 */

/** Plain data: the servers of a cluster share it. A part that is not given selects all. */
export interface Selection {
  readonly maps?: readonly string[] | undefined;
  /** It includes the regions below it: `EU` selects `EU/DE`. */
  readonly region?: string | undefined;
  readonly pops?: readonly string[] | undefined;
}

export function isSelected(
  selection: Selection,
  { map, region, pop }: { readonly map: string; readonly region: string; readonly pop: string },
): boolean {
  if (selection.maps?.includes(map) === false) return false;
  if (selection.pops?.includes(pop) === false) return false;
  return selection.region === undefined || isWithin(region, selection.region);
}

export function isWithin(region: string, outer: string): boolean {
  return `${region}/`.startsWith(`${outer}/`);
}
