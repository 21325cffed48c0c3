// SPDX-License-Identifier: Apache-2.0
/**
 * Compares the answers that sample clients get in two trials, before and after a change. A trial is
 * a configuration that runs without a server (trial.ts). The comparison works on one case at a
 * time: a set of names with the same policies. The result has the share of each POP, and the moves
 * of clients between them. A `part` is a fraction from 0 to 1, but the `parts` of an answer are its
 * endpoints or records.
 */
import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import type { MapNetworks } from "../../serving/table/map-networks.ts";
import type { WhatIfCase, WhatIfMove } from "../../state/documents/databases.ts";
import { SITE_REGION } from "../../steering/geo/location.ts";
import type { SteeredName } from "../../steering/resource/types.ts";
import { type Admitted, findRefusingTrial } from "./admitted.ts";
import type { SampleClient } from "./samples.ts";
import { createSampleAsker } from "./shared-samples.ts";
import { type Trial, usesServerLocation } from "./trial.ts";
import {
  createTrialAnswerer,
  describeAnswerMove,
  listAnswerPlaces,
  measureAnswerChange,
} from "./trial-answers.ts";

/** The most moves that are listed. The rest are only counted. */
const MOVES_MAX = 20;
/** Shown instead of a policy if a name is not steered. */
const NO_POLICY = "(none)";
/** The answer for a client that `allowQuery` does not admit. */
const REFUSED = [{ endpoint: null, pop: null, data: "refused" }];

/** Before and after the change. */
export type Pair<T> = readonly [T, T];

/** Names with the same policies before and after, for the same types. */
export interface Names {
  /** The steering of the first owner, before and after; null where it is not steered. */
  readonly names: Pair<SteeredName | null>;
  readonly types: readonly string[];
  readonly owners: readonly string[];
  /** Undefined if the names are public in both versions. */
  readonly admitted?: Admitted | undefined;
}

export interface Case extends Names {
  /** The maps of those versions in which the names are steered. */
  readonly maps: readonly MapNetworks[];
  readonly clients: readonly SampleClient[];
}

/** By `from to`: the fraction of all clients that moves this way, and their regions. */
type Moves = Map<string, WhatIfMove & { part: number; readonly regions: Set<string> }>;

/** The results for some of the clients of a case. */
interface Answered {
  readonly byType: readonly Omit<ReturnType<typeof compareType>, "changes">[];
  readonly moves: Moves;
}

/**
 * Returns a function that compares one case. `fullness` is load divided by capacity for each POP,
 * after the change. `isShared` reuses results between cases (shared-samples.ts).
 */
export function createComparer(
  trials: Pair<Trial>,
  fullness: ReadonlyMap<string, number>,
  isShared: boolean,
): (compared: Case) => WhatIfCase {
  const hadV6 = trials[0].compiled.core.endpoints.endpoints.some(
    ({ endpoint }) => endpoint.v6 !== null,
  );
  const askShared = createSampleAsker<Answered>(trials);
  // Cases that share all their results get the same array, and so the same sums.
  const sumOnce = remembered((results: readonly Answered[]) => sumAnswers(results, fullness));

  return (compared) => {
    const { names, owners } = compared;
    // If no endpoint had IPv6, no client can lose it. AAAA is skipped then, which halves the work.
    // It stays if it is the first type, or if the name was not steered before, since ordinary
    // records may have given IPv6.
    const types = compared.types.filter(
      (type, i) => i === 0 || type !== "AAAA" || hadV6 || names[0] === null,
    );
    const compareSome = (clients: Case["clients"]) =>
      compareClients(trials, { ...compared, types, clients });

    // These are for resolvers that the policy locates at the server which they query.
    const [siteBefore, siteAfter] = trials.map((trial, i) =>
      describeSitePops(trial, names[i] ?? null),
    );
    return {
      names: owners,
      policies: [names[0]?.policy ?? NO_POLICY, names[1]?.policy ?? NO_POLICY],
      ...sumOnce(isShared ? askShared(compared, compareSome) : [compareSome(compared.clients)]),
      ...(siteBefore === siteAfter ? {} : { site: [siteBefore!, siteAfter!] as const }),
    };
  };
}

