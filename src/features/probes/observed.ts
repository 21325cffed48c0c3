// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the results of probes with `observe`, which are shown but do not affect health. They are
 * kept outside the control core, so that steering, delays, guards and the other servers of a
 * cluster never see them.
 */

import {
  dropRepeatedSamples,
  type LongFamily,
  longFamily,
} from "../../runtime/telemetry/metrics.ts";
import type { TransitionRing } from "../../runtime/telemetry/transitions.ts";
import { addressWithPort, probeIdOf, type TargetPlan } from "../../steering/health/targets.ts";
import {
  computeRoundPeriod,
  expireTrack,
  newTrack,
  observeOutcome,
  type Track,
} from "../../steering/health/track.ts";
import type { Outcome, ProbeTarget } from "../../steering/health/types.ts";

export interface Observation {
  readonly target: ProbeTarget;
  readonly track: Track;
}

export interface Observed {
  take(outcomes: readonly Outcome[]): void;
  /** The observing probes of one `pool/endpoint`, with their results. */
  of(endpoint: string): readonly Observation[];
  families(): readonly LongFamily[];
}

export interface ObservedOptions {
  /** The probe targets of the configuration that is being served. */
  readonly plan: () => TargetPlan;
  readonly transitions: Pick<TransitionRing, "record">;
  readonly now: () => number;
  /** UNIX time, milliseconds. */
  readonly wallTime: () => number;
}

export function createObserved({ plan, transitions, now, wallTime }: ObservedOptions): Observed {
  let indexedTargets: readonly ProbeTarget[] = [];
  let rows = new Map<string, Observation>();

  // Returns the observations by key, and first adjusts them if the targets have changed.
  const getObservations = (): Map<string, Observation> => {
    const { observed } = plan();
    if (observed === indexedTargets) return rows;
    indexedTargets = observed;
    const trackOf = (key: string) => rows.get(key)?.track ?? newTrack(now());
    rows = new Map(observed.map((target) => [target.key, { target, track: trackOf(target.key) }]));
    return rows;
  };

  const listForEndpoint = (endpoint: string): readonly Observation[] =>
    (plan().endpoints.get(endpoint)?.observed ?? []).map((key) => {
      const { target, track } = getObservations().get(key)!;
      return { target, track: expireTrack(track, now(), computeRoundPeriod(target.probe)) };
    });

  return {
    take(outcomes) {
      const observations = getObservations();
      for (const outcome of observations.size === 0 ? [] : outcomes) {
        const { target, track: before } = observations.get(outcome.key) ?? {};
        if (target === undefined || before === undefined) continue;
        const track = observeOutcome(before, outcome, target.probe);
        observations.set(outcome.key, { target, track });

        const [from, to] = [before.status, track.status];
        if (from === to || (from === "unknown" && to === "up")) continue;
        const subject = `${probeIdOf(target.probe)} at ${addressWithPort(target)}`;
        const reason = `${track.reason}; this has no effect on answers, because the probe has \`observe\``;
        transitions.record({ atMs: wallTime(), kind: "probe", subject, from, to, reason });
      }
    },
    of: listForEndpoint,
    families() {
      if (getObservations().size === 0) return [];
      return buildMetrics([...plan().endpoints.keys()], listForEndpoint);
    },
  };
}

function buildMetrics(
  endpoints: readonly string[],
  listForEndpoint: Observed["of"],
): readonly LongFamily[] {
  const samplesOf = (measure: (track: Track) => number | null) =>
    endpoints.values().flatMap((endpoint) => {
      const samples = listForEndpoint(endpoint).flatMap(({ target, track }) => {
        const value = track.status === "unknown" ? null : measure(track);
        const labels = { endpoint, probe: probeIdOf(target.probe), address: target.address };
        return value === null ? [] : [{ labels, value }];
      });
      return dropRepeatedSamples(samples);
    });
  return [
    longFamily(
      "azimuth_observed_probe_up",
      samplesOf(({ status }) => (status === "up" ? 1 : 0)),
    ),
    longFamily(
      "azimuth_observed_probe_rtt_seconds",
      samplesOf(({ rttMs }) => (rttMs === null ? null : rttMs / 1000)),
    ),
  ];
}
