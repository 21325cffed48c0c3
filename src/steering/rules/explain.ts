// SPDX-License-Identifier: Apache-2.0
/**
 * Lists the POPs of a region's pools in the order in which they are tried, with what each can
 * serve. It explains to an operator why a client gets its endpoint.
 */

import { distanceKm } from "../geo/distance.ts";
import type { Region } from "../geo/types.ts";
import { policyOfBranch } from "../resource/shares.ts";
import type { Pop } from "../resource/types.ts";
import { iterateRanks, type PolicyStructure } from "./lines.ts";
import type { MemberShare } from "./members.ts";
import { measurePathKm } from "./reach.ts";
import type { Strength } from "./strength.ts";

export interface ExplainedSite {
  readonly pool: string;
  /**
   * The referenced policy that the pool comes from. Absent for a pool of the explained policy
   * itself.
   */
  readonly policy?: string;
  /** Null for all POPs of a pool that is shared by weight. */
  readonly pop: string | null;
  /**
   * Position in the order in which sites are tried, from 0. Equally good sites have the same rank.
   */
  readonly rank: number;
  /** Null if the region has no coordinates, or distance does not count. */
  readonly distanceKm: number | null;
  /** The distance follows cables, and is much longer than the great circle. */
  readonly byCable?: true;
  readonly standby: boolean;
  /** Whether the pool is named only by other rules of `match`, and so is a last resort. */
  readonly otherRow: boolean;
  /** Number of the group. */
  readonly group: number;
  readonly endpoints: number;
  /** Endpoints that take clients, in any address family: up, else unknown, else draining. */
  readonly living: number;
  /** The status of the endpoints counted in `living`. Null if there are none. */
  readonly status: "up" | "unknown" | "draining" | null;
}

/** Lists all sites of the region, in the order in which they are tried. */
export function explainSites(
  structure: PolicyStructure,
  region: number,
  strengths: readonly Strength[],
): readonly ExplainedSite[] {
  const line = structure.lines[structure.lineOf[region]!]!;
  const policyId = policyOfBranch(structure.policy.id);

  const sites: ExplainedSite[] = [];
  let rank = 0;
  for (const section of [...line.own, ...line.others]) {
    for (const groups of iterateRanks(structure, region, section)) {
      for (const group of groups) {
        const { pop, endpoints } = structure.groups[group]!;
        const { order } = section.by ?? structure.policy;
        const hasDistance = order === "nearest" && pop !== null;
        sites.push({
          pool: section.pool,
          ...(section.by === undefined || section.by.id === policyId
            ? {}
            : { policy: section.by.id }),
          pop: pop?.id ?? null,
          rank,
          ...(hasDistance
            ? describeDistance(structure.regions[region]!, pop)
            : { distanceKm: null }),
          standby: section.standby,
          otherRow: !line.own.includes(section),
          group,
          // A host endpoint is counted by its members.
          endpoints: endpoints.length - strengths[group]!.shares.filter(isBareHost).length,
          ...countLiving(strengths[group]!),
        });
      }
      rank += 1;
    }
  }
  return sites;
}

/** A smaller detour is within the error of a region's location. */
const DETOUR_RATIO = 1.1;

function describeDistance(region: Region, pop: Pop): Pick<ExplainedSite, "distanceKm" | "byCable"> {
  const { latitude, longitude } = region;
  if (latitude === null || longitude === null) return { distanceKm: null };

  const km = measurePathKm(region, pop);
  const isDetour = km > DETOUR_RATIO * distanceKm(latitude, longitude, pop.latitude, pop.longitude);
  return { distanceKm: Math.round(km), ...(isDetour && { byCable: true }) };
}

/**
 * Counts the endpoints with the best status in the group. Those that answer only because all are
 * down do not count.
 */
function countLiving({ shares, serves }: Strength): Pick<ExplainedSite, "living" | "status"> {
  const way = serves.findIndex((families) => families !== 0);
  const status = (["up", "unknown", "draining"] as const)[way] ?? null;
  const families = serves[way] ?? 0;
  const living = shares.filter(({ answers }) => (answers & families) !== 0).length;
  return { living: status === null ? 0 : living, status };
}

function isBareHost({ answers, byMembers }: MemberShare): boolean {
  return byMembers !== undefined && answers === 0;
}
