// SPDX-License-Identifier: Apache-2.0
/**
 * Sends spans and metrics to a collector of OpenTelemetry. Each thread sends its own, because
 * passing them to another thread would cost as much.
 *
 * Invariants
 *   O1  Nothing waits for a collector. At most WAITING_MAX spans are kept, and newer ones are
 *       dropped. Metrics are not sent again, since the next report has the same counters.
 *   O2  It never keeps a thread alive.
 *   O3  Spans are sent again only if the protocol allows it, so one bad batch never blocks the next.
 */
import { computeBackoff } from "../../base/common/backoff.ts";
import { createTlsContextCache } from "../net/authorities.ts";
import { exchangeJson } from "../net/post.ts";
import { createTokenCache } from "../net/token-file.ts";
import type { Log } from "./log.ts";
import type { AnyFamily } from "./metrics.ts";
import type { OtlpSettings } from "./otlp.ts";
import { encodeOtlpMetrics, encodeOtlpSpans, type Span, splitIntoBatches } from "./otlp.ts";
import { type OtlpRefusal, readOtlpRefusal } from "./otlp-reply.ts";

export const WAITING_MAX = 4096;
const FLUSH_MS = 2000;
/** The pause doubles with each failure in a row, up to this. */
const BACKOFF_MS_MAX = 30_000;
const REPLY_LENGTH_MAX = 65_536;

export interface OtlpSender {
  span(span: Span): void;
  /** Sends metrics, in batches. Resolves to null if all were accepted, or else to the reason. */
  metrics(families: readonly AnyFamily[]): Promise<string | null>;
  close(): void;
}

export function createOtlpSender(
  settings: OtlpSettings,
  log: Pick<Log, "warn" | "info">,
  flushMs = FLUSH_MS,
): OtlpSender {
  const { source } = settings;
  const sinceMs = Date.now();
  const [postSpans, postMetrics] = [
    createPoster(settings, "traces"),
    createPoster(settings, "metrics"),
  ];
  let queuedSpans: Span[] = [];
  let failures = 0;
  let nextAtMs = 0;

  const flush = async (): Promise<void> => {
    if (queuedSpans.length === 0 || performance.now() < nextAtMs) return;

    nextAtMs = Number.POSITIVE_INFINITY;
    const spans = queuedSpans;
    queuedSpans = [];
    const refusal = await postSpans(() => encodeOtlpSpans(source, spans));

    // Log once per outage, not for each attempt.
    if (refusal !== null && failures === 0) {
      log.warn({ reason: refusal.reason }, "some spans could not be exported to the collector");
    }
    if (refusal === null && failures > 0) log.info("the collector accepts spans again");

    failures = refusal === null ? 0 : failures + 1;
    nextAtMs = 0;
    if (!refusal?.isRetryable) return;
    queuedSpans = [...spans, ...queuedSpans].slice(0, WAITING_MAX);
    // The wait for the next flush is a part of the backoff.
    const backoffMs = computeBackoff(failures, { min: flushMs, max: flushMs + BACKOFF_MS_MAX });
    nextAtMs = performance.now() + backoffMs - flushMs;
  };
  const timer = setInterval(() => void flush(), flushMs);
  timer.unref();

  return {
    span(span) {
      if (queuedSpans.length < WAITING_MAX) queuedSpans.push(span);
    },
    async metrics(families) {
      const atMs = Date.now();
      let reason: string | null = null;
      for (const batch of splitIntoBatches(families)) {
        const refusal = await postMetrics(() => encodeOtlpMetrics(source, batch, sinceMs, atMs));
        reason ??= refusal?.reason ?? null;
        // The collector is away or overloaded. Any other refusal may concern this batch alone.
        if (refusal?.isRetryable) break;
      }
      return reason;
    },
    close: () => clearInterval(timer),
  };
}

/**
 * Returns a function that posts to one path. During a pause that the collector has asked for, it
 * returns the last refusal without sending.
 */
function createPoster({ url, tokenFile }: OtlpSettings, path: string) {
  const loadToken = createTokenCache();
  const loadTlsContext = createTlsContextCache();
  const createSendFailure = (reason: string): OtlpRefusal => ({
    reason,
    isRetryable: true,
    waitMs: 0,
  });
  let lastRefusal: OtlpRefusal | null = null;
  let lastAtMs = 0;

  return async (serialize: () => string): Promise<OtlpRefusal | null> => {
    if (lastRefusal !== null && performance.now() < lastAtMs + lastRefusal.waitMs)
      return lastRefusal;

    const token = tokenFile === "" ? "" : loadToken(tokenFile);
    if (typeof token !== "string") return createSendFailure(token.message);
    const secureContext = url.startsWith("https:") ? loadTlsContext("") : null;
    if (typeof secureContext === "string") return createSendFailure(secureContext);

    const headers: Record<string, string> =
      token === "" ? {} : { authorization: `Bearer ${token}` };
    const body = Buffer.from(serialize());
    const request = { url: `${url.replace(/\/$/, "")}/v1/${path}`, headers, body, secureContext };

    const reply = await exchangeJson(request, REPLY_LENGTH_MAX);
    lastRefusal =
      typeof reply === "string" ? createSendFailure(reply) : readOtlpRefusal(reply, Date.now());
    lastAtMs = performance.now();
    return lastRefusal;
  };
}
