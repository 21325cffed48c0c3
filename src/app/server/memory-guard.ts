// SPDX-License-Identifier: Apache-2.0
/**
 * Measures the available memory for all threads, and acts before the kernel would kill the process.
 *
 * The reserve is the memory that should always stay available. When less is available, it stops all
 * work that can be stopped. If that does not help, it terminates the threads that take input, which
 * the supervisor restarts. The threads that answer go on in both cases. The ledger is a table that
 * all threads share: it has the measurements, and a slot for each piece of running work. A job is
 * such work that runs in a thread of its own.
 *
 * Invariant
 *   own-growth   It acts only if this process has grown lately. If another program has taken the memory, or the
 *                server rests close to its limit, stopping its work would free nothing.
 */
import type { Worker } from "node:worker_threads";
import { createMemoryMeter } from "../../base/system/budget/available.ts";
import { Ledger, SLOTS, SlotState } from "../../base/system/budget/ledger.ts";
import { listRunning, noteIncident } from "../../base/system/budget/record.ts";
import { MIB, measureReserve, measureResident } from "../../base/system/budget/room.ts";
import { countEnd } from "../../base/system/budget/setbacks.ts";
import { sendSignal } from "../../base/system/budget/signals.ts";
import type { Log } from "../../runtime/telemetry/log.ts";

/** The threads whose memory depends on input. The control thread takes its compilers with it. */
const INPUT_THREADS = ["control", "transfer", "raft"];
/** A terminated thread keeps growing for about this long. */
const TERMINATION_MS = 200;
/**
 * The bounds of the threshold below which threads are terminated, as fractions of the reserve. The
 * upper bound is lower while a job runs, so that stopping the job can take effect first.
 */
const LAST_SHARE = { min: 0.3, maxBesideJob: 0.4, max: 1 } as const;
/** The growth rate is measured over at least this time. */
const RATE_WINDOW_MS = 50;

/**
 * Octets that the process could fill in a millisecond. The next measurement comes before it could
 * use up the memory above the reserve.
 */
const FILL_RATE = 2 * MIB;
/**
 * The shortest time between two measurements, while the process grows and while it does not, and
 * the longest.
 */
const INTERVAL_MS = { growing: 4, resting: 25, max: 2000 } as const;
/** Stopped threads need this long to return their memory. */
const EFFECT_MS = 250;
/**
 * A job has a low priority, so on a busy machine its thread may grow for this long after its stop.
 */
const JOB_STOP_MS = 2000;
/** Growth is measured over the last one to two such periods. */
const GROWTH_PERIOD_MS = 30_000;

interface Supervision {
  readonly threads: ReadonlyMap<string, Worker>;
  readonly log: Log;
}

let supervision: Supervision | null = null;

export function guardThreads(threads: Supervision["threads"], log: Log): void {
  supervision = { threads, log };
}

/** To be called before the first thread is started. */
export function startMemoryGuard(): void {
  const ledger = new Ledger();
  const guard = new MemoryGuard(ledger);
  if (guard.measure() === null) return;

  ledger.share();
  process.on("worker", (worker) => {
    const { threadId } = worker;
    worker.once("exit", (code) => releaseSlots(ledger, threadId, code !== 0));
  });
  guard.watch();
}

/**
 * Frees the slots of a thread that has ended. If it has failed, that is counted against its work,
 * as if the process had been killed.
 */
function releaseSlots(ledger: Ledger, threadId: number, hasFailed: boolean): void {
  const slots = [SlotState.RUNNING, SlotState.CLAIMED].flatMap((state) => ledger.listSlots(state));
  for (const slot of slots.filter((candidate) => ledger.readThread(candidate) === threadId)) {
    const name = ledger.readEntry(slot);
    if (hasFailed && name !== null) countEnd(ledger, name);
    ledger.free(slot);
  }
}

class MemoryGuard {
  readonly #ledger: Ledger;
  readonly #meter = createMemoryMeter();
  /** The smallest size of the process in the last period and in this one. */
  #smallest: [number, number] = [Infinity, Infinity];
  #periodEndsAt = 0;
  #lastResident = 0;
  /**
   * The times are those of `performance.now()`. A time that equals `now` means "in this very
   * check".
   */
  #grewAt = 0;
  #stoppedAt = -Infinity;
  #jobSeenAt = -Infinity;
  #jobStoppedAt = -Infinity;
  /** The measurement from which the next growth rate is computed. */
  #sample = { resident: 0, at: 0 };
  /** Growth in octets per millisecond. */
  #rate = 0;

