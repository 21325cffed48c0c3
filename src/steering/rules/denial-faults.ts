// SPDX-License-Identifier: Apache-2.0
/**
 * Warns of policies that can deny some clients what they give to others. The scope of such a denial is right
 * (denials.ts), but some resolvers cache every denial for all their clients.
 */
import { type Fault, fault } from "../../base/common/faults.ts";
import { remembered } from "../../base/common/remembered.ts";
import { SHARED_DENIAL } from "../../base/common/scope-text.ts";
import type { PlaceOf } from "../resource/place.ts";
import { sampleEndpoints } from "../resource/sample-endpoints.ts";
import type { Pool } from "../resource/types.ts";
import { listWithBranches } from "./branches.ts";
import type { Section } from "./groups.ts";
import type { Line, PolicyStructure } from "./lines.ts";

type Pools = ReadonlyMap<string, Pool>;

/** Warnings STEER_DENIAL and STEER_IPV6_DENIAL, at most one of each. Pure. */
export function findDenialFaults(
  structure: PolicyStructure,
  pools: Pools,
  placeOf: PlaceOf,
): readonly Fault[] {
  const { id } = structure.policy;
  const findings = [
    ["STEER_DENIAL", describeOutage(structure)],
    ["STEER_IPV6_DENIAL", describeMissingIpv6(structure, pools)],
  ] as const;
  return findings.flatMap(([code, text]) =>
    text === null ? [] : fault(code, placeOf(["policies", id], "key"), `policy ${id}: ${text}`),
  );
}

/** With `allDown: none`, a rule that cannot reach all pools runs out of endpoints before the others. */
function describeOutage(structure: PolicyStructure): string | null {
  const { allDown } = structure.policy;
  if (allDown === "all") return null;

  const lines = listUsedLines(structure);
  const listPools = ({ own, others }: Line) => [...own, ...others].map(({ pool }) => pool);
  const poolCount = new Set(lines.flatMap(listPools)).size;
  const line = lines.find((other) => new Set(listPools(other)).size < poolCount);
  if (line === undefined) return null;

  const answer = allDown === "none" ? "an empty answer" : "SERVFAIL";
  return (
    `when the pools of rule ${line.location} are down, only its clients get ${answer}. ${SHARED_DENIAL}. ` +
    "Use allDown: all, or give these clients a name of their own"
  );
}

function describeMissingIpv6(structure: PolicyStructure, pools: Pools): string | null {
  const hasIpv6 = ({ pool }: Section): boolean => mayHaveIpv6(pools.get(pool)!);
  const sections = structure.lines.flatMap(({ own }) => own);
  if (sections.every(hasIpv6) || !sections.some(hasIpv6)) return null;

  const isApart = ({ familyRule = structure.policy.families }: Section) => familyRule === "apart";
  const isDenied = ({ own }: Line): boolean =>
    !hasIpv6(own[0]!) && !(isApart(own[0]!) && own.some(hasIpv6));
  // With `families: apart`, the other branches answer AAAA for one that has no IPv6.
  const structures = sections.every(isApart) ? [structure] : listWithBranches(structure);
  const lines = structures.flatMap(listUsedLines).filter(({ own }) => own.length > 0);
  const line = lines.find(isDenied);
  // A standby with IPv6 is no finding: while all is up, nobody gets AAAA.
  if (line === undefined || lines.every(isDenied)) return null;

  return (
    `the clients of pool ${line.own[0]!.pool} get an empty answer for AAAA, and others get addresses. ` +
    `${SHARED_DENIAL}. Give the pool IPv6 addresses, or steer its names with types: [A]`
  );
}

function listUsedLines({ lines, lineOf }: PolicyStructure): readonly Line[] {
  return lines.filter((_, line) => lineOf.includes(line));
}

/** The addresses of hosts, targets and sources are not known here. */
const mayHaveIpv6 = remembered(
  (pool: Pool): boolean =>
    pool.discover !== undefined ||
    sampleEndpoints(pool).some(({ v4, v6, host }) => v6 !== null || v4 === null || host),
);
