// SPDX-License-Identifier: Apache-2.0
/**
 * Passes accepted NOTIFY messages on to the whole cluster. A primary often knows one address for all
 * servers, so its NOTIFY reaches only one of them.
 *
 * They travel as the question of a survey, which reaches all voters and followers without the log
 * or the store. A receiver only queries its own primaries.
 *
 * Invariants
 *   no-loop  A NOTIFY that another server has passed on is never passed on again.
 *   paced    One survey runs at a time, and a pause follows it. NOTIFY messages are merged meanwhile.
 *   bounded  A question names at most NAMED_MAX zones. More are sent as a bitmap of their hashes, which
 *            may wake a few other zones too.
 */

import { hashText, mixHash } from "../../base/common/hash.ts";
import type { NotifiedZones } from "../../runtime/dataplane/transfer-link.ts";
import type { NotifiedQuestion, Survey } from "../../state/documents/survey.ts";

/** This many names of usual length take about as much room as the bitmap. */
const NAMED_MAX = 100;
/** The size of the bitmap in octets. With 100,000 zones, each bit stands for three. */
const BITMAP_SIZE = 4096;
/** etcd keeps each question until it is compacted, so a flood must not write more than this. */
const OCTETS_PER_SECOND = 2000;
/**
 * How long a shared serial is remembered, so that a primary that notifies every server causes only
 * one survey. Milliseconds.
 */
const REMEMBERED_MS = 10_000;

interface NotifyDependencies {
  readonly name: string;
  /** The secondary zones of this server, by apex. */
  readonly secondaries: ReadonlyMap<string, unknown>;
  /** Sends a question to all servers. `freshMs` is how long to wait before the next one. */
  survey(question: NotifiedQuestion): Promise<Pick<Survey, "freshMs">> | null;
  /** Makes this server query the primaries of these zones. */
  wake(zones: NotifiedZones): void;
  now(): number;
}

/** Serials by apex; null if the serial is not known. */
type Serials = Map<string, number | null>;

export class SharedNotifies {
  readonly #dependencies: NotifyDependencies;
  /** The zones that wait to be sent to the other servers. */
  readonly #outgoing: Serials = new Map();
  /** The zones that other servers have passed on, until the next tick refreshes them. */
  readonly #incoming: Serials = new Map();
  /** The union of the bitmaps received since the last tick; null if there was none. */
  #incomingBitmap: Buffer | null = null;
  /** The serials that were recently passed on to all servers, by this server or another. */
  readonly #shared: Serials = new Map();
  /** When `#shared` is cleared next. */
  #forgetAt: number;
  /** The earliest time of the next survey. Infinity while one runs (paced). */
  #sendAt = 0;
  /** Counts the questions, so that two with the same zones differ. */
  #round = 0;

  constructor(dependencies: NotifyDependencies) {
    this.#dependencies = dependencies;
    this.#forgetAt = dependencies.now() + REMEMBERED_MS;
  }

  passOn(zones: NotifiedZones): void {
    for (const [apex, serial] of zones) {
      const isShared = serial !== null && this.#shared.get(apex) === serial;
      if (!isShared) addSerial(this.#outgoing, apex, serial);
    }
  }

  /**
   * Receives the zones that another server has passed on. They are refreshed at the next tick, so a
   * flood of questions costs little.
   */
  take({ from, zones = [], bitmap }: NotifiedQuestion): void {
    if (from === this.#dependencies.name) return;

    for (const [apex, sent] of zones.slice(0, NAMED_MAX)) {
      if (!this.#dependencies.secondaries.has(apex)) continue;
      const serial = sent === null ? null : sent >>> 0;
      addSerial(this.#incoming, apex, serial);
      this.#shared.set(apex, serial);
      // All servers have just got this serial, so this one need not send it too.
      if (serial !== null && this.#outgoing.get(apex) === serial) this.#outgoing.delete(apex);
    }

    if (bitmap === undefined) return;
    this.#incomingBitmap ??= Buffer.alloc(BITMAP_SIZE);
    const octets = Buffer.from(bitmap, "base64").subarray(0, BITMAP_SIZE);
    for (const [offset, octet] of octets.entries()) this.#incomingBitmap[offset]! |= octet;
  }

  tick(): void {
    const now = this.#dependencies.now();
    if (now >= this.#forgetAt) {
      this.#shared.clear();
      this.#forgetAt = now + REMEMBERED_MS;
    }

    this.#wakeIncoming();
    if (this.#outgoing.size > 0 && now >= this.#sendAt) void this.#sendOutgoing();
  }

  #wakeIncoming(): void {
    const bitmap = this.#incomingBitmap;
    this.#incomingBitmap = null;
    if (bitmap !== null) {
      for (const apex of this.#dependencies.secondaries.keys()) {
        const bit = findBit(apex);
        if (bitmap[bit >> 3]! & (1 << (bit & 7))) this.#incoming.set(apex, null);
      }
    }

    if (this.#incoming.size > 0) this.#dependencies.wake([...this.#incoming]);
    this.#incoming.clear();
  }

  async #sendOutgoing(): Promise<void> {
    const { name, survey, now } = this.#dependencies;
    const zones = [...this.#outgoing];
    this.#outgoing.clear();
    for (const [apex, serial] of zones) this.#shared.set(apex, serial);

    this.#round += 1;
    const content = zones.length > NAMED_MAX ? { bitmap: encodeBitmap(zones) } : { zones };
    const question = { topic: "notified", from: name, round: this.#round, ...content } as const;

    this.#sendAt = Number.POSITIVE_INFINITY;
    const result = await survey(question)?.catch(() => null);
    const costMs = (1000 * JSON.stringify(question).length) / OCTETS_PER_SECOND;
    this.#sendAt = now() + Math.max(result?.freshMs ?? 0, costMs);
  }
}

/**
 * Notes the serial of a zone. Two different serials become null (unknown), because a wrong one must
 * not hide the right one.
 */
function addSerial(serials: Serials, apex: string, serial: number | null): void {
  const isOther = serials.has(apex) && serials.get(apex) !== serial;
  serials.set(apex, isOther ? null : serial);
}

function findBit(apex: string): number {
  return mixHash(hashText(0, apex)) % (8 * BITMAP_SIZE);
}

function encodeBitmap(zones: NotifiedZones): string {
  const bitmap = Buffer.alloc(BITMAP_SIZE);
  for (const [apex] of zones) {
    const bit = findBit(apex);
    bitmap[bit >> 3]! |= 1 << (bit & 7);
  }
  return bitmap.toString("base64");
}
