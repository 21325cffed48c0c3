// SPDX-License-Identifier: Apache-2.0
/** Measures and names the difference between the answers that a set of clients gets before and after a change. */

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

/**
 * A client that gets one of its two addresses replaced counts as half a client. `staying` has, by endpoint, the fraction of
 * the answers that has it both times (staying.ts). Without it, no more clients move than the new shares need.
 */
export function listAnswerMoves(
  old: readonly AnswerPart[],
  next: readonly AnswerPart[],
  staying?: ReadonlyMap<string, number>,
): PartialMove[] {
  const [lost, gained] = [subtractKept(old, next, staying), subtractKept(next, old, staying)];
  const longer = Math.max(sumPresence(old), sumPresence(next));
  const moved = Math.max(sumPresence(lost), sumPresence(gained)) / longer;
  if (!(moved > PART_MIN)) return [];

  // An answer that only grows or shrinks is named as a whole.
  const losers = groupByPlace(lost.length > 0 ? lost : old, moved);
  const gainers = groupByPlace(gained.length > 0 ? gained : next, moved);
  const moves: PartialMove[] = [];
  const move = (from: string, to: string, part: number): void => {
    const [loser, gainer] = [losers.get(from)!, gainers.get(to)!];
    loser.part -= part;
    gainer.part -= part;
    const names = from === to ? nameMoveWithinPlace(loser.parts, gainer.parts) : { from, to };
    if (part > PART_MIN) moves.push({ ...names, part });
  };

  // Clients stay at their place if some of its endpoints shrink and others grow.
  const shrunk = groupByPlace(subtractKept(old, next), null);
  for (const [place, grown] of groupByPlace(subtractKept(next, old), null)) {
    const parts = [grown, shrunk.get(place), losers.get(place), gainers.get(place)];
    if (parts.every(Boolean)) move(place, place, Math.min(...parts.map((side) => side!.part)));
  }

  // The others go to other places, in proportion to their gains. Places that gain too have the fewest to go to.
  const gainsToo = (place: string): number => Number(gainers.has(place));
  for (const [from, loser] of [...losers].sort(([a], [b]) => gainsToo(b) - gainsToo(a))) {
    const others = [...gainers].filter(([to, { part }]) => to !== from && part > PART_MIN);
    const room = others.reduce((sum, [, { part }]) => sum + part, 0);
    const scale = Math.min(1, loser.part / room);
    const first = moves.length;
    for (const [to, { part }] of others) move(from, to, scale * part);
    if (moves.length - first > NAMED_MAX) moves.push(joinMoves(moves.splice(first)));
    if (gainers.has(from)) move(from, from, loser.part);
  }
  return moves;
}

/** A pool that is shared by weight may have hundreds of POPs. */
function joinMoves(moves: readonly PartialMove[]): PartialMove {
  const places = moves.toSorted((a, b) => b.part - a.part).map(({ to }) => to);
  const part = moves.reduce((sum, move) => sum + move.part, 0);
  return { from: moves[0]!.from, to: listText(places, NAMED_MAX), part };
}

/** Endpoints with the same address may be at different POPs, so they must have the same id too. */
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

/** Divides `total` among the places of the parts. With null, each place gets the sum of its parts. */
function groupByPlace(parts: readonly AnswerPart[], total: number | null) {
  if (parts.length === 0) return new Map([["nobody", { parts, part: total ?? 0 }]]);

  const scale = total === null ? 1 : total / sumPresence(parts);
  return new Map(
    Map.groupBy(parts, ({ place }) => place)
      .entries()
      .map(([place, here]) => [place, { parts: here, part: scale * sumPresence(here) }]),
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
