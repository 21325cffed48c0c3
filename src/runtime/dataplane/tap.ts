// SPDX-License-Identifier: Apache-2.0
/**
 * An answerer that also sends samples of its queries to other programs. It has the same interface
 * as every answerer, so the pumps need no change, and a thread without samples runs no extra
 * instruction.
 *
 * The native pump calls the native kernel directly, so samples could not be taken there. With
 * samples, each batch goes through JavaScript instead. That is their main cost.
 */
import { COUNTER_DNSTAP_DROPPED, COUNTER_DNSTAP_SENT } from "../../base/layout/gen/counters.ts";
import * as slot from "../../base/layout/gen/slab.ts";
import type { TableViews } from "../../serving/table/reader.ts";
import {
  DNSTAP_CONTENT_TYPE,
  type DnstapSource,
  dnstapMessages,
  type QuerySample,
} from "../telemetry/dnstap.ts";
import { openFrameStream } from "../telemetry/frame-stream.ts";
import type { Answerer } from "./answerer.ts";

export interface DnstapSettings extends DnstapSource {
  /** Of a Unix socket, or "". */
  readonly path: string;
  readonly host: string;
  readonly port: number;
  /** One request in so many. */
  readonly every: number;
}

/** The same answers; of every so many requests `onSample` gets one. */
export function tapAnswerer(
  inner: Answerer,
  every: number,
  onSample: (sample: QuerySample) => void,
): Answerer {
  let left = every;
  const isDue = (): boolean => {
    left -= 1;
    if (left > 0) return false;
    left = every;
    return true;
  };
  return {
    get root() {
      return inner.root;
    },
    set root(root: number) {
      inner.root = root;
    },
    answer(slab, at) {
      if (!isDue()) return inner.answer(slab, at);
      const kept = keepRequest(slab, at);
      const size = inner.answer(slab, at);
      onSample(withAnswer(kept, slab, at));
      return size;
    },
    answerBatch(slab, first, stride, count) {
      // Most batches have none.
      if (left > count) {
        left -= count;
        inner.answerBatch(slab, first, stride, count);
        return;
      }
      const kept = new Map<number, Request>();
      for (let at = first; at < first + count * stride; at += stride) {
        if (isDue()) kept.set(at, keepRequest(slab, at));
      }
      inner.answerBatch(slab, first, stride, count);
      for (const [at, request] of kept) onSample(withAnswer(request, slab, at));
    },
    refuseSlow: inner.refuseSlow,
    ...(inner.sent && { sent: inner.sent }),
    native: null,
  };
}

/** Samples to a receiver of dnstap. */
export function sendDnstap(
  settings: DnstapSettings,
  counters: Float64Array,
): (sample: QuerySample) => void {
  const { path, host, port } = settings;
  const stream = openFrameStream(path === "" ? { host, port } : { path }, DNSTAP_CONTENT_TYPE);
  return (sample) => {
    for (const message of dnstapMessages(settings, sample)) {
      const counter = stream.send(message) ? COUNTER_DNSTAP_SENT : COUNTER_DNSTAP_DROPPED;
      counters[counter] = counters[counter]! + 1;
    }
  };
}

export type Request = Omit<QuerySample, "answeredAt" | "answer">;

/** Copied: the answer is written over it. */
export function keepRequest({ u8, u16, u32 }: TableViews, at: number): Request {
  const clientAt = at + slot.PACKET_SLOT_CLIENT;
  const start = at + slot.PACKET_SLOT_SIZE;
  return {
    transport: u8[at + slot.PACKET_SLOT_TRANSPORT]!,
    family: u8[at + slot.PACKET_SLOT_FAMILY]!,
    client: u8.slice(clientAt, clientAt + 16),
    port: u16[(at + slot.PACKET_SLOT_PORT) >> 1]!,
    query: u8.slice(start, start + u32[(at + slot.PACKET_SLOT_SIZE_IN) >> 2]!),
    receivedAt: unixMs(),
  };
}

export function withAnswer(request: Request, { u8, u32 }: TableViews, at: number): QuerySample {
  const size = u32[(at + slot.PACKET_SLOT_SIZE_OUT) >> 2]!;
  const start = at + slot.PACKET_SLOT_SIZE;
  const answer = size === 0 ? null : u8.slice(start, start + size);
  return { ...request, answeredAt: unixMs(), answer };
}

export function unixMs(): number {
  return performance.timeOrigin + performance.now();
}
