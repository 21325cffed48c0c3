// SPDX-License-Identifier: Apache-2.0
/**
 * Reports zones that were signed by another signer and whose signatures have expired or soon will.
 * Only the signatures at the apex are read.
 */

import { nameToText } from "../../dns/protocol/names.ts";
import type { Memory } from "../../runtime/dataplane/memory.ts";
import { readApexValidity } from "../../serving/table/apex-validity.ts";
import {
  indexShards,
  isSignedElsewhere,
  listHeadersInShard,
  readShortDigest,
} from "../../serving/table/find-zone.ts";
import { currentEpoch, currentRoot } from "../../serving/table/publish.ts";
import type { TableViews } from "../../serving/table/reader.ts";
import { readZoneHeader } from "../../serving/table/table-image.ts";
import type { Symptom } from "../../state/documents/symptom.ts";

/**
 * The warning begins when this share of a signature's lifetime is left. Some signers renew as late
 * as in the last tenth.
 */
const WARN_SHARE = 1 / 20;
/** The most zones that one call reads. The others are read by the next calls. */
const READ_MAX = 500;

/** When the first RRset at the apex of a zone loses its last valid signature. */
interface ZoneExpiry {
  readonly apex: string;
  /** UNIX time in milliseconds, as is `warnAtMs`. */
  readonly atMs: number;
  readonly warnAtMs: number;
}

/** Versions are told apart by their digests, because another version may get the same ref. */
interface ShardExpiries {
  /** Null while some of its zones are still to be read. */
  readonly digest: number | null;
  /** By the digest of the zone. */
  readonly expiries: ReadonlyMap<number, ZoneExpiry>;
}

/**
 * Returns a function that lists the current symptoms. After a publication it reads only the shards
 * of the table's index that have changed.
 */
export function watchForeignSignatures({
  table,
  control,
}: Pick<Memory, "table" | "control">): (nowMs: number) => readonly Symptom[] {
  /** By the position of the shard in the index. */
  let shards: readonly ShardExpiries[] = [];
  let readEpoch = -1;

  const refreshExpiries = (): void => {
    let readsLeft = READ_MAX;
    shards = Array.from(indexShards(table, currentRoot(control)), (shard, i) => {
      const [before, digest] = [shards[i], readShortDigest(table, shard)];
      if (before?.digest === digest) return before;

      const expiries = new Map<number, ZoneExpiry>();
      const zones = listHeadersInShard(table, shard).filter((zone) =>
        isSignedElsewhere(table, zone),
      );
      for (const zone of zones) {
        const key = readShortDigest(table, zone);
        const expiry = before?.expiries.get(key) ?? (readsLeft-- > 0 && readExpiry(table, zone));
        if (expiry) expiries.set(key, expiry);
      }
      return { digest: expiries.size === zones.length ? digest : null, expiries };
    });
    readEpoch = readsLeft < 0 ? -1 : currentEpoch(control);
  };

  return (nowMs) => {
    if (readEpoch !== currentEpoch(control)) refreshExpiries();

    const symptoms: Symptom[] = [];
    for (const { expiries } of shards) {
      for (const expiry of expiries.values())
        if (expiry.warnAtMs <= nowMs) symptoms.push(expiryToSymptom(expiry, nowMs));
    }
    return symptoms;
  };
}

function readExpiry(table: TableViews, zone: number): ZoneExpiry {
  const header = readZoneHeader(table, zone);
  const { inception, expiration } = readApexValidity(table, header);
  const atMs = 1000 * expiration;
  const warnAtMs = atMs - 1000 * WARN_SHARE * Math.max(0, expiration - inception);
  return { apex: nameToText(header.apex), atMs, warnAtMs };
}

function expiryToSymptom({ apex: subject, atMs, warnAtMs }: ZoneExpiry, nowMs: number): Symptom {
  const details = [`it is signed elsewhere, and valid until ${new Date(atMs).toISOString()}`];
  if (atMs < nowMs) return { kind: "signatures-expired", subject, details, sinceMs: atMs };
  return { kind: "signatures-expiring", subject, details, sinceMs: Math.floor(warnAtMs) };
}
