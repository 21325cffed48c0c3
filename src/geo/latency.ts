// SPDX-License-Identifier: Apache-2.0
/**
 * Latencies that clients have measured, by region and POP.
 *
 * The list has a line for each measurement: an address or network, a POP, milliseconds. The figure
 * of a region and a POP is the 95th percentile, since a mean hides clients with high latency. A
 * pair with fewer than SAMPLES_MIN measurements has no figure, and distance is used instead.
 */
import { parseLogged, parsePrefix } from "./prefix.ts";
import type { FoldedMap } from "./types.ts";

/** Below it a percentile is the luck of one client. */
export const SAMPLES_MIN = 20;
const PERCENTILE = 0.95;
/** What takes longer was no measurement of a network. */
const MS_MAX = 10_000;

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

export function readLatencies(
  text: string,
  pops: ReadonlySet<string>,
  map: Pick<FoldedMap, "v4Starts" | "v4Leaves" | "v6High" | "v6Low" | "v6Leaves">,
): Latencies {
  const cells = new Map<string, { region: number; pop: string; all: number[] }>();
  const seen: { skipped: number; firstSkipped: number; why?: string } = {
    skipped: 0,
    firstSkipped: 0,
  };
  text.split(/\r\n|\r|\n/).forEach((line, i) => {
    const found = readLine(line, pops);
    if (typeof found === "string") {
      // The first line may be a title.
      if (line.trim() === "" || i === 0) return;
      if (seen.skipped === 0) seen.firstSkipped = i + 1;
      seen.why ??= found;
      seen.skipped += 1;
      return;
    }
    const region = regionAt(map, found.address);
    const key = `${region} ${found.pop}`;
    const cell = cells.get(key) ?? { region, pop: found.pop, all: [] };
    cells.set(key, cell);
    cell.all.push(found.ms);
  });
  const rows = [...cells.values()].flatMap(({ region, pop, all }) => {
    if (all.length < SAMPLES_MIN) return [];
    all.sort((a, b) => a - b);
    return [{ region, pop, ms: all[Math.ceil(all.length * PERCENTILE) - 1]! }];
  });
  return { rows, ...seen };
}

/** Fields in any order, as each has its own form; a semicolon allows decimal commas. A string is an error. */
function readLine(line: string, pops: ReadonlySet<string>) {
  const isDecimalComma = line.includes(";");
  const words = line.split(isDecimalComma ? /[;\t"]+/ : /[\s,"]+/).map((word) => word.trim());
  let address: Uint8Array | null = null;
  let pop = "";
  let ms = Number.NaN;
  for (const word of words) {
    const number = Number(isDecimalComma ? word.replace(",", ".") : word);
    if (word === "") continue;
    if (pops.has(word) && pop === "") pop = word;
    else if (Number.isFinite(number)) ms = number;
    else address ??= octetsOf(word);
  }
  if (address === null) return "it has no address or network of clients";
  if (pop === "") return "it has no id of a POP";
  if (!(ms > 0 && ms <= MS_MAX)) return `it has no milliseconds above 0 and up to ${MS_MAX}`;
  return { address, pop, ms };
}

function octetsOf(word: string): Uint8Array | null {
  const address = parseLogged(word);
  if (address !== null) return address.octets;
  const prefix = word.includes("/") ? parsePrefix(word) : "";
  return typeof prefix === "string" ? null : prefix.octets;
}

/** The last network that does not begin behind the address. */
function regionAt(
  { v4Starts, v4Leaves, v6High, v6Low, v6Leaves }: Parameters<typeof readLatencies>[2],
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
