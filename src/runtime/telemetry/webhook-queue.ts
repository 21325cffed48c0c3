// SPDX-License-Identifier: Apache-2.0
/**
 * The queue of transitions for one webhook.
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
import { type Family, single } from "./metrics.ts";
import type { Transition, TransitionKind } from "./transitions.ts";

export const WAITING_MAX = 1000;
/** Transitions in one request. */
export const BATCH_MAX = 100;
/** With the waits between them about half an hour. */
export const TRIES_MAX = 14;
const WAIT_MS_MAX = 300_000;

export interface WebhookQueue {
  push(transition: Transition): void;
  families(): readonly Family[];
  close(): void;
}

export interface WebhookQueueOptions {
  readonly id: string;
  /** Sends them; gives why they were not taken, or null. Must not reject. */
  readonly post: (batch: readonly Transition[]) => Promise<string | null>;
  readonly onFailure: (reason: string, triesLeft: number) => void;
  /** Milliseconds until the next try; doubled with each one if not given. */
  readonly waitMs?: (tries: number) => number;
}

interface QueueState extends WebhookQueueOptions {
  readonly waiting: Transition[];
  batch: readonly Transition[];
  tries: number;
  timer: NodeJS.Timeout | null;
  isClosed: boolean;
  delivered: number;
  failed: number;
  dropped: number;
}

export function createWebhookQueue(options: WebhookQueueOptions): WebhookQueue {
  const s: QueueState = {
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
      if (s.isClosed) return;
      if (s.waiting.length === WAITING_MAX) {
        s.waiting.shift();
        s.dropped += 1;
      }
      s.waiting.push(transition);
      // At the end of the turn: all that turned in it goes together.
      if (s.batch.length === 0 && s.timer === null) wait(s, 0);
    },
    families: () => familiesOf(s),
    close() {
      s.isClosed = true;
      if (s.timer !== null) clearTimeout(s.timer);
    },
  };
}

/**
 * Whether an operator wants to hear of it: that something fails or is well again, not that it was looked at
 * for the first time, or that a new version of a zone is served.
 */
export function isNotable({ kind, from, to }: Pick<Transition, "kind" | "from" | "to">): boolean {
  if (kind === "endpoint" || kind === "pop") return from !== "unknown" || to !== "up";
  if (kind !== "zone") return true;
  const [before, after] = [from, to].map((state) => state.split(" ")[0]!);
  return before !== after && [before, after].some((state) => ZONE_TROUBLE.has(state!));
}

/** Of phases of zones (src/steering/planning/state.ts), which begin the text of their transitions. */
const ZONE_TROUBLE: ReadonlySet<string> = new Set(["stale", "failed", "expired"]);

/** Whether a webhook subscribes to this kind, and the transition is notable. */
export function isWanted(kinds: readonly string[], transition: Transition): boolean {
  return kinds.includes(transition.kind satisfies TransitionKind) && isNotable(transition);
}

function wait(s: QueueState, ms: number): void {
  s.timer = setTimeout(() => {
    s.timer = null;
    void send(s);
  }, ms);
  // The process may end; what is not delivered is in the log.
  s.timer.unref();
}

async function send(s: QueueState): Promise<void> {
  if (s.batch.length === 0) s.batch = s.waiting.splice(0, BATCH_MAX);
  const reason = await s.post(s.batch);
  if (s.isClosed) return;
  if (reason === null) {
    s.delivered += 1;
  } else {
    s.failed += 1;
    s.tries += 1;
    s.onFailure(reason, TRIES_MAX - s.tries);
    if (s.tries < TRIES_MAX) {
      wait(s, (s.waitMs ?? doubled)(s.tries));
      return;
    }
    s.dropped += s.batch.length;
  }
  s.batch = [];
  s.tries = 0;
  if (s.waiting.length > 0) wait(s, 0);
}

function doubled(tries: number): number {
  return Math.min(1000 * 2 ** (tries - 1), WAIT_MS_MAX);
}

function familiesOf({ id, delivered, failed, dropped, waiting, batch }: QueueState): Family[] {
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
