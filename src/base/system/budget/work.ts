// SPDX-License-Identifier: Apache-2.0
/**
 * The entry point of the memory budget: runs work whose size depends on its input, such as a zone
 * build. The work waits until its estimated need fits, and is recorded in the ledger while it runs.
 * It is refused if it cannot fit, or was running at two failures of the server
 * (docs/internals/decisions/0046-memory-budget.md).
 *
 * Estimates only decide the order, and refuse early what is too large. The main thread measures the
 * real use, and stops work that exceeds the memory (src/app/server/memory-guard.ts). A shortage is
 * a refusal for lack of memory. A setback is the saved record of work that did not finish.
 */

import {
  admit,
  awaitCollection,
  type Demand,
  LARGE_NEED,
  measureRoomFor,
  measureUnreserved,
  release,
  reserve,
} from "./admission.ts";
import { COMPARISON_NEED } from "./estimates.ts";
import { findLedger, type Ledger, type Setback, SlotState, type WorkName } from "./ledger.ts";
import { createRefusal, createShortage, findRefusal, measureRoom, SMALL_NEED } from "./room.ts";
import { findSetback, forgetSetback, SET_ASIDE_ENDS, saveSetback } from "./setbacks.ts";
import { onSignal } from "./signals.ts";

export interface WorkOrder extends Demand {
  /** Only work with a name is written to `work.record`. It can get one later, by `rename`. */
  readonly name?: WorkName | undefined;
}

/** What stoppable work can do while it runs. */
export interface RunningWork {
  /** Aborted by the signal of the order, and when memory runs out. */
  readonly signal: AbortSignal;
  /** Records the work under this name. */
  rename(name: WorkName): void;
  /** Throws if work of this name may not run now. */
  check(name: WorkName): void;
  /** Raises its need to so many octets in total. Throws if they do not fit. */
  grow(need: number): void;
}

/** How long a client's request waits for memory. */
export const REQUEST_WAIT_MS = 60_000;

/** Characters of a subject on record; a slot has no room for more. */
const SUBJECT_LENGTH_MAX = 255;
/**
 * A recorded need is a lower bound, so the work is tried again only with this multiple of it as
 * room.
 */
const RETRY_MARGIN = 1.1;

/**
 * Creates the order for a job that a request waits for, and that changes nothing. Its input is the
 * present time, so no earlier setback applies to it.
 */
export function orderComparison(subject: string): WorkOrder {
  const name = { kind: "", subject, input: String(Date.now()) };
  return { name, stage: "job", need: COMPARISON_NEED, waitMsMax: REQUEST_WAIT_MS };
}

/**
 * Creates the order for a change of a zone by a request. Its need serves as the identity of its
 * input.
 */
export function orderChange(apex: string, need: number): WorkOrder {
  const name =
    need < LARGE_NEED ? undefined : { kind: "a change of", subject: apex, input: String(need) };
  return { name, stage: "change", need, waitMsMax: REQUEST_WAIT_MS };
}

/**
 * Begins work that cannot be stopped. Resolves with a function to call at its end, or rejects with
 * a refusal.
 */
export async function beginWork(order: WorkOrder): Promise<() => void> {
  const ledger = findLedger();
  if (ledger === null) return () => {};

  const attempt = new Attempt(ledger, order);
  await attempt.begin();
  return () => attempt.end();
}

/** Runs `work` between `beginWork` and its end. */
export async function withWork<T>(order: WorkOrder, work: () => Promise<T>): Promise<T> {
  const end = await beginWork(order);
  return work().finally(end);
}

/**
 * Runs work that stops when its signal is aborted, and can begin again. After a lack of memory it
 * gets a second attempt alone, because other work or garbage may have been the cause. Rejects with
 * a refusal, or with the error of `work`.
 */
export async function runStoppable<T>(
  order: WorkOrder,
  work: (running: RunningWork) => Promise<T>,
): Promise<T> {
  const ledger = findLedger();
  if (ledger === null)
    return work({
      signal: order.signal ?? new AbortController().signal,
      rename() {},
      check() {},
      grow() {},
    });

  // With a `needMin` of 0, the estimate alone refuses nothing, because this work can be stopped.
  const first = new Attempt(ledger, { needMin: 0, ...order });
  try {
    return await first.run(work);
  } catch (error) {
    if (!first.deservesAnother(error)) throw first.remember(error);
  }

  await awaitCollection();
  const need = Math.max(order.need, first.need);
  const second = new Attempt(ledger, { needMin: 0, ...order, need, runsAlone: true });
  return second.run(work).catch((error) => Promise.reject(second.remember(error)));
}

class Attempt implements RunningWork {
  readonly #ledger: Ledger;
  readonly #order: WorkOrder;
  readonly #stop = new AbortController();
  readonly signal = this.#stop.signal;
  /** The memory guard has stopped the work. */
  #isStopped = false;
  /** The estimate in octets, which `grow` may raise. */
  need: number;
  #slot: number | null = null;
  #name: WorkName | null = null;
  #roomAtStart = 0;
  #runsAlone: boolean;
  #hasBegun = false;
  /** A setback has refused this attempt. That setback must then stay unchanged. */
  #isRefusedBySetback = false;

