// SPDX-License-Identifier: Apache-2.0
/**
 * Lets the control thread apply steering events (probe results, drains, new configuration) without
 * regard to which thread writes the plans. The control thread computes health and plans itself
 * until the failover thread has started, and again if that dies. In between it sends events to that
 * thread, and keeps a copy of its state, the core.
 *
 * Invariants
 *   one-writer  Plans are written by the failover thread from the handover until it is released or has ended.
 *   exact-copy  Meanwhile this thread replays the same events in the same order, so the API shows the same state.
 *   never-waits  The failover thread never waits for this one. Its messages queue up while this thread is busy.
 */

import type { MessagePort } from "node:worker_threads";
import type { ProberReport } from "../../steering/health/types.ts";
import { createSteeringCore, stepSteering } from "../../steering/planning/core.ts";
import type { NoteEffect } from "../../steering/planning/effect.ts";
import type { SteeringEvent } from "../../steering/planning/event.ts";
import { listLocalProbeTargets } from "../../steering/planning/following.ts";
import { buildPlansChange } from "../../steering/planning/plan-contents.ts";
import { extractSteeringRules, type SteeringCore } from "../../steering/planning/state.ts";
import { omitForms, omitTally, type PlanLayout } from "../dataplane/plan-layout.ts";
import { putPlans } from "../dataplane/plan-writer.ts";
import { noteRows } from "../dataplane/saved/unsaved.ts";
import type { ClusterHealth, ControlReport, FailoverChannel } from "../threads/messages.ts";
import { awaitNews, type News, type Request } from "./channel.ts";
import { eventFromClusterHealth, healthRole } from "./cluster-health.ts";
import {
  createRunner,
  eventOfReport,
  notBefore,
  type Runner,
  type RunnerOptions,
} from "./runner.ts";
import { packRules } from "./sent-rules.ts";

export interface Failover {
  /**
   * Applies the event, and blocks until the plans are written. Returns its notes (reports of what
   * has changed) and those of earlier events. With `layout`, the plans are written into those new
   * rows.
   */
  steer(event: SteeringEvent, layout?: PlanLayout): readonly NoteEffect[];
  /** The failover thread writes the plans, with its own timer. */
  isHandedOver(): boolean;
  /** The failover thread was requested, and has not started yet. */
  isAwaited(): boolean;
  /** How long that thread has reported no event; 0 if there is no such thread. */
  silentMs(): number;
  handOver(channel: FailoverChannel): void;
  setProber(port: MessagePort): void;
  /** Accepts health from the other servers of the cluster. */
  take(news: ClusterHealth): void;
  /** Releases the failover thread, and ends the prober. */
  close(): void;
}

export interface FailoverOptions extends Omit<RunnerOptions, "post"> {
  /** To the main thread. */
  readonly post: (report: ControlReport) => void;
  readonly now: () => number;
  readonly onNotes: (notes: readonly NoteEffect[]) => void;
}

interface Link {
  readonly options: FailoverOptions;
  /** Computes the steps in this thread, while `channel` is null. */
  runner: Runner;
  /** The channel to the failover thread; null while this thread writes the plans. */
  channel: FailoverChannel | null;
  /** The time of the last event since the handover. */
  latest: number;
  /** The time of the handover. */
  handedAt: number;
  isClosed: boolean;
  /** Notes of replayed events that are not yet passed on. */
  readonly notes: NoteEffect[];
  /** The latest health message of each kind from the cluster. It is replayed if the failover thread dies. */
  readonly clusterNews: Map<ClusterHealth["kind"], ClusterHealth>;
  /** The main thread was asked for the failover thread. */
  isAsked: boolean;
}

