// SPDX-License-Identifier: Apache-2.0
/**
 * Discovers endpoints (targets) in one Kubernetes cluster: it starts a watch for each kind of
 * object that the lookup needs, and reports changes of the merged targets.
 *
 * It does not use `@kubernetes/client-node`: that brings generated code for the whole API and its own
 * HTTP and WebSocket clients, for the two kinds of request that are needed here.
 *
 * Invariants
 *   S1  Nothing is reported until each followed kind has been listed, so no target lacks its labels.
 *   S2  The source fails while any of its watches does.
 *   S3  A ready target that vanishes stays for LINGER_MS. Kubernetes moves an endpoint between
 *       slices in two writes, and the endpoint must keep its health and its clients meanwhile.
 */

import { sameValue } from "../../../base/common/same-value.ts";
import { ENDPOINTS_MAX } from "../../../base/layout/limits.ts";
import type { Sink, Source, Target } from "../../../steering/discovery/types.ts";
import type { KubernetesLookup } from "../../../steering/resource/listings.ts";
import { createAccess } from "./access.ts";
import { buildBackendCollection, buildBalancerCollection, joinBackends } from "./balancers.ts";
import { type ApiObject, type Collection, type Follower, followCollection } from "./follow.ts";
import { createMerger, type Merger, type Table } from "./merge.ts";
import { joinNodes, NODES } from "./nodes.ts";
import { buildOwnerCollection, buildSliceCollection, OWNERS } from "./objects.ts";

/** Events within this time are combined into one report. */
const GATHER_MS = 10;
const LINGER_MS = 1000;

/**
 * Starts a watch that fills `table`. With `onWaived` the objects are optional: without permission
 * to read them, the source continues as if there were none.
 */
type StartWatch = <T extends ApiObject, Kept>(
  collection: Collection<T, Kept>,
  table: Table<Kept>,
  onWaived?: (isWaived: boolean) => void,
) => void;

export const watchKubernetes: Source<KubernetesLookup> = (lookup, sink, signal) => {
  const cluster = { lookup, signal, access: createAccess(lookup, signal) };
  const merger = createMerger(lookup.labels);
  // The collections (kinds of object) whose first list has not arrived yet (S1).
  const unlisted = new Set<object>();
  // The current failure of each collection (S2).
  const problems = new Map<object, string>();
  const report = createReporter(merger, sink, () => reportSoon());
  let isDue = false;

  function reportSoon(): void {
    if (isDue) return;
    isDue = true;
    setTimeout(() => {
      isDue = false;
      if (signal.aborted) return;
      const [problem] = problems.values();
      if (unlisted.size === 0) report(problem);
      else if (problem !== undefined) sink.fail(problem);
    }, GATHER_MS);
  }

  startWatches(lookup, merger, (collection, table, onWaived) => {
    unlisted.add(collection);
    const onList: Follower<Parameters<typeof table.set>[1]>["onList"] = (objects) => {
      for (const key of [...table.keys()]) if (!objects.has(key)) table.set(key, null);
      for (const [key, object] of objects) table.set(key, object);
      unlisted.delete(collection);
      reportSoon();
    };
    followCollection(cluster, collection, {
      onList,
      onChange(key, object) {
        table.set(key, object);
        if (merger.size() > ENDPOINTS_MAX) throw new Error(TOO_MANY);
        reportSoon();
      },
      onProblem(reason, isForbidden) {
        // Waived: the collection is optional, and only the permission is missing. That is a warning
        // instead of a failure, and the collection counts as empty.
        const isWaived = onWaived !== undefined && isForbidden === true;
        if (reason === null || isWaived) problems.delete(collection);
        else problems.set(collection, reason);

        const warning = `Pods behind the balancers are not checked: ${reason}`;
        // The warning is stored as an object without mentions, under the key "", which no real
        // object has.
        if (onWaived) merger.mentions.set("", isWaived ? { mentions: [], warning } : null);
        // After another failure the slices are still unknown.
        if (isWaived || reason === null) onWaived?.(isWaived);
        if (isWaived) onList(new Map());
        reportSoon();
      },
    });
  });
};

function startWatches(lookup: KubernetesLookup, merger: Merger, start: StartWatch): void {
  for (const owner of OWNERS) {
    const collection = buildOwnerCollection(owner, lookup);
    if (collection !== null) start(collection, merger.owner(owner));
  }

  if (lookup.role === "endpoints") {
    start(buildSliceCollection(lookup), merger.mentions);
  } else if (lookup.role === "nodes") {
    const { slices, nodes } = joinNodes(merger.mentions);
    start(buildSliceCollection(lookup), slices);
    start(NODES, nodes);
  } else {
    const { balancers, backends, hideSlices } = joinBackends(merger.mentions, lookup);
    start(buildBalancerCollection(lookup), balancers);
    // Up to version 0.3 the role `loadBalancers` needed no permission for slices, so they are
    // optional for it.
    start(
      buildBackendCollection(lookup),
      backends,
      lookup.role === "loadBalancers" ? hideSlices : undefined,
    );
  }
}

const TOO_MANY = `more than ${ENDPOINTS_MAX} targets`;

/**
 * Returns the function that reports changes to the sink. It calls `wake` when it needs to be called
 * again.
 */
function createReporter(merger: Merger, sink: Sink, wake: () => void) {
  const reported = new Map<string, Target>();
  /** When each vanished target is to be removed, earliest first (S3). */
  const lingering = new Map<string, number>();
  let timer: NodeJS.Timeout | undefined;
  /** Null before the first report. */
  let lastReport: { problem: string | undefined; warning: string | undefined } | null = null;

  const takeChanges = () => {
    const nowMs = performance.now();
    const put: Target[] = [];
    const removed: string[] = [];

    for (const [id, target] of merger.takeTouched()) {
      const before = reported.get(id);
      // A target that exists is reported if it has changed. One that has vanished is removed at
      // once if it was not ready (only then it has a `phase`), and otherwise lingers (S3).
      if (target !== null) {
        lingering.delete(id);
        if (!sameValue(before, target)) put.push(target);
      } else if (before === undefined || lingering.has(id)) continue;
      else if (before.phase) removed.push(id);
      else lingering.set(id, nowMs + LINGER_MS);
    }

    clearTimeout(timer);
    for (const [id, untilMs] of lingering) {
      if (untilMs > nowMs) {
        timer = setTimeout(wake, untilMs - nowMs).unref();
        break;
      }
      lingering.delete(id);
      removed.push(id);
    }

    for (const target of put) reported.set(target.id, target);
    for (const id of removed) reported.delete(id);
    return { put, removed };
  };

  return (problem: string | undefined): void => {
    if (merger.size() > ENDPOINTS_MAX) {
      sink.fail(TOO_MANY);
      lastReport &&= { ...lastReport, problem: TOO_MANY };
      return;
    }

    const { put, removed } = takeChanges();
    const warning = merger.warning();
    const facts = warning === undefined ? {} : { warning };
    // The first report, and the first after a failure, has the whole list. Others have only the
    // changes.
    if (lastReport === null || (lastReport.problem !== undefined && problem === undefined)) {
      sink.replace([...reported.values()], facts);
    } else if (put.length + removed.length > 0 || warning !== lastReport.warning) {
      sink.change(put, removed, facts);
    }

    if (problem !== undefined && problem !== lastReport?.problem) sink.fail(problem);
    lastReport = { problem, warning };
  };
}
