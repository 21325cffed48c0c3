// SPDX-License-Identifier: Apache-2.0
/**
 * Estimates from samples which zones and networks the queries of an overload belong to.
 *
 * Only a few large ones are listed by name. Otherwise a flood with forged senders would create new
 * metric series at each scrape.
 */

import { VERDICT_OK } from "../../base/layout/gen/enums.ts";
import { HEADER_SIZE, NAME_SIZE_MAX } from "../../base/layout/limits.ts";
import { nameSize, nameToText } from "../../dns/protocol/names.ts";
import type { Network, QuerySample } from "../../runtime/dataplane/overload.ts";
import { lookup, REFUSED } from "../../serving/answer/lookup.ts";
import { parse } from "../../serving/answer/parse.ts";
import { createFound, createName, createQuestion } from "../../serving/answer/scratch.ts";
import type { TableViews } from "../../serving/table/reader.ts";
import { resolverNetworkToText, widenNetwork } from "./networks.ts";

export const NAMED_MAX = 10;
/** The smallest fraction of all queries that is listed by name. */
const NAMED_PART_MIN = 0.02;
/** Fewer samples than this may be a coincidence. */
const NAMED_SAMPLES_MIN = 5;
/**
 * The entry for all that are not listed by name, and for queries in no zone. It cannot clash with a
 * zone, whose name ends with a dot.
 */
export const OTHER = "other";

/** A sample, and the number of queries that it represents. */
export interface Observation {
  readonly zone: string;
  readonly network: Network;
  readonly queries: number;
}

export interface Cause {
  readonly name: string;
  readonly queriesPerSecond: number;
}

/** Each list has the largest cause first, and OTHER last. */
export interface Causes {
  readonly zones: readonly Cause[];
  readonly networks: readonly Cause[];
}

/** Ranks the zones and networks of the observations, which were made over `secs` seconds. */
export function rankOverloadCauses(observations: readonly Observation[], secs: number): Causes {
  const total = sumQueries(observations);
  const findLargeGroups = <Key>(
    subset: readonly Observation[],
    keyOf: (observation: Observation) => Key,
  ) =>
    [...Map.groupBy(subset, keyOf)]
      .filter(([, group]) => group.length >= NAMED_SAMPLES_MIN)
      .map(([key, group]) => [key, sumQueries(group)] as const)
      .filter(([, queries]) => queries >= total * NAMED_PART_MIN);

  const toCauses = (named: (readonly [string, number])[]): readonly Cause[] => {
    const listed = named.sort(([, a], [, b]) => b - a).slice(0, NAMED_MAX);
    const rest = listed.reduce((left, [, queries]) => left - queries, total);
    return [...listed, [OTHER, rest] as const]
      .map(([name, queries]) => ({ name, queriesPerSecond: Math.round(queries / secs) }))
      .filter(({ queriesPerSecond }) => queriesPerSecond > 0);
  };

  // Networks that are too small as a /24 or /48 may still be large together, as a /16 or /32.
  const narrow = new Map(findLargeGroups(observations, ({ network }) => network));
  const spread = observations.filter(({ network }) => !narrow.has(network));
  const wide = findLargeGroups(spread, ({ network }) => widenNetwork(network));

  return {
    zones: toCauses(
      findLargeGroups(observations, ({ zone }) => zone).filter(([zone]) => zone !== OTHER),
    ),
    networks: toCauses([
      ...[...narrow].map(
        ([network, queries]) => [resolverNetworkToText(network), queries] as const,
      ),
      ...wide.map(([network, queries]) => [resolverNetworkToText(network, true), queries] as const),
    ]),
  };
}

function sumQueries(observations: readonly Observation[]): number {
  return observations.reduce((sum, { queries }) => sum + queries, 0);
}

/** The zone and name of a sampled query, in lower case. Each is OTHER if the sample has none. */
export interface SampledQuestion {
  readonly zone: string;
  name(): string;
}

/**
 * Returns a function that looks up a sample in the table at `root`. The `name` of its result is
 * valid until the next call.
 */
export function createSampleReader(
  table: TableViews,
  root: number,
): (sample: Pick<QuerySample, "name">) => SampledQuestion {
  const [name, question, found] = [createName(), createQuestion(), createFound()];
  // The sampled name is put into a query with one question, of type and class 0.
  const query = new Uint8Array(HEADER_SIZE + NAME_SIZE_MAX + 5).fill(1, 5, 6);
  const zoneNames = new Map<number, string>();
  const nameText = (): string => nameToText(name.octets);
  const malformed: SampledQuestion = { zone: OTHER, name: () => OTHER };

  return (sample) => {
    // The name is copied before it is checked, because its thread may overwrite it.
    query.set(sample.name, HEADER_SIZE);
    const size = nameSize(query, HEADER_SIZE, HEADER_SIZE + NAME_SIZE_MAX);
    if (size < 0) return malformed;

    const end = HEADER_SIZE + size;
    query.fill(0, end, end + 4);
    if (parse(query, 0, end + 4, name, question) !== VERDICT_OK) return malformed;

    if (lookup(table, root, name, 0, found) === REFUSED) return { zone: OTHER, name: nameText };

    const apexOffset = name.labelAt[name.labelCount - found.apexLabels]!;
    if (!zoneNames.has(found.zone)) zoneNames.set(found.zone, nameToText(name.octets, apexOffset));
    return { zone: zoneNames.get(found.zone)!, name: nameText };
  };
}
