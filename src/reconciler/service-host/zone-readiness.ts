// SPDX-License-Identifier: Apache-2.0
/**
 * The part of `/readyz` that concerns zones. src/reconciler/core/readiness.ts makes the decision.
 * This file supplies the facts about the table, the cluster and the clock, remembers how the start
 * went, and words the result.
 */

import type { Memory } from "../../runtime/dataplane/memory.ts";
import { hasData } from "../../serving/table/find-zone.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import { allHeaders, type TableImage } from "../../serving/table/table-image.ts";
import type { FirstTransfers, Readiness } from "../core/readiness.ts";
import type { ServingView } from "../core/serving.ts";
import { SOURCES_MS_MAX } from "../core/steering-waits.ts";
import { NO_REVISION } from "../desired/unserved-text.ts";
import type { ReceivedZones } from "../jobs/received-zones.ts";
import type { Signing } from "../jobs/signing.ts";

interface ZoneReadinessInput {
  readonly memory: Pick<Memory, "control">;
  readonly loop: {
    readonly serving: Pick<ServingView, "judgeReadiness">;
    readonly publisher: { readonly image: TableImage };
    /** The signed zones that a server without private keys gets from another server. */
    readonly received?: Pick<ReceivedZones, "any" | "has" | "isSigned" | "isUnsigned">;
    readonly signing?: Pick<Signing, "factsOf">;
  };
  /** False while only the saved table is served. */
  readonly isConfigured: () => boolean;
  /** The server has not got its first revision from the cluster. */
  readonly awaitsRevision: () => boolean;
  /** The store is lost or damaged, and the cluster will send it. */
  readonly awaitsStore: () => boolean;
  /** The server has a revision, but the zones and records of the API have not arrived yet. */
  readonly awaitsFirstRows?: () => boolean;
  /** Without it, readiness does not wait for secondary zones. */
  readonly transfers?: FirstTransfers | undefined;
  /** Milliseconds of a monotonic clock. */
  readonly now: () => number;
}

/**
 * The longest wait for first transfers. It exceeds the 30 seconds after which a transfer from a
 * silent primary fails.
 */
export const TRANSFERS_MS_MAX = 45_000;

const REASONS: Record<Readiness["kind"], (count: number) => string | null> = {
  "no-revision": () => NO_REVISION,
  "awaits-store": (count) => `zones that wait for the store of the cluster: ${count}`,
  "awaits-signatures": (count) => `zones that wait for their signatures: ${count}`,
  "awaits-keys": (count) => `zones that wait for their keys: ${count}`,
  "awaits-publication": (count) => `zones that wait for their first publication: ${count}`,
  "awaits-rows": () => "the zones and records of the cluster's store are not served yet",
  "none-loaded": (count) => `none of the ${count} zones could be loaded`,
  "all-expired": () => "the signatures of all zones have expired",
  "awaits-lookups": (count) => `pools that wait for their first lookups: ${count}`,
  "awaits-transfers": (count) => `zones that wait for their first transfer: ${count}`,
  "no-zones": () => null,
  serving: () => null,
};

/** The function returns why the server is not ready, or null. */
export function createZoneReadiness(input: ZoneReadinessInput): () => string | null {
  // True until the verdict has been "serving" once.
  let isStarting = true;
  let hasAwaitedStore = input.awaitsStore();
  // True if the server starts without a saved table.
  const isFirstTable = currentRoot(input.memory.control) === 0;
  // Both deadlines are null until their wait begins, and minus infinity if there is to be no wait.
  // This one is for the first lookups of pools. With a saved table that wait would gain nothing.
  let lookupsDeadline = isFirstTable ? null : Number.NEGATIVE_INFINITY;
  // A server that has served zones before does not wait for transfers. It was in service without
  // the missing zones, and the other servers may lack them too.
  const hadZones = !isFirstTable && input.loop.publisher.image.zoneCount > 0;
  let transfersDeadline = hadZones ? Number.NEGATIVE_INFINITY : null;

  // A window is a period of validity of the zone's signatures, in UNIX seconds.
  const hasExpired = (apex: string): boolean => {
    const windows = input.loop.signing?.factsOf(apex)?.windows ?? [];
    return windows.some(({ expiration }) => 1000 * expiration < Date.now());
  };

  return () => {
    hasAwaitedStore ||= input.awaitsStore();
    const { publisher, serving, received } = input.loop;
    if (currentRoot(input.memory.control) === 0) return "no table is in force";

    const mayAwaitTransfers = input.now() < (transfersDeadline ?? Number.POSITIVE_INFINITY);
    const { kind, count = 0 } = serving.judgeReadiness({
      isStarting,
      isFirstTable,
      savedTable: input.isConfigured() ? null : describeTable(publisher.image),
      /**
       * "away": the store is lost and awaited. "back": it was, and has returned. "kept": it never
       * was.
       */
      store: input.awaitsStore() ? "away" : hasAwaitedStore ? "back" : "kept",
      received,
      awaitsRevision: input.awaitsRevision(),
      awaitsFirstRows: () => input.awaitsFirstRows?.() === true,
      // The wait is limited, because a source that is down would keep all servers out of service.
      mayAwaitLookups: input.now() < (lookupsDeadline ?? Number.POSITIVE_INFINITY),
      transfers: mayAwaitTransfers ? (input.transfers ?? null) : null,
      hasExpired,
    });

    if (kind === "awaits-lookups") lookupsDeadline ??= input.now() + SOURCES_MS_MAX;
    if (kind === "awaits-transfers") transfersDeadline ??= input.now() + TRANSFERS_MS_MAX;
    if (kind === "serving") isStarting = false;
    return REASONS[kind](count);
  };
}

function describeTable(image: TableImage) {
  const hasZoneWithData = allHeaders(image).some((zone) => hasData(image.views, zone));
  return { zoneCount: image.zoneCount, hasZoneWithData };
}
