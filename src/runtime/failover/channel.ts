// SPDX-License-Identifier: Apache-2.0
/**
 * Defines the messages between the control thread and the failover thread, which computes health
 * and plans, and lets the control thread wait for them synchronously.
 *
 * Only the control thread ever waits, and it blocks without returning to its event loop. So a
 * publication stays within one turn, and the code that follows a drain sees it in force.
 */

import { receiveMessageOnPort } from "node:worker_threads";
import type { ProberReport } from "../../steering/health/types.ts";
import type { SteeringEvent, Wanted } from "../../steering/planning/event.ts";
import type { SteeringCore } from "../../steering/planning/state.ts";
import type { PlanLayout } from "../dataplane/plan-layout.ts";
import type { Unsaved } from "../dataplane/saved/unsaved.ts";
import type { FailoverChannel, ProberChannel } from "../threads/messages.ts";
import type { Membership } from "./cluster-health.ts";
import type { SentRules } from "./sent-rules.ts";

/** Control → failover. */
export type Request =
  | Handover
  | ProberChannel
  /** Answered with `begun` and `done`. */
  | {
      readonly kind: "step";
      readonly event:
        | Exclude<SteeringEvent, Wanted>
        | (Omit<Wanted, "state"> & { readonly state: SentRules });
      readonly layout: PlanLayout | undefined;
    }
  /** Answered with `done`, after which the thread writes nothing. */
  | { readonly kind: "release" };

/** The state from which the failover thread takes over. */
export interface Handover {
  readonly kind: "handover";
  readonly node: Membership;
  readonly core: SteeringCore;
  readonly layout: PlanLayout;
  /** Plan memory. */
  readonly words: Int32Array;
}

/** Failover → control, in the order in which it happened. */
export type News =
  /** An event that did not come from the control thread. */
  | { readonly kind: "stepped"; readonly event: SteeringEvent }
  | { readonly kind: "probed"; readonly report: ProberReport; readonly now: number }
  | { readonly kind: "written"; readonly words: number; readonly unsaved: Unsaved }
  /** The requested step has begun. This message marks its position in the order of events. */
  | { readonly kind: "begun" }
  | { readonly kind: "done" };

/** Indices in `signal`, the shared words on which the control thread waits. */
const SENT = 0;
const ENDED = 1;

export const createSignal = (): Int32Array => new Int32Array(new SharedArrayBuffer(8));

export function sendNews({ port, signal }: FailoverChannel, news: News): void {
  port.postMessage(news);
  wake(signal);
}

/** Wakes a waiting control thread. The main thread calls it when the failover thread has ended. */
export function signalEnd(signal: Int32Array): void {
  Atomics.store(signal, ENDED, 1);
  wake(signal);
}

function wake(signal: Int32Array): void {
  Atomics.add(signal, SENT, 1);
  Atomics.notify(signal, SENT);
}

/** Blocks until there is news; null if the failover thread has ended. */
export function awaitNews({ port, signal }: FailoverChannel): News | null {
  for (;;) {
    const [sent, hasEnded] = [Atomics.load(signal, SENT), Atomics.load(signal, ENDED) === 1];
    const received = receiveMessageOnPort(port);
    if (received !== undefined) return received.message;
    if (hasEnded) return null;
    Atomics.wait(signal, SENT, sent);
  }
}
