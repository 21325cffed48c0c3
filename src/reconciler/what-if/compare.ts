// SPDX-License-Identifier: Apache-2.0
/** Compares what the clients of some names get in two trials. */
import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import type { MapNetworks } from "../../serving/table/map-networks.ts";
import type { WhatIfCase, WhatIfMove } from "../../state/documents/databases.ts";
import { SITE_REGION } from "../../steering/geo/location.ts";
import type { SteeredName } from "../../steering/resource/types.ts";
import type { SampleClient } from "./samples.ts";
import { createSampleAsker } from "./shared-samples.ts";
import { asksSite, type Trial } from "./trial.ts";
import { answersOf, changedPart, moveTexts, placesOf } from "./trial-answers.ts";

/** Moves that are listed; of more the number is given. */
const MOVES_MAX = 20;
/** In the place of a policy where a name is not steered. */
const NO_POLICY = "(none)";

export type Pair<T> = readonly [T, T];

/** Names with the same policies before and after, for the same types. */
export interface Names {
  /** Of the first owner; null where it is not steered. */
  readonly names: Pair<SteeredName | null>;
  readonly types: readonly string[];
  readonly owners: readonly string[];
}

export interface Case extends Names {
  /** Of those of the two that are steered. */
  readonly maps: readonly MapNetworks[];
  readonly clients: readonly SampleClient[];
}

type Moves = Map<string, WhatIfMove & { part: number; readonly regions: Set<string> }>;

/** Of some clients of a case. */
interface Answered {
  readonly byType: readonly Omit<ReturnType<typeof askAll>, "changes">[];
  readonly moves: Moves;
}

/** `full`: by POP, after the change. `isShared`: see shared-samples.ts. */
export function createComparer(
  trials: Pair<Trial>,
  full: ReadonlyMap<string, number>,
  isShared: boolean,
): (compared: Case) => WhatIfCase {
  const hadV6 = trials[0].compiled.core.endpoints.endpoints.some(
    ({ endpoint }) => endpoint.v6 !== null,
  );
  const askShared = createSampleAsker<Answered>(trials);
  const sumOnce = remembered((parts: readonly Answered[]) => sumAnswers(parts, full));

  return (compared) => {
    const { names, owners } = compared;
    // Half of the work is saved where no client can lose an IPv6 address.
    const types = compared.types.filter(
      (type, i) => i === 0 || type !== "AAAA" || hadV6 || names[0] === null,
    );
    const ask = (clients: Case["clients"]) => askClients(trials, { ...compared, types, clients });
    const [siteBefore, siteAfter] = trials.map((trial, i) => siteText(trial, names[i] ?? null));
    return {
      names: owners,
      policies: [names[0]?.policy ?? NO_POLICY, names[1]?.policy ?? NO_POLICY],
      ...sumOnce(isShared ? askShared(compared, ask) : [ask(compared.clients)]),
      ...(siteBefore === siteAfter ? {} : { site: [siteBefore!, siteAfter!] as const }),
    };
  };
}

function askClients(trials: Pair<Trial>, compared: Case): Answered {
  const byType = compared.types.map((type) => askAll(trials, compared, type));
  const moves: Moves = new Map();
  for (const client of new Set(byType.flatMap(({ changes }) => [...changes.keys()]))) {
    // A client counts once, by the type in which it loses most.
    const own = byType.flatMap(({ changes }) => changes.get(client) ?? []);
    const change = own.sort((a, b) => b.part - a.part)[0]!;
    addMove(moves, change, compared.clients[client]!.part * change.part, [change.region]);
  }
  return { byType: byType.map(({ changes: _, ...sums }) => sums), moves };
}

function addMove(
  moves: Moves,
  { from, to }: WhatIfMove,
  part: number,
  regions: Iterable<string>,
): void {
  const move = getOrCompute(moves, `${from} ${to}`, () => ({
    from,
    to,
    part: 0,
    regions: new Set<string>(),
  }));
  move.part += part;
  for (const region of regions) move.regions.add(region);
}

