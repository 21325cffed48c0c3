// SPDX-License-Identifier: Apache-2.0
/**
 * Refuses the requests that the kernel leaves to the transfer thread (the verdict SLOW), when no
 * such thread can take them. Without an answer, the client would assume a lost packet (RFC 8906
 * §3).
 *
 * NOTIFY and UPDATE get NOTIMP without the question, because their format defines its meaning.
 * Transfers and requests with TSIG get REFUSED, and other queries, such as forwarded ones, SERVFAIL.
 * OPT is as in other answers, with cookie and NSID (RFC 6891 §6.1.1, RFC 7873 §5.2), and the transfer
 * thread copies it from here.
 */
import {
  COUNTER_NOTIMP,
  COUNTER_OCTETS_OUT,
  COUNTER_REFUSED,
  COUNTER_SERVFAIL,
} from "../../base/layout/gen/counters.ts";
import { VERDICT_SLOW } from "../../base/layout/gen/enums.ts";
import {
  PACKET_SLOT_ROOM,
  PACKET_SLOT_SIZE,
  PACKET_SLOT_SIZE_IN,
  PACKET_SLOT_SIZE_OUT,
} from "../../base/layout/gen/slab.ts";
import type { TableViews } from "../table/reader.ts";
import { RCODE_NOTIMP, RCODE_REFUSED, RCODE_SERVFAIL, TYPE_AXFR, TYPE_IXFR } from "./codes.ts";
import { appendOptions } from "./edns.ts";
import { beginOpt } from "./judge.ts";
import { parse, parseForeign } from "./parse.ts";
import type { Kernel } from "./scratch.ts";
import { begin, finish, writeOpt } from "./writer.ts";

const MASK_OPCODE = 0x78;
const COUNTERS: Readonly<Record<number, number>> = {
  [RCODE_NOTIMP]: COUNTER_NOTIMP,
  [RCODE_REFUSED]: COUNTER_REFUSED,
  [RCODE_SERVFAIL]: COUNTER_SERVFAIL,
};

/**
 * Overwrites the slow request at `slot` with a refusal, and counts it. Returns the size of the
 * answer.
 */
export function refuseSlow(k: Kernel, slab: TableViews, slot: number): number {
  const sizeOut = writeRefusal(k, slab, slot);

  const { out, counters: c } = k;
  const counter = COUNTERS[out.rcode]!;
  c[counter] = c[counter]! + 1;
  c[COUNTER_OCTETS_OUT] = c[COUNTER_OCTETS_OUT]! + sizeOut;
  slab.u32[(slot + PACKET_SLOT_SIZE_OUT) >> 2] = sizeOut;
  return sizeOut;
}

/** Writes the refusal without counting it. Returns its size. */
export function writeRefusal(k: Kernel, slab: TableViews, slot: number): number {
  const { name, question: q, out } = k;
  const packet = slab.u8;
  const start = slot + PACKET_SLOT_SIZE;
  const size = slab.u32[(slot + PACKET_SLOT_SIZE_IN) >> 2]!;
  const hasTsig = parse(packet, start, size, name, q) === VERDICT_SLOW;
  const hasOtherOpcode = (packet[start + 2]! & MASK_OPCODE) !== 0;
  if (hasOtherOpcode) parseForeign(packet, start, start + size, q);

  begin(out, packet, start, q.end);
  const isRefused = hasTsig || q.type === TYPE_AXFR || q.type === TYPE_IXFR;
  out.rcode = hasOtherOpcode ? RCODE_NOTIMP : isRefused ? RCODE_REFUSED : RCODE_SERVFAIL;
  if (q.edns !== 0) {
    out.limit = slab.u32[(slot + PACKET_SLOT_ROOM) >> 2]!;
    k.picked.scope = 0;
    beginOpt(k, slab, slot, VERDICT_SLOW);
    writeOpt(out, q, 0, k.udpSizeMax, 0);
    appendOptions(k);
  }

  return finish(out, q);
}
