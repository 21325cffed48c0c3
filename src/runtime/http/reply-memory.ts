// SPDX-License-Identifier: Apache-2.0
/**
 * Limits the memory that replies hold while they are built and sent, such as the copy of a zone for
 * a client that reads slowly. While they hold more than their share of the room, further requests
 * for the same kind of reply wait.
 *
 * Replies do not take the slots of the memory budget (src/base/system/budget/work.ts), because
 * changes and builds would then wait for clients. The state is that of the module, because all
 * listeners share one thread.
 *
 * Invariants
 *   other-kinds  A request waits only if a reply of its own kind is under way. So stalled downloads
 *                delay no scrape.
 *   no-deadlock  No request waits for one that waits itself.
 */
import { awaitCollection } from "../../base/system/budget/admission.ts";
import {
  createRefusal,
  explainShortage,
  MIB,
  measureRoom,
  requireRoom,
} from "../../base/system/budget/room.ts";
import { REQUEST_WAIT_MS } from "../../base/system/budget/work.ts";

/** Of the room that there would be without replies. The maximum is well below the limit of a heap. */
const SHARE = { part: 1 / 3, min: 16 * MIB, max: 1024 * MIB } as const;

/** A reply that holds less is not counted. The number of connections bounds their sum. Octets. */
const COUNTED_MIN = 64 * 1024;

/** Room also appears without the end of a reply, and clients leave without notice. */
const POLL_MS = 250;

const holders = new Set<ReplyMemory>();
/** Each function ends its wait if it can, and returns whether the request has begun. */
const waiters = new Map<ReplyMemory, () => boolean>();
let timer: NodeJS.Timeout | undefined;

/** The account of one request. Whoever sends the reply releases it. */
export class ReplyMemory {
  /** The id of the route, unless the route has named a kind of its own. */
  #kind: string;
  #octets = 0;
  #isReleased = false;
  readonly #isGone: () => boolean;

  /** `isGone` returns true once the client has left. */
  constructor(kind: string, isGone: () => boolean) {
    this.#kind = kind;
    this.#isGone = isGone;
  }

  get octets(): number {
    return this.#octets;
  }

  /** Sets how much the reply holds from now on. */
  hold(octets: number): void {
    const before = this.#octets;
    this.#octets = this.#isReleased || octets < COUNTED_MIN ? 0 : octets;
    if (this.#octets > 0) holders.add(this);
    else if (before > 0) holders.delete(this);
    if (this.#octets < before && waiters.size > 0) setImmediate(serveWaiters);
  }

  /**
   * Holds `octets` as soon as they fit into the share. Returns null if they do at once, so that a
   * synchronous route stays so. The promise rejects with a refusal of the budget.
   */
  reserve(octets: number, kind = this.#kind): Promise<void> | null {
    // A request may come here long after it arrived, as exports do. Its reply is not worth building.
    if (this.#isGone())
      return Promise.reject(createRefusal({ kind: "busy" }, "the client has left"));

    const tryToBegin = (): boolean => {
      if (this.#mustWait(octets, kind)) return false;
      this.#kind = kind;
      this.hold(octets);
      return true;
    };
    if (tryToBegin()) return null;

    const deadline = performance.now() + REQUEST_WAIT_MS;
    return new Promise((resolve, reject) => {
      waiters.set(this, () => {
        const isOver = this.#isReleased || this.#isGone() || performance.now() > deadline;
        if (!isOver && !tryToBegin()) return false;

        waiters.delete(this);
        if (isOver) reject(createRefusal({ kind: "busy" }, "other large replies are being sent"));
        else resolve();
        return !isOver;
      });
      timer ??= setTimeout(serveWaiters, POLL_MS);
    });
  }

  release(): void {
    this.#isReleased = true;
    this.hold(0);
  }

  #mustWait(octets: number, kind: string): boolean {
    let held = 0;
    let hasOwnKind = false;
    for (const other of holders) {
      // Node.js reports no end for the replies to pipelined requests of a closed connection.
      if (other.#isGone()) holders.delete(other);
      else if (other !== this) {
        held += other.#octets;
        hasOwnKind ||= other.#kind === kind && !waiters.has(other);
      }
    }
    if (!hasOwnKind || held + octets <= SHARE.min) return false;
    return held + octets > Math.min(SHARE.max, SHARE.part * (measureRoom() + held));
  }
}

/** Begins one request in a turn, so that the next one sees what its reply holds. */
function serveWaiters(): void {
  clearTimeout(timer);
  if (waiters.values().some((tryWaiter) => tryWaiter())) setImmediate(serveWaiters);
  timer = waiters.size === 0 ? undefined : setTimeout(serveWaiters, POLL_MS);
}

/**
 * Rejects with a shortage unless `need` more octets fit. Replies that were sent are garbage, so
 * that is collected first if the room is scarce.
 */
export async function awaitRoom(need: number): Promise<void> {
  const isAmple = (): boolean => explainShortage(2 * need) === null;
  if (!isAmple()) await awaitCollection(isAmple);
  requireRoom(need);
}
