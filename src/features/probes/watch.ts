// SPDX-License-Identifier: Apache-2.0
/**
 * Turns the prober's statistics into transitions, warnings and metrics: certificates that expire
 * soon, address families that this server cannot reach and so gives no verdict on, and the number
 * of probes.
 *
 * A certificate that expires soon does not take an endpoint out of service, but is reported as a
 * transition. There is one transition for each name and not for each endpoint: a thousand endpoints
 * often have the same certificate, and would displace everything else in the list. The earliest
 * expiry counts, so a renewal is complete when the last endpoint has the new certificate.
 */

import type { CoreView } from "../../reconciler/core/state.ts";
import { type Family, family, single } from "../../runtime/telemetry/metrics.ts";
import type { TransitionRing } from "../../runtime/telemetry/transitions.ts";
import { addressWithPort } from "../../steering/health/targets.ts";
import type { CertificateDates, ProberStats, ProbeTarget } from "../../steering/health/types.ts";

export interface ProbeWatch {
  /** Takes the prober's report, once a second, and checks the certificates. */
  report(stats: ProberStats): void;
  families(): readonly Family[];
  /**
   * Names the address families that get no verdict because control targets fail, and the probes
   * that cannot be sent.
   */
  warnings(): readonly string[];
}

export interface ProbeWatchOptions {
  readonly core: Pick<CoreView, "targets" | "tracks">;
  readonly transitions: Pick<TransitionRing, "record">;
  /** UNIX time, milliseconds. */
  readonly wallTime: () => number;
}

/** The certificate that expires first among the targets with one name. */
interface EarliestExpiry {
  readonly target: ProbeTarget;
  readonly dates: CertificateDates;
}

type CertificateState = "certificate valid" | "certificate expires soon" | "certificate expired";

const DAY_SECS = 86_400;
/**
 * A certificate expires soon when a quarter of its life is left, or this if that is less. Automatic
 * renewal commonly begins with a third left, so by then it has failed.
 */
const SOON_SECS_MAX = 14 * DAY_SECS;

export function createProbeWatch(options: ProbeWatchOptions): ProbeWatch {
  const { core, transitions, wallTime } = options;
  let last: ProberStats | null = null;
  let states: ReadonlyMap<string, CertificateState> = new Map();

  // The ring ignores a transition from a state to the same one.
  const recordTransition = (subject: string, from: string, to: string, reason: string) =>
    transitions.record({ atMs: wallTime(), kind: "probe", subject, from, to, reason });

  // A family is "cut" while this server cannot reach it, and so gives no verdicts on it. If that
  // ends, the reason comes from the previous statistics, which show whether the control targets had
  // failed.
  const recordFamilyChange = (stats: ProberStats, family: ProbeTarget["family"]): void => {
    const wasCut = last?.cutFamilies.includes(family) ?? false;
    const isCut = stats.cutFamilies.includes(family);
    const failing = describeFailingControls(isCut ? stats : last, family);
    const cutReason = failing ?? "no target of this address family can be reached from this server";
    const backReason = failing === null ? "a target answers" : "the control targets answer";
    const reason = isCut ? cutReason : `${backReason} again`;
    recordTransition(`ipv${family}`, nameProberState(wasCut), nameProberState(isCut), reason);
  };

  // An obstacle is a reason why probes cannot be sent, such as a missing file.
  const recordObstacleChanges = (stats: ProberStats): void => {
    const [before, obstacles] = [last?.obstacles ?? [], stats.obstacles ?? []];
    for (const why of obstacles) {
      if (!before.includes(why)) recordTransition("probes", "sent", "not sent", why);
    }
    for (const why of before) {
      if (!obstacles.includes(why))
        recordTransition("probes", "not sent", "sent", `resolved: ${why}`);
    }
  };

  const checkCertificates = (): void => {
    const next = new Map<string, CertificateState>();
    for (const [name, { target, dates }] of findEarliestExpiries(core)) {
      const state = judgeCertificateDates(dates, wallTime() / 1000);
      const until = new Date(dates.toSecs * 1000).toISOString();
      const reason = `${addressWithPort(target)} has a certificate until ${until}`;
      recordTransition(name, states.get(name) ?? "certificate valid", state, reason);
      next.set(name, state);
    }
    states = next;
  };

  return {
    report(stats) {
      for (const family of [4, 6] as const) recordFamilyChange(stats, family);
      recordObstacleChanges(stats);
      last = stats;
      checkCertificates();
    },
    families: () => buildProberMetrics(last),
    warnings: () => [
      ...(last?.obstacles ?? []).map((why) => `some probes are not sent: ${why}`),
      ...([4, 6] as const).flatMap((family) => {
        const why = describeFailingControls(last, family);
        return why === null ? [] : [`probe results over IPv${family} are ignored: ${why}`];
      }),
    ],
  };
}

/** Names the control targets that fail; null if they are not why the family gets no verdict. */
function describeFailingControls(
  stats: ProberStats | null,
  family: ProbeTarget["family"],
): string | null {
  const controls = (stats?.controls ?? []).filter((control) => control.family === family);
  const failing = controls.filter(({ passed }) => !passed);
  if (failing.length === 0 || stats?.cutFamilies.includes(family) !== true) return null;

  const names = failing.map(({ address }) => address).join(", ");
  return `${failing.length} of ${controls.length} control targets fail (${names})`;
}

function nameProberState(abstains: boolean): string {
  return abstains ? "abstains" : "judges";
}

export function judgeCertificateDates(dates: CertificateDates, nowSecs: number): CertificateState {
  const leftSecs = dates.toSecs - nowSecs;
  const soonSecs = Math.min(SOON_SECS_MAX, (dates.toSecs - dates.fromSecs) / 4);
  if (leftSecs <= 0) return "certificate expired";
  return leftSecs < soonSecs ? "certificate expires soon" : "certificate valid";
}

function findEarliestExpiries({
  targets,
  tracks,
}: ProbeWatchOptions["core"]): ReadonlyMap<string, EarliestExpiry> {
  const earliest = new Map<string, EarliestExpiry>();
  for (const target of targets.targets) {
    const dates = tracks.get(target.key)?.certificate ?? null;
    if (dates === null) continue;
    const name = target.probe.sni ?? (target.probe.host || target.address);
    const other = earliest.get(name);
    if (other === undefined || dates.toSecs < other.dates.toSecs)
      earliest.set(name, { target, dates });
  }
  return earliest;
}

function buildProberMetrics(stats: ProberStats | null): readonly Family[] {
  const abstains = ([4, 6] as const).map((version) => {
    const value = stats?.cutFamilies.includes(version) ? 1 : 0;
    return single("azimuth_prober_abstains", value, { family: `ipv${version}` });
  });
  const { probes = 0, failures = 0, abstained = 0, late = 0 } = stats ?? {};
  const results = { passed: probes - failures - abstained, failed: failures, abstained };
  const controls = (stats?.controls ?? []).map(({ address, passed }) => ({
    labels: { address },
    value: passed ? 1 : 0,
  }));

  return [
    ...abstains,
    single("azimuth_probe_obstacles", stats?.obstacles?.length ?? 0),
    ...(controls.length === 0 ? [] : [family("azimuth_control_target_up", controls)]),
    family(
      "azimuth_probe_attempts_total",
      Object.entries(results).map(([result, value]) => ({ labels: { result }, value })),
    ),
    single("azimuth_probe_rounds_late_total", late),
  ];
}
