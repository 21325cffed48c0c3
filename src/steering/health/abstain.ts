// SPDX-License-Identifier: Apache-2.0
/**
 * Decides whether an unreachable target is itself at fault, or the network of this machine.
 *
 * "Network unreachable" and similar errors occur when the prefix of a site is withdrawn, but also
 * for every IPv6 address on a name server without IPv6. The first must take an endpoint out of
 * service, the second must not. One error cannot distinguish them, but the other targets can. So a
 * prober abstains (gives no result) for an address family while it can reach no target in it.
 *
 * The rule applies to each family separately. An attempt has **no way out** if it ends with
 * ENETUNREACH, EHOSTUNREACH, ENETDOWN, EADDRNOTAVAIL or EAFNOSUPPORT. Every other end, even a
 * refused connection or a timeout, proves that packets leave this machine.
 *
 *   A1  No way out counts against a target only with proof that this machine's network works. The
 *       proof is an attempt to another target that has left this machine. It must have begun after
 *       the target's first such failure, and ended before the attempt that is to count began. For
 *       example, X fails at 0 s, Y is reached at 1 s, and so the failure of X at 3 s counts.
 *       Without proof the round gives no result (`countsAgainst`).
 *   A2  After a failure has counted, the next one needs new proof. So when the uplink of this
 *       machine fails, no target is reported as down, neither at once nor later.
 *   A3  Targets on this machine, its own addresses and loopback, prove nothing about those beyond it.
 *   A4  The prober abstains for the family if the last attempt to every target beyond this machine
 *       had no way out, and none has left since (`listCutFamilies`).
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

/** What is known about the connectivity of this machine in one address family. */
interface Connectivity {
  /**
   * By target key: whether reaching the target is a proof. That is so for those beyond this machine
   * (A3).
   */
  targets: ReadonlyMap<string, boolean>;
  /**
   * The time of the latest proof: when the latest finished attempt that left this machine began.
   */
  provenAt: number;
  /**
   * The targets whose last attempt had no way out, with the times of the first and the last such
   * failure.
   */
  readonly cut: Map<string, { firstAt: number; lastAt: number }>;
}

/** The connectivity by address family, which the exported names call "ways". */
export type Ways = Readonly<Record<Family, Connectivity>>;

/** A running attempt. `beginAttempt` returns it, and `endAttempt` takes it. */
export interface AttemptMark {
  readonly target: ProbeTarget;
  readonly begunAt: number;
  /** The time of the latest proof when this attempt began. */
  readonly provenAt: number;
}

export function newWays(): Ways {
  const newConnectivity = (): Connectivity => ({
    targets: new Map(),
    provenAt: Number.NEGATIVE_INFINITY,
    cut: new Map(),
  });
  return { 4: newConnectivity(), 6: newConnectivity() };
}

/** Replaces the target set. `isOwn`: whether an address belongs to this machine. */
export function setWayTargets(
  ways: Ways,
  targets: readonly ProbeTarget[],
  isOwn: (address: string) => boolean,
): void {
  for (const family of [4, 6] as const) {
    const connectivity = ways[family];
    const familyTargets = targets.filter((target) => target.family === family);
    const beyond = new Set(familyTargets.filter(({ address }) => !isOwn(address)));
    // If all targets are on this machine, they serve as proof for one another.
    connectivity.targets = new Map(
      familyTargets.map((target) => [target.key, beyond.size === 0 || beyond.has(target)]),
    );
    for (const key of connectivity.cut.keys())
      if (!connectivity.targets.has(key)) connectivity.cut.delete(key);
  }
}

export function beginAttempt(ways: Ways, target: ProbeTarget, now: number): AttemptMark {
  return { target, begunAt: now, provenAt: ways[target.family].provenAt };
}

/**
 * Notes the end of an attempt, whether it counts or not. `noWayOut`: it ended with one of the
 * errors in the head.
 */
export function endAttempt(ways: Ways, mark: AttemptMark, noWayOut: boolean, now: number): void {
  const { key, family } = mark.target;
  const connectivity = ways[family];
  const isBeyond = connectivity.targets.get(key);
  // The target was removed in the meantime.
  if (isBeyond === undefined) return;

  if (noWayOut) {
    connectivity.cut.set(key, { firstAt: connectivity.cut.get(key)?.firstAt ?? now, lastAt: now });
    return;
  }
  connectivity.cut.delete(key);
  if (isBeyond) connectivity.provenAt = Math.max(connectivity.provenAt, mark.begunAt);
}

/**
 * Whether a round counts as a failure, if its last attempt, `mark`, had no way out (A1). Call it
 * once for a round, since it uses up the proof (A2).
 */
export function countsAgainst(ways: Ways, mark: AttemptMark, now: number): boolean {
  const cut = ways[mark.target.family].cut.get(mark.target.key);
  if (cut === undefined || mark.provenAt < cut.firstAt) return false;
  // The next failure needs a proof that is later than now (A2).
  cut.firstAt = now;
  return true;
}

/** Lists the families in which this machine can reach no target, and so abstains (A4). */
export function listCutFamilies(ways: Ways): readonly Family[] {
  return ([4, 6] as const).filter((family) => {
    const { targets, provenAt, cut } = ways[family];
    if (cut.size === 0) return false;
    // The family is not cut if any target beyond this machine has no such failure after the latest
    // proof.
    for (const [key, isBeyond] of targets) {
      if (isBeyond && (cut.get(key)?.lastAt ?? Number.NEGATIVE_INFINITY) <= provenAt) return false;
    }
    return true;
  });
}
