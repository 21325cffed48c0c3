// SPDX-License-Identifier: Apache-2.0
/**
 * The part of `/readyz` that concerns zones. A table can be in force and still return SERVFAIL: zones
 * without data are in it as placeholders, and such a table is saved like any other.
 * src/reconcile/serving.ts counts the zones that a start waits for. This file adds the table, the cluster and the clock.
 */

import type { Memory } from "../dataplane/memory.ts";
import type { ReceivedZones } from "../job-loop/received-zones.ts";
import type { Signing } from "../job-loop/signing.ts";
import { served } from "../planning/state.ts";
import { isUnknownPool, SOURCES_MS_MAX } from "../reconcile/publication.ts";
import { hasZoneInForce, type ServingView, type StartWait } from "../reconcile/serving.ts";
import type { CoreView } from "../reconcile/state.ts";
import { NO_REVISION } from "../runtime-config/unserved-text.ts";
import { hasData } from "../table/find-zone.ts";
import { currentRoot } from "../table/publish.ts";
import { allHeaders, type TableImage } from "../table/table-image.ts";

interface ZoneReadinessInput {
  readonly memory: Pick<Memory, "control">;
  readonly loop: {
    readonly core: CoreView;
    readonly serving: Pick<ServingView, "findStartWait">;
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

const AWAITED_WORDS: Record<StartWait["awaits"], string> = {
  store: "the store of the cluster",
  signatures: "their signatures",
  keys: "their keys",
  publication: "their first publication",
};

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
    const { core, publisher, serving, received } = input.loop;
    if (currentRoot(input.memory.control) === 0) return "no table is in force";

    const isConfigured = input.isConfigured();
    const isServing = isConfigured ? hasZoneInForce(core) : hasZoneWithData(publisher.image);
    if (!isServing && input.awaitsRevision()) return NO_REVISION;

    const store = input.awaitsStore() ? "away" : hasAwaitedStore ? "back" : "kept";
    const wait = isStarting ? serving.findStartWait({ isFirstTable, store, received }) : null;
    if (wait !== null)
      return `zones that wait for ${AWAITED_WORDS[wait.awaits]}: ${wait.zoneCount}`;
    if (isStarting && isFirstTable && input.awaitsFirstRows?.())
      return "the zones and records of the cluster's store are not served yet";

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

/** The server is cut off from its signers. Resolvers reject all its answers, while other servers may be healthy. */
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

function hasZoneWithData(image: TableImage): boolean {
  return allHeaders(image).some((zone) => hasData(image.views, zone));
}