export function createFailover(options: FailoverOptions): Failover {
  const { node, now } = options;
  const link: Link = {
    options,
    runner: openRunner(options, () => link),
    channel: null,
    latest: 0,
    handedAt: 0,
    isClosed: false,
    notes: [],
    clusterNews: new Map(),
    isAsked: false,
  };
  // A follower must know its role before the first configuration, or it would start to probe everything.
  if (healthRole(node) === "follows") steer(link, { kind: "followed", now: now(), followed: null });
  return {
    steer: (event, layout) => steer(link, event, layout),
    isHandedOver: () => link.channel !== null,
    isAwaited: () => link.channel === null && link.isAsked,
    silentMs: () => (link.channel === null ? 0 : now() - Math.max(link.latest, link.handedAt)),
    handOver: (channel) => (link.isClosed ? channel.port.close() : handOver(link, channel)),
    setProber(port) {
      if (link.isClosed) port.close();
      else if (link.channel === null) link.runner.setProber(port);
      else passProber(link.channel, port);
    },
    take: (news) => acceptClusterHealth(link, news),
    close() {
      link.isClosed = true;
      if (link.channel !== null) {
        link.channel.port.postMessage({ kind: "release" } satisfies Request);
        replayUntil(link, "done");
        link.channel.port.close();
        link.channel = null;
        options.onNotes(link.notes.splice(0));
      }
      link.runner.releaseProber()?.close();
    },
  };
}

function openRunner(options: FailoverOptions, getLink: () => Link): Runner {
  const onProbes = (report: ProberReport): void => {
    options.onProbes(report);
    const event = eventOfReport(report, options.now());
    if (event !== null) options.onNotes(steer(getLink(), event));
  };
  return createRunner({ ...options, onProbes });
}

function acceptClusterHealth(link: Link, news: ClusterHealth): void {
  const { node, now, onNotes } = link.options;
  // After the handover the failover thread gets this news directly. It is only kept here, for
  // `takeBack`.
  if (link.channel !== null) {
    link.clusterNews.set(news.kind, news);
    return;
  }
  const event = eventFromClusterHealth(node, news, now());
  if (event !== null) onNotes(steer(link, event));
}

function steer(link: Link, event: SteeringEvent, layout?: PlanLayout): readonly NoteEffect[] {
  const { channel } = link;
  const notes =
    channel === null ? link.runner.step(event, layout) : stepInFailoverThread(link, event, layout);
  const { core, post } = link.options;

  // The failover thread is requested once, as soon as there is anything to probe or to ask for its
  // load.
  const hasTargets = core.probed.size + core.loadTable.plan.targets.size > 0;
  if (!link.isAsked && hasTargets) {
    link.isAsked = true;
    post({ kind: "needs-failover" });
  }
  return notes;
}

/**
 * Sends the event to the failover thread, and waits for two replies. `begun` fixes the place of the
 * event among that thread's own events, which are replayed first. `done` means that the plans are
 * written. If the thread has died, this one takes over.
 */
function stepInFailoverThread(
  link: Link,
  event: SteeringEvent,
  layout?: PlanLayout,
): readonly NoteEffect[] {
  const { channel, options } = link;
  // A new configuration (`wanted`) is packed against the current one, which the other thread also
  // has.
  const sentEvent =
    event.kind === "wanted"
      ? { ...event, state: packRules(event.state, options.core.desired) }
      : event;
  channel!.port.postMessage({
    kind: "step",
    event: sentEvent,
    layout: layout && omitForms(layout),
  } satisfies Request);
  if (!replayUntil(link, "begun")) {
    takeBack(link);
    return [...link.notes.splice(0), ...link.runner.step(notBefore(event, link.latest), layout)];
  }

  // Both threads compute the step at the same time, so the copy adds no delay.
  replay(link, notBefore(event, link.latest));
  if (layout !== undefined) options.writer.layout = layout;
  if (!replayUntil(link, "done")) takeBack(link);
  return link.notes.splice(0);
}

/** Handles messages until one of this kind arrives. Returns false if the failover thread ends first. */
function replayUntil(link: Link, kind: News["kind"]): boolean {
  for (let news = awaitNews(link.channel!); news !== null; news = awaitNews(link.channel!)) {
    if (news.kind === kind) return true;
    handleNews(link, news);
  }
  return false;
}

