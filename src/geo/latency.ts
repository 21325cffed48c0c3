// SPDX-License-Identifier: Apache-2.0
/**
 * Latencies that clients have measured, by region and POP.
 *
 * The list has a line for each measurement: an address or network, a POP, milliseconds. The figure
 * of a region and a POP is the 95th percentile, since a mean hides clients with high latency. With `isByNetwork` that
 * is taken for each network, and their median counts: the far end of a large region then does not decide for all. A
 * pair with fewer than SAMPLES_MIN measurements has no figure, and distance is used instead.
 */
import { keyHigh, parseLogged, parsePrefix } from "./prefix.ts";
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
  for (const [i, line] of text.split(/\r\n|\r|\n/).entries()) {
    const found = readLine(line, pops);
    if (typeof found !== "string") take(found.address, found.pop, found.ms);
    // The first line may be a title.
    else if (line.trim() !== "" && i > 0) {
      if (seen.skipped === 0) seen.firstSkipped = i + 1;
      seen.why ??= found;
      seen.skipped += 1;
    }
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
  map: Pick<FoldedMap, "v4Starts" | "v4Leaves" | "v6High" | "v6Low" | "v6Leaves">,
  isByNetwork = false,
): Latencies {
  const cells = new Map<string, { region: number; pop: string; all: Map<number, number[]> }>();
  const seen = readMeasurements(text, pops, (address, pop, ms) => {
    const region = regionAt(map, address);
    const key = `${region} ${pop}`;
    const cell = cells.get(key) ?? { region, pop, all: new Map<number, number[]>() };
    cells.set(key, cell);
    const network = isByNetwork ? networkKey(address) : 0;
    if (!cell.all.get(network)?.push(ms)) cell.all.set(network, [ms]);
  });
  const rows = [...cells.values()].flatMap(({ region, pop, all }) => {
    const networks = [...all.values()];
    if (networks.reduce((sum, { length }) => sum + length, 0) < SAMPLES_MIN) return [];
    const figures = networks.map((one) => percentileOf(one, PERCENTILE));
    return [{ region, pop, ms: percentileOf(figures, 0.5) }];
  });
  return { rows, ...seen };
}

/** A field in quotes or after a tab, as spreadsheets write numbers with a comma. */
const COMMA_NUMBER = /(?<=["\t])\d+,\d+(?:\.\d+)?(?=["\t]|\s*$)/g;

/** `1,250.5` or `12,5` with a point alone. `1,250` could be either, and becomes no number. */
function withoutComma(number: string): string {
  if (/,\d{3}\./.test(number)) return number.replace(",", "");
  return /^[1-9]\d{0,2},\d{3}$/.test(number) ? "" : number.replace(",", ".");
}

/** Fields in any order, as each has its own form; a semicolon allows decimal commas. A string is an error. */
function readLine(text: string, pops: ReadonlySet<string>) {
  const isDecimalComma = text.includes(";");
  const line = isDecimalComma ? text : text.replace(COMMA_NUMBER, withoutComma);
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
  if (Number.isNaN(ms) && line !== text)
    return "its comma may mark thousands or decimals: write milliseconds as 1250 or 1.25";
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
