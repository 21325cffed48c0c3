// SPDX-License-Identifier: Apache-2.0
/**
 * Answers the messages of a stream, one at a time, with the kernel. Only the size limit differs
 * from datagrams.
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
  questionOf,
  type SlowQuestion,
} from "../../src/runtime/dataplane/slow-link.ts";
import { goOffline, observeRoot } from "../../src/serving/table/publish.ts";
import { type TableViews, tableViews } from "../../src/serving/table/reader.ts";
import { countTurn, type Reader } from "../boot.ts";

/** The client and its transport. */
export interface Asker {
  /** As in a slot: 16 octets, the first 4 if IPv4. */
  readonly client: Uint8Array;
  readonly family: number;
  readonly port: number;
  readonly transport: number;
}

export interface StreamAnswerer {
  /** Has one slot, which the native pump uses too. */
  readonly slab: TableViews;
  begin(): void;
  end(): void;
  /** The answer to a message; null for none. */
  answer(asker: Asker, octets: Uint8Array, at: number, size: number): Uint8Array | null;
  /** Whether the last message is one for the slow path: `question` or `refuse` come next. */
  isSlow(): boolean;
  question(): SlowQuestion;
  refuse(): Uint8Array;
}

/** `follow` is called with each `begin`, before the kernel looks at its settings. */
export function createStreamAnswerer(reader: Reader, follow: () => void): StreamAnswerer {
  const { answerer, memory, data } = reader;
  /** One slot is enough: a message is answered before the next one is looked at. */
  const slab = tableViews(new ArrayBuffer(slot.PACKET_SLOT_SIZE + TCP_SIZE_MAX + 1));
  const sample = createSampler(memory.overload, data.reader);
  let chance = (Date.now() ^ (data.reader << 24)) | 0;
  const answerOf = (size: number): Uint8Array =>
    slab.u8.subarray(slot.PACKET_SLOT_SIZE, slot.PACKET_SLOT_SIZE + size);
  return {
    slab,
    begin() {
      follow();
      answerer.root = observeRoot(memory.control, data.reader);
      slab.u32[slot.PACKET_SLOT_UNIX_SECS >> 2] = Math.floor(Date.now() / 1000);
      slab.u32[slot.PACKET_SLOT_NOW_MS >> 2] = monotonicMs();
    },
    end() {
      goOffline(memory.control, data.reader);
      countTurn(reader);
    },
    answer(asker, octets, at, size) {
      const room = asker.transport === TRANSPORT_UDP ? UDP_SIZE_MAX : TCP_SIZE_MAX;
      const question = { ...asker, octets: octets.subarray(at, at + size) };
      chance = putQuestion(slab, question, room, chance);
      const sizeOut = answerer.answer(slab, 0);
      sample(slab, 0);
      return sizeOut === 0 ? null : answerOf(sizeOut);
    },
    isSlow: () => slab.u8[slot.PACKET_SLOT_VERDICT] === VERDICT_SLOW,
    question: () => questionOf(slab, 0),
    refuse: () => answerOf(answerer.refuseSlow(slab, 0)),
  };
}
