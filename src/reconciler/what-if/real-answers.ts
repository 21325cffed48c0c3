// SPDX-License-Identifier: Apache-2.0
/** The parts of a `what-if` report that plans do not show, and that the kernel is asked for. */

import { indexById } from "../../base/common/remembered.ts";
import type { WhatIfCase } from "../../state/documents/databases.ts";
import type { Pair } from "../../steering/planning/moves/compare.ts";
import { collectPolicyReach } from "../../steering/resource/chain.ts";
import type { SteeredName } from "../../steering/resource/types.ts";
import { findSteered } from "./asked-names.ts";
import type { Case, Source } from "./cases.ts";
import { compareRoundTrips, type MeasuredNetwork } from "./round-trips.ts";
import type { SampleClient } from "./samples.ts";
import { type Trial, usesServerLocation } from "./trial.ts";

/** For a name without steering, returns its data, or the steered name that a CNAME or a wildcard leads to. */
export function resolveUnsteered(trial: Trial, owner: string, type: string): Source {
  const { name, data } = trial.records(owner, type);
  // `select` asks the kernel, and ignores `policy`.
  const isSteered = trial.select({ owner: name, types: [type], policy: "" }, null) !== null;
  if (!isSteered) return { data };

  const ofType = trial.names.filter(({ types }) => types.includes(type));
  return findSteered(ofType, name) ?? findSteered(trial.names, name) ?? { data };
}

/**
 * Returns `count` clients at most, each of which stands for an equal part of all. For 2, it takes those at which the running
 * sum of the parts passes 25 % and 75 %. So a large client may be taken several times.
 */
export function thinOut(clients: readonly SampleClient[], count: number): readonly SampleClient[] {
  if (clients.length <= count) return clients;

  const kept: SampleClient[] = [];
  let passed = 0;
  for (const { address, part } of clients) {
    passed += part;
    while ((kept.length + 0.5) / count < passed) kept.push({ address, part: 1 / count });
  }
  return kept;
}

/** The mean ECS scope of the answers. */
export function measureScopes(
  trials: Pair<Trial>,
  { sources, types }: Case,
  clients: readonly SampleClient[],
): WhatIfCase["scopeBits"] {
  const measure = ({ select }: Trial, source: Source): number =>
    "data" in source
      ? 0
      : clients.reduce(
          (sum, { address, part }) => sum + part * (select(source, address, types[0])?.scope ?? 0),
          0,
        );
  return [measure(trials[0], sources[0]), measure(trials[1], sources[1])];
}

/** Compares the POPs of the resolvers that are located by the server which they query (`client: site`). */
export function compareSitePops(trials: Pair<Trial>, { names }: Case): Pick<WhatIfCase, "site"> {
  const [before, after] = trials.map((trial, i) => {
    const name = names[i];
    if (!name || !usesServerLocation(trial, name)) return null;
    return [...new Set(askPops(trial, name, null))].sort().join(", ") || "nobody";
  });
  return before === after ? {} : { site: [before!, after!] };
}

export function compareCaseRoundTrips(
  trials: Pair<Trial>,
  { names, types }: Case,
  networks?: readonly MeasuredNetwork[],
): Pick<WhatIfCase, "roundTrips"> {
  if (networks === undefined || names.includes(null)) return {};

  const sides = trials.map((trial, i) => {
    const { policies, pools } = trial.compiled.core.desired;
    const byId = indexById(policies);
    const used = collectPolicyReach(byId.get(names[i]!.policy)!, byId).pools;
    const endpoints = pools.flatMap((pool) => (used.has(pool.id) ? pool.endpoints : []));
    return {
      ask: (address: Uint8Array) => askPops(trial, names[i]!, address, types[0]),
      pops: new Set(endpoints.map(({ pop }) => pop)),
    };
  });
  return { roundTrips: compareRoundTrips(networks, sides) };
}

function askPops(
  trial: Trial,
  name: SteeredName,
  client: Uint8Array | null,
  type?: string,
): string[] {
  const { endpoints, at } = trial.compiled.core.endpoints;
  const ids = trial.select(name, client, type)?.endpoints ?? [];
  return ids.map((id) => endpoints[at.get(id)!]!.pop.id);
}
