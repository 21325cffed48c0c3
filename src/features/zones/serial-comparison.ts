// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the secondary zones whose serials differ among the servers of a cluster.
 *
 * A server may have 100,000 such zones, so it reports only one digest of all its serials. While
 * these digests differ, a voter narrows the difference down by two surveys (questions to all
 * servers): first for the digests of BUCKETS groups of zones, then for the serials in a few groups
 * that differ.
 *
 * Servers transfer at their own pace. So a difference counts only if a server still has the same
 * old serial at the next comparison. Then all servers are made to query their primaries, which
 * repairs a NOTIFY that one of them has missed.
 */

import { computeBackoff } from "../../base/common/backoff.ts";
import { hashText, mixHash } from "../../base/common/hash.ts";
import { serialNewer } from "../../dns/zone/serial.ts";
import type { NotifiedZones, SecondaryStatus } from "../../runtime/dataplane/transfer-link.ts";
import type { Note, SerialsQuestion, Survey, SurveyPart } from "../../state/documents/survey.ts";
import type { SerialDifference } from "../../state/revision/served.ts";

const BUCKETS = 256;
/**
 * A comparison takes buckets until they hold this many zones. The limit applies separately to the
 * buckets that are checked again and to the others.
 */
const COMPARED_MAX = 300;
/** How often the digests in the reports are read. Milliseconds. */
const CHECK_MS = 3000;
/** The pause between comparisons doubles up to this while no digest changes. Milliseconds. */
const PAUSE_MS_MAX = 60_000;

/** The serials of this server's secondary zones. Zones without data are left out. */
export class SerialDigests {
  /**
   * The digest of a bucket is the XOR of one hash for each zone, so a second XOR takes a serial out
   * again.
   */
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

  digestAll(): string | undefined {
    if (this.#buckets.every(({ serials }) => serials.size === 0)) return undefined;
    return (this.#buckets.reduce((all, { digest }) => all ^ digest, 0) >>> 0).toString(16);
  }

  countZones(bucket: number): number {
    return this.#buckets[bucket]?.serials.size ?? 0;
  }

  /**
   * Answers a survey with one empty note for each `<bucket> <digest>`, or for each `<zone>
   * <serial>` of the requested buckets. The survey merges equal keys, which groups the servers that
   * agree.
   */
  answer({ buckets }: SerialsQuestion): SurveyPart {
    const keys = this.#buckets.flatMap(({ serials, digest }, bucket) => {
      if (buckets === undefined) return serials.size === 0 ? [] : [`${bucket} ${digest}`];
      return buckets.includes(bucket) ? Array.from(serials, (pair) => pair.join(" ")) : [];
    });
    const note: Note = { text: "", rank: 0 };
    return { sums: new Map(), notes: new Map(keys.map((key) => [key, note])) };
  }
}

interface ComparisonDependencies {
  readonly own: SerialDigests;
  /** Returns the result of `digestAll` from the report of each server and follower. */
  listDigests(): Promise<readonly string[]>;
  /**
   * Asks all servers. `freshMs` is how long to wait before asking again; it grows with the cost of
   * the survey.
   */
  survey(question: SerialsQuestion): Promise<Pick<Survey, "notes" | "freshMs">>;
  /** Makes all servers query the primaries of these zones. */
  wakeAll(zones: NotifiedZones): void;
  now(): number;
}

export class SerialComparison {
  /** The differences that two comparisons in a row have found. */
  lasting: readonly SerialDifference[] = [];

  readonly #dependencies: ComparisonDependencies;
  #differences: readonly SerialDifference[] = [];
  /** The zones of `#differences` that are new or lasting. */
  #suspects: readonly string[] = [];
  /** The digests of all servers at the last check, sorted and joined. */
  #digests = "";
  /** When the digests are read next. Infinity while a check runs. */
  #checkAt = 0;
  /** When the pause after the last comparison ends. A changed digest ends it at once. */
  #compareAt = 0;
  #comparisons = 0;
  /** The earliest time of the next comparison that the cost of the last one allows. */
  #notBefore = 0;
  /** The bucket whose turn is next; see `#chooseBuckets`. */
  #nextBucket = 0;

  constructor(dependencies: ComparisonDependencies) {
    this.#dependencies = dependencies;
  }

  /** Resolves when a check that was due has ended. */
  async tick(): Promise<void> {
    const { own, now } = this.#dependencies;
    if (now() < this.#checkAt) return;

    this.#checkAt = Number.POSITIVE_INFINITY;
    try {
      const digests = own.digestAll() === undefined ? [] : await this.#dependencies.listDigests();
      this.#noteDigests(digests.toSorted().join());

      if (new Set(digests).size <= 1) this.#forgetDifferences();
      else if (now() >= Math.max(this.#compareAt, this.#notBefore)) await this.#compare();
    } finally {
      this.#checkAt = now() + CHECK_MS;
    }
  }

  #forgetDifferences(): void {
    this.#differences = [];
    this.#suspects = [];
    this.lasting = [];
  }

  #noteDigests(digests: string): void {
    if (digests === this.#digests) return;
    this.#digests = digests;
    this.#compareAt = 0;
    this.#comparisons = 0;
  }

  async #compare(): Promise<void> {
    const { survey, wakeAll, now } = this.#dependencies;
    const digests = await survey({ topic: "serials" });
    const buckets = this.#chooseBuckets([...findDisagreements(digests).keys()].map(Number));
    const serials = buckets.length === 0 ? null : await survey({ topic: "serials", buckets });

    // The serials of a difference are sorted from newest to oldest.
    const oldestSerialsBefore = new Map(
      this.#differences.map((difference) => [difference.zone, difference.serials.at(-1)!.serial]),
    );
    this.#differences = serials === null ? [] : listDifferences(serials);
    this.lasting = this.#differences.filter(
      (difference) =>
        oldestSerialsBefore.get(difference.zone) === difference.serials.at(-1)!.serial,
    );
    const added = this.#differences.filter(({ zone }) => !oldestSerialsBefore.has(zone));
    this.#suspects = [...this.lasting, ...added].map(({ zone }) => zone);
    wakeAll(this.lasting.map((difference) => [difference.zone, difference.serials[0]!.serial]));

    this.#notBefore = now() + digests.freshMs + (serials?.freshMs ?? 0);
    this.#comparisons += 1;
    this.#compareAt =
      now() + computeBackoff(this.#comparisons, { min: CHECK_MS, max: PAUSE_MS_MAX });
  }

  /**
   * Chooses the buckets to compare. Those with new or lasting differences are compared again. The
   * others take turns, so that zones that change often cannot hide one that is stuck.
   */
  #chooseBuckets(differing: readonly number[]): number[] {
    const suspectBuckets = new Set(this.#suspects.map(findBucket));
    const distance = (bucket: number): number => (bucket + BUCKETS - this.#nextBucket) % BUCKETS;
    const others = differing.filter((bucket) => !suspectBuckets.has(bucket));

    const repeated = this.#limitBuckets(differing.filter((bucket) => suspectBuckets.has(bucket)));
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
      zoneCount += this.#dependencies.own.countZones(bucket);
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

/**
 * Returns each subject (a bucket or a zone) for which the servers report different values, with the
 * servers that report each value.
 */
function findDisagreements({ notes }: Pick<Survey, "notes">) {
  const values = Array.from(notes, ([key, { servers, count }]) => {
    const separator = key.lastIndexOf(" ");
    return {
      subject: key.slice(0, separator),
      value: Number(key.slice(separator + 1)),
      servers,
      count,
    };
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
