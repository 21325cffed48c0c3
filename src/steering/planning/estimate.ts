// SPDX-License-Identifier: Apache-2.0
/**
 * Exports the estimate of demand: to the other servers of the cluster, and as warnings about
 * doubted load reports to operators.
 */
import { RAMP_STEPS } from "../../base/layout/limits.ts";
import type { Balance } from "../rules/balance.ts";
import type { Trust } from "../rules/demand.ts";
import { exportLearnedBalance } from "../rules/learned.ts";
import type { PolicyStructure } from "../rules/lines.ts";
import { SHARED_ROWS_MAX } from "../rules/merged-lines.ts";
import type { SharedEstimate, SteeringCore } from "./state.ts";

/**
 * Whether other servers can use this balance. They cannot if it covers the last region of a policy
 * with `client: site`, which is a different place on each server.
 */
function canShare({ rowCount, structures, shares, rows }: Balance): boolean {
  const isBySite = ({ policy }: PolicyStructure, i: number): boolean =>
    policy.client === "site" && shares[rows.first[i + 1]! - 1]!.length > 0;
  // The estimate of a stand-in has only this server's answers (see SHARED_ROWS_MAX).
  const isMerged = ({ policy }: PolicyStructure, i: number): boolean =>
    rows.merging?.lines.has(policy.id) === true &&
    shares.slice(rows.first[i], rows.first[i + 1]).some(({ length }) => length > 0);
  // An estimate is sent every few seconds to hundreds of followers.
  return rowCount <= SHARED_ROWS_MAX && !structures.some(isBySite) && !structures.some(isMerged);
}

/** The estimate to send to the other servers. Null if there is none to share. */
export function buildSharedEstimate(core: SteeringCore, server: string): SharedEstimate | null {
  const { balance, relief, endpoints } = core.planned;
  if (balance === null || core.loads.size === 0 || !canShare(balance)) return null;

  const relieved = [...(relief ?? [])].flatMap((steps, i) =>
    steps < RAMP_STEPS ? [[endpoints.endpoints[i]!.id, steps] as const] : [],
  );
  const servers = 1 + (core.gathered?.servers ?? 0);
  return { server, servers, balance: exportLearnedBalance(balance), relief: relieved };
}

/**
 * By policy with load sharing: the answers of this server in the last step, for each counter of
 * adjacent regions.
 */
export function listLocalAnswerCounts({
  answered,
  planned,
}: SteeringCore): ReadonlyMap<string, Float32Array> {
  const byPolicy = new Map<string, Float32Array>();
  const { balance } = planned;
  balance?.structures.forEach(({ policy }, i) => {
    const localCounts = answered.get(policy.id)?.flow?.own;
    if (localCounts === undefined || !localCounts.some((count) => count > 0)) return;
    const rows = balance.shares.slice(balance.rows.first[i], balance.rows.first[i + 1]);
    if (rows.every((shares) => shares.length === 0)) return;

    const counts = Float32Array.from(localCounts);
    // The last region is the place of this server, and another place on the others.
    if (policy.client === "site") counts[counts.length - 1] = 0;
    byPolicy.set(policy.id, counts);
  });
  return byPolicy;
}

/** The endpoints of a pool at a POP, whose reports contradict the answers (src/steering/rules/doubt.ts). */
export interface DoubtedSite {
  readonly pool: string;
  readonly pop: string;
  readonly cause: NonNullable<Trust["cause"]>;
  /** The load of all of them that is used instead. */
  readonly estimate: number;
}

/** Lists the sites whose reports are doubted, by `pool@pop`. */
export function listDoubtedSites({
  planned: { balance },
}: SteeringCore): ReadonlyMap<string, DoubtedSite> {
  const doubted = new Map<string, DoubtedSite>();
  balance?.demand.trust.forEach(({ cause, estimate }, site) => {
    if (cause === null) return;
    const { pool, pop } = balance.rows.sites.sites[site]!;
    doubted.set(`${pool}@${pop.id}`, { pool, pop: pop.id, cause, estimate });
  });
  return doubted;
}

export function describeDoubt({ pop, cause, estimate }: DoubtedSite): string {
  const report =
    cause === "low"
      ? "reports almost no load, but gets many of the answers"
      : "has reported the same load for a long time, although its share of the answers has grown";
  return `${pop} ${report}: a load of ${Number(estimate.toPrecision(3))} is assumed`;
}
