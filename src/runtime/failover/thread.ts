// SPDX-License-Identifier: Apache-2.0
/**
 * Runs one session of the failover thread: from the control thread's handover until its release,
 * this thread takes probe results, ticks and health from the cluster, and writes the plans. It
 * reports each event to the control thread, which replays it on a copy (link.ts).
 */

import type { MessagePort } from "node:worker_threads";
import { nowMs } from "../../base/system/clock.ts";
import { listTargetsToRemember } from "../../steering/planning/earlier.ts";
import type { SteeringEvent } from "../../steering/planning/event.ts";
import { snapshotLearned } from "../../steering/planning/learned.ts";
import { servingConfiguration } from "../../steering/planning/state.ts";
import type { PlanWriter } from "../dataplane/plan-writer.ts";
import { createUnsaved } from "../dataplane/saved/unsaved.ts";
import type {
  ClusterHealth,
  FailoverChannel,
  HealthReport,
  KnownHealth,
} from "../threads/messages.ts";
import { type Handover, type Request, sendNews } from "./channel.ts";
import { eventFromClusterHealth } from "./cluster-health.ts";
import { createRunner, eventOfReport, notBefore, TICK_MS } from "./runner.ts";
import { unpackRules } from "./sent-rules.ts";

export interface Session {
  /** Accepts health from the other servers of the cluster. */
  take(news: ClusterHealth): void;
  /** For a prober that has started during the session: it must not wait for the control thread. */
  setProber(port: MessagePort): void;
  /** Stops writing plans, and returns the health for a successor; null before a handover or after a release. */
  end(): KnownHealth | null;
}

/** A session continues after the control thread has died, until the next control thread ends it. */
export function openSession(
  channel: FailoverChannel,
  post: (report: HealthReport) => void,
): Session {
  let running: ActiveSession | null = null;
  /** Messages of the cluster that arrived before the handover. */
  const earlyHealth: ClusterHealth[] = [];
  /** This port comes from the main thread, so it is newer than any that the control thread may still pass on. */
  let prober: MessagePort | null = null;

  const end = (): KnownHealth | null => {
    const known = running?.stop() ?? null;
    prober?.close();
    running = null;
    channel.port.off("message", onRequest);
    return known;
  };

  /**
   * The last two branches handle a prober's port. It is used unless the main thread has already
   * sent a newer one.
   */
  function onRequest(request: Request): void {
    if (request.kind === "handover") {
      running = startSteering(channel, request, post);
      for (const news of earlyHealth.splice(0)) running.take(news);
      if (prober !== null) running.setProber(prober);
    } else if (request.kind === "release") {
      end();
      sendNews(channel, { kind: "done" });
    } else if (request.kind === "step") running!.step(request);
    else if (prober === null) running!.setProber(request.port);
    else request.port.close();
  }

  channel.port.on("message", onRequest);
  let isOpen = true;
  channel.port.once("close", () => {
    isOpen = false;
  });

  return {
    take(news) {
      if (running !== null) running.take(news);
      else if (isOpen) earlyHealth.push(news);
    },
    setProber(port) {
      prober = port;
      running?.setProber(port);
    },
    end,
  };
}

interface ActiveSession {
  step(request: Extract<Request, { readonly kind: "step" }>): void;
  setProber(port: MessagePort): void;
  take(news: ClusterHealth): void;
  stop(): KnownHealth;
}

/**
 * Begins to write plans, from the state in the handover. `core` is the state of health and
 * steering.
 */
function startSteering(
  channel: FailoverChannel,
  { node, core, layout, words: memory }: Handover,
  post: (report: HealthReport) => void,
): ActiveSession {
  const unsaved = createUnsaved(false);
  const writer: PlanWriter = { plans: { words: memory }, layout, written: new Map(), unsaved };
  // The time of the last event.
  let latestEventAt = Number.NEGATIVE_INFINITY;

  // Reports the number of changed words of plan memory, and the rows that must be saved.
  const sendWritten = (words: number): void => {
    sendNews(channel, { kind: "written", words, unsaved: writer.unsaved });
    writer.unsaved = createUnsaved(false);
  };

  const runner = createRunner({
    node,
    core,
    writer,
    post,
    onWritten: sendWritten,
    onProbes(report) {
      latestEventAt = nowMs();
      const event = eventOfReport(report, latestEventAt);
      if (event !== null) runner.step(event);
      sendNews(channel, { kind: "probed", report, now: latestEventAt });
    },
  });

  // The control thread is informed after the step, so that the API is never ahead of the answers.
  const stepAndReport = (event: SteeringEvent | null): void => {
    if (event === null) return;
    latestEventAt = event.now;
    runner.step(event);
    sendNews(channel, { kind: "stepped", event });
  };
  const timer = setInterval(() => stepAndReport({ kind: "tick", now: nowMs() }), TICK_MS);

  return {
    setProber: runner.setProber,
    step(request) {
      // `begun` tells the control thread where its event belongs among those reported from here.
      sendNews(channel, { kind: "begun" });
      const sent = request.event;
      const event = notBefore(
        sent.kind === "wanted" ? { ...sent, state: unpackRules(sent.state, core.desired) } : sent,
        latestEventAt,
      );

      latestEventAt = event.now;
      runner.step(event, request.layout);
      // A new layout has rows to save even if the runner has reported no changed words.
      if (request.layout !== undefined) sendWritten(0);
      sendNews(channel, { kind: "done" });
    },
    take: (news) => stepAndReport(eventFromClusterHealth(node, news, nowMs())),
    stop() {
      clearInterval(timer);
      runner.releaseProber()?.close();

      const now = nowMs();
      // What was learned from measurements, as a snapshot that is 0 ms old.
      const recalled = { learned: snapshotLearned(core, now), ageMs: 0 };
      return {
        earlier: listTargetsToRemember(core, now),
        recalled,
        delays: servingConfiguration(core).delays,
      };
    },
  };
}
