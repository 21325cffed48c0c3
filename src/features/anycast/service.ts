// SPDX-License-Identifier: Apache-2.0
/**
 * The server's side of anycast: shows the state of the prefixes in status and metrics. The separate
 * process `azimuth announce` controls the BGP daemon and sends a report once a second. The reply
 * contains whether the server is ready, whether an operator has drained it, and which zone to test.
 */

import type { CoreView } from "../../reconciler/core/state.ts";
import { defineService } from "../../reconciler/service-host/service.ts";
import { type Family, single } from "../../runtime/telemetry/metrics.ts";
import type { TransitionRing } from "../../runtime/telemetry/transitions.ts";
import type {
  AnycastOrder,
  AnycastReport,
  AnycastStatus,
  ForcedStatus,
} from "../../state/documents/documents.ts";
import { symptomsFromWarnings } from "../../state/documents/symptom.ts";
import { findQueryRules } from "../../steering/resource/query-rules.ts";
import { service as statusService } from "../status/service.ts";

export interface AnycastService {
  /** Records a report and returns the reply; null if the server has no anycast prefixes. */
  report(report: AnycastReport): Omit<AnycastOrder, "ready"> | null;
  /** Sets the state to unknown if the reports have stopped. */
  tick(): void;
  status(): AnycastStatus | null;
  metrics(): readonly Family[];
}

export interface AnycastServiceOptions {
  /** The node has a section `anycast`. */
  readonly hasAnycast?: boolean;
  readonly loop: { readonly core: Pick<CoreView, "forced" | "zones"> };
  readonly transitions: Pick<TransitionRing, "record">;
  /** Milliseconds of the monotonic clock. */
  readonly now: () => number;
}

/**
 * Time without a report after which the state is unknown. It covers several rounds of `azimuth
 * announce`, which systemd restarts within a second.
 */
const SILENT_MS_MAX = 10_000;

export const service = defineService("anycast", (host) => {
  const anycast = createAnycastService({ ...host, hasAnycast: Boolean(host.data.node.anycast) });
  const { ready } = host.services.get(statusService);
  return {
    tick: anycast.tick,
    metrics: anycast.metrics,
    symptoms() {
      const { state = "announced", reason = "" } = anycast.status() ?? {};
      const isWithdrawnOnPurpose =
        (findForcedServerState(host.loop.core) ?? "up") !== "up" && state === "withdrawn";
      return symptomsFromWarnings(
        "anycast",
        state === "announced" || isWithdrawnOnPurpose ? [] : [reason || state],
      );
    },
    statusPart: () => ({ anycast: anycast.status() }),
    /** The reply to `azimuth announce`; null if the server has no anycast prefixes. */
    report(report: AnycastReport): AnycastOrder | null {
      const order = anycast.report(report);
      return order === null ? null : { ...order, ready: ready() };
    },
  };
});

export function createAnycastService(options: AnycastServiceOptions): AnycastService {
  const { hasAnycast = false, loop, transitions, now } = options;
  let reportedAt = now();
  let last: AnycastStatus = { state: "unknown", reason: SILENT, since: new Date().toISOString() };

  const setState = (state: AnycastStatus["state"], reason: string): void => {
    const atMs = Date.now();
    const { state: from } = last;
    const since = state === from ? last.since : new Date(atMs).toISOString();
    transitions.record({ atMs, kind: "anycast", subject: "server", from, to: state, reason });
    last = { state, reason, since };
  };

  return {
    report({ announced, reason, trouble }) {
      if (!hasAnycast) return null;

      reportedAt = now();
      if (trouble === "") setState(announced ? "announced" : "withdrawn", reason);
      else setState("unknown", trouble);
      return { forced: findForcedServerState(loop.core), ...chooseTestZone(loop.core) };
    },
    tick() {
      if (hasAnycast && last.state !== "unknown" && now() - reportedAt > SILENT_MS_MAX) {
        setState("unknown", SILENT);
      }
    },
    status: () => (hasAnycast ? last : null),
    metrics: () =>
      hasAnycast
        ? [
            single("azimuth_anycast_announced", Number(last.state === "announced")),
            single("azimuth_anycast_unknown", Number(last.state === "unknown")),
          ]
        : [],
  };
}

const SILENT =
  "`azimuth announce` does not report the state of the routes to this server: check that it is running";

function findForcedServerState({ forced }: Pick<CoreView, "forced">): ForcedStatus["state"] | null {
  return forced.find(({ scope }) => scope === "server")?.state ?? null;
}

/**
 * Chooses any zone that is being served. A private one may refuse the test query, so it is the last
 * choice.
 */
function chooseTestZone({
  zones,
}: Pick<CoreView, "zones">): Pick<AnycastOrder, "ask" | "mayRefuse"> {
  let privateZone: string | null = null;
  for (const { zone, inForce, expired, held } of zones.values()) {
    if (!inForce || expired || held) continue;
    if (findQueryRules(zone.transfer) === undefined) return { ask: zone.apex };
    privateZone ??= zone.apex;
  }
  return privateZone === null ? { ask: null } : { ask: privateZone, mayRefuse: true };
}
