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
  /** Null if there is none. `covered`: of RRSIGs those of this type. */
  rrset(owner: Uint8Array, type: number, covered?: number): RRset | null;
}

interface Touched {
  readonly before: RRset | null;
  now: RRset | null;
}

/** What the steps change in the zone; null if they are not steps of it. */
export function diffOfSteps(view: StepView, steps: readonly TransferStep[]): ZoneDiff | null {
  const touched = new Map<string, Touched>();
  const at = ({ owner, type, rdata }: TransferRecord): Touched => {
    const covered = type === Type.RRSIG ? get16(rdata, 0) : 0;
    const key = signedKey({ owner, type }, covered);
    const known = touched.get(key);
    if (known !== undefined) return known;
    const before = view.rrset(owner, type, covered);
    const fresh = { before, now: before };
    touched.set(key, fresh);
    return fresh;
  };
  for (const { from, to, removed, added } of steps) {
    for (const record of [from, ...removed]) {
      if (!remove(at(record), record) && isSubdomain(record.owner, from.owner)) return null;
    }
    for (const record of [to, ...added]) if (!add(at(record), record)) return null;
  }
  return diffOfPairs(touched.values());
}

function remove(place: Touched, record: TransferRecord): boolean {
  const { now } = place;
  if (now === null) return false;
  const rdatas = now.rdatas.filter((one) => !equalRdata(now.type, one, record.rdata));
  if (rdatas.length !== now.rdatas.length - 1) return false;
  place.now = rdatas.length === 0 ? null : { ...now, rdatas };
  return true;
}

function add(place: Touched, { owner, type, ttl, rdata }: TransferRecord): boolean {
  const { now } = place;
  const rdatas = now?.rdatas ?? [];
  if (rdatas.some((one) => equalRdata(type, one, rdata))) return false;
  place.now = { owner, type, ttl: ttlOf(now, type, ttl), rdatas: [...rdatas, rdata] };
  return true;
}

/** An RRset has one TTL, the lowest that it was sent with; signatures are kept by what they cover. */
function ttlOf(now: RRset | null, type: number, ttl: number): number {
  return now === null || type === Type.SOA ? ttl : Math.min(now.ttl, ttl);
}

/** The RRsets of a zone after a difference, in the order of the zone, new ones last. */
export function* patchRRsets(rrsets: Iterable<RRset>, diff: ZoneDiff): Generator<RRset> {
  const gone = new Set(diff.removed.map((one) => signedKey(one)));
  for (const rrset of rrsets) if (gone.size === 0 || !gone.has(signedKey(rrset))) yield rrset;
  yield* diff.added;
}
