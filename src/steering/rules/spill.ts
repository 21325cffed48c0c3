// SPDX-License-Identifier: Apache-2.0
/**
 * Decides which groups serve each region when the nearest ones cannot take all clients: every group
 * is filled up to its limit, and the excess goes to the next one with free capacity.
 *
 * The result depends on the demand of clients, not on the present load of groups. A decision
 * affects the load only when cached answers have expired, so a rule that follows only the load
 * would send all clients to the same idle site, and then to the next.
 *
 * Invariants
 *   P1  Clients of a region stay at its nearest groups as long as these have free capacity.
 *   P2  When a group is full, the clients whose next group is hardly farther away leave first. They
 *       use free capacity and never displace others, so a full POP affects only its own clients.
 *   P3  The shares of a region add up to 1. Clients for which no group has capacity stay where they
 *       were.
 *   P4  Equal arguments give equal results; a small change of demand moves a small part of the clients.
 */

/** The part of a region's clients that a group serves, 0..1. */
export interface Share {
  readonly group: number;
  readonly part: number;
}

export interface Filling {
  /** What the clients of each region ask for, in the unit of the limits. */
  readonly demand: ArrayLike<number>;
  /** By region: how it is served while there is room. */
  readonly nearest: readonly (readonly Share[])[];
  /** All ranks of a region's groups, the nearest first. */
  readonly ranks: (region: number) => Iterable<readonly number[]>;
  /** How much a region loses if it is not served by its nearest group but by the next, in any unit. */
  readonly harm: (region: number) => number;
  /** By group; Infinity: not limited. */
  readonly limit: Float64Array;
}

/** Clients that have to leave a group. */
interface Leaving {
  readonly region: number;
  readonly group: number;
  readonly harm: number;
  amount: number;
}

export interface Filled {
  /** Of regions that are not served by their nearest groups alone. */
  readonly shares: ReadonlyMap<number, readonly Share[]>;
  /** What is expected at each group. */
  readonly load: Float64Array;
}

export function fillGroups(filling: Filling): Filled {
  const { demand, nearest, limit } = filling;
  const load = new Float64Array(limit.length);
  nearest.forEach((shares, region) => {
    for (const { group, part } of shares) {
      load[group] = load[group]! + demand[region]! * part;
    }
  });
  const full = load.map((now, group) => (now > limit[group]! ? now - limit[group]! : 0));
  const shares = new Map<number, readonly Share[]>();
  if (!full.some((excess) => excess > 0)) return { shares, load };
  const served = new Map<number, Map<number, number>>();
  for (const leaving of chooseLeaving(filling, full)) {
    const { region } = leaving;
    const of = served.get(region) ?? atNearest(filling, region);
    served.set(region, of);
    move(filling, leaving, of, load);
  }
  for (const [region, groups] of served) {
    const total = demand[region]!;
    const parts = [...groups].map(([group, amount]) => ({ group, part: amount / total }));
    shares.set(
      region,
      parts.filter(({ part }) => part > 1e-6),
    );
  }
  return { shares, load };
}

function atNearest({ demand, nearest }: Filling, region: number): Map<number, number> {
  return new Map(nearest[region]!.map(({ group, part }) => [group, part * demand[region]!]));
}

/** P2: the clients that leave full groups, first those that lose least. */
function chooseLeaving(filling: Filling, full: Float64Array): readonly Leaving[] {
  const { demand, nearest } = filling;
  const clients: Leaving[] = [];
  nearest.forEach((shares, region) => {
    if (demand[region] === 0 || !shares.some(({ group }) => full[group]! > 0)) return;
    const harm = filling.harm(region);
    for (const { group, part } of shares) {
      const amount = demand[region]! * part;
      if (full[group]! > 0 && amount > 0) clients.push({ region, group, harm, amount });
    }
  });
  clients.sort((a, b) => a.harm - b.harm || a.region - b.region || a.group - b.group);
  const left = full.slice();
  return clients.filter((one) => {
    one.amount = Math.min(one.amount, left[one.group]!);
    left[one.group] = left[one.group]! - one.amount;
    return one.amount > 0;
  });
}

/** Takes clients to the nearest groups that have room. */
function move(
  { ranks, limit }: Filling,
  { region, group: from, amount }: Leaving,
  served: Map<number, number>,
  load: Float64Array,
): void {
  let left = amount;
  for (const rank of ranks(region)) {
    const room = rank.map((group) => Math.max(0, limit[group]! - load[group]!));
    const open = room.reduce((sum, one) => sum + one, 0);
    if (open <= 0) continue;
    const taken = Math.min(left, open);
    rank.forEach((group, i) => {
      const part =
        open === Number.POSITIVE_INFINITY
          ? (room[i] === open ? 1 : 0) / room.filter((one) => one === open).length
          : room[i]! / open;
      if (part === 0) return;
      load[group] = load[group]! + taken * part;
      served.set(group, (served.get(group) ?? 0) + taken * part);
    });
    left -= taken;
    if (left <= amount * 1e-9) break;
  }
  const gone = amount - left;
  load[from] = load[from]! - gone;
  served.set(from, served.get(from)! - gone);
}
