// SPDX-License-Identifier: Apache-2.0
/**
 * Reports zones that were signed by another signer and whose signatures have expired or soon will.
 * Only the signatures at the apex are read.
 */

import { SEGMENT_DIGEST } from "../../base/layout/gen/table.ts";
import { nameToText } from "../../dns/protocol/names.ts";
import type { Memory } from "../../runtime/dataplane/memory.ts";
import { readApexValidity } from "../../serving/table/apex-validity.ts";
import { listZonesSignedElsewhere } from "../../serving/table/find-zone.ts";
import { currentEpoch, currentRoot } from "../../serving/table/publish.ts";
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
  /**
   * The first word of the zone's digest. It distinguishes versions, because another version may get
   * the same ref.
   */
  readonly digest: number;
  /** UNIX time in milliseconds, as is `warnAtMs`. */
  readonly atMs: number;
  readonly warnAtMs: number;
}

/**
 * Returns a function that lists the current symptoms. It reads the table again only after a
 * publication.
 */
export function watchForeignSignatures({
  table,
  control,
}: Pick<Memory, "table" | "control">): (nowMs: number) => readonly Symptom[] {
  /** By the ref (the offset in the table) of the zone header. */
  let expiries = new Map<number, ZoneExpiry>();
  let readEpoch = -1;

  const readExpiry = (ref: number, digest: number): ZoneExpiry => {
    const header = readZoneHeader(table, ref);
    const { inception, expiration } = readApexValidity(table, header);
    const atMs = 1000 * expiration;
    const warnAtMs = atMs - 1000 * WARN_SHARE * Math.max(0, expiration - inception);
    return { apex: nameToText(header.apex), digest, atMs, warnAtMs };
  };

  const refreshExpiries = (): void => {
    const next = new Map<number, ZoneExpiry>();
    let readsLeft = READ_MAX;
    for (const ref of listZonesSignedElsewhere(table, currentRoot(control))) {
      const [cached, digest] = [expiries.get(ref), table.i32[(ref + SEGMENT_DIGEST) >> 2]!];
      if (cached?.digest === digest) next.set(ref, cached);
      else if (readsLeft-- > 0) next.set(ref, readExpiry(ref, digest));
    }

    [expiries, readEpoch] = [next, readsLeft < 0 ? -1 : currentEpoch(control)];
  };

  return (nowMs) => {
    if (readEpoch !== currentEpoch(control)) refreshExpiries();

    const symptoms: Symptom[] = [];
    for (const expiry of expiries.values())
      if (expiry.warnAtMs <= nowMs) symptoms.push(expiryToSymptom(expiry, nowMs));
    return symptoms;
  };
}

function expiryToSymptom({ apex: subject, atMs, warnAtMs }: ZoneExpiry, nowMs: number): Symptom {
  const details = [`it is signed elsewhere, and valid until ${new Date(atMs).toISOString()}`];
  if (atMs < nowMs) return { kind: "signatures-expired", subject, details, sinceMs: atMs };
  return { kind: "signatures-expiring", subject, details, sinceMs: Math.floor(warnAtMs) };
}
