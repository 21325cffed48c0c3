// SPDX-License-Identifier: Apache-2.0
/**
 * Decides whether an unreachable target is itself at fault, or the network of this machine.
 *
 * "Network unreachable" and its kin occur when the prefix of a site is withdrawn, but also for
 * every IPv6 address on a name server without IPv6. The first must take an endpoint out of service,
 * the second must not. One error does not tell them apart; the other targets do. So a prober
 * abstains for an address family while it can reach no target in it.
 *
 * The rule, for each family by itself. An attempt has **no way out** if it ends with ENETUNREACH,
 * EHOSTUNREACH, ENETDOWN, EADDRNOTAVAIL or EAFNOSUPPORT. Every other end, also a refused connection
 * or no answer in time, shows that packets leave this machine.
 *
 *   A1  No way out counts against a target only if an attempt to another target has left this
 *       machine since the target's first such failure, and was over before the failure that is to
 *       count began. Before that the round gives no result (`countsAgainst`).
 *   A2  After a failure has counted, the next one needs new proof. So when the uplink of this
 *       machine fails, no target is reported as down, neither at once nor later.
 *   A3  Targets on this machine, its own addresses and loopback, prove nothing about those beyond it.
 *   A4  The prober abstains for the family if the last attempt to every target beyond this machine
 *       had no way out, and none has left since (`cutFamilies`).
 *
 * It follows that a family with a single target is never judged by such errors: its endpoint becomes
 * unknown, a last resort, and there is no other to send clients to anyway. A machine without an
 * address or a route of the family abstains for it after its first round, with one target or
 * thousands. If all targets refuse or hang, that is an outage, and counts.
 *
 * The record is mutable and has one owner, the prober.
 */
import type { ProbeTarget } from "./types.ts";

type Family = ProbeTarget["family"];

interface Way {
  /** Keys of the targets, and whether each lies beyond this machine. */
  targets: ReadonlyMap<string, boolean>;
  /** When the last attempt began that left this machine; of those that are over. */
  provenAt: number;
  /** Targets that there is no way to. */
  readonly cut: Map<string, { firstAt: number; lastAt: number }>;
}

export type Ways = Readonly<Record<Family, Way>>;

/** One attempt, to be given back when it is over. */
export interface AttemptMark {
  readonly target: ProbeTarget;
  readonly begunAt: number;
  /** What was proven when it began. */
  readonly provenAt: number;
}

export function newWays(): Ways {
  const way = (): Way => ({
    targets: new Map(),
    provenAt: Number.NEGATIVE_INFINITY,
    cut: new Map(),
  });
  return { 4: way(), 6: way() };
}

/** Replaces the target set. `isOwn`: whether an address belongs to this machine. */
export function setWayTargets(
  ways: Ways,
  targets: readonly ProbeTarget[],
  isOwn: (address: string) => boolean,
): void {
  for (const family of [4, 6] as const) {
    const way = ways[family];
    const all = targets.filter((target) => target.family === family);
    const beyond = new Set(all.filter(({ address }) => !isOwn(address)));
    // Where all are on this machine they are judged by one another.
    way.targets = new Map(all.map((one) => [one.key, beyond.size === 0 || beyond.has(one)]));
    for (const key of way.cut.keys()) if (!way.targets.has(key)) way.cut.delete(key);
  }
}

export function beginAttempt(ways: Ways, target: ProbeTarget, now: number): AttemptMark {
  return { target, begunAt: now, provenAt: ways[target.family].provenAt };
}

/** Notes the end of an attempt, whether it counts or not. */
export function endAttempt(ways: Ways, mark: AttemptMark, noWayOut: boolean, now: number): void {
  const { key, family } = mark.target;
  const way = ways[family];
  const isBeyond = way.targets.get(key);
  // It has left the set meanwhile.
  if (isBeyond === undefined) return;
  if (noWayOut) {
    way.cut.set(key, { firstAt: way.cut.get(key)?.firstAt ?? now, lastAt: now });
    return;
  }
  way.cut.delete(key);
  if (isBeyond) way.provenAt = Math.max(way.provenAt, mark.begunAt);
}

/** A1: whether a round counts whose last attempt, `mark`, had no way out. Asked once for a round. */
export function countsAgainst(ways: Ways, mark: AttemptMark, now: number): boolean {
  const cut = ways[mark.target.family].cut.get(mark.target.key);
  if (cut === undefined || mark.provenAt < cut.firstAt) return false;
  cut.firstAt = now;
  return true;
}

/** A4. */
export function cutFamilies(ways: Ways): readonly Family[] {
  return ([4, 6] as const).filter((family) => {
    const { targets, provenAt, cut } = ways[family];
    if (cut.size === 0) return false;
    for (const [key, isBeyond] of targets) {
      if (isBeyond && (cut.get(key)?.lastAt ?? Number.NEGATIVE_INFINITY) <= provenAt) return false;
    }
    return true;
  });
}