  constructor(ledger: Ledger, order: WorkOrder) {
    this.#ledger = ledger;
    this.#order = order;
    this.#runsAlone = order.runsAlone === true;
    this.need = order.need;
  }

  async begin(): Promise<void> {
    const name = this.#order.name && shorten(this.#order.name);
    const setback = name === undefined ? null : this.#refuseRepetition(name);
    // `ends` counts the failures of the server during this work. After one, the work runs alone.
    this.#runsAlone ||= (setback?.ends ?? 0) > 0;

    this.#slot = await admit(this.#ledger, { ...this.#order, runsAlone: this.#runsAlone });
    this.#roomAtStart = measureRoomFor(this.#ledger, this.#order);
    this.#hasBegun = true;
    if (name !== undefined) this.rename(name);
  }

  async run<T>(work: (running: RunningWork) => Promise<T>): Promise<T> {
    await this.begin();
    // The memory guard sends "stop". `#toTotalShortage` later replaces the zeros with real sizes.
    const removeListener = onSignal("stop", () => {
      this.#isStopped = true;
      this.#stop.abort(createShortage(0, 0));
    });
    // `AbortSignal.any` would leave weak references, which burden the garbage collector.
    const { signal } = this.#order;
    const abort = (): void => this.#stop.abort(signal!.reason);
    if (signal?.aborted) abort();
    signal?.addEventListener("abort", abort);

    try {
      return await work(this);
    } catch (error) {
      throw this.#toTotalShortage(error);
    } finally {
      removeListener();
      signal?.removeEventListener("abort", abort);
      this.end();
    }
  }

  end(): void {
    if (this.#name !== null && !this.#isRefusedBySetback) forgetSetback(this.#ledger, this.#name);
    release(this.#ledger, this.#slot);
    this.#slot = null;
  }

  rename(name: WorkName): void {
    this.#name = shorten(name);
    if (this.#slot !== null) this.#ledger.setEntry(this.#slot, SlotState.RUNNING, this.#name);
  }

  check(name: WorkName): void {
    const isSuspect = (this.#refuseRepetition(shorten(name))?.ends ?? 0) > 0;
    if (isSuspect && !this.#runsAlone)
      throw createRefusal({ kind: "busy" }, "it must run by itself");
  }

  grow(need: number): void {
    if (need < this.need + SMALL_NEED) return;

    const { stage } = this.#order;
    // The memory that this work is taken to have used so far: the fall of the room since it began.
    const taken = Math.max(0, this.#roomAtStart - measureRoom());
    const room = this.#runsAlone
      ? measureRoom()
      : measureUnreserved(this.#ledger, stage, this.#slot);
    this.need = need;
    if (need >= LARGE_NEED && need - taken > room) throw createShortage(need - taken, room);

    if (this.#slot !== null) return void this.#ledger.setSize(this.#slot, "need", need);
    // Work that began too small for a slot gets one now.
    this.#slot = reserve(this.#ledger, stage, need);
    if (this.#name !== null) this.rename(this.#name);
  }

  /** Whether a second attempt may succeed after this error. */
  deservesAnother(error: unknown): boolean {
    const refusal = findRefusal(error);
    if (!this.#hasBegun || this.#isRefusedBySetback || refusal === null) return false;
    return refusal.kind !== "shortage" || refusal.need < this.#ledger.readFigure("limit");
  }

  /** Saves a shortage, so that the same input is not tried again with the same memory. Returns the error. */
  remember(error: unknown): unknown {
    const refusal = findRefusal(error);
    if (refusal?.kind !== "shortage" || this.#name === null || this.#isRefusedBySetback)
      return error;

    const limit = this.#ledger.readFigure("limit");
    saveSetback(this.#ledger, { ...this.#name, ends: 0, need: refusal.need, limit });
    return error;
  }

  /**
   * A shortage thrown inside the work has only the need of one step. This converts it to the need
   * of the whole work.
   */
  #toTotalShortage(error: unknown): unknown {
    const room = this.#roomAtStart;
    // Work that was stopped has needed at least all the room that it began with.
    if (this.#isStopped) return createShortage(room, room);

    const refusal = findRefusal(error);
    if (refusal?.kind !== "shortage" || this.#isRefusedBySetback) return error;
    // The whole need is the room at the start, plus what the failed step lacked.
    return createShortage(room + refusal.need - refusal.room, room);
  }

  /** Throws if a setback forbids the work. Otherwise returns the setback, if there is one. */
  #refuseRepetition(name: WorkName): Setback | null {
    const setback = findSetback(this.#ledger, name);
    if (setback === null) return null;

    const room = Math.max(0, this.#roomAtStart, measureRoom());
    // A setback forbids the work if it was running at too many failures, or if its recorded need
    // still does not fit.
    this.#isRefusedBySetback = setback.ends >= SET_ASIDE_ENDS || RETRY_MARGIN * setback.need > room;
    if (!this.#isRefusedBySetback) return setback;
    if (setback.ends < SET_ASIDE_ENDS) throw createShortage(setback.need, room);

    throw createRefusal(
      { kind: "set-aside" },
      "it is set aside, because it was running at two failures of the server; change its input, or run `azimuth reload` to try it again",
    );
  }
}

function shorten({ kind, subject, input }: WorkName): WorkName {
  return { kind, subject: subject.slice(0, SUBJECT_LENGTH_MAX), input };
}
