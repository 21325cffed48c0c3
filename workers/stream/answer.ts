// SPDX-License-Identifier: Apache-2.0
/**
 * Passes the DNS messages of stream connections to the kernel, one at a time. The kernel answers
 * them as it does datagrams, except for the size limit.
 *
 * Between `begin` and `end` the reader holds the table, so nothing may wait there. The result of
 * `answer` is valid only until the next message.
 */

import { TRANSPORT_UDP, VERDICT_SLOW } from "../../src/base/layout/gen/enums.ts";
import * as slot from "../../src/base/layout/gen/slab.ts";
import { TCP_SIZE_MAX, UDP_SIZE_MAX } from "../../src/base/layout/limits.ts";
import { monotonicMs } from "../../src/base/system/clock.ts";
import { createSampler } from "../../src/runtime/dataplane/overload.ts";
import {
  putQuestion,
  readSlowQuestion,
  type SlowQuestion,
} from "../../src/runtime/dataplane/slow-link.ts";
import { goOffline, observeRoot } from "../../src/serving/table/publish.ts";
import { type TableViews, tableViews } from "../../src/serving/table/reader.ts";
import { countTurn, type Reader } from "../boot.ts";

/** The client of a query, and its transport. */
export interface Asker {
  /** The address as in a packet slot: 16 octets, of which IPv4 uses the first 4. */
  readonly client: Uint8Array;
  readonly family: number;
  readonly port: number;
  readonly transport: number;
}

export interface StreamAnswerer {
  /** The memory of the single packet slot, which the native pump uses too. */
  readonly slab: TableViews;
  begin(): void;
  end(): void;
  /** Returns the answer to the message in `octets[at, at + size)`, or null if there is none. */
  answer(asker: Asker, octets: Uint8Array, at: number, size: number): Uint8Array | null;
  /**
   * Whether the last message needs the slow path (the transfer thread). The caller then calls
   * `question` or `refuse`.
   */
  isSlow(): boolean;
  question(): SlowQuestion;
  refuse(): Uint8Array;
}

/** `updateSettings` is called at each `begin`, before the kernel reads its settings. */
export function createStreamAnswerer(reader: Reader, updateSettings: () => void): StreamAnswerer {
  const { answerer, memory, data } = reader;
  /** One slot is enough: a message is answered before the next one is looked at. */
  const slab = tableViews(new ArrayBuffer(slot.PACKET_SLOT_SIZE + TCP_SIZE_MAX + 1));
  const sample = createSampler(memory.overload, data.reader);
  let randomState = (Date.now() ^ (data.reader << 24)) | 0;
  const viewAnswer = (size: number): Uint8Array =>
    slab.u8.subarray(slot.PACKET_SLOT_SIZE, slot.PACKET_SLOT_SIZE + size);

  return {
    slab,
    begin() {
      updateSettings();
      answerer.root = observeRoot(memory.control, data.reader);
      slab.u32[slot.PACKET_SLOT_UNIX_SECS >> 2] = Math.floor(Date.now() / 1000);
      slab.u32[slot.PACKET_SLOT_NOW_MS >> 2] = monotonicMs();
    },
    end() {
      goOffline(memory.control, data.reader);
      countTurn(reader);
    },
    answer(asker, octets, at, size) {
      const answerSizeMax = asker.transport === TRANSPORT_UDP ? UDP_SIZE_MAX : TCP_SIZE_MAX;
      const question = { ...asker, octets: octets.subarray(at, at + size) };
      randomState = putQuestion(slab, question, answerSizeMax, randomState);
      const sizeOut = answerer.answer(slab, 0);
      sample(slab, 0);
      return sizeOut === 0 ? null : viewAnswer(sizeOut);
    },
    isSlow: () => slab.u8[slot.PACKET_SLOT_VERDICT] === VERDICT_SLOW,
    question: () => readSlowQuestion(slab, 0),
    refuse: () => viewAnswer(answerer.refuseSlow(slab, 0)),
  };
}
