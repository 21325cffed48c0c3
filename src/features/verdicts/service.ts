// SPDX-License-Identifier: Apache-2.0
/**
 * Implements probes of the kind `push`: an outside monitoring system reports endpoints as up or
 * down through the API.
 *
 * A verdict is a lease, an expiring row, in the store. Each server and follower turns it into a
 * probe outcome by itself, so it counts everywhere, whichever server received it. A server that is
 * cut off from its cluster lets no lease expire, since it would get no renewal. Otherwise the loss
 * of a majority would take out all endpoints that send heartbeats.
 */

import { plainId } from "../../base/common/staged-id.ts";
import { withTimeout } from "../../base/system/timeout.ts";
import { getCluster } from "../../cluster/access.ts";
import {
  createLeaseHost,
  createLeases,
  type Leases,
} from "../../reconciler/service-host/leases.ts";
import { defineService, type Host, type Service } from "../../reconciler/service-host/service.ts";
import { type Family, family } from "../../runtime/telemetry/metrics.ts";
import { findDecidingVerdict, isPushed, type Verdict } from "../../steering/health/outside.ts";
import { probeIdOf, type TargetPlan } from "../../steering/health/targets.ts";
import type { Outcome, ProbeTarget } from "../../steering/health/types.ts";
import { servingConfiguration } from "../../steering/planning/state.ts";
import { createUnshared, type UnsharedVerdicts } from "./unshared.ts";
import type { StoredVerdict, Writer, Written } from "./writer.ts";

export const VERDICT_SCOPE = "verdicts";
const VERDICTS_MAX = 200_000;
/** How long a stopping server waits for its renewals to be written. Milliseconds. */
const FLUSH_MS = 500;

export interface VerdictStatus extends StoredVerdict {
  readonly probe: string;
  readonly subject: string;
  /** ISO 8601. */
  readonly until: string;
}

export interface VerdictRequest {
  readonly probe: string;
  /** By subject; null removes one. */
  readonly verdicts: ReadonlyMap<string, Verdict | null>;
  readonly forMs: number;
  readonly by: string;
}

export interface VerdictService extends Service {
  list(): readonly VerdictStatus[];
  hasProbe(id: string): boolean;
  /** Verdicts about `unmatched` subjects are kept too: the endpoint may be discovered a moment later. */
  send(request: VerdictRequest): Promise<Written & { readonly unmatched: readonly string[] }>;
}

/** The targets of `push` probes, made from `plans`. */
interface Index {
  readonly plans: readonly TargetPlan[];
  readonly targets: readonly ProbeTarget[];
  /** The targets that each verdict concerns, by the key of its row. */
  readonly concerned: ReadonlyMap<string, readonly ProbeTarget[]>;
}

const isPush = ({ kind }: { kind: string }): boolean => kind === "push";
const buildRowKey = (probe: string, subject: string): string => `${probe} ${subject}`;

export const service = defineService("verdicts", (host): VerdictService => {
  const { core } = host.loop;
  let index: Index = { plans: [], targets: [], concerned: new Map() };
  const leases: Leases<StoredVerdict> = createLeases(createLeaseHost(host), {
    scope: VERDICT_SCOPE,
    isValue: isVerdict,
    onChange: (keys) => reportChangedKeys(keys),
  });

  const verdictsInForce = createUnshared(leases, host.now);
  const reportChangedKeys = (keys: readonly string[]): void =>
    reportOutcomes(
      host,
      verdictsInForce,
      new Set(keys.flatMap((key) => index.concerned.get(key) ?? [])),
    );
  const isCutOff = (): boolean => getCluster(host.services).role() === "alone";

  // The writer is loaded at the first request. `writer` is set once `opened` has resolved.
  let opened: Promise<Writer> | undefined;
  let writer: Writer | undefined;
  const openWriter = async (): Promise<Writer> =>
    (writer = (await import("./writer.ts")).createWriter(createLeaseHost(host), leases));

  // Rebuilds the index if the targets of the newest configuration, or of the one in service, have
  // changed. New targets get their verdicts at once.
  const updateIndex = (): void => {
    const plans = [...new Set([core.targets, servingConfiguration(core).targets])];
    if (plans.length === index.plans.length && plans.every((plan, i) => plan === index.plans[i]))
      return;

    const known = new Set(index.targets.map(({ key }) => key));
    index = buildIndex(
      plans,
      [core, servingConfiguration(core)].some(({ desired }) => desired.probes.some(isPush)),
    );
    // Probes that only observe are always reported again: their results are kept only for the
    // served configuration, which may have changed.
    const isNew = ({ key, probe }: ProbeTarget): boolean => probe.observe || !known.has(key);
    reportOutcomes(host, verdictsInForce, index.targets.filter(isNew));
  };

  return {
    onStore(changes) {
      verdictsInForce.written(
        (changes ?? []).flatMap((row) => (row.scope === VERDICT_SCOPE ? row.key : [])),
      );
      leases.onStore(changes);
    },
    onCommand: leases.onCommand,
    configured: updateIndex,
    tick() {
      updateIndex();
      leases.pause(isCutOff());
      leases.tick();
      reportChangedKeys(verdictsInForce.tick(isCutOff()));
      writer?.tick();
    },
    metrics: () => (core.desired.probes.some(isPush) ? [buildVerdictMetric(verdictsInForce)] : []),
    async close() {
      if (writer === undefined) return;
      await withTimeout(writer.flush(), FLUSH_MS, { ref: false });
    },
    hasProbe: (id) =>
      core.desired.probes.some((probe) => isPush(probe) && plainId(probe.id) === id),
    list: () => listVerdictStatuses(host, verdictsInForce, writer),
    async send(request) {
      const { probe, verdicts } = request;
      const rows = requestToLeases(request, host.now());
      const unmatched = [...verdicts.keys()].filter(
        (subject) => !index.concerned.has(buildRowKey(probe, subject)),
      );

      const added = rows.filter(
        ([key, lease]) => lease && verdictsInForce.get(key) === undefined,
      ).length;
      if (added > 0 && Math.max(leases.size(), verdictsInForce.size()) + added > VERDICTS_MAX) {
        return {
          refusal: `there would be more than ${VERDICTS_MAX} verdicts, which is the limit: cancel some, or let them expire`,
          unmatched,
        };
      }

      // A server that is cut off applies the verdicts locally, since it cannot write them. The
      // first argument is the prefix of this probe's row keys.
      if (isCutOff())
        reportChangedKeys(verdictsInForce.take(buildRowKey(probe, ""), new Map(rows)));
      opened ??= openWriter();
      return { ...(await (await opened).write(new Map(rows))), unmatched };
    },
  };
});

