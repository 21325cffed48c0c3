// SPDX-License-Identifier: Apache-2.0
/**
 * Generates azimuth.tests.yaml: the expected failover of an imported configuration, as expectations
 * for `azimuth test`. An expectation says that a client is served `from` some pools while others
 * are `down`. A step is the list of pools that serve at one stage of failover.
 *
 * The expectations are derived from the lists in the configuration alone, so they really test the
 * answers instead of copying them. The compiled maps are needed only to find a client for each row,
 * because a row may name a place that the database lacks.
 */
import { Document, isMap, isSeq } from "yaml";
import { defaultCountryFile } from "../../../base/system/default-country.ts";
import { type Trial, trySteered } from "../../../reconciler/what-if/trial.ts";
import { loadConfig } from "../../../state/config/load.ts";
import { geoLayers } from "../../../steering/geo/layers.ts";
import { listPathAncestors, matchLocation } from "../../../steering/geo/location.ts";
import type { Region } from "../../../steering/geo/types.ts";
import { policyIdFromEntry } from "../../../steering/resource/chain.ts";
import { listRuleSteps } from "../../../steering/resource/shares.ts";
import { iterateSteeredNames } from "../../../steering/resource/steered-names.ts";
import type { DesiredState, Policy, Pool } from "../../../steering/resource/types.ts";

/** Each expectation takes a moment to run, and an operator would not read more. */
const EXPECTATIONS_MAX = 500;

/** The text of azimuth.tests.yaml; null if there is nothing to expect. */
export async function generateFailoverTests(config: string): Promise<string | null> {
  const { value: loaded } = loadConfig(config, { defaultCountryFile: defaultCountryFile() });
  // The trial is the compiled configuration, without a running server. Only its maps are needed, so
  // it gets no steered names (`[]`).
  const trial = loaded && trySteered(loaded.node, loaded.state, []).trial;
  if (loaded === null || trial === null) return null;

  try {
    const expect = generateExpectations(trial, loaded.state).take(EXPECTATIONS_MAX).toArray();
    if (expect.length === 0) return null;

    const document = new Document({ expect }, { aliasDuplicateObjects: false });
    const list = document.get("expect");
    for (const item of isSeq(list) ? list.items : []) if (isMap(item)) item.flow = true;
    const head =
      "# Who serves which clients, including during failures. Check it with `azimuth test`.\n";
    return head + document.toString({ lineWidth: 0 });
  } finally {
    await trial.close();
  }
}

/** The policies and pools of the configuration, by id. */
interface Rows {
  readonly policies: ReadonlyMap<string, Policy>;
  readonly pools: ReadonlyMap<string, Pool>;
}

/** A client that asks for a type. */
interface Question {
  readonly region: Region;
  readonly type: string;
}

/**
 * Yields the expectations for one name of each policy, and one client of each distinct order of
 * pools.
 */
function* generateExpectations(trial: Trial, desired: DesiredState): Generator<object> {
  const { maps } = trial.compiled.core;
  const policies = new Map(desired.policies.map((policy) => [policy.id, policy]));
  const rows = { policies, pools: new Map(desired.pools.map((pool) => [pool.id, pool])) };
  const pops = new Set(desired.pops.map(({ id }) => id));

  // The regions to ask from, by the id of their map.
  const clients = new Map<string, readonly Region[]>();
  const steered = [...desired.zones].flatMap((zone) => [...iterateSteeredNames(zone.steered)]);
  const owners = Map.groupBy(steered, ({ owner }) => owner);
  for (const [id, [name]] of Map.groupBy(steered, ({ policy }) => policy)) {
    const { owner, types } = name!;
    const policy = policies.get(id)!;
    if (!clients.has(policy.map))
      clients.set(policy.map, listClientRegions(trial, id, maps.get(policy.map)!.regions));

    const type = types[0]!;
    // Remove the final dot. The type is named only if the owner has several policies.
    const head = { name: owner.slice(0, -1), ...(owners.get(owner)!.length > 1 && { type }) };
    const seen = new Set<string>();
    for (const region of clients.get(policy.map)!) {
      const steps = listFailoverSteps(rows, policy, { region, type });
      if (seen.has(JSON.stringify(steps))) continue;
      seen.add(JSON.stringify(steps));

      const subject = { ...head, client: region.name };
      for (const i of steps.keys()) yield { ...subject, ...expectStep(steps, i, pops) };

      const poolFailover = expectFailoverInFirstStep(rows, policy, steps);
      if (poolFailover) yield { ...subject, ...poolFailover };
    }
  }
}

/** Builds the expectation that the pools of one step serve once those before it are down. */
function expectStep(steps: readonly string[][], index: number, pops: ReadonlySet<string>): object {
  const from = steps[index]!;
  if (index === 0) return { from: namePools(from, pops) };

  const earlier = steps.slice(0, index).flat();
  const down = earlier.filter((pool) => !from.includes(pool));
  return { down: namePools(down, pops), from: namePools(from, pops) };
}

/** Names pools for an expectation. One with the same id as a POP needs the prefix `pool:`. */
function namePools(ids: readonly string[], pops: ReadonlySet<string>) {
  const names = ids.map((id) => (pops.has(id) ? `pool:${id}` : id));
  return names.length === 1 ? names[0] : names;
}

