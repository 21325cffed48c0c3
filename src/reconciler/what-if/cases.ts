// SPDX-License-Identifier: Apache-2.0
/**
 * Groups the steered names of two trials into cases. Names with the same policies before and after
 * form one case, because their results would be equal. asked-names.ts describes an exception.
 */

import { getOrCompute } from "../../base/common/remembered.ts";
import type { SteeredName } from "../../steering/resource/types.ts";
import { type Admitted, createAdmittedFinder } from "./admitted.ts";
import type { Case, Names, Pair } from "./compare.ts";
import type { Trial } from "./trial.ts";
import { resolveUnsteeredName } from "./trial-answers.ts";

/**
 * Groups the steered names into cases with the same policies or records, the same types and, with
 * `checksAccess`, the same admitted clients. Those that are steered both before and after come first.
 */
export function findCases(trials: Pair<Trial>, checksAccess: boolean): readonly Names[] {
  const states = trials.map(({ compiled }) => compiled.loaded.state);
  const findAdmitted = createAdmittedFinder(checksAccess ? states : []);
  const accessNumbers = new Map<Admitted | undefined, number>();
  const steered = trials.map(({ names }) => Map.groupBy(names, ({ owner }) => owner));
  const cases = new Map<string, Names & { readonly owners: string[] }>();
  for (const owner of new Set(steered.flatMap((byOwner) => [...byOwner.keys()]))) {
    // The owner's steering before and after; a list is empty where it is not steered.
    const versions = steered.map((byOwner) => byOwner.get(owner) ?? []);
    const findSteering = (type: string): Names["names"] => {
      const [old, next] = versions.map((names) => names.find(({ types }) => types.includes(type)));
      return [old ?? null, next ?? null];
    };
    // What answers this type before and after: a policy, or else the result of the records. Types
    // with equal sources go into one case.
    const describeSource = (type: string): string =>
      JSON.stringify(
        findSteering(type).map(
          (name, i) => name?.policy ?? resolveUnsteeredName(trials[i]!, owner, type),
        ),
      );
    // A type without any former answer is left out, because no client can lose it.
    const isNew = (type: string): boolean =>
      findSteering(type)[0] === null && trials[0].records(owner, type).data.length === 0;

    const types = [...new Set(versions.flat().flatMap((name) => name.types))].filter(
      (type) => !isNew(type),
    );
    const admitted = findAdmitted(owner);
    const access = getOrCompute(accessNumbers, admitted, () => accessNumbers.size);
    for (const [source, typesOfSource] of Map.groupBy(types, describeSource)) {
      const key = `${source} ${typesOfSource.join()} ${access}`;
      const entry = cases.get(key) ?? {
        names: findSteering(typesOfSource[0]!),
        types: typesOfSource,
        owners: [],
        admitted,
      };
      cases.set(key, entry);
      entry.owners.push(owner);
    }
  }

  const isSteeredOnOneSide = ({ names }: Names): number => Number(names.includes(null));
  return [...cases.values()].sort((a, b) => isSteeredOnOneSide(a) - isSteeredOnOneSide(b));
}

/**
 * Adds the maps and the clients to a set of names. If answers depend on the name, clients are
 * spread `among` all owners.
 */
export function createCase(
  trials: Pair<Trial>,
  nameSet: Names,
  findClients: (maps: Case["maps"]) => Case["clients"],
): Case {
  const maps = trials.flatMap((trial, i) => trial.networks(nameSet.names[i]?.policy ?? "") ?? []);
  const isByName = nameSet.names.some(
    (name, i) => name !== null && trials[i]!.isByName(name.policy),
  );
  const toAskedName = (name: SteeredName | null) =>
    name && isByName ? { ...name, among: nameSet.owners } : name;
  const names = [toAskedName(nameSet.names[0]), toAskedName(nameSet.names[1])] as const;
  return { ...nameSet, names, maps, clients: findClients(maps) };
}
