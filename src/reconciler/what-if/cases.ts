// SPDX-License-Identifier: Apache-2.0
/**
 * Groups the steered names of two configurations into cases, so that names whose clients fare alike are compared only once.
 * Example: a thousand names whose A records go from the policy `web` to `cdn` are one case.
 */

import { getOrCompute } from "../../base/common/remembered.ts";
import type { Pair } from "../../steering/planning/moves/compare.ts";
import type { SteeredName } from "../../steering/resource/types.ts";
import type { Admitted } from "./admitted.ts";

/** What answers a name: the policy of this or another name, or the data of records. */
export type Source = SteeredName | { readonly data: readonly string[] };

/** The configuration before the change, or after it. */
export interface NamedVersion {
  readonly names: readonly SteeredName[];
  /** For a name that is not steered for this type. */
  resolve(owner: string, type: string): Source;
}

export interface Case {
  /** The steering of the first owner; null where it is not steered. */
  readonly names: Pair<SteeredName | null>;
  readonly sources: Pair<Source>;
  readonly types: readonly string[];
  readonly owners: readonly string[];
  /** Undefined if the names are public in both versions. */
  readonly admitted?: Admitted | undefined;
}

export const policyOf = (source: Source): string | null =>
  "data" in source ? null : source.policy;

/** The names of a case have the same sources, types and admitted clients. Those that are steered on both sides come first. */
export function findCases(
  versions: Pair<NamedVersion>,
  findAdmitted: (owner: string) => Admitted | undefined = () => undefined,
): readonly Case[] {
  const admittedIds = new Map<Admitted | undefined, number>();
  const steered = versions.map(({ names }) => Map.groupBy(names, ({ owner }) => owner));
  const cases = new Map<string, Case & { readonly owners: string[] }>();

  for (const owner of new Set(steered.flatMap((byOwner) => [...byOwner.keys()]))) {
    const rows = steered.map((byOwner) => byOwner.get(owner) ?? []);
    const typeSources = listSourcesOfTypes(versions, owner, rows);
    const admitted = findAdmitted(owner);
    const admittedId = getOrCompute(admittedIds, admitted, () => admittedIds.size);

    for (const [sourcesKey, alike] of Map.groupBy(typeSources, ({ key }) => key)) {
      const { names, sources } = alike[0]!;
      const types = alike.map(({ type }) => type);
      const newCase = { names, sources, types, owners: [], admitted };
      getOrCompute(cases, `${sourcesKey} ${types} ${admittedId}`, () => newCase).owners.push(owner);
    }
  }

  const isSteeredOnOneSide = ({ names }: Case): number => Number(names.includes(null));
  return [...cases.values()].sort((a, b) => isSteeredOnOneSide(a) - isSteeredOnOneSide(b));
}

/** `rows` has the owner's steering in each version. Types with the same sources get the same `key`. */
function listSourcesOfTypes(versions: Pair<NamedVersion>, owner: string, rows: SteeredName[][]) {
  const findName = (side: 0 | 1, type: string): SteeredName | null =>
    rows[side]!.find(({ types }) => types.includes(type)) ?? null;

  return [...new Set(rows.flat().flatMap((name) => name.types))].flatMap((type) => {
    const names = [findName(0, type), findName(1, type)] as const;
    const old = names[0] ?? versions[0].resolve(owner, type);
    // No client can lose a type that had no answer.
    if ("data" in old && old.data.length === 0) return [];

    const sources = [old, names[1] ?? versions[1].resolve(owner, type)] as const;
    const key = JSON.stringify(sources.map((source, i) => names[i]?.policy ?? source));
    return { type, names, sources, key };
  });
}

/** The names that only the first version steers. */
export function listSteeredOnlyIn(version: NamedVersion, other: NamedVersion): readonly string[] {
  const others = new Set(other.names.map(({ owner }) => owner));
  return [...new Set(version.names.map(({ owner }) => owner))].filter(
    (owner) => !others.has(owner),
  );
}
