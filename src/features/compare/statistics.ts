// SPDX-License-Identifier: Apache-2.0
/**
 * Decides from samples whether two servers give their answers in the same proportions. Each answer
 * is split into facts, such as its status, its TTL and each of its records, and the shares of each
 * fact are compared.
 */
import type { Answer } from "./answer.ts";
import type { Cause, Clients } from "./types.ts";

/** The answers of both servers for the same client. */
export interface Draw {
  /** The class of clients, such as a region, of which `subnet` is one. */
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
  /** The facts that only one server has given, listed under that server. */
  readonly only: Readonly<Record<Which, readonly string[]>>;
}

/**
 * The least difference that counts, in standard deviations. Chance alone gives that once in 2,000
 * times, and each difference is confirmed by a second sample.
 */
const DEVIATIONS_MIN = 3.5;
/**
 * A foreign fact is one that only one server gives. With at least this share, it is not due to
 * chance.
 */
const FOREIGN_SHARE_MIN = 0.05;

/** The kinds of fact, the most serious first. The text of a fact begins with its kind. */
const FACT_KINDS = ["status", "records", "signatures", "ttl"] as const;

/**
 * Splits an answer into facts. Each record is a fact of its own, since choosing two out of eight
 * would make 28 different answers.
 */
export function listAnswerFacts({ status, records, ttl, isSigned }: Answer): readonly string[] {
  return [
    `status ${status}`,
    ...records.map((record) => `records ${record}`),
    `records (${records.length})`,
    `signatures ${isSigned}`,
    `ttl ${ttl}`,
  ];
}

/** Returns, for each fact, the share of the draws in which this server gave it. */
export function measureFactShares(
  draws: readonly Draw[],
  which: Which,
): ReadonlyMap<string, number> {
  const shares = new Map<string, number>();
  for (const draw of draws) {
    for (const fact of listAnswerFacts(draw[which]))
      shares.set(fact, (shares.get(fact) ?? 0) + 1 / draws.length);
  }
  return shares;
}

/** Whether the server has given different answers. */
export function varies(draws: readonly Draw[], which: Which): boolean {
  return draws.some((draw) => draw[which].text !== draws[0]![which].text);
}

/**
 * Counts the independent draws. If a server always gives a network the same records, each network
 * counts only once.
 */
function countIndependentDraws(draws: readonly Draw[], which: Which): number {
  // An IPv4 subnet counts as its /24. Any IPv6 subnet is a network of its own.
  const networkOf = ({ subnet }: Draw): string => subnet.replace(/\.\d+\/\d+$/, "");
  const networks = new Set(draws.map(networkOf));
  const pairs = new Set(draws.map((draw) => `${networkOf(draw)} ${draw[which].records}`));
  return pairs.size === networks.size ? networks.size : draws.length;
}

/**
 * Returns the most serious difference, or null if chance explains everything. A fact differs if it
 * is foreign with at least `foreignShareMin`, or if its shares are too far apart for chance. In a
 * small sample a fact may be missing by chance, so pass a `foreignShareMin` above 1 to turn the
 * first test off.
 */
export function findSampleDifference(
  draws: readonly Draw[],
  foreignShareMin = FOREIGN_SHARE_MIN,
): Difference | null {
  if (draws.every(isSame)) return null;

  const [oldShares, newShares] = [measureFactShares(draws, "old"), measureFactShares(draws, "new")];
  const [oldCount, newCount] = [
    countIndependentDraws(draws, "old"),
    countIndependentDraws(draws, "new"),
  ];
  const differingFacts = [...new Set([...oldShares.keys(), ...newShares.keys()])].flatMap(
    (fact) => {
      const [oldShare, newShare] = [oldShares.get(fact) ?? 0, newShares.get(fact) ?? 0];
      const [size, mean] = [Math.abs(oldShare - newShare), (oldShare + newShare) / 2];
      // The standard deviation of the difference of two proportions.
      const deviation = Math.sqrt(Math.max(0, mean * (1 - mean)) * (1 / oldCount + 1 / newCount));
      const isForeign = oldShare * newShare === 0 && size >= foreignShareMin;
      // 1e-6 ignores rounding errors where the deviation is 0.
      const isReal = isForeign || (size > 1e-6 && size > DEVIATIONS_MIN * deviation);
      if (!isReal) return [];

      if (newShare === 0) return { fact, size, only: "old" };
      return { fact, size, only: oldShare === 0 ? "new" : null };
    },
  );

  const kind = FACT_KINDS.find((candidate) =>
    differingFacts.some(({ fact }) => fact.startsWith(candidate)),
  );
  if (kind === undefined) return null;

  const factsOfKind = differingFacts.filter(({ fact }) => fact.startsWith(kind));
  const onlyOf = (which: Which) =>
    factsOfKind.flatMap(({ fact, only }) => (only === which ? fact : []));
  const only = { old: onlyOf("old"), new: onlyOf("new") };
  // If both servers give all these records, only their proportions differ.
  const cause = kind === "records" && only.old.length + only.new.length === 0 ? "shares" : kind;
  return { cause, size: Math.min(1, Math.max(...factsOfKind.map(({ size }) => size))), only };
}

/** The most answers that are shown of a sample. */
const SHOWN_MAX = 4;

/**
 * Describes the answers of the old and the new server, as in `80 % A 192.0.2.1, TTL 60; 20 % …`. If
 * there are many, those that differ most are shown.
 */
export function describeSamples(old: readonly string[], next: readonly string[]): [string, string] {
  const [oldGroups, newGroups] = [
    Map.groupBy(old, (text) => text),
    Map.groupBy(next, (text) => text),
  ];
  const gap = (text: string) =>
    Math.abs((oldGroups.get(text)?.length ?? 0) - (newGroups.get(text)?.length ?? 0));

  const describeGroups = (groups: typeof oldGroups): string => {
    const texts = [...groups.keys()].sort((x, y) => gap(y) - gap(x) || x.localeCompare(y));
    if (texts.length === 1) return texts[0]!;
    const shown = texts
      .slice(0, SHOWN_MAX)
      .map((text) => `${Math.round((100 * groups.get(text)!.length) / old.length)} % ${text}`);
    return [...shown, ...(texts.length > SHOWN_MAX ? ["…"] : [])].join("; ");
  };

  return [describeGroups(oldGroups), describeGroups(newGroups)];
}
