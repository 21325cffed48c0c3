// SPDX-License-Identifier: Apache-2.0
/**
 * Latencies that clients have measured, by region and POP.
 *
 * The list has a line for each measurement: an address or network, a POP, milliseconds. The figure
 * of a region and a POP is the 95th percentile, since a mean hides clients with high latency. With `isByNetwork` that
 * is taken for each network, and their median counts: the far end of a large region then does not decide for all. A
 * pair with fewer than SAMPLES_MIN measurements has no figure, and distance is used instead.
 */
import { type Header, readHeader, readLine } from "./latency-lines.ts";
import { keyHigh } from "./prefix.ts";
import type { FoldedMap } from "./types.ts";

/** Below it a percentile is the luck of one client. */
export const SAMPLES_MIN = 20;
const PERCENTILE = 0.95;

export interface Latency {
  /** Index of the region. */
  readonly region: number;
  readonly pop: string;
  readonly ms: number;
}

export interface Latencies {
  readonly rows: readonly Latency[];
  /** Lines that are no measurements, and the first of them. Titles and empty lines do not count. */
  readonly skipped: number;
  readonly firstSkipped: number;
  /** What that line lacks. */
  readonly why?: string;
}

/** Calls `take` for each measurement. */
export function readMeasurements(
  text: string,
  pops: ReadonlySet<string>,
  take: (address: Uint8Array, pop: string, ms: number) => void,
): Omit<Latencies, "rows"> {
  const seen: { skipped: number; firstSkipped: number; why?: string } = {
    skipped: 0,
    firstSkipped: 0,
  };
  let header: Header | null = null;
  let lineNumber = 0;
  // An array of millions of lines would take twice the memory of their text.
  for (const [, line = ""] of text.matchAll(/([^\r\n]*)(?:\r\n|\r|\n|$)/g)) {
    lineNumber += 1;
    const found = readLine(line, pops, header);
    if (!("error" in found)) {
      take(found.address, found.pop, found.ms);
      continue;
    }

    // Files that were joined have several headers.
    const next = readHeader(line);
    header = next ?? header;
    const isTitle = next !== null || (lineNumber === 1 && found.lacksAddress);
    if (isTitle || /^[\s,;"]*$/.test(line)) continue;

    if (seen.skipped === 0) seen.firstSkipped = lineNumber;
    seen.why ??= found.error;
    seen.skipped += 1;
  }
  return seen;
}

/** Sorts `values`. */
export function percentileOf(values: number[], part: number): number {
  return values.sort((a, b) => a - b)[Math.ceil(values.length * part) - 1]!;
}

/** A /24, or a /32 of IPv6. */
const networkKey = (octets: Uint8Array): number =>
  octets.length === 4 ? -1 - (keyHigh(octets) >>> 8) : keyHigh(octets);

export function readLatencies(
  text: string,
  pops: ReadonlySet<string>,
  map: FoldedMap,
  isByNetwork = false,
): Latencies {
  const cells = new Map<string, { region: number; pop: string; all: Map<number, number[]> }>();
  const count = (region: number, address: Uint8Array, pop: string, ms: number): void => {
    const key = `${region} ${pop}`;
    const cell = cells.get(key) ?? { region, pop, all: new Map<number, number[]>() };
    cells.set(key, cell);
    const network = isByNetwork ? networkKey(address) : 0;
    if (!cell.all.get(network)?.push(ms)) cell.all.set(network, [ms]);
  };

  const parents = indexParents(map.regions);
  const seen = readMeasurements(text, pops, (address, pop, ms) => {
    const region = regionAt(map, address);
    count(region, address, pop, ms);
    if (parents.has(region)) count(parents.get(region)!, address, pop, ms);
  });

  const rows = [...cells.values()].flatMap(({ region, pop, all }) => {
    const networks = [...all.values()];
    if (networks.reduce((sum, { length }) => sum + length, 0) < SAMPLES_MIN) return [];
    const figures = networks.map((one) => percentileOf(one, PERCENTILE));
    return [{ region, pop, ms: percentileOf(figures, 0.5) }];
  });
  return { rows: completeProviders(rows, parents), ...seen };
}

/** A provider that lacks a POP gets all figures of its parent, since figures of different clients cannot be compared. */
function completeProviders(
  rows: readonly Latency[],
  parents: ReadonlyMap<number, number>,
): Latency[] {
  const byRegion = Map.groupBy(rows, ({ region }) => region);
  for (const [region, parent] of parents) {
    const inherited = (byRegion.get(parent) ?? []).map((row) => ({ ...row, region }));
    if (byRegion.get(region)?.length !== inherited.length) byRegion.set(region, inherited);
  }
  return [...byRegion.values()].flat();
}

/** By the index of a provider's region: that of its parent. */
function indexParents(regions: FoldedMap["regions"]): Map<number, number> {
  const indexes = new Map(regions.map(({ name }, i) => [name, i]));
  return new Map(regions.flatMap(({ parent }, i) => (parent ? [[i, indexes.get(parent)!]] : [])));
}

/** The last network that does not begin behind the address. */
function regionAt(
  { v4Starts, v4Leaves, v6High, v6Low, v6Leaves }: FoldedMap,
  octets: Uint8Array,
): number {
  const view = new DataView(octets.buffer, octets.byteOffset);
  const high = view.getUint32(0);
  const low = octets.length === 4 ? 0 : view.getUint32(4);
  const [starts, leaves] = octets.length === 4 ? [v4Starts, v4Leaves] : [v6High, v6Leaves];
  const isBehind = (i: number): boolean =>
    starts[i]! > high || (octets.length > 4 && starts[i] === high && v6Low[i]! > low);
  let from = 0;
  let to = starts.length;
  while (to - from > 1) {
    const middle = (from + to) >>> 1;
    if (isBehind(middle)) to = middle;
    else from = middle;
  }
  return leaves[from]! & 0xffff;
}

/** The sources of latencies that clients have measured. */
export const clientSources = ["browsers", "agents"] as const;
/** All sources of latencies; the first one that has a figure decides. */
export const latencySources = [...clientSources, "probes"] as const;
export type LatencySource = (typeof latencySources)[number];
