// SPDX-License-Identifier: Apache-2.0
/**
 * Reads a file of latencies that clients have measured, and computes one figure for each pair of
 * region and POP.
 *
 * Each line is one measurement: an address or network, a POP, and milliseconds. The figure is the
 * 95th percentile, since a mean hides clients with high latency. With `isByNetwork` the percentile
 * is taken for each network, and the figure is their median, so that the far end of a large region
 * does not decide for all. A pair with fewer than SAMPLES_MIN measurements has no figure, and
 * distance is used instead.
 */
import { type Header, parseLatencyHeader, parseLatencyLine } from "./latency-lines.ts";
import { keyHigh } from "./prefix.ts";
import type { FoldedMap } from "./types.ts";

/** With fewer measurements, a single client would decide the percentile. */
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
  /**
   * The number of unusable lines, and the line number of the first. Headers and empty lines are not
   * counted.
   */
  readonly skipped: number;
  readonly firstSkipped: number;
  /** What is wrong with the first unusable line. */
  readonly why?: string;
}

/** Calls `take` for each measurement. */
export function readMeasurements(
  text: string,
  pops: ReadonlySet<string>,
  take: (address: Uint8Array, pop: string, ms: number) => void,
): Omit<Latencies, "rows"> {
  const problems: { skipped: number; firstSkipped: number; why?: string } = {
    skipped: 0,
    firstSkipped: 0,
  };
  let header: Header | null = null;
  let lineNumber = 0;
  // The text is not split, because an array of millions of lines would take twice its memory.
  for (const [, line = ""] of text.matchAll(/([^\r\n]*)(?:\r\n|\r|\n|$)/g)) {
    lineNumber += 1;
    const parsed = parseLatencyLine(line, pops, header);
    if (!("error" in parsed)) {
      take(parsed.address, parsed.pop, parsed.ms);
      continue;
    }

    // Concatenated files have several headers.
    const newHeader = parseLatencyHeader(line);
    header = newHeader ?? header;
    // A first line without an address is taken for a heading, even if its titles are unknown.
    const isTitle = newHeader !== null || (lineNumber === 1 && parsed.lacksAddress);
    if (isTitle || /^[\s,;"]*$/.test(line)) continue;

    if (problems.skipped === 0) problems.firstSkipped = lineNumber;
    problems.why ??= parsed.error;
    problems.skipped += 1;
  }
  return problems;
}

/** Returns the nearest-rank percentile; `part` is from 0 to 1. It sorts `values` in place. */
export function computePercentile(values: number[], part: number): number {
  return values.sort((a, b) => a - b)[Math.ceil(values.length * part) - 1]!;
}

/**
 * Identifies the address's network: its /24 as a negative number, or its IPv6 /32 as a number from
 * 0 up. `keyHigh` gives the first 32 bits.
 */
const networkKey = (octets: Uint8Array): number =>
  octets.length === 4 ? -1 - (keyHigh(octets) >>> 8) : keyHigh(octets);

export function readLatencies(
  text: string,
  pops: ReadonlySet<string>,
  map: FoldedMap,
  isByNetwork = false,
): Latencies {
  // One cell for each region and POP. `all` holds its measurements, by network.
  const cells = new Map<string, { region: number; pop: string; all: Map<number, number[]> }>();
  const addSample = (region: number, address: Uint8Array, pop: string, ms: number): void => {
    const key = `${region} ${pop}`;
    const cell = cells.get(key) ?? { region, pop, all: new Map<number, number[]>() };
    cells.set(key, cell);
    // Without `isByNetwork` all samples share one list, and the median below is of one figure.
    const network = isByNetwork ? networkKey(address) : 0;
    // Appends to the network's list, or starts that list.
    if (!cell.all.get(network)?.push(ms)) cell.all.set(network, [ms]);
  };

  // A provider's region has the clients of one large AS within its parent region. Its samples count
  // for both.
  const parents = indexParents(map.regions);
  const problems = readMeasurements(text, pops, (address, pop, ms) => {
    const region = findRegionIndex(map, address);
    addSample(region, address, pop, ms);
    if (parents.has(region)) addSample(parents.get(region)!, address, pop, ms);
  });

  const rows = [...cells.values()].flatMap(({ region, pop, all }) => {
    const networks = [...all.values()];
    if (networks.reduce((sum, { length }) => sum + length, 0) < SAMPLES_MIN) return [];
    const figures = networks.map((samples) => computePercentile(samples, PERCENTILE));
    return [{ region, pop, ms: computePercentile(figures, 0.5) }];
  });
  return { rows: completeProviders(rows, parents), ...problems };
}

/**
 * A provider's region that lacks a figure for some POP gets all figures of its parent region
 * instead, since figures of different clients cannot be compared.
 */
function completeProviders(
  rows: readonly Latency[],
  parents: ReadonlyMap<number, number>,
): Latency[] {
  const byRegion = Map.groupBy(rows, ({ region }) => region);
  for (const [region, parent] of parents) {
    const inherited = (byRegion.get(parent) ?? []).map((row) => ({ ...row, region }));
    // The parent has every sample of the provider, so equal lengths mean the same POPs.
    if (byRegion.get(region)?.length !== inherited.length) byRegion.set(region, inherited);
  }
  return [...byRegion.values()].flat();
}

/** Maps the index of each provider's region to that of its parent region. */
function indexParents(regions: FoldedMap["regions"]): Map<number, number> {
  const indexes = new Map(regions.map(({ name }, i) => [name, i]));
  return new Map(regions.flatMap(({ parent }, i) => (parent ? [[i, indexes.get(parent)!]] : [])));
}

/**
 * Finds the region of an address by a binary search for the last network that starts at or before
 * it.
 */
function findRegionIndex(
  { v4Starts, v4Leaves, v6High, v6Low, v6Leaves }: FoldedMap,
  octets: Uint8Array,
): number {
  // `high` is the first 32 bits of the address, and `low` the next 32 of an IPv6 address.
  const view = new DataView(octets.buffer, octets.byteOffset);
  const high = view.getUint32(0);
  const low = octets.length === 4 ? 0 : view.getUint32(4);
  const [starts, leaves] = octets.length === 4 ? [v4Starts, v4Leaves] : [v6High, v6Leaves];
  const startsAfter = (i: number): boolean =>
    starts[i]! > high || (octets.length > 4 && starts[i] === high && v6Low[i]! > low);

  let from = 0;
  let to = starts.length;
  while (to - from > 1) {
    const middle = (from + to) >>> 1;
    if (startsAfter(middle)) to = middle;
    else from = middle;
  }
  // The low 16 bits of a leaf are the index of its region.
  return leaves[from]! & 0xffff;
}

/** The sources of latencies that clients have measured. */
export const clientSources = ["browsers", "agents"] as const;
/** All sources of latencies, in order of precedence. The first that has a figure is used. */
export const latencySources = [...clientSources, "probes"] as const;
export type LatencySource = (typeof latencySources)[number];
