// SPDX-License-Identifier: Apache-2.0
/**
 * Supplies the inputs for holds. When the list of a source suddenly shrinks, the missing targets
 * are held: they stay in service (src/steering/discovery/watch.ts). This file provides each
 * source's rules for starting a hold, and the probe results by which held targets are released.
 */

import { sameValue } from "../../base/common/same-value.ts";
import type { CoreView } from "../../reconciler/core/state.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { isAllowed } from "../../steering/discovery/addresses.ts";
import { lookupKey } from "../../steering/discovery/lookups.ts";
import { buildDiscoveredEndpointId, hasMember } from "../../steering/discovery/members.ts";
import type { Target } from "../../steering/discovery/types.ts";
import { type Guard, type Probed, reviewHold, type Watch } from "../../steering/discovery/watch.ts";
import type { DiscoverySource } from "../../steering/resource/types-sources.ts";

export interface Holds {
  /** The keys of the lookups of all sources. */
  keys(): readonly string[];
  /**
   * The rules for starting a hold; the same object while they are unchanged. Null for a host name,
   * which has its own rules.
   */
  guardOf(key: string): Guard | null;
  /** Reviews a hold against the probe results. Returns true if held targets were removed. */
  review(key: string, watch: Watch | undefined): boolean;
}

/** A held target counts as gone once it has been down for this long. Milliseconds. */
export const DOWN_MS = 30_000;

export function createHolds({ loop: { core }, now }: Pick<Host, "loop" | "now">): Holds {
  let indexedSources: readonly DiscoverySource[] | undefined;
  let byKey = new Map<string, DiscoverySource>();
  const getSourcesByKey = (): ReadonlyMap<string, DiscoverySource> => {
    if (core.desired.sources !== indexedSources) {
      indexedSources = core.desired.sources;
      byKey = new Map(indexedSources?.map((source) => [lookupKey(source.lookup), source]));
    }
    return byKey;
  };

  const guards = new WeakMap<DiscoverySource, Guard & { readonly rules: unknown }>();
  /** For each watch, since when each of its targets is down, by id. */
  const downSinceByWatch = new WeakMap<Watch, ReadonlyMap<string, number>>();

  return {
    keys: () => [...getSourcesByKey().keys()],
    guardOf(key) {
      const source = getSourcesByKey().get(key);
      if (source === undefined) return null;

      const { pops, allowAddresses } = core.desired;
      const cached = guards.get(source);
      if (cached && sameValue([pops, allowAddresses], cached.rules)) return cached;

      const isUsable = (target: Target): boolean =>
        isAllowed(target, allowAddresses) && hasMember(source, target, pops);
      guards.set(source, { ratio: source.holdBelowRatio, isUsable, rules: [pops, allowAddresses] });
      return guards.get(source)!;
    },
    review(key, watch) {
      const source = getSourcesByKey().get(key);
      if (source === undefined || watch === undefined) return false;

      const [before, downSince] = [downSinceByWatch.get(watch), new Map<string, number>()];
      downSinceByWatch.set(watch, downSince);
      if (watch.state.hold === undefined) return false;

      const getProbeStatus = createProbeLookup(core, source, watch);
      const getLastingStatus: Probed = (id) => {
        const status = getProbeStatus(id);
        if (status !== "down") return status;
        downSince.set(id, before?.get(id) ?? now());
        return now() >= downSince.get(id)! + DOWN_MS ? "down" : "unknown";
      };
      return reviewHold(watch, source, getLastingStatus, Date.now());
    },
  };
}

/**
 * Returns a function for the probe status of a target. A target is up if it is up in any pool,
 * which it always is in a pool without probes.
 */
function createProbeLookup(
  { desired, endpoints, byProbes }: CoreView,
  source: DiscoverySource,
  watch: Watch,
): Probed {
  const pools = desired.pools.filter(({ discover }) => discover?.includes(source.id));
  return (id) => {
    const statuses = pools.flatMap((pool) => {
      const index = endpoints.at.get(
        `${pool.id}/${buildDiscoveredEndpointId(source, watch.targets.get(id)!)}`,
      );
      return index === undefined ? [] : [byProbes[index]?.status];
    });
    if (statuses.some((status) => status === "up" || status === "degraded")) return "up";
    return statuses.length > 0 && statuses.every((status) => status === "down")
      ? "down"
      : "unknown";
  };
}
