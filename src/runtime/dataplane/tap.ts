// SPDX-License-Identifier: Apache-2.0
/**
 * Wraps an answerer (answerer.ts) so that it copies every nth query with its answer, and sends
 * these samples to a dnstap receiver. The wrapper has the same interface, so the loops that receive
 * queries (the pumps) need no change, and a thread without samples pays nothing.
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
  /** Path of a Unix socket, or "" to use host and port. */
  readonly path: string;
  readonly host: string;
  readonly port: number;
  /** One of this many requests is sampled. */
  readonly every: number;
}

/** Returns an answerer that passes one of `every` requests, with its answer, to `onSample`. */
export function tapAnswerer(
  inner: Answerer,
  every: number,
  onSample: (sample: QuerySample) => void,
): Answerer {
  let untilSample = every;
  const isDue = (): boolean => {
    untilSample -= 1;
    if (untilSample > 0) return false;
    untilSample = every;
    return true;
  };

  return {
    get root() {
      return inner.root;
    },
    set root(root: number) {
      inner.root = root;
    },
    answer(slab, slotOffset) {
      if (!isDue()) return inner.answer(slab, slotOffset);

      const request = copySampledRequest(slab, slotOffset);
      const size = inner.answer(slab, slotOffset);
      onSample(withAnswer(request, slab, slotOffset));
      return size;
    },
    answerBatch(slab, first, stride, count) {
      // Most batches contain no sample.
      if (untilSample > count) {
        untilSample -= count;
        inner.answerBatch(slab, first, stride, count);
        return;
      }

      const requests = new Map<number, Request>();
      for (let slotOffset = first; slotOffset < first + count * stride; slotOffset += stride) {
        if (isDue()) requests.set(slotOffset, copySampledRequest(slab, slotOffset));
      }
      inner.answerBatch(slab, first, stride, count);
      for (const [slotOffset, request] of requests) onSample(withAnswer(request, slab, slotOffset));
    },
    refuseSlow: inner.refuseSlow,
    ...(inner.sent && { sent: inner.sent }),
    native: null,
  };
}

/**
 * Returns a function that sends a sample to the dnstap receiver, and counts it as sent or dropped.
 */
export function createDnstapSender(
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

/** Copies the request out of its slot, before the answer overwrites it. */
export function copySampledRequest({ u8, u16, u32 }: TableViews, slotOffset: number): Request {
  const clientAt = slotOffset + slot.PACKET_SLOT_CLIENT;
  const start = slotOffset + slot.PACKET_SLOT_SIZE;
  return {
    transport: u8[slotOffset + slot.PACKET_SLOT_TRANSPORT]!,
    family: u8[slotOffset + slot.PACKET_SLOT_FAMILY]!,
    client: u8.slice(clientAt, clientAt + 16),
    port: u16[(slotOffset + slot.PACKET_SLOT_PORT) >> 1]!,
    query: u8.slice(start, start + u32[(slotOffset + slot.PACKET_SLOT_SIZE_IN) >> 2]!),
    receivedAt: unixMs(),
  };
}

export function withAnswer(
  request: Request,
  { u8, u32 }: TableViews,
  slotOffset: number,
): QuerySample {
  const size = u32[(slotOffset + slot.PACKET_SLOT_SIZE_OUT) >> 2]!;
  const start = slotOffset + slot.PACKET_SLOT_SIZE;
  const answer = size === 0 ? null : u8.slice(start, start + size);
  return { ...request, answeredAt: unixMs(), answer };
}

export function unixMs(): number {
  return performance.timeOrigin + performance.now();
}
