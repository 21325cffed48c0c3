// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the OPT record for replies of the transfer thread. It has the same options as ordinary
 * answers, such as cookie and NSID (RFC 6891 §6.1.1, RFC 7873 §5.2, RFC 5001 §2.2).
 *
 * To get them, the kernel (the code that answers ordinary queries) writes a refusal of the request,
 * and its OPT is copied. Padding is computed again for the first reply, since it depends on the
 * length of the message (RFC 7830 §4, RFC 8467 §4.1).
 */

import { TRANSPORT_HTTPS, TRANSPORT_TLS } from "../../../base/layout/gen/enums.ts";
import * as slot from "../../../base/layout/gen/slab.ts";
import { PADDING_BLOCK_SIZE, TCP_SIZE_MAX } from "../../../base/layout/limits.ts";
import { EdnsOption } from "../../../dns/protocol/iana.ts";
import {
  type Edns,
  isMessage,
  type Message,
  OPTION_HEAD_SIZE,
  optionsSize,
  readMessage,
} from "../../../dns/protocol/message.ts";
import { get16 } from "../../../dns/protocol/sink.ts";
import { createKernel } from "../../../serving/answer/scratch.ts";
import { observeSettings } from "../../../serving/answer/settings.ts";
import { writeRefusal } from "../../../serving/answer/slow.ts";
import { tableViews } from "../../../serving/table/reader.ts";
import type { Memory } from "../../dataplane/memory.ts";
import type { SlowRequest } from "../../dataplane/slow.ts";
import { putQuestion } from "../../dataplane/slow-link.ts";

/**
 * Returns the EDNS for the reply to a request, or null if it gets none. `octets` is the request
 * without its TSIG record.
 */
export type ReplyEdns = (request: SlowRequest, octets: Uint8Array) => Edns | null;

export function createReplyEdns(
  memory: Memory,
  counters: Float64Array,
  udpSizeMax: number,
): ReplyEdns {
  const { table, plans, settings } = memory;
  const kernel = createKernel({ table, plans, settings, counters, planRows: 0 }, { udpSizeMax });
  const slab = tableViews(new ArrayBuffer(slot.PACKET_SLOT_SIZE + TCP_SIZE_MAX + 1));
  return (request, octets) => {
    observeSettings(kernel.settings);
    putQuestion(slab, { ...request, octets }, TCP_SIZE_MAX, 0);
    slab.u32[slot.PACKET_SLOT_UNIX_SECS >> 2] = Math.floor(Date.now() / 1000);
    const size = writeRefusal(kernel, slab, 0);

    const messageStart = slot.PACKET_SLOT_SIZE;
    const refusal = readMessage(slab.u8.slice(messageStart, messageStart + size));
    if (!isMessage(refusal) || refusal.edns === null) return null;
    const options = refusal.edns.options.filter(({ code }) => code !== EdnsOption.PADDING);
    return { ...refusal.edns, options };
  };
}

/** Pad only on encrypted transports, and only if the client does (RFC 7830 §6). */
export function wantsPadding({ edns }: Message, transport: number): boolean {
  if (transport !== TRANSPORT_TLS && transport !== TRANSPORT_HTTPS) return false;
  return edns?.options.some(({ code }) => code === EdnsOption.PADDING) ?? false;
}

/** The size of an OPT record before its options, and the offset of RDLENGTH in it. */
const OPT_HEAD_SIZE = 11;
const OPT_LENGTH_AT = 9;

/**
 * Pads a message whose last record is OPT to whole blocks, but not beyond `room`. A message without
 * OPT is returned unchanged.
 */
export function padReply(octets: Uint8Array, room: number): Uint8Array {
  const message = readMessage(octets);
  if (!isMessage(message) || message.edns === null) return octets;
  const { options } = message.edns;
  // An answer from the kernel is already padded.
  if (options.some(({ code }) => code === EdnsOption.PADDING)) return octets;

  const sizeMin = octets.length + OPTION_HEAD_SIZE;
  const paddedSize = Math.min(Math.ceil(sizeMin / PADDING_BLOCK_SIZE) * PADDING_BLOCK_SIZE, room);
  if (paddedSize < sizeMin) return octets;

  const out = new Uint8Array(paddedSize);
  out.set(octets);
  const view = new DataView(out.buffer);
  view.setUint16(octets.length, EdnsOption.PADDING);
  view.setUint16(octets.length + 2, paddedSize - sizeMin);
  const lengthAt = octets.length - optionsSize(options) - OPT_HEAD_SIZE + OPT_LENGTH_AT;
  view.setUint16(lengthAt, get16(octets, lengthAt) + paddedSize - octets.length);
  return out;
}