function requestToLeases({ probe, verdicts, forMs, by }: VerdictRequest, now: number) {
  return Array.from(verdicts, ([subject, verdict]) => {
    const lease = verdict && { value: { ...verdict, by }, forMs, endsAt: now + forMs };
    return [buildRowKey(probe, subject), lease] as const;
  });
}

function listVerdictStatuses(
  host: Host,
  leases: UnsharedVerdicts,
  writer?: Writer,
): readonly VerdictStatus[] {
  return Array.from(leases.entries(), ([key, { value, endsAt }]) => {
    const [probe = "", subject = ""] = key.split(" ");
    const until = host.timeText(Math.max(endsAt, writer?.endOf(key) ?? endsAt));
    return { probe, subject, ...value, until };
  });
}

function isVerdict(value: unknown): value is StoredVerdict {
  const { state, reason, by } = (value ?? {}) as Record<string, unknown>;
  return (
    (state === "up" || state === "down") && typeof reason === "string" && typeof by === "string"
  );
}

/** `isUsed` is false if there is no `push` probe. The index is then empty. */
function buildIndex(plans: readonly TargetPlan[], isUsed: boolean): Index {
  const allTargets = isUsed ? plans.flatMap((plan) => [...plan.targets, ...plan.observed]) : [];
  const pushed = allTargets.filter(({ key }) => isPushed(key));
  const targets = [...new Map(pushed.map((target) => [target.key, target])).values()];

  const concerned = new Map<string, ProbeTarget[]>();
  for (const target of targets) {
    for (const subject of target.subjects!) {
      const key = buildRowKey(probeIdOf(target.probe), subject);
      if (concerned.has(key)) concerned.get(key)!.push(target);
      else concerned.set(key, [target]);
    }
  }
  return { plans, targets, concerned };
}

/** Passes the current verdict on each target to the core, as if it were the outcome of a probe. */
function reportOutcomes(
  host: Host,
  leases: UnsharedVerdicts,
  targets: Iterable<ProbeTarget>,
): void {
  const at = host.now();
  const outcomes = Array.from(targets, (target): Outcome => {
    const probe = probeIdOf(target.probe);
    const verdict = findDecidingVerdict(
      target,
      (subject) => leases.get(buildRowKey(probe, subject))?.value,
    );
    // `otherwise` is the probe's state for a target without a verdict.
    const state = verdict?.state ?? target.probe.otherwise ?? "unknown";
    const reason = verdict === undefined ? `no verdict for ${probe}` : describeVerdict(verdict);
    const outcome = { key: target.key, passed: state === "up", rttMs: 0, reason, at };
    return state === "unknown" ? { ...outcome, noVerdict: true } : outcome;
  });
  if (outcomes.length > 0) host.reportProbes({ kind: "outcomes", outcomes });
}

function describeVerdict({ state, reason, by }: StoredVerdict): string {
  return `reported ${state}${by === "" ? "" : ` by ${by}`}${reason === "" ? "" : `: ${reason}`}`;
}

function buildVerdictMetric(leases: UnsharedVerdicts): Family {
  const counts = new Map<string, number>();
  for (const [key, { value }] of leases.entries()) {
    const labels = buildRowKey(key.slice(0, key.indexOf(" ")), value.state);
    counts.set(labels, (counts.get(labels) ?? 0) + 1);
  }

  return family(
    "azimuth_verdicts",
    Array.from(counts, ([labels, value]) => {
      const [probe = "", state = ""] = labels.split(" ");
      return { labels: { probe, state }, value };
    }),
  );
}
