// SPDX-License-Identifier: Apache-2.0
/**
 * Checks signatures against the clock: finds RRsets without a signature that is valid now.
 *
 * A server runs it only on a file that would replace a valid version: a zone in service must not
 * become faulty because time passes.
 *
 * RFC 4034 §3.1.5: times are serial numbers of 32 bits.
 */
import type { Fault, FaultKey } from "../../base/common/faults.ts";
import { timeText } from "../protocol/fields-dnssec.ts";
import { Type, typeText } from "../protocol/iana.ts";
import { nameToText } from "../protocol/names.ts";
import { get32 } from "../protocol/sink.ts";
import { createFaultList, type FaultList } from "./fault-list.ts";
import { report } from "./findings.ts";
import { findRRset, ownerName, rrsetEnd, type ZoneIndex } from "./owner-index.ts";
import { coveredType, recordRdata } from "./records.ts";
import { signaturesFrom } from "./signed.ts";
import type { ZoneValue } from "./value.ts";

/** The offsets of expiration and inception in RRSIG RDATA. */
const ENDS_AT = 8;
const BEGINS_AT = 12;

/**
 * Returns a finding for each RRset that has signatures, but none that is valid at the UNIX time
 * `nowSecs`.
 */
export function checkDates(zone: ZoneValue, index: ZoneIndex, nowSecs: number): Fault[] {
  const check = { zone, index, ...createFaultList() };
  for (let owner = 0; owner < index.ownerCount; owner += 1) {
    const first = findRRset(zone, index, owner, Type.RRSIG);
    if (first < 0) continue;
    const end = rrsetEnd(zone, index, owner, first);
    for (let from = first; from < end; ) {
      const type = coveredType(zone, index.order[from]!);
      const [, to] = signaturesFrom(zone, index.order, from, end, type);
      checkSignatureDates(check, owner, type, from, to, nowSecs);
      from = to;
    }
  }
  return check.faults;
}

/** Checks the signatures `index.order[from, to)` of one RRset. One valid signature is enough. */
function checkSignatureDates(
  check: FaultList & { readonly zone: ZoneValue; readonly index: ZoneIndex },
  owner: number,
  type: number,
  from: number,
  to: number,
  nowSecs: number,
): void {
  const { zone, index } = check;
  let problem: readonly [FaultKey, string] | null = null;
  for (let i = from; i < to; i += 1) {
    const rdata = recordRdata(zone, index.order[i]!);
    const [ends, begins] = [get32(rdata, ENDS_AT), get32(rdata, BEGINS_AT)];
    // Times are compared by serial number arithmetic (RFC 1982).
    if (((ends - nowSecs) | 0) < 0)
      problem = ["ZONE_RRSIG_EXPIRED", `ended ${timeText(ends >>> 0)}`];
    else if (((nowSecs - begins) | 0) < 0)
      problem ??= ["ZONE_RRSIG_EARLY", `begins ${timeText(begins >>> 0)}`];
    else return;
  }

  if (problem === null) return;
  const name = nameToText(ownerName(zone, index, owner));
  report(
    check,
    problem[0],
    index.order[from]!,
    `the signature of ${name} ${typeText(type)} ${problem[1]}`,
  );
}