function handleNews(link: Link, news: News): void {
  const { writer, onProbes, onWritten } = link.options;
  if (news.kind === "stepped") replay(link, news.event);
  else if (news.kind === "probed") {
    link.latest = news.now;
    const event = eventOfReport(news.report, news.now);
    if (event !== null) replay(link, event);
    // Deferred, because this may run in the middle of a step, and the callback may start another one.
    queueMicrotask(() => onProbes(news.report));
  } else if (news.kind === "written") {
    writer.unsaved.isAll ||= news.unsaved.isAll;
    for (const row of news.unsaved.rows) noteRows(writer.unsaved, row, 1);
    if (news.words > 0) onWritten(news.words);
  }
}

/**
 * Applies an event to this thread's copy of the core. It keeps the notes, and drops the other
 * effects.
 */
function replay(link: Link, event: SteeringEvent): void {
  link.latest = event.now;
  for (const effect of stepSteering(link.options.core, event)) {
    if (effect.kind === "note") link.notes.push({ ...effect, at: event.now });
  }
}

function handOver(link: Link, channel: FailoverChannel): void {
  const { node, core, writer, onNotes } = link.options;
  // The main thread sends a new channel only after the previous failover thread has ended. No
  // `done` will come from that one, so this replays its remaining messages and then takes over.
  if (link.channel !== null && !replayUntil(link, "done")) takeBack(link);

  const { name, cluster } = node;
  const state = {
    core: withoutZones(core),
    layout: omitTally(writer.layout),
    words: writer.plans.words,
  };
  channel.port.postMessage({
    kind: "handover",
    node: { name, cluster },
    ...state,
  } satisfies Request);
  writer.written.clear();
  link.channel = channel;
  link.latest = Number.NEGATIVE_INFINITY;
  link.handedAt = link.options.now();

  const prober = link.runner.releaseProber();
  if (prober !== null) passProber(channel, prober);
  channel.port.on("message", (news: News) => {
    handleNews(link, news);
    onNotes(link.notes.splice(0));
  });
  channel.port.on("close", () => {
    if (link.channel !== channel) return;
    takeBack(link);
    onNotes(link.notes.splice(0));
  });
}

function passProber({ port: failoverPort }: FailoverChannel, port: MessagePort): void {
  try {
    failoverPort.postMessage({ kind: "prober", port } satisfies Request, [port]);
  } catch {
    // The prober has ended, and its port is closed. Its successor gets a new port.
  }
}

/** Takes over from a dead failover thread. All plans are rewritten, since it may have died in the middle of one. */
function takeBack(link: Link): void {
  const { core, writer, node, now, onWritten, post } = link.options;
  link.channel = null;
  link.runner = openRunner(link.options, () => link);
  writer.unsaved.isAll = true;

  const healthEvents = [...link.clusterNews.values()].flatMap(
    (health) => eventFromClusterHealth(node, health, now()) ?? [],
  );
  link.clusterNews.clear();
  for (const event of [...healthEvents, { kind: "tick", now: now() } as const]) replay(link, event);
  if (listLocalProbeTargets(core).length > 0) post({ kind: "probes" });
  if (core.policies.size === 0) return;
  putPlans(writer, writer.layout, buildPlansChange(core));
  onWritten(0);
}

/** Copies only the fields of health and plans, since a million zones must not be sent to the thread. */
function withoutZones(core: SteeringCore): SteeringCore {
  const { desired, serving, saved } = core;
  const names = Object.keys(createSteeringCore()) as (keyof SteeringCore)[];
  return Object.assign(
    createSteeringCore(),
    Object.fromEntries(names.map((name) => [name, core[name]])),
    {
      desired: extractSteeringRules(desired),
      serving: serving && { ...serving, desired: extractSteeringRules(serving.desired) },
      saved: saved && { ...saved, state: extractSteeringRules(saved.state) },
    },
  );
}
