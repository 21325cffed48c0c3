// SPDX-License-Identifier: Apache-2.0
/**
 * Checks `survive` of a file of expectations (expectations.ts): that clients are still served after
 * the loss of any one POP or endpoint.
 */
import { isHidden } from "../../base/common/alias-id.ts";
import type { AskedName } from "../../reconciler/what-if/asked-names.ts";
import {
  computeEndpointLoads,
  computePopFullness,
  type Mix,
} from "../../reconciler/what-if/fullness.ts";
import { createSampler, type SampleClient } from "../../reconciler/what-if/samples.ts";
import type { Trial } from "../../reconciler/what-if/trial.ts";
import { collectPolicyReach } from "../../steering/resource/chain.ts";
import type { SteeredName } from "../../steering/resource/types.ts";

/** One expectation; `why` is null if it holds. */
export interface TestResult {
  readonly what: string;
  readonly why: string | null;
}

/** The number of sample clients from which the distribution of load is estimated. */
const SAMPLES = 5000;

/**
 * Checks `survive`: takes out each POP or endpoint in turn, and tests that all clients are still
 * served and no POP is overloaded.
 */
export async function checkSurvival(
  trial: Trial,
  what: "pop" | "endpoint",
  load: number | null,
  mix: Mix,
): Promise<TestResult[]> {
  const index = trial.compiled.core.endpoints;
  // Left out are the hidden endpoints of ALIAS records, those with weight 0, and the single
  // addresses of a host name, which have a `parent`.
  const inUse = index.endpoints
    .filter(({ id }) => !isHidden(id))
    .filter(({ endpoint, parent }) => endpoint.weight > 0 && parent === undefined);
  const subjects =
    what === "pop" ? inUse.map(({ pop }) => `pop:${pop.id}`) : inUse.map(({ id }) => id);

  // One name represents each policy. If the policy's answer depends on the name, `among` lists all
  // its names with the same types.
  const policies = Map.groupBy(trial.names, ({ policy }) => policy);
  const names = [...policies.values()].map((namesOfPolicy): AskedName => {
    const name = namesOfPolicy[0]!;
    const alike = namesOfPolicy.filter(({ types }) => types.join() === name.types.join());
    return trial.isByName(name.policy) ? { ...name, among: alike.map(({ owner }) => owner) } : name;
  });
  const sample = createSampler(SAMPLES);
  const samples = names.map((name) => {
    return { name, clients: sample([trial.networks(name.policy)!]) };
  });

  const baselineRefusal = await trial.setScene([]);
  if (baselineRefusal !== null)
    return [{ what: `without each ${what}`, why: baselineRefusal.refusal }];
  const normalLoads = load === null ? undefined : computeEndpointLoads(trial, samples, load);

  const policiesById = new Map(
    trial.compiled.core.desired.policies.map((policy) => [policy.id, policy]),
  );
  /**
   * Whether the policy skips the best POPs, as for a secondary name. It has no answer while only
   * one POP works.
   */
  const skipsBestPops = ({ policy }: SteeredName): boolean =>
    [...collectPolicyReach(policiesById.get(policy)!, policiesById).policies].some(
      ({ skip = 0 }) => skip > 0,
    );
  /** For each name, the record types that are answered while everything is up. */
  const answeredTypes = samples.map(({ name, clients }) => {
    // One client is enough here. `part` is a client's share of the load.
    const first = clients.filter(({ part }) => part > 0).slice(0, 1);
    const types = skipsBestPops(name) ? [] : name.types;
    return types.filter((type) => !isLost(trial, name, first, type));
  });

  const checkWithout = async (subject: string): Promise<TestResult> => {
    const full = load === null ? "" : " and no POP is too full";
    const what = `without ${subject.replace(/^pop:/, "")} everybody is served${full}`;
    const refused = await trial.setScene([subject], normalLoads, mix);
    if (refused !== null) return { what, why: refused.refusal };

    const lost = samples.flatMap(({ name, clients }, i) =>
      answeredTypes[i]!.flatMap((type) =>
        isLost(trial, name, clients, type) ? [`${name.owner} ${type}`] : [],
      ),
    );
    if (lost.length > 0) return { what, why: `${lost.join(", ")}: no healthy endpoint is left` };

    // Above 1.005 the fullness rounds to more than 100 %.
    const overloaded = [
      ...(load === null
        ? []
        : computePopFullness(trial, computeEndpointLoads(trial, samples, load), mix)),
    ].flatMap(([pop, part]) => (part > 1.005 ? [`${pop} at ${Math.round(100 * part)} %`] : []));
    return { what, why: overloaded.length === 0 ? null : overloaded.join(", ") };
  };

  const results: TestResult[] = [];
  for (const subject of new Set(subjects)) results.push(await checkWithout(subject));
  return results;
}

/** Whether some of these clients get no endpoint that works. */
function isLost(
  trial: Trial,
  name: SteeredName,
  clients: readonly SampleClient[],
  type: string,
): boolean {
  return clients.some(({ address, part }) => {
    const selection = trial.select(name, address, type);
    return (
      part > 0 && (selection === null || selection.endpoints.length === 0 || selection.allDown)
    );
  });
}
