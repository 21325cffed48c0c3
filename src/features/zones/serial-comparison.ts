// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the secondary zones whose serials differ among the servers of a cluster.
 *
 * A server may have 100,000 of them, so it reports only one digest of all its serials. While these
 * digests differ, a voter narrows the difference down by two surveys: first the digests of BUCKETS
 * groups of zones, then the serials in a few groups that differ.
 *
 * Servers transfer at their own pace. So a difference counts only if a server still has the same old
 * serial at the next comparison. Then all servers are told to ask their primaries, which repairs a
 * NOTIFY that one of them has missed.
 */

import { hashText, mixHash } from "../../base/common/hash.ts";
import { serialNewer } from "../../dns/zone/serial.ts";
import type { NotifiedZones, SecondaryStatus } from "../../runtime/dataplane/transfer-link.ts";
import type { Note, SerialsQuestion, Survey, SurveyPart } from "../../state/documents/survey.ts";
import type { SerialDifference } from "../../state/revision/served.ts";

const BUCKETS = 256;
/** A comparison takes buckets until it has so many zones to check again, and so many others. */
const COMPARED_MAX = 300;
/** How often the digests in the reports are read. Milliseconds. */
const CHECK_MS = 3000;
/** The pause between comparisons doubles up to this while no digest changes. Milliseconds. */
const PAUSE_MS_MAX = 60_000;

/** The serials of this server's secondary zones. Zones without data are left out. */
export class SerialDigests {
  readonly #buckets = Array.from({ length: BUCKETS }, () => ({
    serials: new Map<string, number>(),
    digest: 0,
  }));

  set({ apex, serial }: Pick<SecondaryStatus, "apex" | "serial">): void {
    const bucket = this.#buckets[findBucket(apex)]!;
    const before = bucket.serials.get(apex);
    if (before !== undefined) bucket.digest ^= hashSerial(apex, before);

    if (serial === null) bucket.serials.delete(apex);
    else {
      bucket.serials.set(apex, serial);
      bucket.digest ^= hashSerial(apex, serial);
    }
  }

  /** Undefined without zones. */
  digestAll(): string | undefined {
    if (this.#buckets.every(({ serials }) => serials.size === 0)) return undefined;
    return (this.#buckets.reduce((all, { digest }) => all ^ digest, 0) >>> 0).toString(16);
  }

  countZones(bucket: number): number {
    return this.#buckets[bucket]?.serials.size ?? 0;
  }

  /** Each key is a subject and its value, so servers that agree share a note. */
  answer({ buckets }: SerialsQuestion): SurveyPart {
    const keys = this.#buckets.flatMap(({ serials, digest }, bucket) => {
      if (buckets === undefined) return serials.size === 0 ? [] : [`${bucket} ${digest}`];
      return buckets.includes(bucket) ? Array.from(serials, (pair) => pair.join(" ")) : [];
    });
    const note: Note = { text: "", rank: 0 };
    return { sums: new Map(), notes: new Map(keys.map((key) => [key, note])) };
  }
}

interface Surroundings {
  readonly own: SerialDigests;
  /** What the servers and followers have reported as `digestAll`. */
  listDigests(): Promise<readonly string[]>;
  survey(question: SerialsQuestion): Promise<Pick<Survey, "notes" | "freshMs">>;
  /** Has all servers ask the primaries of these zones. */
  wakeAll(zones: NotifiedZones): void;
  now(): number;
}

export class SerialComparison {
  /** The differences that two comparisons in a row have found. */
  lasting: readonly SerialDifference[] = [];

  readonly #around: Surroundings;
  #found: readonly SerialDifference[] = [];
  /** The zones of `#found` that are new or lasting. */
  #suspects: readonly string[] = [];
  /** Of all servers, at the last check. */
  #digests = "";
  #checkAt = 0;
  #compareAt = 0;
  #pauseMs = CHECK_MS;
  /** No comparison may come before this, because of what the last one has cost. */
  #restedAt = 0;
  #nextBucket = 0;

  constructor(around: Surroundings) {
    this.#around = around;
  }