function sumAnswers(parts: readonly Answered[], full: ReadonlyMap<string, number>) {
  const firstAnswered = parts[0]!.byType.findIndex((_, i) =>
    parts.some(({ byType }) => byType[i]!.isAnswered),
  );
  const shares = [new Map<string, number>(), new Map<string, number>()] as const;
  const scopeBits: [number, number] = [0, 0];
  const moves: Moves = new Map();
  for (const answered of parts) {
    const own = answered.byType[Math.max(0, firstAnswered)]!;
    shares.forEach((sums, i) => {
      scopeBits[i]! += own.scopes[i]!;
      for (const [pop, part] of own.shares[i]!) sums.set(pop, (sums.get(pop) ?? 0) + part);
    });
    for (const move of answered.moves.values()) addMove(moves, move, move.part, move.regions);
  }

  const all = [...moves.values()].sort((a, b) => b.part - a.part || (a.from < b.from ? -1 : 1));
  const moved = all.reduce((sum, { part }) => sum + part, 0);
  return {
    // A sum of parts may be a little more than all of them.
    moved: Math.min(1, moved),
    scopeBits,
    pops: popRows(shares, full),
    moves: all.slice(0, MOVES_MAX).map((move) => ({ ...move, regions: [...move.regions].sort() })),
    moreMoves: Math.max(0, all.length - MOVES_MAX),
  };
}

/** What all clients get for one type. `changes` are by the index of the client. */
function askAll(trials: Pair<Trial>, { names, owners, types, maps, clients }: Case, type: string) {
  const asks = trials.map((trial, i) => answersOf(trial, owners[0]!, names[i] ?? null, type));
  const shares = [new Map<string, number>(), new Map<string, number>()] as const;
  const scopes = [0, 0];
  const changes = new Map<number, WhatIfMove & { part: number; region: string }>();
  const isMain = type === types[0] && !names.includes(null);
  const label = (text: string): string => (isMain ? text : `${text} (${type})`);
  for (const [client, { address, part }] of clients.entries()) {
    const answers = asks.map((ask) => ask(address));
    for (const [i, { parts, scope }] of answers.entries()) {
      scopes[i]! += part * scope;
      for (const { pop } of parts) {
        if (pop !== null) shares[i]!.set(pop, (shares[i]!.get(pop) ?? 0) + part / parts.length);
      }
    }
    const [old, next] = [answers[0]!.parts, answers[1]!.parts];
    // To get IPv6 in addition is no move.
    const changed = old.length === 0 && !isMain ? 0 : changedPart(old, next);
    if (changed === 0) continue;
    const [from, to] = moveTexts(old, next);
    const { region } = answers[names[1] === null ? 0 : 1]!;
    const name = maps.at(-1)!.regions[region] ?? SITE_REGION;
    changes.set(client, { from: label(from), to, part: changed, region: name });
  }
  return { shares, scopes, changes, isAnswered: shares.some(({ size }) => size > 0) };
}

/** The POPs of resolvers that are placed by the server that they ask; null if none are. */
function siteText(trial: Trial, name: SteeredName | null): string | null {
  if (name === null || !asksSite(trial, name)) return null;
  const { parts } = answersOf(trial, name.owner, name, name.types[0]!)(null);
  return placesOf(parts).join(", ") || "nobody";
}

/** Shares by POP, and how full each is afterwards. */
function popRows(
  shares: Pair<ReadonlyMap<string, number>>,
  full: ReadonlyMap<string, number>,
): WhatIfCase["pops"] {
  const ids = [...new Set([...shares[0].keys(), ...shares[1].keys()])].sort();
  return ids.map((pop) => {
    const [before, after] = [shares[0].get(pop) ?? 0, shares[1].get(pop) ?? 0];
    return { pop, before, after, filled: full.get(pop) ?? null };
  });
}
