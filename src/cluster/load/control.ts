// SPDX-License-Identifier: Apache-2.0
/**
 * The control thread's part in estimating the demand once for the whole cluster. It passes this
 * server's answer counts, pushed loads and estimate to the cluster thread, and feeds those of the
 * other servers to the steering core.
 */
import { deflateRawSync, inflateRawSync } from "node:zlib";
import { reasonOf } from "../../base/common/reason.ts";
import { sameValue } from "../../base/common/same-value.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import type { LoadNews, LoadUpdate, PushedLoad } from "../../runtime/threads/cluster-messages.ts";
import type { LoadReading } from "../../steering/health/types.ts";
import { buildSharedEstimate, listLocalAnswerCounts } from "../../steering/planning/estimate.ts";
import { sharedEstimateSchema } from "../../steering/planning/estimate-check.ts";
import type { SharedEstimate } from "../../steering/planning/state.ts";
import { NOTE_LEASE_MS } from "./notes.ts";

/** How long a received estimate is used. It is longer than another server needs to take over. */
const ESTIMATE_LEASE_MS = NOTE_LEASE_MS + 8000;
/** Size limits of an estimate: compressed, and as JSON. */
const PACKED_SIZE_MAX = 256 * 1024;
const TEXT_SIZE_MAX = 16 * 1024 * 1024;

export interface LoadExchange {
  /** Takes what the cluster thread has received from other servers and followers. */
  take(news: LoadNews): void;
  /** Takes readings of the prober, and those that were pushed to this server. */
  reported(readings: readonly LoadReading[]): void;
  /** Drops expired data of other servers, and sends what is new here to the cluster thread. */
  tick(): void;
  warnings(): readonly string[];
}

type Options = Pick<Host, "now" | "post" | "reportProbes"> & {
  readonly name: string;
  readonly loop: Pick<Host["loop"], "core" | "feed">;
};

export function createLoadExchange(options: Options): LoadExchange {
  const { name, loop, now, post } = options;
  const { core } = loop;
  const pushes = createPushes(options);
  const schema = sharedEstimateSchema();
  // The core's answer counts at the last tick. Another object means new counts.
  let { answered } = core;
  // When the counts of the other servers last arrived, and when the shared estimate was last set.
  let [gatheredAt, sharedAt] = [0, 0];
  /**
   * `observedAt` of the balance that was sent last. NaN: this server is the estimator, and has sent
   * none yet. Null: it does not estimate for others.
   */
  let lastSentAt: number | null = null;
  let trouble = "";

  // Gives the core the estimate of another server; null makes it use its own.
  const applyEstimate = (estimate: SharedEstimate | null): void => {
    sharedAt = now();
    loop.feed({ kind: "estimate-shared", now: sharedAt, estimate });
  };

  const packEstimate = (): Pick<LoadUpdate, "estimate"> => {
    const { balance } = core.planned;
    if (lastSentAt === null || balance === null || balance.observedAt === lastSentAt) return {};

    lastSentAt = balance.observedAt;
    const estimate = buildSharedEstimate(core, name);
    if (estimate === null) return {};

    const octets = deflateRawSync(JSON.stringify(estimate, roundAmounts), { level: 1 });
    trouble = octets.length > PACKED_SIZE_MAX ? "the estimate is too large to be sent" : "";
    return trouble === "" ? { estimate: new Uint8Array(octets) } : {};
  };

  return {
    reported: pushes.reported,
    take({ gathered, pushed, estimate, isEstimating }) {
      if (pushed !== undefined) pushes.take(pushed);
      if (gathered !== undefined) {
        gatheredAt = now();
        loop.feed({ kind: "answers-gathered", now: gatheredAt, gathered });
      }

      // The estimator uses its own estimate. `isEstimating` is absent in news that is not about the
      // role.
      if (isEstimating === true && core.sharedEstimate !== null) applyEstimate(null);
      if (isEstimating !== undefined) lastSentAt = isEstimating ? (lastSentAt ?? Number.NaN) : null;

      if (estimate === undefined) return;
      // An estimate has arrived, so another server is the estimator.
      lastSentAt = null;
      try {
        const text = inflateRawSync(estimate, { maxOutputLength: TEXT_SIZE_MAX }).toString();
        applyEstimate(schema.parse(JSON.parse(text)));
        trouble = "";
      } catch (error) {
        trouble = `the estimate of the cluster cannot be read: ${reasonOf(error).slice(0, 200)}`;
      }
    },
    tick() {
      if (core.sharedEstimate !== null && now() > sharedAt + ESTIMATE_LEASE_MS) applyEstimate(null);
      if (core.gathered !== null && now() > gatheredAt + NOTE_LEASE_MS)
        loop.feed({ kind: "answers-gathered", now: now(), gathered: null });

      const hasNewCounts = answered !== core.answered;
      ({ answered } = core);
      const counted = hasNewCounts && {
        counted: { servers: 1, answers: listLocalAnswerCounts(core) },
      };
      const update = { ...counted, ...pushes.due(), ...packEstimate() };
      if (Object.keys(update).length > 0) post({ kind: "load-update", ...update });
    },
    warnings: () =>
      trouble === ""
        ? []
        : [
            `this server balances load by its own estimate of the traffic, which may differ from that of the other servers: ${trouble}`,
          ],
  };
}

