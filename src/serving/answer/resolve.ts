// SPDX-License-Identifier: Apache-2.0
/**
 * Looks the name up, and again for each alias inside our zones, until the chain ends. The invariant
 * E3 is that of answer.ts.
 *
 * RFC 1034 §4.3.2. Twin: part of native/src/kernel/answer.cc.
 */

import {
  SETTINGS_FLAG_FORWARD,
  VERDICT_REFUSED,
  VERDICT_SERVFAIL,
  VERDICT_SLOW,
} from "../../base/layout/gen/enums.ts";
import { SETTINGS_FLAGS } from "../../base/layout/gen/settings.ts";
import { PACKET_SLOT_VERDICT } from "../../base/layout/gen/slab.ts";
import { ALIAS_DEPTH_MAX, ALIAS_SIZE_MAX } from "../../base/layout/limits.ts";
import type { TableViews } from "../table/reader.ts";
import { isPrivateZone } from "../table/zone-access.ts";
import { mayQuery } from "./access.ts";
import { CONCLUDED, ENDED, followAlias } from "./alias.ts";
import { answerChaos } from "./chaos.ts";
import {
  CLASS_ANY,
  CLASS_CHAOS,
  CLASS_IN,
  RCODE_REFUSED,
  RCODE_SERVFAIL,
  TYPE_AXFR,
} from "./codes.ts";
import { conclude, proveExpansions } from "./conclude.ts";
import { countHit, countZone } from "./count.ts";
import {
  ERROR_INVALID_DATA,
  ERROR_NOT_AUTHORITATIVE,
  ERROR_NOT_READY,
  ERROR_NOT_SUPPORTED,
  ERROR_PROHIBITED,
} from "./edns.ts";
import { ALIAS, EXPIRED, lookup, REFERRAL, REFUSED } from "./lookup.ts";
import { type Kernel, STAGE_FOUND } from "./scratch.ts";
import { isLimited, noteSubject } from "./throttle.ts";
import { loadName } from "./writer.ts";

/** Writes the sections of the answer, and notes in the slot if it is REFUSED or SERVFAIL. */
export function resolve(k: Kernel, slab: TableViews, slot: number): void {
  if (k.question.dnssecOk !== 0) {
    k.proof.count = 0;
    k.proof.nodata = 0;
  }
  follow(k, slab, slot);
  proveExpansions(k);
  const at = slot + PACKET_SLOT_VERDICT;
  if (k.out.rcode === RCODE_REFUSED) slab.u8[at] = VERDICT_REFUSED;
  if (k.out.rcode === RCODE_SERVFAIL && slab.u8[at] !== VERDICT_SLOW)
    slab.u8[at] = VERDICT_SERVFAIL;
}

/** Lookup, and again for every alias inside our zones. */
function follow(k: Kernel, slab: TableViews, slot: number): void {
  const { question: q, out, found, table } = k;
  if ((q.class !== CLASS_IN && q.class !== CLASS_ANY) || q.type === TYPE_AXFR) {
    resolveForeign(k);
    return;
  }
  for (let depth = 0; ; depth += 1) {
    const result = lookup(table, k.root, k.name, q.type, found);
    if (k.mark !== null) k.mark(STAGE_FOUND);
    if (result !== REFUSED && isPrivateZone(table, found.zone) && !mayQuery(k, slab, slot)) {
      // A chain ends in front of a private zone as it does in front of a foreign one.
      if (depth === 0) prohibit(k);
      else countHit(k);
      return;
    }
    if (result === EXPIRED) {
      if (isForwarding(k)) {
        // Nothing is written yet. At the end of a chain the rest is left to a query of its own.
        if (depth > 0) {
          countHit(k);
          return;
        }
        slab.u8[slot + PACKET_SLOT_VERDICT] = VERDICT_SLOW;
      }
      // Another server may have the zone's data. Earlier records of the chain stay (E3).
      out.rcode = RCODE_SERVFAIL;
      k.opt.error = ERROR_INVALID_DATA;
      k.picked.scope = 0;
      return;
    }
    if (result === REFUSED) {
      // At the end of a chain this only means that the rest is outside our zones.
      // Before the first table the answer is SERVFAIL, so that clients try another server (RFC 8906 §3).
      if (depth === 0) refuse(k);
      else countHit(k);
      return;
    }
    if (depth === 0) {
      countZone(k);
      k.opt.zone = found.zone;
      k.opt.zoneLabels = found.apexLabels;
      if (isLimited(k)) noteSubject(k, result);
    }
    if (depth === 0 && result !== REFERRAL && q.class === CLASS_IN) out.aa = 1;
    if (result < ALIAS) {
      conclude(k, slab, slot, result, depth);
      return;
    }
    const next = followAlias(k, slab, slot, result, depth);
    if (next === CONCLUDED) return;
    if (next === ENDED || depth === ALIAS_DEPTH_MAX - 1 || out.at > ALIAS_SIZE_MAX) {
      countHit(k);
      return;
    }
    loadName(out, next, k.name);
  }
}

/** Whether a zone without data may be one that is forwarded: the cache or the transfer thread knows. */
function isForwarding({ settings }: Kernel): boolean {
  return (settings.i32[SETTINGS_FLAGS >> 2]! & SETTINGS_FLAG_FORWARD) !== 0;
}

/** Another class than that of our zones, or a transfer in datagrams. */
function resolveForeign(k: Kernel): void {
  const { question: q, out, opt } = k;
  if (q.class === CLASS_CHAOS && q.type !== TYPE_AXFR) {
    if (answerChaos(k)) return;
    opt.error = ERROR_PROHIBITED;
  } else {
    opt.error = q.type === TYPE_AXFR ? ERROR_NOT_SUPPORTED : ERROR_NOT_AUTHORITATIVE;
  }
  out.rcode = RCODE_REFUSED;
}

/** The name is in none of our zones, or no table is loaded yet. */
function refuse(k: Kernel): void {
  const { out, opt } = k;
  out.rcode = k.root === 0 ? RCODE_SERVFAIL : RCODE_REFUSED;
  opt.error = k.root === 0 ? ERROR_NOT_READY : ERROR_NOT_AUTHORITATIVE;
}

function prohibit({ out, opt }: Kernel): void {
  out.rcode = RCODE_REFUSED;
  opt.error = ERROR_PROHIBITED;
}