function compareClients(trials: Pair<Trial>, compared: Case): Answered {
  const byType = compared.types.map((type) => compareType(trials, compared, type));
  const moves: Moves = new Map();
  for (const client of new Set(byType.flatMap(({ changes }) => [...changes.keys()]))) {
    // A client counts once, with the type whose answer changes most.
    const clientChanges = byType.flatMap(({ changes }) => changes.get(client) ?? []);
    const change = clientChanges.sort((a, b) => b.part - a.part)[0]!;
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

/**
 * Adds up the results for several sets of clients. In each pair, index 0 is before the change and 1
 * after it. `scopeBits` is the mean ECS scope of the answers.
 */
function sumAnswers(results: readonly Answered[], fullness: ReadonlyMap<string, number>) {
  // The shares and scopes are those of the first type that any client gets an answer for.
  const firstAnswered = results[0]!.byType.findIndex((_, i) =>
    results.some(({ byType }) => byType[i]!.isAnswered),
  );
  const shares = [new Map<string, number>(), new Map<string, number>()] as const;
  const scopeBits: [number, number] = [0, 0];
  const moves: Moves = new Map();
  for (const answered of results) {
    const ofType = answered.byType[Math.max(0, firstAnswered)]!;
    shares.forEach((sums, i) => {
      scopeBits[i]! += ofType.scopes[i]!;
      for (const [pop, part] of ofType.shares[i]!) sums.set(pop, (sums.get(pop) ?? 0) + part);
    });
    for (const move of answered.moves.values()) addMove(moves, move, move.part, move.regions);
  }

  const sortedMoves = [...moves.values()].sort(
    (a, b) => b.part - a.part || (a.from < b.from ? -1 : 1),
  );
  const moved = sortedMoves.reduce((sum, { part }) => sum + part, 0);
  return {
    // Rounding may make the sum slightly more than 1.
    moved: Math.min(1, moved),
    scopeBits,
    pops: listPopShares(shares, fullness),
    moves: sortedMoves
      .slice(0, MOVES_MAX)
      .map((move) => ({ ...move, regions: [...move.regions].sort() })),
    moreMoves: Math.max(0, sortedMoves.length - MOVES_MAX),
  };
}

/**
 * Queries one type as each client, in both trials. `changes` is keyed by the index of the client.
 */
function compareType(
  trials: Pair<Trial>,
  { names, owners, types, maps, clients, admitted }: Case,
  type: string,
) {
  const answerers = trials.map((trial, i) =>
    createTrialAnswerer(trial, owners[0]!, names[i] ?? null, type),
  );
  const shares = [new Map<string, number>(), new Map<string, number>()] as const;
  // The ECS scope of the answers, averaged over all clients.
  const scopes = [0, 0];
  const changes = new Map<number, WhatIfMove & { part: number; region: string }>();
  // The main type is the first type of the case, if the name is steered in both versions. The move
  // of any other type is labelled with that type, as in `fra (AAAA)`.
  const isMain = type === types[0] && !names.includes(null);
  const label = (text: string): string => (isMain ? text : `${text} (${type})`);

  // `part` is the fraction of all clients that this sample stands for. It is divided equally among
  // the `parts` of an answer, its endpoints or records.
  for (const [client, { address, part }] of clients.entries()) {
    const answers = answerers.map((answer) => answer(address));
    const refusing = admitted === undefined ? -1 : findRefusingTrial(admitted, address);
    if (refusing >= 0) answers[refusing] = { ...answers[refusing]!, parts: REFUSED };
    for (const [i, { parts, scope }] of answers.entries()) {
      scopes[i]! += part * scope;
      for (const { pop } of parts) {
        if (pop !== null) shares[i]!.set(pop, (shares[i]!.get(pop) ?? 0) + part / parts.length);
      }
    }

    const [old, next] = [answers[0]!.parts, answers[1]!.parts];
    // Getting an answer of a further type, such as AAAA, is not a move.
    const changedPart = old.length === 0 && !isMain ? 0 : measureAnswerChange(old, next);
    if (changedPart === 0) continue;

    const [from, to] = describeAnswerMove(old, next);
    // The region is that after the change, unless the name is no longer steered. An index beyond
    // the map is the extra region of `client: site`.
    const { region } = answers[names[1] === null ? 0 : 1]!;
    const regionName = maps.at(-1)!.regions[region] ?? SITE_REGION;
    changes.set(client, { from: label(from), to, part: changedPart, region: regionName });
  }
  return { shares, scopes, changes, isAnswered: shares.some(({ size }) => size > 0) };
}

/**
 * Lists the POPs for resolvers that are located by the server which they query (`client: site`).
 * Returns null if the policy has no such resolvers.
 */
function describeSitePops(trial: Trial, name: SteeredName | null): string | null {
  if (name === null || !usesServerLocation(trial, name)) return null;
  const { parts } = createTrialAnswerer(trial, name.owner, name, name.types[0]!)(null);
  return listAnswerPlaces(parts).join(", ") || "nobody";
}

/** Shares by POP, and how full each is afterwards. */
function listPopShares(
  shares: Pair<ReadonlyMap<string, number>>,
  fullness: ReadonlyMap<string, number>,
): WhatIfCase["pops"] {
  const ids = [...new Set([...shares[0].keys(), ...shares[1].keys()])].sort();
  return ids.map((pop) => {
    const [before, after] = [shares[0].get(pop) ?? 0, shares[1].get(pop) ?? 0];
    return { pop, before, after, filled: fullness.get(pop) ?? null };
  });
}
