// SPDX-License-Identifier: Apache-2.0
/** Sends all metrics, and the trace spans of the control thread, to an OpenTelemetry collector. */

import { buildOtlpSettings } from "../../reconciler/service-host/node-settings.ts";
import { defineService, type Service } from "../../reconciler/service-host/service.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import { type AnyFamily, type Family, single } from "../../runtime/telemetry/metrics.ts";
import type { OtlpSettings } from "../../runtime/telemetry/otlp.ts";
import { createOtlpSender } from "../../runtime/telemetry/otlp-exporter.ts";
import { createTracer, type Tracer } from "../../runtime/telemetry/tracer.ts";

export interface OtlpService {
  readonly tracer: Tracer;
  /** Starts sending the metrics at the configured interval. Later calls do nothing. */
  start(metrics: () => readonly AnyFamily[]): void;
  metrics(): readonly Family[];
  close(): void;
}

export const service = defineService(
  "opentelemetry",
  ({ data, log, services }): Service & { readonly tracer: Tracer | null } => {
    const settings = buildOtlpSettings(data.node);
    if (settings === null) return { tracer: null };

    const { tracer, start, metrics, close } = createOtlpService(settings, log);
    return {
      tracer,
      metrics,
      close,
      onTransition: tracer.turned,
      tick: () => start(services.metrics),
    };
  },
);

export function createOtlpService(
  settings: OtlpSettings,
  log: Pick<Log, "warn" | "info">,
): OtlpService {
  const sender = createOtlpSender(settings, log);
  const results = { delivered: 0, failed: 0 };
  let timer: NodeJS.Timeout | undefined;
  let isSending = false;
  let previousReason: string | null = null;

  const send = async (metrics: () => readonly AnyFamily[]): Promise<void> => {
    // A slow collector gets fewer reports, and not several at once.
    if (isSending) return;
    const sending = sender.metrics(metrics());
    isSending = true;
    const reason = await sending.finally(() => {
      isSending = false;
    });
    results[reason === null ? "delivered" : "failed"] += 1;

    // An outage is logged once, not at each attempt.
    if (reason !== null && previousReason === null)
      log.warn({ reason }, "metrics could not be exported to the collector");
    if (reason === null && previousReason !== null) log.info("the collector accepts metrics again");
    previousReason = reason;
  };

  return {
    tracer: createTracer(sender.span),
    start(metrics) {
      timer ??= setInterval(() => void send(metrics), settings.intervalMs);
    },
    metrics: () =>
      Object.entries(results).map(([result, value]) =>
        single("azimuth_otlp_requests_total", value, { result }),
      ),
    close() {
      clearInterval(timer);
      sender.close();
    },
  };
}
