// SPDX-License-Identifier: Apache-2.0
/**
 * Queues the transitions (state changes) for one webhook, and delivers them in batches, with
 * retries.
 *
 * Invariants
 *   W1  One request at a time, in the order of the transitions; new transitions are sent together
 *       in the next one. So a slow receiver costs one connection, and an outage of a POP few
 *       requests.
 *   W2  A request that failed is sent again with the same id and content, after longer and longer
 *       pauses, and dropped after TRIES_MAX: a request that the receiver never accepts must not
 *       block the others.
 *   W3  At most WAITING_MAX transitions wait, and the oldest are dropped first. All are in the log.
 */
import { computeBackoff } from "../../base/common/backoff.ts";
import { type Family, single } from "./metrics.ts";
import type { Transition, TransitionKind } from "./transitions.ts";

export const WAITING_MAX = 1000;
export const BATCH_MAX = 100;
/** With the pauses between them, these attempts take about half an hour. */
export const TRIES_MAX = 14;
const RETRY_MS = { min: 1000, max: 300_000 } as const;

export interface WebhookQueue {
  push(transition: Transition): void;
  families(): readonly Family[];
  close(): void;
}

export interface WebhookQueueOptions {
  readonly id: string;
  /** Sends a batch. Resolves to null on success, or else to the reason. Must not reject. */
  readonly post: (batch: readonly Transition[]) => Promise<string | null>;
  readonly onFailure: (reason: string, triesLeft: number) => void;
  /** Milliseconds until the next attempt. By default the pause doubles each time. */
  readonly waitMs?: (tries: number) => number;
}

interface QueueState extends WebhookQueueOptions {
  readonly waiting: Transition[];
  /** The transitions being sent or retried. */
  batch: readonly Transition[];
  /** Failed attempts for the current batch. */
  tries: number;
  timer: NodeJS.Timeout | null;
  isClosed: boolean;
  /** `delivered` and `failed` count requests, and `dropped` counts transitions. */
  delivered: number;
  failed: number;
  dropped: number;
}

export function createWebhookQueue(options: WebhookQueueOptions): WebhookQueue {
  const queue: QueueState = {
    ...options,
    waiting: [],
    batch: [],
    tries: 0,
    timer: null,
    isClosed: false,
    delivered: 0,
    failed: 0,
    dropped: 0,
  };
  return {
    push(transition) {
      if (queue.isClosed) return;

      if (queue.waiting.length === WAITING_MAX) {
        queue.waiting.shift();
        queue.dropped += 1;
      }
      queue.waiting.push(transition);
      // Send after this turn of the event loop, so that all its transitions go into one request.
      if (queue.batch.length === 0 && queue.timer === null) scheduleSend(queue, 0);
    },
    families: () => buildMetricFamilies(queue),
    close() {
      queue.isClosed = true;
      if (queue.timer !== null) clearTimeout(queue.timer);
    },
  };
}

/**
 * Whether an operator wants to be notified: of failures and recoveries, but not of a first
 * successful probe or a new version of a zone.
 */
export function isNotable({ kind, from, to }: Pick<Transition, "kind" | "from" | "to">): boolean {
  if (kind === "endpoint" || kind === "pop") return from !== "unknown" || to !== "up";
  if (kind !== "zone") return true;
  const [before, after] = [from, to].map((state) => state.split(" ")[0]!);
  return before !== after && [before, after].some((state) => ZONE_TROUBLE.has(state!));
}

/**
 * The bad phases of a zone (src/steering/planning/state.ts). A zone's `from` and `to` begin with
 * its phase.
 */
const ZONE_TROUBLE: ReadonlySet<string> = new Set(["stale", "failed", "expired"]);

export function isWanted(kinds: readonly string[], transition: Transition): boolean {
  return kinds.includes(transition.kind satisfies TransitionKind) && isNotable(transition);
}

function scheduleSend(queue: QueueState, ms: number): void {
  queue.timer = setTimeout(() => {
    queue.timer = null;
    void sendBatch(queue);
  }, ms);
  // The process may exit meanwhile. Undelivered transitions are still in the log.
  queue.timer.unref();
}

async function sendBatch(queue: QueueState): Promise<void> {
  if (queue.batch.length === 0) queue.batch = queue.waiting.splice(0, BATCH_MAX);
  const reason = await queue.post(queue.batch);
  if (queue.isClosed) return;

  if (reason === null) {
    queue.delivered += 1;
  } else {
    queue.failed += 1;
    queue.tries += 1;
    queue.onFailure(reason, TRIES_MAX - queue.tries);
    if (queue.tries < TRIES_MAX) {
      scheduleSend(queue, queue.waitMs?.(queue.tries) ?? computeBackoff(queue.tries, RETRY_MS));
      return;
    }
    queue.dropped += queue.batch.length;
  }

  queue.batch = [];
  queue.tries = 0;
  if (queue.waiting.length > 0) scheduleSend(queue, 0);
}

function buildMetricFamilies({
  id,
  delivered,
  failed,
  dropped,
  waiting,
  batch,
}: QueueState): Family[] {
  const labels = { webhook: id };
  return [
    single("azimuth_webhook_requests_total", delivered, {
      ...labels,
      result: "delivered",
    }),
    single("azimuth_webhook_requests_total", failed, { ...labels, result: "failed" }),
    single("azimuth_webhook_dropped_total", dropped, labels),
    single("azimuth_webhook_waiting", waiting.length + batch.length, labels),
  ];
}
