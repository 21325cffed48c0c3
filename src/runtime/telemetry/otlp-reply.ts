// SPDX-License-Identifier: Apache-2.0
/**
 * Interprets the reply of an OpenTelemetry collector: whether it accepted the data, and whether and
 * when to retry (OTLP/HTTP, "Response").
 */

export interface OtlpRefusal {
  readonly reason: string;
  readonly isRetryable: boolean;
  /** How long the collector wants no requests; 0 if it gives no time. */
  readonly waitMs: number;
}

const RETRYABLE: readonly number[] = [429, 502, 503, 504];
/** Caps Retry-After, so that a wrong date cannot stop the export for ever. */
const WAIT_MS_MAX = 3_600_000;
const MESSAGE_LENGTH_MAX = 200;

/** Returns null if the collector has accepted everything. `nowMs` is Unix time. */
export function readOtlpRefusal(
  reply: { status: number; retryAfter: string | undefined; body: string },
  nowMs: number,
): OtlpRefusal | null {
  const { status, retryAfter = "", body } = reply;
  if (status >= 200 && status < 300) {
    const reason = describeRejectedItems(body);
    return reason === null ? null : { reason, isRetryable: false, waitMs: 0 };
  }

  const isRetryable = RETRYABLE.includes(status);
  // RFC 9110 §10.2.3: seconds or a date.
  const requestedMs = /^\d+$/.test(retryAfter)
    ? Number(retryAfter) * 1000
    : Date.parse(retryAfter) - nowMs;
  const waitMs = isRetryable && requestedMs > 0 ? Math.min(requestedMs, WAIT_MS_MAX) : 0;
  return { reason: `it answered with status ${status}`, isRetryable, waitMs };
}

/** A success may report that some items were rejected. Their count is a number or a string. */
function describeRejectedItems(body: string): string | null {
  try {
    const { rejectedSpans, rejectedDataPoints, errorMessage } = JSON.parse(body).partialSuccess;
    const count = Number(rejectedSpans ?? rejectedDataPoints);
    const why = errorMessage ? `: ${String(errorMessage).slice(0, MESSAGE_LENGTH_MAX)}` : "";
    return count > 0 ? `it rejected ${count} of the items${why}` : null;
  } catch {
    return null;
  }
}
