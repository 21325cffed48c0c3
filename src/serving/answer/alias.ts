// SPDX-License-Identifier: Apache-2.0
/**
 * Writes one link of an alias chain: a CNAME, static or steered, or a DNAME (SUBTREE_ALIAS) with
 * its synthesized CNAME. resolve.ts calls it for each alias that a lookup finds. `depth` is the
 * number of aliases already followed. A target is the RDATA of the CNAME just written.
 *
 * RFC 1034 §4.3.2, step 3a; RFC 6672 §3.2. Twin: part of native/src/kernel/answer.cc.
 */

import { COUNTER_ALIAS, COUNTER_SYNTHESIZED } from "../../base/layout/gen/counters.ts";
import type { TableViews } from "../table/reader.ts";
import { RCODE_YXDOMAIN, TYPE_ANY, TYPE_CNAME } from "./codes.ts";
import {
  findEarlierVisit,
  negativeSteered,
  noteExpansion,
  signTailored,
  steer,
  truncate,
} from "./conclude.ts";
import { ALIAS, SUBTREE_ALIAS } from "./lookup.ts";
import { PICK_NONE, PICK_OK } from "./pick.ts";
import {
  answerStatic,
  answerSteered,
  answerSubtree,
  isSteered,
  SYNTHESIS_FULL,
  SYNTHESIS_LONG,
} from "./respond.ts";
import type { Kernel } from "./scratch.ts";
import { VARIANT_MISSING, VARIANT_WRITTEN } from "./variants.ts";
import { RR_HEAD_SIZE } from "./writer.ts";

/** The chain ends here, and the records written so far are the answer. */
export const ENDED = -1;

/** The chain has ended in a negative answer or an error, which is already counted. */
export const CONCLUDED = -2;

/**
 * Writes the alias. Returns the message offset of the next name to look up, or ENDED or CONCLUDED.
 * A name that was visited before is a loop: the records written so far are the answer, without
 * SERVFAIL. Names are compared by node and hash, because one wildcard or DNAME may match several
 * names.
 */
export function followAlias(
  k: Kernel,
  slab: TableViews,
  slot: number,
  result: number,
  depth: number,
): number {
  const { out, found, question: q, counters: c } = k;
  const steered = result === ALIAS && isSteered(k, found.rrset);
  // As in concludeHit: with a client subnet, the resolver must query a steered alias separately.
  if (steered && depth > 0 && q.ecsFamily !== 0) return ENDED;

  const hash = k.name.hash[0]!;
  for (let i = 0; i < depth; i += 1) {
    if (k.visitedNodes[i] === found.node && k.visitedHashes[i] === hash) return ENDED;
  }
  k.visitedNodes[depth] = found.node;
  k.visitedHashes[depth] = hash;

  c[COUNTER_ALIAS] = c[COUNTER_ALIAS]! + 1;
  if (found.synthesized !== 0) c[COUNTER_SYNTHESIZED] = c[COUNTER_SYNTHESIZED]! + 1;

  const recordAt = out.at;
  if (result === SUBTREE_ALIAS) return followSubtree(k, depth);
  if (steered) return followSteered(k, slab, slot);
  if (answerStatic(k)) {
    noteExpansion(k);
    return recordAt + RR_HEAD_SIZE;
  }
  truncate(k);
  return ENDED;
}

/**
 * Picks the target of a steered CNAME, and writes and signs the record. Returns as `followAlias`.
 */
function followSteered(k: Kernel, slab: TableViews, slot: number): number {
  const recordAt = k.out.at;
  const outcome = steer(k, slab, slot, TYPE_CNAME);
  if (outcome === PICK_NONE) negativeSteered(k);
  if (outcome !== PICK_OK) return CONCLUDED;

  if (!answerSteered(k, TYPE_CNAME)) {
    truncate(k);
    return ENDED;
  }

  const signOutcome = signTailored(k, recordAt);
  if (signOutcome === VARIANT_MISSING) return CONCLUDED;
  // With a client subnet, the answer stops at the first steered CNAME (RFC 7871 §7.2.1).
  return signOutcome === VARIANT_WRITTEN && k.question.ecsFamily === 0
    ? recordAt + RR_HEAD_SIZE
    : ENDED;
}

/** Writes a DNAME, unless the answer already has it, and the CNAME synthesized from it. */
function followSubtree(k: Kernel, depth: number): number {
  const { out, question: q } = k;
  const earlierDepth = findEarlierVisit(k, depth);
  k.visitedAt[depth] = earlierDepth < 0 ? out.at : k.visitedAt[earlierDepth]!;
  const outcome = answerSubtree(k, k.visitedAt[depth]!);

  if (outcome === SYNTHESIS_LONG) {
    out.rcode = RCODE_YXDOMAIN;
    return CONCLUDED;
  }
  if (outcome === SYNTHESIS_FULL) truncate(k);
  // If the query is for CNAME or ANY, the synthesized CNAME is the final answer.
  else if (q.type !== TYPE_CNAME && q.type !== TYPE_ANY) return out.at - cnameDataSize(k);
  return ENDED;
}

/** Octets of the RDATA that answerSubtree wrote last: the kept labels and a pointer. */
function cnameDataSize(k: Kernel): number {
  return k.name.labelAt[k.found.label]! + 2;
}
