// SPDX-License-Identifier: Apache-2.0
/**
 * The order in which the POPs of a region's pools are tried, and what each can serve. It explains
 * to people why a client gets its endpoint.
 */

import { policyOfBranch } from "../resource/shares.ts";
import { type PolicyStructure, ranksOf } from "./lines.ts";
import type { MemberShare } from "./members.ts";
import { wayKm } from "./reach.ts";
import type { Strength } from "./strength.ts";

export interface ExplainedSite {
  readonly pool: string;
  /** Whose pool it is, if that is another policy, which the one of the name names. */
  readonly policy?: string;
  /** Null for all POPs of a pool that is shared by weight. */
  readonly pop: string | null;
  /** Place in the order of trial, from 0; equal ones share. */
  readonly rank: number;
  /** Null if the region has no coordinates, or distance does not count. */
  readonly distanceKm: number | null;
  readonly standby: boolean;
  /** Of a pool that other rows of `match` name: a last resort. */
  readonly otherRow: boolean;
  /** Number of the group. */
  readonly group: number;
  readonly endpoints: number;
  /** Endpoints that take clients, in any address family: up, else unknown, else draining. */
  readonly living: number;
  /** How they live; null if none does. */
  readonly status: "up" | "unknown" | "draining" | null;
}

/** All of them, the first to be tried first. */
export function explainSites(
  structure: PolicyStructure,
  region: number,
  strengths: readonly Strength[],
): readonly ExplainedSite[] {
  const line = structure.lines[structure.lineOf[region]!]!;
  const { latitude, longitude } = structure.regions[region]!;
  const own = policyOfBranch(structure.policy.id);
  const sites: ExplainedSite[] = [];
  let rank = 0;
  for (const section of [...line.own, ...line.others]) {
    for (const groups of ranksOf(structure, region, section)) {
      for (const group of groups) {
        const { pop, endpoints } = structure.groups[group]!;
        const { order } = section.by ?? structure.policy;
        const isPlaced = order === "nearest" && pop !== null;
        sites.push({
          pool: section.pool,
          ...(section.by === undefined || section.by.id === own ? {} : { policy: section.by.id }),
          pop: pop?.id ?? null,
          rank,
          distanceKm:
            isPlaced && latitude !== null && longitude !== null
              ? Math.round(wayKm(structure.regions[region]!, pop))
              : null,
          standby: section.standby,
          otherRow: !line.own.includes(section),
          group,
          // A host endpoint is counted by its members.
          endpoints: endpoints.length - strengths[group]!.shares.filter(isBareHost).length,
          ...livingOf(strengths[group]!),
        });
      }
      rank += 1;
    }
  }
  return sites;
}

/** Members that answer although nobody lives are not among them. */
function livingOf({ shares, serves }: Strength): Pick<ExplainedSite, "living" | "status"> {
  const way = serves.findIndex((families) => families !== 0);
  const status = (["up", "unknown", "draining"] as const)[way] ?? null;
  const families = serves[way] ?? 0;
  const living = shares.filter(({ answers }) => (answers & families) !== 0).length;
  return { living: status === null ? 0 : living, status };
}

function isBareHost({ answers, byMembers }: MemberShare): boolean {
  return byMembers !== undefined && answers === 0;
}
