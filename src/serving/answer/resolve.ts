// SPDX-License-Identifier: Apache-2.0
/**
 * Looks up the queried name and follows its aliases (CNAME and DNAME) within our zones until the
 * chain ends. The RCODE is about the last name of the chain, and AA is about the first (RFC 6604
 * §3). The slow path (the verdict SLOW) leaves a request to the transfer thread.
 *
 * RFC 1034 §4.3.2. Twin: part of native/src/kernel/answer.cc.
 */

import {
  SETTINGS_FLAG_FORWARD,
  SETTINGS_FLAG_SLOW_PRIVATE_SOA,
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
  TYPE_SOA,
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

  followChain(k, slab, slot);
  // Answers from wildcards need DNSSEC proofs. Write those that are still missing.
  proveExpansions(k);

  const verdictAt = slot + PACKET_SLOT_VERDICT;
  if (slab.u8[verdictAt] === VERDICT_SLOW) return;
  if (k.out.rcode === RCODE_REFUSED) slab.u8[verdictAt] = VERDICT_REFUSED;
  if (k.out.rcode === RCODE_SERVFAIL) slab.u8[verdictAt] = VERDICT_SERVFAIL;
}

/**
 * Looks up the name, and then the target of each alias. `depth` counts the aliases followed. Where
 * a chain cannot go on, the aliases written so far are the answer, and `countHit` counts it.
 */
function followChain(k: Kernel, slab: TableViews, slot: number): void {
  const { question: q, out, found, table } = k;
  if ((q.class !== CLASS_IN && q.class !== CLASS_ANY) || q.type === TYPE_AXFR) {
    resolveForeign(k);
    return;
  }

  for (let depth = 0; ; depth += 1) {
    const result = lookup(table, k.root, k.name, q.type, found);
    // `mark` times the stages of a sampled request.
    if (k.mark !== null) k.mark(STAGE_FOUND);
    if (result !== REFUSED && isPrivateZone(table, found.zone) && !mayQuery(k, slab, slot)) {
      // A chain stops before a private zone, as it does before a zone that is not ours.
      if (depth === 0) prohibit(k, slab, slot);
      else countHit(k);
      return;
    }

    // EXPIRED is any zone without data. A forwarded zone is in the table as such a zone too.
    if (result === EXPIRED) {
      if (isForwarding(k)) {
        // After an alias, the resolver must query the forwarded target separately. Otherwise
        // nothing is written yet, so the request can take the slow path. The SERVFAIL below is then
        // only set in the writer, and does not reach the packet.
        if (depth > 0) {
          countHit(k);
          return;
        }
        slab.u8[slot + PACKET_SLOT_VERDICT] = VERDICT_SLOW;
      }
      // Another server may have the zone's data. Earlier records of the chain stay in the answer.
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

    // HIT, NODATA, NXDOMAIN and REFERRAL end the chain. What is left is a CNAME or a DNAME.
    if (result < ALIAS) {
      conclude(k, slab, slot, result, depth);
      return;
    }

    // `next` is the message offset of the alias's target, or else CONCLUDED (the answer is complete
    // and counted) or ENDED (the chain stops at this alias).
    const next = followAlias(k, slab, slot, result, depth);
    if (next === CONCLUDED) return;
    if (next === ENDED || depth === ALIAS_DEPTH_MAX - 1 || out.at > ALIAS_SIZE_MAX) {
      countHit(k);
      return;
    }
    loadName(out, next, k.name);
  }
}

/** Whether this server forwards any zone. Only the cache or the transfer thread knows which. */
function isForwarding({ settings }: Kernel): boolean {
  return (settings.i32[SETTINGS_FLAGS >> 2]! & SETTINGS_FLAG_FORWARD) !== 0;
}

/** Handles a query of a class other than IN or ANY, or an AXFR over UDP. */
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

/**
 * Refuses a client that may not query this private zone. A secondary queries the SOA before each
 * transfer, so that query is left to the transfer thread, which knows who may transfer.
 */
function prohibit(k: Kernel, slab: TableViews, slot: number): void {
  k.out.rcode = RCODE_REFUSED;
  k.opt.error = ERROR_PROHIBITED;

  const asksForSoa = k.question.type === TYPE_SOA && k.name.labelCount === k.found.apexLabels;
  if (asksForSoa && (k.settings.i32[SETTINGS_FLAGS >> 2]! & SETTINGS_FLAG_SLOW_PRIVATE_SOA) !== 0)
    slab.u8[slot + PACKET_SLOT_VERDICT] = VERDICT_SLOW;
}
