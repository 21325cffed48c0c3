// SPDX-License-Identifier: Apache-2.0
/**
 * Turns the answers that some clients get before and after a change into moves, such as "30 % from fra to ams".
 * Example: if the shares fra 50 %, ams 50 % become fra 20 %, ams 60 %, lon 20 %, then 10 % move from fra to ams, and 20 % to lon.
 */

import { addressFromText, addressText } from "../../base/common/address.ts";
import { listText } from "../../base/common/list-text.ts";
import { getOrCompute } from "../../base/common/remembered.ts";
import { endpointFlags } from "../../base/layout/table.ts";
import type { WhatIfMove } from "../../state/documents/databases.ts";
import type { Spread } from "../../steering/planning/moves/spread.ts";
import type { Endpoint } from "../../steering/resource/types.ts";

/** One endpoint, or one record of the zone file. */
export interface AnswerPart {
  /** `pool/endpoint`; null for a record. */
  readonly endpoint: string | null;
  /** The POP, or else the data. */
  readonly place: string;
  readonly data: string;
  /** The fraction of the answers that has it. */
  readonly presence: number;
}

/** `part` is the fraction of the clients that moves this way. */
export type PartialMove = WhatIfMove & { readonly part: number };

/** Smaller parts are errors of rounding. */
const PART_MIN = 1e-9;

/** The most endpoints or POPs that name one side of a move. */
const NAMED_MAX = 4;

export const toFamily = (type: string): number =>
  type === "A" ? endpointFlags.V4 : type === "AAAA" ? endpointFlags.V6 : endpointFlags.OTHER;

export const listRecordParts = (records: readonly string[]): AnswerPart[] =>
  records.map((data) => ({ endpoint: null, place: data, data, presence: 1 }));

export function listEndpointParts(spread: Spread, type: string): AnswerPart[] {
  const parts = new Map<string, AnswerPart & { presence: number }>();
  for (const { choice, part } of spread.choicesIn(toFamily(type))) {
    for (const [{ id, pop, endpoint }, presence] of choice.presence) {
      const data = formatEndpointData(endpoint, type);
      const empty = { endpoint: id, place: pop.id, data, presence: 0 };
      if (data !== "") getOrCompute(parts, id, () => empty).presence += part * presence;
    }
  }
  return [...parts.values()];
}

function formatEndpointData({ v4, v6, target, records = [] }: Endpoint, type: string): string {
  if (type === "A" && v4 !== null) return v4;
  if (type === "AAAA" && v6 !== null) return addressText(addressFromText(v6)!);
  return records.find((record) => record.type === type)?.data.join(", ") ?? target ?? "";
}

export const sumPresence = (parts: readonly AnswerPart[]): number =>
  parts.reduce((sum, { presence }) => sum + presence, 0);

/** The endpoints or records at one place, and the fraction of the clients that has yet to leave it, or to arrive. */
interface Place {
  readonly parts: readonly AnswerPart[];
  clients: number;
}

/** Each move that is added takes its clients from a loser and from a gainer. */
interface Matching {
  readonly losers: ReadonlyMap<string, Place>;
  readonly gainers: ReadonlyMap<string, Place>;
  readonly moves: PartialMove[];
}

/**
 * A client that gets one of its two addresses replaced counts as half a client. `staying` has, by endpoint, the fraction of
 * the answers that has it both times (staying.ts). Without it, no more clients move than the new shares need.
 */
export function listAnswerMoves(
  old: readonly AnswerPart[],
  next: readonly AnswerPart[],
  staying?: ReadonlyMap<string, number>,
): PartialMove[] {
  const lost = subtractKept(old, next, staying);
  const gained = subtractKept(next, old, staying);
  const answerSize = Math.max(sumPresence(old), sumPresence(next));
  const moved = Math.max(sumPresence(lost), sumPresence(gained)) / answerSize;
  // It is NaN if there is no answer on either side.
  if (Number.isNaN(moved) || moved <= PART_MIN) return [];

  // If an answer only grows, as from {fra} to {fra, ams}, the move starts at the whole old answer. Shrinking is the reverse.
  const losers = groupByPlace(lost.length > 0 ? lost : old, moved);
  const gainers = groupByPlace(gained.length > 0 ? gained : next, moved);
  const matching: Matching = { losers, gainers, moves: [] };
  addMovesWithinPlaces(matching, old, next);
  addRemainingMoves(matching);
  return matching.moves;
}