  constructor(ledger: Ledger) {
    this.#ledger = ledger;
  }

  /**
   * Measures, and publishes the result in the ledger. Returns null if that fails, as it does
   * without a free descriptor; the last measurement then stays.
   */
  measure(): { readonly available: number; readonly resident: number } | null {
    try {
      const figures = { ...this.#meter(), resident: process.memoryUsage.rss() };
      this.#ledger.setMeasurement(figures);
      return figures;
    } catch {
      return null;
    }
  }

  watch(): void {
    const figures = this.measure();
    const intervalMs = figures === null ? INTERVAL_MS.resting : this.#check(figures);
    setTimeout(() => this.watch(), intervalMs).unref();
  }

  /**
   * Stops work or terminates threads if memory is short. Returns the time until the next
   * measurement.
   */
  #check({ available, resident }: { available: number; resident: number }): number {
    const now = performance.now();
    const reserve = measureReserve(this.#ledger);
    const growth = this.#trackGrowth(resident, now);
    const terminationThreshold = this.#findTerminationThreshold(reserve, now);

    // Termination is the harder step, so it needs twice the growth.
    if (growth > reserve && available < terminationThreshold) this.#terminateThreads(now);
    else if (available < reserve && growth > reserve / 2) this.#stopWork(now);

    const shortestMs = now < this.#grewAt + 1000 ? INTERVAL_MS.growing : INTERVAL_MS.resting;
    return Math.min(INTERVAL_MS.max, Math.max(shortestMs, (available - reserve) / FILL_RATE));
  }

  /**
   * Returns the available memory below which threads are terminated. The faster the process grows,
   * the higher it is.
   */
  #findTerminationThreshold(reserve: number, now: number): number {
    // The slots of jobs come last. The thread of a stopped job grows for a moment after its slot is
    // free, so a job counts a little longer.
    if (this.#ledger.listSlots(SlotState.RUNNING).some((slot) => slot >= SLOTS.job[0]))
      this.#jobSeenAt = now;
    const hasJob = now < Math.max(this.#jobSeenAt + EFFECT_MS, this.#jobStoppedAt + JOB_STOP_MS);
    const thresholdMax = reserve * (hasJob ? LAST_SHARE.maxBesideJob : LAST_SHARE.max);
    // The memory that the process would fill at its present rate until a termination takes effect,
    // within the bounds.
    return Math.max(reserve * LAST_SHARE.min, Math.min(thresholdMax, this.#rate * TERMINATION_MS));
  }

  /**
   * Returns how much the process has grown lately. The guard acts only on such growth (own-growth).
   */
  #trackGrowth(resident: number, now: number): number {
    if (resident > this.#lastResident) this.#grewAt = now;
    this.#lastResident = resident;

    if (now >= this.#sample.at + RATE_WINDOW_MS) {
      this.#rate = (resident - this.#sample.resident) / (now - this.#sample.at);
      this.#sample = { resident, at: now };
    }

    if (now > this.#periodEndsAt) {
      this.#smallest = [this.#smallest[1], resident];
      this.#periodEndsAt = now + GROWTH_PERIOD_MS;
    }
    this.#smallest[1] = Math.min(this.#smallest[1], resident);
    return resident - Math.min(...this.#smallest);
  }

  #stopWork(now: number): void {
    // The last stop gets time to take effect. And nothing is stopped unless the process has grown
    // in this very check: growth that is over needs no stop, and small work that follows it must
    // get its chance.
    if (now < this.#stoppedAt + EFFECT_MS || this.#grewAt !== now) return;

    this.#stoppedAt = now;
    if (this.#jobSeenAt === now) this.#jobStoppedAt = now;
    sendSignal("stop");
    sendSignal("collect");
  }

  #terminateThreads(now: number): void {
    if (supervision === null) return void this.#stopWork(now);

    const { running } = noteIncident(this.#ledger, "memory-low", listRunning(this.#ledger));
    for (const name of INPUT_THREADS) void supervision.threads.get(name)?.terminate();
    supervision.log.error(
      { running },
      "memory has run out; the threads that take input are restarted",
    );

    // Growth is counted anew from here, so that the next check does not terminate them again.
    const resident = measureResident() ?? this.#lastResident;
    this.#smallest = [resident, resident];
  }
}
