// SPDX-License-Identifier: Apache-2.0
/**
 * Sends data of the control thread to an OpenTelemetry collector: all metrics, and spans of its own
 * work.
 */
import type { NodeConfig } from "../../config/node.ts";
import type { Configuration } from "../../reload/configuration.ts";
import { otlpOf } from "../../reload/node-settings.ts";
import type { Log } from "../../telemetry/log.ts";
import { counter, type Family } from "../../telemetry/metrics.ts";
import type { OtlpSettings } from "../../telemetry/otlp.ts";
import { createOtlpSender } from "../../telemetry/otlp-exporter.ts";
import { createTracer, type Tracer } from "../../telemetry/tracer.ts";

export interface OtlpService {
  readonly tracer: Tracer;
  /** Sends the metrics now and then. */
  start(metrics: () => readonly Family[]): void;
  families(): readonly Family[];
  close(): void;
}

/** Null without a collector. */
export function openOtlp(node: NodeConfig, log: Pick<Log, "warn" | "info">): OtlpService | null {
  const settings = otlpOf(node);
  return settings && createOtlpService(settings, log);
}

/** The same configuration, whose reloads are traced. */
export function tracedReloads(
  configuration: Configuration,
  service: OtlpService | null,
): Configuration {
  if (service === null) return configuration;
  const reload: Configuration["reload"] = (...how) =>
    service.tracer.reload(() => configuration.reload(...how));
  return { ...configuration, reload };
}

export function createOtlpService(
  settings: OtlpSettings,
  log: Pick<Log, "warn" | "info">,
): OtlpService {
  const sender = createOtlpSender(settings, log);
  const results = { delivered: 0, failed: 0 };
  let timer: NodeJS.Timeout | undefined;
  let reasonBefore: string | null = null;

  const send = async (metrics: () => readonly Family[]): Promise<void> => {
    const reason = await sender.metrics(metrics());
    results[reason === null ? "delivered" : "failed"] += 1;
    // Once for an outage, not with each try.
    if (reason !== null && reasonBefore === null)
      log.warn({ reason }, "the collector takes no metrics");
    if (reason === null && reasonBefore !== null) log.info("the collector takes metrics again");
    reasonBefore = reason;
  };

  return {
    tracer: createTracer(sender.span),
    start(metrics) {
      timer = setInterval(() => void send(metrics), settings.intervalMs);
    },
    families: () =>
      Object.entries(results).map(([result, value]) =>
        counter(
          "azimuth_otlp_requests_total",
          "Requests with metrics to a collector of OpenTelemetry, by result.",
          value,
          { result },
        ),
      ),
    close() {
      clearInterval(timer);
      sender.close();
    },
  };
}
