// SPDX-License-Identifier: Apache-2.0
/**
 * Applies events to the steering core (the state machine of health and plans) and carries out the
 * effects: it sends targets to the prober and writes plans. It runs in the failover thread, or in
 * the control thread while there is none.
 */

import type { MessagePort } from "node:worker_threads";
import { sameValue } from "../../base/common/same-value.ts";
import type { ProberReport, ProbeTarget } from "../../steering/health/types.ts";
import { stepSteering } from "../../steering/planning/core.ts";
import type { NoteEffect } from "../../steering/planning/effect.ts";
import type { SteeringEvent } from "../../steering/planning/event.ts";
import { listLocalProbeTargets } from "../../steering/planning/following.ts";
import { buildPlansChange } from "../../steering/planning/plan-contents.ts";
import type { SteeringCore } from "../../steering/planning/state.ts";
import { type PlanLayout, withForms } from "../dataplane/plan-layout.ts";
import { type PlanWriter, putPlans, writePlans } from "../dataplane/plan-writer.ts";
import type { HealthReport } from "../threads/messages.ts";
import { createHealthReporter, type Membership } from "./cluster-health.ts";

/** The interval between ticks, and so the longest that a health verdict waits for its plan. */
export const TICK_MS = 250;

export interface Runner {
  /** With a `layout`, as for a `commit`, all plans are written to their new rows. */
  step(event: SteeringEvent, layout?: PlanLayout): readonly NoteEffect[];
  /** Takes the channel to a prober, and sends it the targets. */
  setProber(port: MessagePort): void;
  /** Stops listening to the prober, and returns its port; null if there is none. */
  releaseProber(): MessagePort | null;
}

export interface RunnerOptions {
  readonly node: Membership;
  readonly core: SteeringCore;
  readonly writer: PlanWriter;
  /** To the main thread. */
  readonly post: (report: HealthReport) => void;
  readonly onProbes: (report: ProberReport) => void;
  /** Called with the number of words that have changed in the published plans. */
  readonly onWritten: (words: number) => void;
}

export function createRunner(options: RunnerOptions): Runner {
  const { core, writer, post, onProbes, onWritten } = options;
  const reportHealth = createHealthReporter(options.node, core, post);
  let prober: MessagePort | null = null;
  let sent: readonly ProbeTarget[] | null = null;

  const sendTargets = (targets: readonly ProbeTarget[]): void => {
    if (targets.length > 0) post({ kind: "probes" });
    // Most changes of the configuration leave the targets as they are.
    if (prober === null || sameValue(targets, sent)) return;
    prober.postMessage({ kind: "targets", targets });
    sent = targets;
  };

  const releaseProber = (): MessagePort | null => {
    const port = prober?.off("message", onProbes) ?? null;
    prober = null;
    sent = null;
    return port;
  };

  return {
    step(event, layout) {
      const effects = stepSteering(core, event);
      // Writes the present plans, not the prepared ones: rows in use must not revert, even briefly.
      if (layout !== undefined) {
        const plans = buildPlansChange(core);
        putPlans(writer, withForms(layout, plans.groups), plans);
      }
      for (const effect of effects) {
        if (effect.kind === "probe") sendTargets(effect.targets);
        else if (effect.kind === "write-plans")
          onWritten(writePlans(writer, effect.groups, effect.rows));
      }

      if (event.kind === "tick") reportHealth();
      return effects.filter((effect) => effect.kind === "note");
    },
    setProber(port) {
      releaseProber();
      prober = port.on("message", onProbes);
      const targets = listLocalProbeTargets(core);
      if (targets.length > 0) sendTargets(targets);
    },
    releaseProber,
  };
}

/** Converts a report of the prober to an event; null if the core does not need it. */
export function eventOfReport(report: ProberReport, now: number): SteeringEvent | null {
  if (report.kind === "loads") return { kind: "load-reported", now, readings: report.readings };
  return report.kind === "outcomes"
    ? { kind: "probe-reported", now, outcomes: report.outcomes }
    : null;
}

/** Keeps time from running backwards: the control thread's event may be older than the last tick. */
export function notBefore(event: SteeringEvent, now: number): SteeringEvent {
  if (event.now >= now) return event;
  if (event.kind !== "forced") return { ...event, now };
  return { ...event, now, unixMs: event.unixMs + now - event.now };
}
