// SPDX-License-Identifier: Apache-2.0
/**
 * Decides which groups serve each region when the nearest ones cannot take all clients: every group
 * is filled up to its limit, and the excess goes to the next one with free capacity.
 *
 * For example, group X has a limit of 100 and is nearest to regions A and B, with a demand of 60
 * each. If the next group is 100 km farther for A and 900 km for B, then 20 of A move, and all of B
 * stay. The result depends on the demand of clients, not on the present load of groups. A decision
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
  /** By region: its demand, in the unit of the limits. */
  readonly demand: ArrayLike<number>;
  /** By region: its shares while no group is full. */
  readonly nearest: readonly (readonly Share[])[];
  /** All ranks of a region's groups, the nearest first. */
  readonly ranks: (region: number) => Iterable<readonly number[]>;
  /** The cost of moving a region from its nearest group to the next, in any unit. */
  readonly harm: (region: number) => number;
  /** By group: the most demand that it may get. Infinity if there is no limit. */
  readonly limit: Float64Array;
}

/** Clients that have to leave a group. */
interface Leaving {
  readonly region: number;
  readonly group: number;
  readonly harm: number;
  /**
   * The demand that moves. It starts as all that the region has at the group, and is cut to the
   * excess.
   */
  amount: number;
}

export interface Filled {
  /** The new shares, only for the regions that a full group affects. */
  readonly shares: ReadonlyMap<number, readonly Share[]>;
  /** By group: the demand that it gets. */
  readonly load: Float64Array;
}

/** Puts all clients at their nearest groups, and then moves the excess of each full group. */
export function fillGroups(filling: Filling): Filled {
  const { demand, nearest, limit } = filling;
  const load = new Float64Array(limit.length);
  nearest.forEach((shares, region) => {
    for (const { group, part } of shares) {
      load[group] = load[group]! + demand[region]! * part;
    }
  });

  const excessByGroup = load.map((groupLoad, group) =>
    groupLoad > limit[group]! ? groupLoad - limit[group]! : 0,
  );
  const shares = new Map<number, readonly Share[]>();
  if (!excessByGroup.some((excess) => excess > 0)) return { shares, load };

  // By affected region and then by group: the demand that the group serves.
  const served = new Map<number, Map<number, number>>();
  for (const leaving of chooseLeaving(filling, excessByGroup)) {
    const { region } = leaving;
    const amounts = served.get(region) ?? listNearestAmounts(filling, region);
    served.set(region, amounts);
    moveClients(filling, leaving, amounts, load);
  }

  for (const [region, groups] of served) {
    const total = demand[region]!;
    const parts = [...groups].map(([group, amount]) => ({ group, part: amount / total }));
    // A part of a millionth or less is a rounding error.
    shares.set(
      region,
      parts.filter(({ part }) => part > 1e-6),
    );
  }
  return { shares, load };
}

function listNearestAmounts({ demand, nearest }: Filling, region: number): Map<number, number> {
  return new Map(nearest[region]!.map(({ group, part }) => [group, part * demand[region]!]));
}

/**
 * Chooses the clients that leave full groups, until the excess is gone. Those that lose least go
 * first (P2).
 */
function chooseLeaving(filling: Filling, excess: Float64Array): readonly Leaving[] {
  const { demand, nearest } = filling;
  const clients: Leaving[] = [];
  nearest.forEach((shares, region) => {
    if (demand[region] === 0 || !shares.some(({ group }) => excess[group]! > 0)) return;
    const harm = filling.harm(region);
    for (const { group, part } of shares) {
      const amount = demand[region]! * part;
      if (excess[group]! > 0 && amount > 0) clients.push({ region, group, harm, amount });
    }
  });

  clients.sort((a, b) => a.harm - b.harm || a.region - b.region || a.group - b.group);
  // The filter also cuts each amount to the excess that its group still has.
  const remainingExcess = excess.slice();
  return clients.filter((leaving) => {
    leaving.amount = Math.min(leaving.amount, remainingExcess[leaving.group]!);
    remainingExcess[leaving.group] = remainingExcess[leaving.group]! - leaving.amount;
    return leaving.amount > 0;
  });
}

/**
 * Moves clients to the nearest groups that have room, and updates `served` and `load` in place. The
 * groups of one rank (equally near ones) share in proportion to their room. Clients that find no
 * room stay.
 */
function moveClients(
  { ranks, limit }: Filling,
  { region, group: from, amount }: Leaving,
  served: Map<number, number>,
  load: Float64Array,
): void {
  let unplaced = amount;
  for (const rank of ranks(region)) {
    const room = rank.map((group) => Math.max(0, limit[group]! - load[group]!));
    const totalRoom = room.reduce((sum, groupRoom) => sum + groupRoom, 0);
    if (totalRoom <= 0) continue;

    const taken = Math.min(unplaced, totalRoom);
    rank.forEach((group, i) => {
      // If some groups of the rank have no limit, they share equally and the others get nothing.
      const part =
        totalRoom === Number.POSITIVE_INFINITY
          ? (room[i] === totalRoom ? 1 : 0) /
            room.filter((groupRoom) => groupRoom === totalRoom).length
          : room[i]! / totalRoom;
      if (part === 0) return;
      load[group] = load[group]! + taken * part;
      served.set(group, (served.get(group) ?? 0) + taken * part);
    });

    unplaced -= taken;
    if (unplaced <= amount * 1e-9) break;
  }

  const moved = amount - unplaced;
  load[from] = load[from]! - moved;
  served.set(from, served.get(from)! - moved);
}