/**
 * A JSON replacer that rounds amounts to five digits. Shares stay exact, since all servers make
 * their plans from them.
 */
function roundAmounts(key: string, value: unknown): unknown {
  const isAmount = (key === "asked" || key === "clients") && typeof value === "number";
  return isAmount ? Number(value.toPrecision(5)) : value;
}

/** Shares pushed loads, so that a load that an agent pushes to one server counts on all. */
function createPushes({ loop: { core }, now, reportProbes }: Options) {
  let unsent: PushedLoad[] = [];
  /**
   * The latest reading of each target, by key. It detects duplicates when an agent pushes to every
   * server.
   */
  const lastReadings = new Map<string, LoadReading>();
  // Readings that came from other servers are not sent out again.
  const fromOtherServers = new WeakSet<LoadReading>();
  let { plan } = core.loadTable;

  const pushedTarget = (key: string) => {
    const target = core.loadTable.plan.targets.get(key);
    return target?.load?.format === "push" ? target : undefined;
  };

  return {
    /** Queues the pushed loads among these readings for the other servers. */
    reported(readings: readonly LoadReading[]): void {
      for (const reading of readings) {
        if (reading.figures === null || pushedTarget(reading.key) === undefined) continue;
        const { latencies: _, latencyProblem: __, ...figures } = reading.figures;
        lastReadings.set(reading.key, { ...reading, figures });
        if (fromOtherServers.has(reading)) continue;
        // Servers name a target by the first endpoint that uses it.
        unsent.push({ endpoint: core.loadTable.users.get(reading.key)![0]!, figures });
      }
    },
    /** Turns the loads that other servers have passed on into readings of this one. */
    take(pushed: readonly PushedLoad[]): void {
      const readings = pushed.flatMap(({ endpoint, figures, follower }): readonly LoadReading[] => {
        const key = core.loadTable.plan.endpoints.get(endpoint)?.key ?? "";
        const [target, previous] = [pushedTarget(key), lastReadings.get(key)];
        if (target === undefined) return [];

        // The same figures within half an interval are the same push, arriving by another way.
        const isRecent =
          previous !== undefined && now() < previous.at + target.probe.intervalMs / 2;
        if (isRecent && sameValue(previous.figures, figures)) return [];

        const reading = { key, at: now(), figures, reason: "" };
        const wasDraining = previous?.figures?.draining ?? core.loadTable.draining.has(endpoint);
        // If a load from a follower begins or ends a drain, the reading names that follower.
        if (follower === undefined || figures.draining === wasDraining) return [reading];
        return [{ ...reading, passedDrain: { follower, endpoint } }];
      });

      for (const reading of readings) fromOtherServers.add(reading);
      if (readings.length > 0) reportProbes({ kind: "loads", readings });
    },
    /**
     * Returns the queued loads and empties the queue. It also forgets targets that are no longer
     * configured.
     */
    due(): Pick<LoadUpdate, "pushed"> {
      if (plan !== core.loadTable.plan) {
        ({ plan } = core.loadTable);
        for (const key of lastReadings.keys()) if (!plan.targets.has(key)) lastReadings.delete(key);
      }

      const pushed = unsent;
      unsent = [];
      return pushed.length === 0 ? {} : { pushed };
    },
  };
}