  /** Resolves when a check that was due has ended. */
  async tick(): Promise<void> {
    const { own, now } = this.#around;
    if (now() < this.#checkAt) return;

    this.#checkAt = Number.POSITIVE_INFINITY;
    try {
      const digests = own.digestAll() === undefined ? [] : await this.#around.listDigests();
      this.#noteDigests(digests.toSorted().join());

      if (new Set(digests).size <= 1) this.#forgetDifferences();
      else if (now() >= Math.max(this.#compareAt, this.#restedAt)) await this.#compare();
    } finally {
      this.#checkAt = now() + CHECK_MS;
    }
  }

  #forgetDifferences(): void {
    this.#found = [];
    this.#suspects = [];
    this.lasting = [];
  }

  #noteDigests(digests: string): void {
    if (digests === this.#digests) return;
    this.#digests = digests;
    this.#compareAt = 0;
    this.#pauseMs = CHECK_MS;
  }

  async #compare(): Promise<void> {
    const { survey, wakeAll, now } = this.#around;
    const digests = await survey({ topic: "serials" });
    const buckets = this.#chooseBuckets([...findDisagreements(digests).keys()].map(Number));
    const serials = buckets.length === 0 ? null : await survey({ topic: "serials", buckets });

    const before = new Map(this.#found.map((one) => [one.zone, one.serials.at(-1)!.serial]));
    this.#found = serials === null ? [] : listDifferences(serials);
    this.lasting = this.#found.filter((one) => before.get(one.zone) === one.serials.at(-1)!.serial);
    const added = this.#found.filter(({ zone }) => !before.has(zone));
    this.#suspects = [...this.lasting, ...added].map(({ zone }) => zone);
    wakeAll(this.lasting.map((one) => [one.zone, one.serials[0]!.serial]));

    this.#restedAt = now() + digests.freshMs + (serials?.freshMs ?? 0);
    this.#compareAt = now() + this.#pauseMs;
    this.#pauseMs = Math.min(2 * this.#pauseMs, PAUSE_MS_MAX);
  }

  /**
   * Differences that are new or lasting are compared again. The other buckets take turns, so that busy
   * zones hide no stuck one.
   */
  #chooseBuckets(differing: readonly number[]): number[] {
    const again = new Set(this.#suspects.map(findBucket));
    const distance = (bucket: number): number => (bucket + BUCKETS - this.#nextBucket) % BUCKETS;
    const others = differing.filter((bucket) => !again.has(bucket));

    const repeated = this.#limitBuckets(differing.filter((bucket) => again.has(bucket)));
    const fresh = this.#limitBuckets(others.sort((a, b) => distance(a) - distance(b)));
    if (fresh.length > 0) this.#nextBucket = (fresh.at(-1)! + 1) % BUCKETS;
    return [...repeated, ...fresh];
  }

  #limitBuckets(buckets: readonly number[]): number[] {
    const chosen: number[] = [];
    let zoneCount = 0;
    for (const bucket of buckets) {
      if (zoneCount >= COMPARED_MAX) break;
      chosen.push(bucket);
      zoneCount += this.#around.own.countZones(bucket);
    }
    return chosen;
  }
}

function findBucket(apex: string): number {
  return mixHash(hashText(0, apex)) % BUCKETS;
}

function hashSerial(apex: string, serial: number): number {
  return mixHash(hashText(0, `${serial} ${apex}`));
}

/** The subjects that have several values, with the servers that have each value. */
function findDisagreements({ notes }: Pick<Survey, "notes">) {
  const values = Array.from(notes, ([key, { servers, count }]) => {
    const at = key.lastIndexOf(" ");
    return { subject: key.slice(0, at), value: Number(key.slice(at + 1)), servers, count };
  });
  const bySubject = Map.groupBy(values, ({ subject }) => subject);
  return new Map([...bySubject].filter(([, group]) => group.length > 1));
}

function listDifferences(survey: Pick<Survey, "notes">): SerialDifference[] {
  const differences = Array.from(findDisagreements(survey), ([zone, group]) => ({
    zone,
    serials: group
      .map(({ value, servers, count }) => ({ serial: value >>> 0, servers, count }))
      .sort((a, b) => (serialNewer(a.serial, b.serial) ? -1 : 1)),
  }));
  return differences.sort((a, b) => (a.zone < b.zone ? -1 : 1));
}
