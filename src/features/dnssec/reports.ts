// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the warnings, symptoms and metrics of DNSSEC signing from the summary of each zone
 * (summary.ts). The number of warnings and metrics does not grow with the number of zones.
 */

import { type Family, family, single } from "../../runtime/telemetry/metrics.ts";
import { dateText } from "../../serving/sign/key-status.ts";
import type { Symptom } from "../../state/documents/symptom.ts";
import type { ServerReport } from "../../state/revision/served.ts";
import type { Doubt } from "./clock.ts";
import { CONDITIONS, NO_OPTION, type SigningSummary, ZONE_PHASES } from "./summary.ts";
import type { Watch } from "./watch.ts";

const HEADINGS = {
  expired: "zones whose signatures have expired",
  bogus: "zones whose DS matches none of their keys",
  critical: "zones whose signatures expire soon",
  expiring: "zones whose signatures are overdue for renewal",
  failing: "zones that cannot be signed",
  unsigned: "zones that lack their first keys",
} as const;

/**
 * Returns one warning for each condition. Its example is the zone whose signatures expire first.
 */
export function listSigningWarnings(troubled: Watch["troubled"]): string[] {
  const all = [...troubled];
  const summarize = (
    heading: string,
    matches: (one: SigningSummary) => boolean,
    advice?: string,
  ) => {
    const matching = all.filter(([, summary]) => matches(summary));
    if (matching.length === 0) return [];
    const [apex, { problem }] = matching.reduce((a, b) =>
      b[1].expiresAt < a[1].expiresAt ? b : a,
    );
    return [`${heading}: ${matching.length}, such as ${apex} (${advice ?? problem})`];
  };

  return [
    ...Object.entries(HEADINGS).flatMap(([condition, heading]) =>
      summarize(heading, (summary) => summary.condition === condition),
    ),
    ...summarize(
      "signed zones without the option dnssec",
      (summary) => summary.lacksOption,
      NO_OPTION,
    ),
  ];
}

const SYMPTOM_KINDS = {
  expired: "signatures-expired",
  bogus: "ds-mismatch",
  critical: "signatures-expiring",
  expiring: "signatures-overdue",
  failing: "signing-fails",
  unsigned: "signing-fails",
} as const;

/**
 * Yields up to three symptoms for each zone: a bad condition, keys without the option `dnssec`
 * (`lacksOption`), and a change of the DS that the operator must make (`hasAction`).
 */
export function* listSigningSymptoms(zones: Watch["zones"]): Generator<Symptom> {
  for (const [subject, { condition, problem, lacksOption, hasAction, expiresAt }] of zones) {
    if (condition !== "ok") {
      const sinceMs = condition === "expired" ? 1000 * expiresAt : undefined;
      yield { kind: SYMPTOM_KINDS[condition], subject, details: [problem], sinceMs };
    }
    if (lacksOption) yield { kind: "signing-unconfigured", subject, details: [] };
    if (hasAction && condition !== "bogus") yield { kind: "ds-awaited", subject, details: [] };
  }
}

const WITNESSES: Readonly<Record<Doubt["witness"], string>> = {
  uptime: "the time before it jumped",
  "last run": "the last run of this server",
  cluster: "the other servers of the cluster",
};

export function describeClockDoubt({ witness, offsetSecs }: Doubt): string {
  // Both units are rounded to one decimal: 360 s is a tenth of an hour, and 2.4 hours a tenth of a
  // day.
  const hours = Math.round(Math.abs(offsetSecs) / 360) / 10;
  const size = hours > 48 ? `${Math.round(hours / 2.4) / 10} days` : `${hours} hours`;
  const difference = `the clock is ${size} ${offsetSecs > 0 ? "ahead of" : "behind"} ${WITNESSES[witness]}`;
  return `${difference}, so it is not trusted for signing, and key rollovers are paused: correct it, or run \`azimuth dnssec confirm clock\` if it is right`;
}

export interface Figures {
  readonly watch: Pick<Watch, "zones" | "failures">;
  /** The zones that have series of their own. */
  readonly named: readonly string[];
  readonly signatures: number;
  readonly doubt: Doubt | null;
}

export function collectDnssecMetrics({
  watch,
  named,
  signatures,
  doubt,
}: Figures): readonly Family[] {
  const phases = new Map(ZONE_PHASES.map((phase) => [phase, 0]));
  const conditions = new Map(CONDITIONS.map((condition) => [condition, 0]));
  // The earliest expiry of any signature, or Infinity without one, and the number of zones that
  // wait for a change of their DS.
  let [expiresAt, actions] = [Infinity, 0];

  for (const summary of watch.zones.values()) {
    phases.set(summary.phase, phases.get(summary.phase)! + 1);
    conditions.set(summary.condition, conditions.get(summary.condition)! + 1);
    expiresAt = Math.min(expiresAt, summary.expiresAt);
    if (summary.hasAction) actions += 1;
  }

  // A step is the number of a change of the zone's key state.
  const steps = named.flatMap((zone) => {
    const value = watch.zones.get(zone)?.servedStep;
    return value === undefined ? [] : [{ labels: { zone }, value }];
  });
  const expiry = single("azimuth_dnssec_expiry_timestamp_seconds", expiresAt);
  return [
    expiresAt === Infinity ? { ...expiry, samples: [] } : expiry,
    family(
      "azimuth_dnssec_zones",
      Array.from(conditions, ([condition, value]) => ({ labels: { condition }, value })),
    ),
    family(
      "azimuth_dnssec_phase_zones",
      Array.from(phases, ([phase, value]) => ({ labels: { phase }, value })),
    ),
    family("azimuth_dnssec_step", steps),
    single("azimuth_dnssec_awaiting_parent_zones", actions),
    single("azimuth_dnssec_signatures_total", signatures),
    single("azimuth_dnssec_failures_total", watch.failures()),
    single("azimuth_dnssec_clock_offset_seconds", doubt?.offsetSecs ?? 0),
  ];
}

/**
 * How often the earliest expiry is computed. That visits all zones, and each change is sent to all
 * servers. Milliseconds.
 */
const EXPIRY_REPORT_MS = 10_000;

/** Returns a function that gives the earliest expiry of any signature, for `azimuth fleet`. */
export function createExpiryReport(
  { zones }: Pick<Watch, "zones">,
  now: () => number,
): () => Pick<ServerReport, "signedUntil"> {
  let [earliest, nextAt] = [Infinity, 0];
  return () => {
    if (now() >= nextAt) {
      earliest = zones
        .values()
        .reduce((least, summary) => Math.min(least, summary.expiresAt), Infinity);
      nextAt = now() + EXPIRY_REPORT_MS;
    }
    return earliest === Infinity ? {} : { signedUntil: dateText(earliest) };
  };
}
