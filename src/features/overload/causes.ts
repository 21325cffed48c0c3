// SPDX-License-Identifier: Apache-2.0
/**
 * Estimates from samples which zones and networks the queries of an overload belong to.
 *
 * Only a few large ones are named. Otherwise a flood with forged senders would make new series of metrics
 * at each scrape.
 */

import { VERDICT_OK } from "../../base/layout/gen/enums.ts";
import { HEADER_SIZE, NAME_SIZE_MAX } from "../../base/layout/limits.ts";
import { nameSize, nameToText } from "../../dns/protocol/names.ts";
import type { Network, QuerySample } from "../../runtime/dataplane/overload.ts";
import { lookup, REFUSED } from "../../serving/answer/lookup.ts";
import { parse } from "../../serving/answer/parse.ts";
import { createFound, createName, createQuestion } from "../../serving/answer/scratch.ts";
import type { TableViews } from "../../serving/table/reader.ts";
import { networkText, widened } from "./networks.ts";

export const NAMED_MAX = 10;
/** Of all queries. */
const NAMED_PART_MIN = 0.02;
/** A smaller number may be chance. */
const NAMED_SAMPLES_MIN = 5;
/** For all that are not named, and for queries in no zone. Names of zones end with a dot. */
export const OTHER = "other";

/** A sample that stands for `queries`. */
export interface Observation {
  readonly zone: string;
  readonly network: Network;
  readonly queries: number;
}

export interface Cause {
  readonly name: string;
  readonly queriesPerSecond: number;
}

/** The largest first, then OTHER. */
export interface Causes {
  readonly zones: readonly Cause[];
  readonly networks: readonly Cause[];
}

/** Of what was observed in `secs`. */
export function causesOf(all: readonly Observation[], secs: number): Causes {
  const total = sumOf(all);
  const largest = <Key>(some: readonly Observation[], keyOf: (one: Observation) => Key) =>
    [...Map.groupBy(some, keyOf)]
      .filter(([, group]) => group.length >= NAMED_SAMPLES_MIN)
      .map(([key, group]) => [key, sumOf(group)] as const)
      .filter(([, queries]) => queries >= total * NAMED_PART_MIN);
  const listOf = (named: (readonly [string, number])[]): readonly Cause[] => {
    const first = named.sort(([, a], [, b]) => b - a).slice(0, NAMED_MAX);
    const rest = first.reduce((left, [, queries]) => left - queries, total);
    return [...first, [OTHER, rest] as const]
      .map(([name, queries]) => ({ name, queriesPerSecond: Math.round(queries / secs) }))
      .filter(({ queriesPerSecond }) => queriesPerSecond > 0);
  };
  const narrow = new Map(largest(all, ({ network }) => network));
  const spread = all.filter(({ network }) => !narrow.has(network));
  const wide = largest(spread, ({ network }) => widened(network));
  return {
    zones: listOf(largest(all, ({ zone }) => zone).filter(([zone]) => zone !== OTHER)),
    networks: listOf([
      ...[...narrow].map(([network, queries]) => [networkText(network), queries] as const),
      ...wide.map(([network, queries]) => [networkText(network, true), queries] as const),
    ]),
  };
}

function sumOf(some: readonly Observation[]): number {
  return some.reduce((sum, { queries }) => sum + queries, 0);
}

/** In lower case. Each is OTHER if the sample has none. */
export interface Asked {
  readonly zone: string;
  name(): string;
}

/** Reads samples by the table at `root`. `name` is valid until the next sample is read. */
export function createSampleReader(
  table: TableViews,
  root: number,
): (one: Pick<QuerySample, "name">) => Asked {
  const [name, question, found] = [createName(), createQuestion(), createFound()];
  // One question, of type and class 0.
  const query = new Uint8Array(HEADER_SIZE + NAME_SIZE_MAX + 5).fill(1, 5, 6);
  const texts = new Map<number, string>();
  const nameText = (): string => nameToText(name.octets);
  const unsound: Asked = { zone: OTHER, name: () => OTHER };
  return (sample) => {
    // Copied before it is checked: its thread may overwrite it.
    query.set(sample.name, HEADER_SIZE);
    const size = nameSize(query, HEADER_SIZE, HEADER_SIZE + NAME_SIZE_MAX);
    if (size < 0) return unsound;
    const end = HEADER_SIZE + size;
    query.fill(0, end, end + 4);
    if (parse(query, 0, end + 4, name, question) !== VERDICT_OK) return unsound;
    if (lookup(table, root, name, 0, found) === REFUSED) return { zone: OTHER, name: nameText };
    const apexAt = name.labelAt[name.labelCount - found.apexLabels]!;
    if (!texts.has(found.zone)) texts.set(found.zone, nameToText(name.octets, apexAt));
    return { zone: texts.get(found.zone)!, name: nameText };
  };
}