/** Builds the expectation for a failed endpoint, if a single pool serves first. */
function expectFailoverInFirstStep(
  rows: Rows,
  policy: Policy,
  [first]: readonly string[][],
): object | null {
  // With `skip` the nearest site is left out, so it is not known which endpoints serve.
  if (first?.length !== 1 || policy.skip) return null;
  return expectFailoverInPool(rows.pools.get(first[0]!)!);
}

/**
 * Lists the regions with IPv4 clients, the largest first, without those that contain other regions.
 */
function listClientRegions(
  trial: Trial,
  policy: string,
  regions: readonly Region[],
): readonly Region[] {
  const { leaves, regions: names } = trial.networks(policy)!;
  const sizes = new Map<string, number>();
  for (const leaf of leaves) {
    // A leaf packs its layer (8 bits), its prefix length (8 bits) and the index of its region (16
    // bits).
    const name = names[leaf & 0xffff]!;
    // The top byte is the layer. Private networks count as 0 addresses, so their regions come last.
    const size = leaf >>> 24 === geoLayers.PRIVATE ? 0 : 2 ** (32 - ((leaf >>> 16) & 0xff));
    sizes.set(name, (sizes.get(name) ?? 0) + size);
  }

  const enclosing = new Set(names.flatMap((name) => listPathAncestors(name).slice(1)));
  return regions
    .filter(({ name }) => sizes.has(name) && !enclosing.has(name))
    .sort((a, b) => sizes.get(b.name)! - sizes.get(a.name)!);
}

/**
 * Lists the pools that serve a client, then those that serve once all of these that have probes are
 * down, and so on.
 */
function listFailoverSteps(rows: Rows, policy: Policy, question: Question): readonly string[][] {
  const steps: string[][] = [];
  const down = new Set<string>();
  for (;;) {
    const from = [...new Set(findServingPools(rows, policy, question, down))];
    const pools = from.map((id) => rows.pools.get(id)!);
    // The addresses of a host name are unknown without a running server.
    const isHost = pools.some(({ endpoints }) => endpoints.some(({ host }) => host !== undefined));
    if (from.length === 0 || isHost) return steps;

    steps.push(from);
    // Only a pool whose endpoints all have probes can fail. The loop ends when no serving pool can.
    const failing = pools.filter(({ probes, endpoints }) =>
      endpoints.every((endpoint) => (endpoint.probes ?? probes).length > 0),
    );
    if (failing.length === 0 || policy.skip) return steps;
    for (const { id } of failing) down.add(id);
  }
}

/**
 * Returns the pools that serve a client while those in `down` have failed. The client's rule lists
 * entries in failover order. An entry is a pool, another policy, or a weighted split of these.
 */
function findServingPools(
  rows: Rows,
  policy: Policy,
  question: Question,
  down: ReadonlySet<string>,
): readonly string[] {
  const resolveEntry = (entry: string): readonly string[] => {
    const named = policyIdFromEntry(entry);
    if (named !== null) return findServingPools(rows, rows.policies.get(named)!, question, down);

    const family = ({ A: "v4", AAAA: "v6" } as const)[question.type];
    // A pool can serve if it has an endpoint that is not drained and may have an address of the
    // queried family.
    const isUp = rows.pools.get(entry)!.endpoints.some((endpoint) => {
      return (
        !endpoint.drain &&
        (family === undefined || endpoint[family] !== null || endpoint.host !== undefined)
      );
    });
    return isUp && !down.has(entry) ? [entry] : [];
  };

  for (const step of listRuleSteps(policy.match[matchLocation(question.region, policy.match)]!)) {
    const branches = typeof step === "string" ? [{ entry: step, weight: 1 }] : step;
    // Entries with weight 0 serve only if no other entry of the step does.
    for (const isStandby of [false, true]) {
      const candidates = branches.filter(({ weight }) => (weight === 0) === isStandby);
      const pools = candidates.flatMap(({ entry }) => resolveEntry(entry));
      if (pools.length > 0) return pools;
    }
  }
  return [];
}

/** The most remaining endpoints that an expectation may list. */
const ENDPOINTS_MAX = 8;

/**
 * Builds the expectation that the other endpoints of a pool serve when one fails. Returns null if
 * the pool does not guarantee that.
 */
function expectFailoverInPool({ id, endpoints, probes, minUpRatio }: Pool): object | null {
  const first = endpoints.find((endpoint) => (endpoint.probes ?? probes).length > 0);
  const others = endpoints.filter((endpoint) => endpoint !== first && !endpoint.drain);
  const haveSameFamilies =
    new Set(endpoints.map(({ v4, v6 }) => `${v4 === null} ${v6 === null}`)).size === 1;
  // There is no guarantee without a probe, if `minUpRatio` may take the whole pool down, or if the
  // endpoints differ in their address families.
  if (!first || minUpRatio || !haveSameFamilies || !others.length || others.length > ENDPOINTS_MAX)
    return null;

  return { down: `${id}/${first.id}`, from: others.map((endpoint) => `${id}/${endpoint.id}`) };
}
