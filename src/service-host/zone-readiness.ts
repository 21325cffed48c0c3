// SPDX-License-Identifier: Apache-2.0
/**
 * The part of `/readyz` that concerns zones. A table can be in force and still return SERVFAIL: zones
 * without data are in it as placeholders, and such a table is saved like any other.
 */

import type { Memory } from "../dataplane/memory.ts";
import type { ReceivedZones } from "../job-loop/received-zones.ts";
import type { Signing } from "../job-loop/signing.ts";
import { served } from "../planning/state.ts";
import { isUnknownPool, SOURCES_MS_MAX } from "../reconcile/publication.ts";
import { lackOf, type ServingView } from "../reconcile/serving.ts";
import type { CoreView, ZoneRecord } from "../reconcile/state.ts";
import { isPrimary } from "../resource/roles.ts";
import { NO_REVISION } from "../runtime-config/unserved-text.ts";
import { hasData } from "../table/find-zone.ts";
import { currentRoot } from "../table/publish.ts";
import { allHeaders, type TableImage } from "../table/table-image.ts";

interface ZoneReadinessInput {
  readonly memory: Pick<Memory, "control">;
  readonly loop: {
    readonly core: CoreView;
    readonly serving: Pick<ServingView, "countComing">;
    readonly publisher: { readonly image: TableImage };
    readonly received?: Pick<ReceivedZones, "any" | "has" | "isSigned" | "isUnsigned">;
    readonly signing?: Pick<Signing, "factsOf">;
  };
  readonly isConfigured: () => boolean;
  readonly awaitsRevision: () => boolean;
  /** The store is lost or damaged, and the cluster will send it. */
  readonly awaitsStore: () => boolean;
  /** It has a revision, but the zones and records of the API are still on their way. */
  readonly awaitsFirstRows?: () => boolean;
  /** Milliseconds of a monotonic clock. */
  readonly now: () => number;
}

/** The function returns why the server is not ready, or null. */
export function createZoneReadiness(input: ZoneReadinessInput): () => string | null {
  // A zone that is added to a running server must not take its address out of service.
  let isStarting = true;
  let hasAwaitedStore = input.awaitsStore();
  // A table that serves already gets no better by waiting.
  const isFirstTable = currentRoot(input.memory.control) === 0;
  let lookupsBy = isFirstTable ? null : Number.NEGATIVE_INFINITY;
  return () => {
    hasAwaitedStore ||= input.awaitsStore();
    const { core, publisher } = input.loop;
    if (currentRoot(input.memory.control) === 0) return "no table is in force";
    const isConfigured = input.isConfigured();
    const isServing = isConfigured ? hasZoneInForce(core) : hasZoneWithData(publisher.image);
    if (!isServing && input.awaitsRevision()) return NO_REVISION;
    const lacking = isStarting && hasAwaitedStore ? countLacking(core, input.awaitsStore()) : 0;
    if (lacking > 0) return `zones that wait for the store of the cluster: ${lacking}`;
    const unsigned = isStarting ? countUnreceived(input.loop) : 0;
    if (unsigned > 0) return `zones that wait for their signatures: ${unsigned}`;
    const keyless = isStarting ? countKeyless(core) : 0;
    if (keyless > 0) return `zones that wait for their keys: ${keyless}`;
    const unpublished = isStarting ? countUnpublished(input.loop, isFirstTable) : 0;
    if (unpublished > 0) return `zones that wait for their first publication: ${unpublished}`;
    if (isStarting && isFirstTable && input.awaitsFirstRows?.())
      return "it does not serve the store of the cluster yet";
    const wanted = isConfigured ? core.zones.size : publisher.image.zoneCount;
    if (!isServing && wanted > 0) return `none of the ${wanted} zones could be loaded`;
    if (isServing && hasOnlyExpired(input.loop)) return "the signatures of all zones have expired";
    const unknown = isStarting && isServing ? countUnknownPools(core) : 0;
    // A source that is down would keep all servers out of service.
    if (unknown > 0 && input.now() < (lookupsBy ??= input.now() + SOURCES_MS_MAX))
      return `pools that wait for their first lookups: ${unknown}`;
    if (isServing) isStarting = false;
    return null;
  };
}

/** Zones that the saved table lacks, until they have been compiled with the store. */
function countLacking({ zones }: CoreView, isStoreAway: boolean): number {
  // A job that began before the store was back fails later, and is repeated with the next tick.
  const isComing = (record: ZoneRecord): boolean =>
    record.compiling || record.waiting !== null || lackOf(record) === "store";
  return [...zones.unsettled.values()].filter(
    (record) => isPrimary(record.zone) && !record.inForce && (isStoreAway || isComing(record)),
  ).length;
}

/** A server without keys has no signed version of them. An error of the zone itself does not count. */
function countUnreceived({ core: { zones }, received }: ZoneReadinessInput["loop"]): number {
  if (!received?.any()) return 0;
  const isAwaited = (record: ZoneRecord): boolean =>
    (record.compiling || lackOf(record) === "signatures") &&
    received.has(record.zone.apex) &&
    !received.isSigned(record.zone.apex);
  const records = new Set([...zones.compiling.values(), ...zones.unsettled.values()]);
  return [...records].filter(isAwaited).length;
}

/** Zones that are published ahead of these, such as secondaries, do not make the server ready. */
function countUnpublished(loop: ZoneReadinessInput["loop"], isFirstTable: boolean): number {
  const { core, serving, received } = loop;
  const isAwaited = ({ zone, inForce, waiting }: ZoneRecord): boolean =>
    !inForce && !waiting && (isFirstTable ? isPrimary(zone) : !!received?.isUnsigned(zone.apex));
  return serving.countComing() + [...core.zones.compiling.values().filter(isAwaited)].length;
}

/** A signer has no version of them, and fetches their keys from the cluster. */
function countKeyless({ zones }: CoreView): number {
  const isAwaited = (record: ZoneRecord): boolean => !record.inForce && lackOf(record) === "keys";
  return [...zones.faulty.values()].filter(isAwaited).length;
}

/** A server that is cut off from its signers. Resolvers reject all that it serves, and others may be well. */
function hasOnlyExpired({ core, received, signing }: ZoneReadinessInput["loop"]): boolean {
  if (!received?.any()) return false;
  const hasExpired = (apex: string): boolean =>
    (signing?.factsOf(apex)?.windows ?? []).some(
      ({ expiration }) => 1000 * expiration < Date.now(),
    );
  return core.zones
    .values()
    .every(({ zone: { apex }, inForce }) => !inForce || (received.has(apex) && hasExpired(apex)));
}

function countUnknownPools(core: CoreView): number {
  return served(core).desired.pools.filter(isUnknownPool).length;
}

function hasZoneInForce({ zones }: CoreView): boolean {
  for (const { inForce } of zones.values()) if (inForce) return true;
  return false;
}

function hasZoneWithData(image: TableImage): boolean {
  return allHeaders(image).some((zone) => hasData(image.views, zone));
}
