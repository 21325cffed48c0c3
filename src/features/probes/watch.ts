// SPDX-License-Identifier: Apache-2.0
/**
 * Information about probes in addition to the health of endpoints: certificates that expire soon,
 * address families that the prober cannot judge, and the number of probes.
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
  /** Address families that are not judged because control targets fail, and probes that cannot be sent. */
  warnings(): readonly string[];
}

export interface ProbeWatchOptions {
  readonly core: Pick<CoreView, "targets" | "tracks">;
  readonly transitions: Pick<TransitionRing, "record">;
  /** UNIX time, milliseconds. */
  readonly wallTime: () => number;
}

/** The earliest end among the targets with one name. */
interface Earliest {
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

  const note = (subject: string, from: string, to: string, reason: string) =>
    transitions.record({ atMs: wallTime(), kind: "probe", subject, from, to, reason });

  return {
    report(stats) {
      for (const family of [4, 6] as const) {
        const was = last?.cutFamilies.includes(family) ?? false;
        const is = stats.cutFamilies.includes(family);
        const failing = controlsText(is ? stats : last, family);
        const [cut, back] =
          failing === null
            ? [
                "no target of this address family can be reached from this server",
                "a target answers",
              ]
            : [failing, "the control targets answer"];
        const reason = is ? cut : `${back} again`;
        note(`ipv${family}`, wordOf(was), wordOf(is), reason);
      }
      const [before, obstacles] = [last?.obstacles ?? [], stats.obstacles ?? []];
      for (const why of obstacles)
        if (!before.includes(why)) note("probes", "sent", "not sent", why);
      for (const why of before) {
        if (!obstacles.includes(why)) note("probes", "not sent", "sent", `resolved: ${why}`);
      }
      last = stats;
      const next = new Map<string, CertificateState>();
      for (const [name, { target, dates }] of earliestByName(core)) {
        const state = stateOf(dates, wallTime() / 1000);
        const until = new Date(dates.toSecs * 1000).toISOString();
        const reason = `${addressWithPort(target)} has a certificate until ${until}`;
        note(name, states.get(name) ?? "certificate valid", state, reason);
        next.set(name, state);
      }
      states = next;
    },
    families: () => proberFamilies(last),
    warnings: () => [
      ...(last?.obstacles ?? []).map((why) => `some probes are not sent: ${why}`),
      ...([4, 6] as const).flatMap((family) => {
        const why = controlsText(last, family);
        return why === null ? [] : [`probe results over IPv${family} are ignored: ${why}`];
      }),
    ],
  };
}

/** Which control targets fail; null if that is not why a family is not judged. */
function controlsText(stats: ProberStats | null, family: ProbeTarget["family"]): string | null {
  const own = (stats?.controls ?? []).filter((one) => one.family === family);
  const failing = own.filter(({ passed }) => !passed);
  if (failing.length === 0 || stats?.cutFamilies.includes(family) !== true) return null;
  const names = failing.map(({ address }) => address).join(", ");
  return `${failing.length} of ${own.length} control targets fail (${names})`;
}

function wordOf(abstains: boolean): string {
  return abstains ? "abstains" : "judges";
}

export function stateOf(dates: CertificateDates, nowSecs: number): CertificateState {
  const leftSecs = dates.toSecs - nowSecs;
  const soonSecs = Math.min(SOON_SECS_MAX, (dates.toSecs - dates.fromSecs) / 4);
  if (leftSecs <= 0) return "certificate expired";
  return leftSecs < soonSecs ? "certificate expires soon" : "certificate valid";
}

function earliestByName({
  targets,
  tracks,
}: ProbeWatchOptions["core"]): ReadonlyMap<string, Earliest> {
  const found = new Map<string, Earliest>();
  for (const target of targets.targets) {
    const dates = tracks.get(target.key)?.certificate ?? null;
    if (dates === null) continue;
    const name = target.probe.sni ?? (target.probe.host || target.address);
    const other = found.get(name);
    if (other === undefined || dates.toSecs < other.dates.toSecs)
      found.set(name, { target, dates });
  }
  return found;
}

function proberFamilies(stats: ProberStats | null): readonly Family[] {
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
