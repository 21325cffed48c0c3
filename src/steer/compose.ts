// SPDX-License-Identifier: Apache-2.0
/**
 * Combines policies that refer to other policies, for example
 * `match: { EU: policy:eu, default: [policy:own, cdns] }`.
 *
 * A policy in a list is replaced by its own line for the same region. So a region of the outer
 * policy has one long line, from which plans are made as usual. Each section records its policy
 * (`Section.by`), which determines order, picker, answers and TTL.
 *
 * The entry is replaced by the pools of its row, including standbys. The last-resort pools of the
 * inner policy are moved behind the whole list, so clients go to the next entry before they go to
 * pools that were meant for others. `fence` applies only to the rows of its own policy.
 */
import { assert } from "../base/assert.ts";
import type { Region } from "../geo/types.ts";
import { namedBy, namedPolicy, sharedPools } from "../resource/chain.ts";
import type { Policy } from "../resource/types.ts";
import { type GroupTable, type Section, sectionOf } from "./groups.ts";
import { type Line, type PolicyStructure, skippedBy, slowStartOf, structureOf } from "./lines.ts";
import { regionsOfPolicy } from "./site-region.ts";

/**
 * The structures of all policies, in their order. None may name itself through others: `check-chains.ts`
 * sees to that.
 */
export function structuresOf(
  policies: readonly Policy[],
  regionsOf: (map: string) => readonly Region[],
  table: GroupTable,
): readonly PolicyStructure[] {
  const byId = new Map(policies.map((policy) => [policy.id, policy]));
  const made = new Map<string, PolicyStructure>();
  // What a policy names is asked about its own regions, of which it may have one more than they do.
  const make = (policy: Policy, regions: readonly Region[]): PolicyStructure => {
    const key = `${policy.id} ${regions.length}`;
    const before = made.get(key);
    if (before !== undefined) return before;
    const plain = structureOf(policy, regions, table);
    const parts = new Map(
      namedBy(policy).map((id) => {
        const part = byId.get(id);
        assert(part?.map === policy.map, `policy ${policy.id} names ${id}, which has another map`);
        return [id, make(part, regions)];
      }),
    );
    const structure = parts.size === 0 ? plain : compose(plain, parts, table);
    made.set(key, structure);
    return structure;
  };
  return policies.map((one) => make(one, regionsOfPolicy(one, regionsOf(one.map))));
}

type Parts = ReadonlyMap<string, PolicyStructure>;

/** `plain`: as if the policies in its lists were pools without endpoints. */
function compose(plain: PolicyStructure, parts: Parts, table: GroupTable): PolicyStructure {
  const rows = plain.lineOf;
  const named = [...parts.values()];
  const lines: Line[] = [];
  /** Regions with the same rows here and in all that is named have the same line. */
  const known = new Map<string, number>();
  const lineOf = rows.map((row, region) => {
    const key = [row, ...named.map((part) => part.lineOf[region]!)].join();
    const before = known.get(key);
    if (before !== undefined) return before;
    known.set(key, lines.length);
    return lines.push(lineAt(plain.policy, row, region, parts, table)) - 1;
  });
  const whole = named.flatMap((part) => [part.policy, ...(part.named ?? [])]);
  return { ...plain, lines, lineOf, named: [...new Set(whole)] };
}

function lineAt(
  policy: Policy,
  row: number,
  region: number,
  parts: Parts,
  table: GroupTable,
): Line {
  const { location, pools } = policy.match[row]!;
  const slowStartMs = slowStartOf(policy);
  const pool = (id: string, standby: boolean) => sectionOf(table, id, standby, slowStartMs) ?? [];
  const from = (id: string, of: (line: Line) => readonly Section[]): readonly Section[] => {
    const part = parts.get(id)!;
    return of(part.lines[part.lineOf[region]!]!).map((one) => ({ by: part.policy, ...one }));
  };
  const sectionsOf = (entries: readonly string[], of: (line: Line) => readonly Section[]) => [
    ...entries.flatMap((entry) => {
      const named = namedPolicy(entry);
      return named === null ? pool(entry, false) : from(named, of);
    }),
    ...entries.flatMap((entry) => (namedPolicy(entry) === null ? pool(entry, true) : [])),
  ];
  const own = unique(
    skippedBy(
      policy,
      sectionsOf(pools, (line) => line.own),
    ),
  );
  const named = pools.flatMap((entry) => namedPolicy(entry) ?? []);
  const last = [
    ...named.flatMap((id) => from(id, (line) => line.others)),
    ...sectionsOf(policy.fence ? [] : sharedPools(policy.match), (line) => [
      ...line.own,
      ...line.others,
    ]),
  ];
  const others = unique([...own, ...skippedBy(policy, last)]).slice(own.length);
  const families = own.reduce((all, one) => all | one.families, 0);
  return { location, own, others, families };
}

/** A pool that several policies name is tried where it comes first. */
function unique(sections: readonly Section[]): readonly Section[] {
  const known = new Map<string, Section>();
  for (const section of sections) {
    const key = `${section.pool} ${section.standby}`;
    if (!known.has(key)) known.set(key, section);
  }
  return [...known.values()];
}
