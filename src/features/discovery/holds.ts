// SPDX-License-Identifier: Apache-2.0
/** Gives the holds of sources their rules, and what the probes of this server find. */

import { sameValue } from "../../base/common/same-value.ts";
import type { CoreView } from "../../reconciler/core/state.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { isAllowed } from "../../steering/discovery/addresses.ts";
import { lookupKey } from "../../steering/discovery/lookups.ts";
import { endpointIdOf, hasMember } from "../../steering/discovery/members.ts";
import type { Target } from "../../steering/discovery/types.ts";
import { type Guard, type Probed, reviewHold, type Watch } from "../../steering/discovery/watch.ts";
import type { DiscoverySource } from "../../steering/resource/types-sources.ts";

export interface Holds {
  /** Of the lookups of all sources. */
  keys(): readonly string[];
  /** Null for a host name, whose source has rules of its own. The same object while the rules are the same. */
  guardOf(key: string): Guard | null;
  /** True if held targets were removed. */
  review(key: string, watch: Watch | undefined): boolean;
}

/** A held target that is down for so long is gone. Milliseconds. */
export const DOWN_MS = 30_000;

export function createHolds({ loop: { core }, now }: Pick<Host, "loop" | "now">): Holds {
  let listed: readonly DiscoverySource[] | undefined;
  let byKey = new Map<string, DiscoverySource>();
  const sources = (): ReadonlyMap<string, DiscoverySource> => {
    if (core.desired.sources !== listed) {
      listed = core.desired.sources;
      byKey = new Map(listed?.map((one) => [lookupKey(one.lookup), one]));
    }
    return byKey;
  };
  const guards = new WeakMap<DiscoverySource, Guard & { readonly rules: unknown }>();
  /** Since when targets are down, by id. */
  const downs = new WeakMap<Watch, ReadonlyMap<string, number>>();
  return {
    keys: () => [...sources().keys()],
    guardOf(key) {
      const source = sources().get(key);
      if (source === undefined) return null;
      const { pops, allowAddresses } = core.desired;
      const known = guards.get(source);
      if (known && sameValue([pops, allowAddresses], known.rules)) return known;
      const isUsable = (target: Target): boolean =>
        isAllowed(target, allowAddresses) && hasMember(source, target, pops);
      guards.set(source, { ratio: source.holdBelowRatio, isUsable, rules: [pops, allowAddresses] });
      return guards.get(source)!;
    },
    review(key, watch) {
      const source = sources().get(key);
      if (source === undefined || watch === undefined) return false;
      const [before, down] = [downs.get(watch), new Map<string, number>()];
      downs.set(watch, down);
      if (watch.state.hold === undefined) return false;
      const found = probedIn(core, source, watch);
      const lasting: Probed = (id) => {
        const status = found(id);
        if (status !== "down") return status;
        down.set(id, before?.get(id) ?? now());
        return now() >= down.get(id)! + DOWN_MS ? "down" : "unknown";
      };
      return reviewHold(watch, source, lasting, Date.now());
    },
  };
}

/** Up in one pool is up. A pool without probes knows nothing against a target, so there it is up too. */
function probedIn(
  { desired, endpoints, byProbes }: CoreView,
  source: DiscoverySource,
  watch: Watch,
): Probed {
  const pools = desired.pools.filter(({ discover }) => discover?.includes(source.id));
  return (id) => {
    const statuses = pools.flatMap((pool) => {
      const at = endpoints.at.get(`${pool.id}/${endpointIdOf(source, watch.targets.get(id)!)}`);
      return at === undefined ? [] : [byProbes[at]?.status];
    });
    if (statuses.some((one) => one === "up" || one === "degraded")) return "up";
    return statuses.length > 0 && statuses.every((one) => one === "down") ? "down" : "unknown";
  };
}
