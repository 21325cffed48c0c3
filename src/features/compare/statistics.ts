// SPDX-License-Identifier: Apache-2.0
/** Whether two servers draw their answers alike, by samples of both. */
import type { Answer } from "./answer.ts";
import type { Cause, Clients } from "./types.ts";

/** Both servers were asked for the same client. */
export interface Draw {
  readonly clients: Clients;
  readonly subnet: string;
  readonly old: Answer;
  readonly new: Answer;
}

export const isSame = (draw: Draw): boolean => draw.old.text === draw.new.text;

export type Which = "old" | "new";

export interface Difference {
  readonly cause: Cause;
  /** The largest difference between the shares of a fact. */
  readonly size: number;
  /** Facts that only one server has given, by that server. */
  readonly only: Readonly<Record<Which, readonly string[]>>;
}

/** Standard deviations. Chance alone gives so many once in 2,000 times, and each difference is confirmed. */
const DEVIATIONS_MIN = 3.5;
/** What one server gives as often as this, and the other never, is no chance. */
const FOREIGN_SHARE_MIN = 0.05;

/** The gravest first. A fact begins with its cause. */
const ORDER = ["status", "records", "signatures", "ttl"] as const;

/** Records count singly, since two out of eight make 28 answers. */
export function factsOf({ status, records, ttl, isSigned }: Answer): readonly string[] {
  return [
    `status ${status}`,
    ...records.map((one) => `records ${one}`),
    `records (${records.length})`,
    `signatures ${isSigned}`,
    `ttl ${ttl}`,
  ];
}

export function sharesOf(draws: readonly Draw[], which: Which): ReadonlyMap<string, number> {
  const shares = new Map<string, number>();
  for (const draw of draws) {
    for (const fact of factsOf(draw[which]))
      shares.set(fact, (shares.get(fact) ?? 0) + 1 / draws.length);
  }
  return shares;
}

/** Whether the server has given different answers. */
export function varies(draws: readonly Draw[], which: Which): boolean {
  return draws.some((draw) => draw[which].text !== draws[0]![which].text);
}

/** A server that keeps a network at one endpoint has drawn once for each network. */
function independentCount(draws: readonly Draw[], which: Which): number {
  const networkOf = ({ subnet }: Draw): string => subnet.replace(/\.\d+\/\d+$/, "");
  const networks = new Set(draws.map(networkOf));
  const pairs = new Set(draws.map((one) => `${networkOf(one)} ${one[which].records}`));
  return pairs.size === networks.size ? networks.size : draws.length;
}

/** Null if chance explains all. A sample too small to meet each answer needs a `foreignShareMin` above 1. */
export function differenceOf(
  draws: readonly Draw[],
  foreignShareMin = FOREIGN_SHARE_MIN,
): Difference | null {
  if (draws.every(isSame)) return null;
  const [old, next] = [sharesOf(draws, "old"), sharesOf(draws, "new")];
  const [m, n] = [independentCount(draws, "old"), independentCount(draws, "new")];
  const found = [...new Set([...old.keys(), ...next.keys()])].flatMap((fact) => {
    const [p, q] = [old.get(fact) ?? 0, next.get(fact) ?? 0];
    const [size, mean] = [Math.abs(p - q), (p + q) / 2];
    const deviation = Math.sqrt(Math.max(0, mean * (1 - mean)) * (1 / m + 1 / n));
    const isForeign = p * q === 0 && size >= foreignShareMin;
    const isReal = isForeign || (size > 1e-6 && size > DEVIATIONS_MIN * deviation);
    return isReal ? { fact, size, only: q === 0 ? "old" : p === 0 ? "new" : null } : [];
  });
  const kind = ORDER.find((one) => found.some(({ fact }) => fact.startsWith(one)));
  if (kind === undefined) return null;
  const own = found.filter(({ fact }) => fact.startsWith(kind));
  const onlyOf = (which: Which) => own.flatMap(({ fact, only }) => (only === which ? fact : []));
  const only = { old: onlyOf("old"), new: onlyOf("new") };
  const cause = kind === "records" && only.old.length + only.new.length === 0 ? "shares" : kind;
  return { cause, size: Math.min(1, Math.max(...own.map(({ size }) => size))), only };
}

/** Answers that are shown of a sample. */
const SHOWN_MAX = 4;

/** Of the old and the new server: `80 % A 192.0.2.1, TTL 60; 20 % …`. Of many answers those that differ most. */
export function sampleTexts(old: readonly string[], next: readonly string[]): [string, string] {
  const [a, b] = [Map.groupBy(old, (one) => one), Map.groupBy(next, (one) => one)];
  const gap = (text: string) => Math.abs((a.get(text)?.length ?? 0) - (b.get(text)?.length ?? 0));
  const textOf = (groups: typeof a): string => {
    const all = [...groups.keys()].sort((x, y) => gap(y) - gap(x) || x.localeCompare(y));
    if (all.length === 1) return all[0]!;
    const shown = all
      .slice(0, SHOWN_MAX)
      .map((text) => `${Math.round((100 * groups.get(text)!.length) / old.length)} % ${text}`);
    return [...shown, ...(all.length > SHOWN_MAX ? ["…"] : [])].join("; ");
  };
  return [textOf(a), textOf(b)];
}