/** Clients stay at their place if some of its endpoints shrink and others grow. */
function addMovesWithinPlaces(
  matching: Matching,
  old: readonly AnswerPart[],
  next: readonly AnswerPart[],
): void {
  const { losers, gainers } = matching;
  const shrunk = groupByPlace(subtractKept(old, next));
  for (const [place, grown] of groupByPlace(subtractKept(next, old))) {
    const limits = [grown, shrunk.get(place), losers.get(place), gainers.get(place)];
    if (limits.every((limit) => limit !== undefined))
      addMove(matching, place, place, Math.min(...limits.map(({ clients }) => clients)));
  }
}

/** Sends the other clients to other places, in proportion to their gains. Those that find no room move within their place. */
function addRemainingMoves(matching: Matching): void {
  const { losers, gainers, moves } = matching;
  // Places that gain too come first, because they have the fewest others to go to.
  const gainsToo = (place: string): number => Number(gainers.has(place));
  for (const [from, loser] of [...losers].sort(([a], [b]) => gainsToo(b) - gainsToo(a))) {
    const others = [...gainers].filter(([to, { clients }]) => to !== from && clients > PART_MIN);
    const room = others.reduce((sum, [, { clients }]) => sum + clients, 0);
    const scale = Math.min(1, loser.clients / room);

    const first = moves.length;
    for (const [to, { clients }] of others) addMove(matching, from, to, scale * clients);
    if (moves.length - first > NAMED_MAX) moves.push(joinMoves(moves.splice(first)));
    if (gainers.has(from)) addMove(matching, from, from, loser.clients);
  }
}

function addMove(
  { losers, gainers, moves }: Matching,
  from: string,
  to: string,
  part: number,
): void {
  const [loser, gainer] = [losers.get(from)!, gainers.get(to)!];
  loser.clients -= part;
  gainer.clients -= part;
  const names = from === to ? nameMoveWithinPlace(loser.parts, gainer.parts) : { from, to };
  if (part > PART_MIN) moves.push({ ...names, part });
}

/** Joins the moves from one place into one line, because a pool that is shared by weight may have hundreds of POPs. */
function joinMoves(moves: readonly PartialMove[]): PartialMove {
  const places = moves.toSorted((a, b) => b.part - a.part).map(({ to }) => to);
  const part = moves.reduce((sum, move) => sum + move.part, 0);
  return { from: moves[0]!.from, to: listText(places, NAMED_MAX), part };
}

/**
 * Returns the presence that `parts` has beyond `others`. Two endpoints must agree in data and id, since one address may be
 * at several POPs; a record matches by its data alone. An endpoint keeps at most its fraction in `staying`.
 */
function subtractKept(
  parts: readonly AnswerPart[],
  others: readonly AnswerPart[],
  staying?: ReadonlyMap<string, number>,
): AnswerPart[] {
  const byData = Map.groupBy(others, ({ data }) => data);
  return parts.flatMap((part) => {
    const { endpoint, data, presence } = part;
    const same = (byData.get(data) ?? []).filter(
      (other) => endpoint === null || other.endpoint === null || other.endpoint === endpoint,
    );
    const rest = presence - Math.min(presence, sumPresence(same), staying?.get(endpoint!) ?? 1);
    return rest > PART_MIN ? { ...part, presence: rest } : [];
  });
}

/** Divides `total` among the places of the parts. Without it, each place gets the sum of its parts. */
function groupByPlace(parts: readonly AnswerPart[], total?: number): ReadonlyMap<string, Place> {
  if (parts.length === 0) return new Map([["nobody", { parts, clients: total ?? 0 }]]);

  const scale = total === undefined ? 1 : total / sumPresence(parts);
  return new Map(
    Map.groupBy(parts, ({ place }) => place)
      .entries()
      .map(([place, here]) => [place, { parts: here, clients: scale * sumPresence(here) }]),
  );
}

/** Names both sides by their endpoints, or by their data if those are the same. */
function nameMoveWithinPlace(old: readonly AnswerPart[], next: readonly AnswerPart[]): WhatIfMove {
  const name = (describe: (part: AnswerPart) => string): WhatIfMove => ({
    from: listText(old.map(describe).sort(), NAMED_MAX),
    to: listText(next.map(describe).sort(), NAMED_MAX),
  });
  const byEndpoints = name(({ endpoint, data }) => endpoint ?? data);
  return byEndpoints.from === byEndpoints.to ? name(({ data }) => data) : byEndpoints;
}
