// SPDX-License-Identifier: Apache-2.0
/**
 * Merges the geographic maps of octoDNS dynamic records (src/features/powerdns/steering.ts) into
 * shared ones. Up to format 5 each record had its own. Any voter may be the first to do it.
 *
 * Invariant
 *   same-answers  A record with a private subnet stays where it is, since a shared map would answer some of its clients
 *                 differently (private-apart of shared-maps.ts). It moves only if its map cannot be served for a lack
 *                 of room. A map that anything else uses stays too.
 */
import type { Prepared } from "../reconciler/desired/store.ts";
import { resourceService } from "../reconciler/resources/service.ts";
import type { Resource, ResourceChange } from "../reconciler/resources/types.ts";
import type { Host } from "../reconciler/service-host/service.ts";
import { STEERING_SCOPE } from "../state/store/steering-rows.ts";
import { nameMap, type Row } from "../steering/translate/octodns/dynamic-rows.ts";
import {
  hasPrivateSubnet,
  SharedMaps,
  type WrittenMap,
} from "../steering/translate/octodns/shared-maps.ts";

/**
 * Commits the migration. `isShort` means that one of the old maps has found no room in the table or
 * in memory. Returns false if the store accepts no change now, as on a follower or without a
 * majority.
 */
export async function shareDynamicMaps(host: Host, isShort: boolean): Promise<boolean> {
  const { store, services, data, log, loop } = host;
  const resources = services.get(resourceService);
  const isUnserved = (id: string): boolean =>
    isShort &&
    (loop.core.maps.get(id)?.isSetAside || !loop.publisher.image.maps.some((map) => map.id === id));

  const result = await store.commit(async (): Promise<Prepared<string>> => {
    const [maps, policies] = [await resources.list("maps"), await resources.list("policies")];
    const changes = planMoves(maps, policies, isUnserved);
    if (changes.length === 0) return { declined: "" };

    const prepared = await resources.prepare(changes, { force: true, role: "admin" });
    if ("refusal" in prepared) return { declined: prepared.refusal.detail };

    // The migration gets no entry in the history, so that `azimuth undo` still takes back the
    // operator's last change.
    const writes = prepared.writes.filter(({ scope }) => scope === STEERING_SCOPE);
    const revision = data.node.cluster ? { revision: prepared.revision ?? 0 } : {};
    return { transaction: { reads: prepared.reads, writes, ...revision } };
  });

  if (result.kind === "done") log.info({}, "dynamic records were moved into shared maps");
  if (result.kind === "declined" && result.value !== "")
    log.warn({ reason: result.value }, "dynamic records keep their own maps");
  return result.kind !== "unavailable";
}

function planMoves(
  maps: readonly Resource[],
  policies: readonly Resource[],
  isUnserved: (id: string) => boolean,
): ResourceChange[] {
  const policiesByMap = Map.groupBy(policies, ({ value }) => (value as Row)["map"]);
  const movable = maps
    .filter((map) => canMove(map, policiesByMap.get(map.id) ?? []))
    .filter(({ id, value }) => !hasPrivateSubnet(value as WrittenMap) || isUnserved(id));
  if (movable.length < 2) return [];

  const shared = SharedMaps.ofResources(maps, policies);
  for (const map of movable) {
    for (const { id, value } of policiesByMap.get(map.id)!)
      shared.put(id, value as Row, map.value as Row);
  }

  const changed = shared.finish();
  const put = (kind: ResourceChange["kind"], [id, value]: readonly [string, Row | null]) => {
    return { kind, parent: "", id, value };
  };
  return [
    ...movable.map(({ id }) => put("maps", [id, null])),
    ...[...changed.maps].map((map) => put("maps", map)),
    ...[...changed.policies].map((policy) => put("policies", policy)),
  ];
}

/** The keys that the policy of a dynamic record has. With others, the answers may depend on the regions of the map. */
const POLICY_KEYS = new Set(["map", "match", "fence", "order", "ttlSecs", "ttlDegradedSecs"]);

function canMove({ id, value, source }: Resource, users: readonly Resource[]): boolean {
  const map = value as WrittenMap;
  // The id of a generated map is the digest of its value, so an edited map is skipped.
  if (source !== "api" || map.networks === undefined || id !== nameMap(map)) return false;
  if (users.length === 0) return false;

  const locations = Object.keys(map.networks).map((name) => `net/${name}`);
  return users.every(({ value: policy, source: policySource }) => {
    const { match = {} } = policy as { readonly match?: Row };
    const isPlain = Object.keys(policy as Row).every((key) => POLICY_KEYS.has(key));
    return policySource === "api" && isPlain && locations.every((location) => location in match);
  });
}
