// SPDX-License-Identifier: Apache-2.0
/**
 * Notices when the signatures of zones that were signed elsewhere run out. Only those at the apex are
 * read: a signer that has stopped lets them expire too, and without them nothing of the zone is valid.
 */

import { SEGMENT_DIGEST } from "../../base/layout/gen/table.ts";
import { nameToText } from "../../dns/protocol/names.ts";
import { get32 } from "../../dns/protocol/sink.ts";
import type { Memory } from "../../runtime/dataplane/memory.ts";
import { zonesSignedElsewhere } from "../../serving/table/find-zone.ts";
import { currentEpoch, currentRoot } from "../../serving/table/publish.ts";
import { readZoneHeader } from "../../serving/table/table-image.ts";
import { zoneNode } from "../../serving/table/zone-records.ts";
import type { Symptom } from "../../state/documents/symptom.ts";

/** Of the lifetime. Some signers renew as late as in its last tenth. */
const WARN_SHARE = 1 / 20;
/** Zones that one look reads. The others wait for the next. */
const READ_MAX = 500;
/** Octets of RRSIG RDATA before the time of its end, and of its beginning. */
const [ENDS_AT, BEGINS_AT] = [8, 12];

interface End {
  readonly apex: string;
  /** The first word of the digest of the zone: another version may get the same ref. */
  readonly digest: number;
  /** UNIX time in milliseconds, as is `warnAtMs`. */
  readonly atMs: number;
  readonly warnAtMs: number;
}

export function watchForeignSignatures({
  table,
  control,
}: Pick<Memory, "table" | "control">): (nowMs: number) => readonly Symptom[] {
  /** By the ref of the header. */
  let ends = new Map<number, End>();
  let readEpoch = -1;

  const read = (ref: number, digest: number): End => {
    const header = readZoneHeader(table, ref);
    const signatures = zoneNode(table, header, header.apex)?.signatures ?? [];
    let [atMs, warnAtMs] = [Infinity, Infinity];
    for (const { rdatas } of signatures) {
      // One valid signature of an RRset is enough.
      const last = rdatas.reduce((a, b) => (timeAt(b, ENDS_AT) > timeAt(a, ENDS_AT) ? b : a));
      const [from, to] = [timeAt(last, BEGINS_AT), timeAt(last, ENDS_AT)];
      if (to < atMs) [atMs, warnAtMs] = [to, to - WARN_SHARE * Math.max(0, to - from)];
    }
    return { apex: nameToText(header.apex), digest, atMs, warnAtMs };
  };
  const update = (): void => {
    const next = new Map<number, End>();
    let left = READ_MAX;
    for (const ref of zonesSignedElsewhere(table, currentRoot(control))) {
      const [known, digest] = [ends.get(ref), table.i32[(ref + SEGMENT_DIGEST) >> 2]!];
      if (known?.digest === digest) next.set(ref, known);
      else if (left-- > 0) next.set(ref, read(ref, digest));
    }
    [ends, readEpoch] = [next, left < 0 ? -1 : currentEpoch(control)];
  };
  return (nowMs) => {
    if (readEpoch !== currentEpoch(control)) update();
    const found: Symptom[] = [];
    for (const one of ends.values()) if (one.warnAtMs <= nowMs) found.push(symptomOf(one, nowMs));
    return found;
  };
}

const timeAt = (rdata: Uint8Array, at: number): number => 1000 * (get32(rdata, at) >>> 0);

function symptomOf({ apex: subject, atMs, warnAtMs }: End, nowMs: number): Symptom {
  const details = [`it is signed elsewhere, and valid until ${new Date(atMs).toISOString()}`];
  if (atMs < nowMs) return { kind: "signatures-expired", subject, details, sinceMs: atMs };
  return { kind: "signatures-expiring", subject, details, sinceMs: Math.floor(warnAtMs) };
}
