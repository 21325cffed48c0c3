// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the steps of an incremental transfer into one difference of whole RRsets, relative to
 * the current zone.
 *
 * Steps contain records, but a zone consists of RRsets. So each affected RRset is looked up once
 * and changed. The work depends on the size of the steps, not of the zone. As everywhere here,
 * signatures are a separate set for each type that they cover.
 *
 * Invariants
 *   I1  If a removed record did not exist, or an added one did, the steps belong to another zone
 *       than ours. The result is then null, and the whole zone must be transferred (RFC 1995 §4).
 *       Records outside of the zone were left out of ours, so they may be removed without having
 *       existed.
 *   I2  A record that one step adds and a later one removes is in neither list: steps are
 *       condensed.
 */
import { Type } from "../../dns/protocol/iana.ts";
import { isSubdomain } from "../../dns/protocol/names.ts";
import { equalRdata } from "../../dns/protocol/rdata.ts";
import { get16 } from "../../dns/protocol/sink.ts";
import { diffOfPairs, type ZoneDiff } from "../../dns/zone/diff.ts";
import { type RRset, signedKey } from "../../dns/zone/records.ts";
import type { TransferRecord, TransferStep } from "./receive.ts";

/** The zone that the steps begin with. */
export interface StepView {
  /** Null if there is none. For RRSIG, `covered` selects the signatures of that type. */
  rrset(owner: Uint8Array, type: number, covered?: number): RRset | null;
}

/** An RRset that the steps change: before them, and so far. */
interface Touched {
  readonly before: RRset | null;
  now: RRset | null;
}

/** What the steps change in the zone; null if they do not apply to it (I1). */
export function diffOfSteps(view: StepView, steps: readonly TransferStep[]): ZoneDiff | null {
  const touched = new Map<string, Touched>();
  const ensureTouched = ({ owner, type, rdata }: TransferRecord): Touched => {
    const covered = type === Type.RRSIG ? get16(rdata, 0) : 0;
    const key = signedKey({ owner, type }, covered);
    const existing = touched.get(key);
    if (existing !== undefined) return existing;
    const before = view.rrset(owner, type, covered);
    const fresh = { before, now: before };
    touched.set(key, fresh);
    return fresh;
  };

  for (const { from, to, removed, added } of steps) {
    for (const record of [from, ...removed]) {
      // Removing a record that does not exist is an error only inside the zone (I1). `from.owner`
      // is the apex.
      if (!removeRecord(ensureTouched(record), record) && isSubdomain(record.owner, from.owner))
        return null;
    }
    for (const record of [to, ...added]) if (!addRecord(ensureTouched(record), record)) return null;
  }
  return diffOfPairs(touched.values());
}

/** Returns false if the record does not exist. */
function removeRecord(touched: Touched, record: TransferRecord): boolean {
  const { now } = touched;
  if (now === null) return false;
  const rdatas = now.rdatas.filter((rdata) => !equalRdata(now.type, rdata, record.rdata));
  if (rdatas.length !== now.rdatas.length - 1) return false;
  touched.now = rdatas.length === 0 ? null : { ...now, rdatas };
  return true;
}

/** Returns false if the record exists already. */
function addRecord(touched: Touched, { owner, type, ttl, rdata }: TransferRecord): boolean {
  const { now } = touched;
  const rdatas = now?.rdatas ?? [];
  if (rdatas.some((existing) => equalRdata(type, existing, rdata))) return false;
  touched.now = { owner, type, ttl: chooseTtl(now, type, ttl), rdatas: [...rdatas, rdata] };
  return true;
}

/**
 * An RRset has one TTL, the lowest that it was sent with. Signatures count as one RRset for each
 * type that they cover.
 */
function chooseTtl(current: RRset | null, type: number, ttl: number): number {
  return current === null || type === Type.SOA ? ttl : Math.min(current.ttl, ttl);
}

/** The RRsets of a zone after a difference, in the order of the zone, new ones last. */
export function* patchRRsets(rrsets: Iterable<RRset>, diff: ZoneDiff): Generator<RRset> {
  const removedKeys = new Set(diff.removed.map((rrset) => signedKey(rrset)));
  for (const rrset of rrsets)
    if (removedKeys.size === 0 || !removedKeys.has(signedKey(rrset))) yield rrset;
  yield* diff.added;
}
