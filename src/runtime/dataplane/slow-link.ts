// SPDX-License-Identifier: Apache-2.0
/**
 * The data-plane end of the slow path (slow.ts): hands requests over to the transfer thread, and
 * passes its replies to the sender of the request.
 *
 * The main thread sends a new port whenever the transfer thread was restarted. Requests that arrive
 * without a port wait for a short time. Only the transfer thread has the keys, and an unsigned
 * refusal would look to a client of UPDATE as if updates were not supported. The first request may
 * cause the start of the transfer thread (`onNeeded`). When too many requests are pending, no more
 * are accepted. The caller then refuses them, which is better for a client than no answer.
 *
 * Invariants
 *   K1  The sender of a request gets replies until the last one, or `lost` once, or nothing more
 *       after `gone`.
 *   K2  At most `waitingMax` requests are pending.
 */
import type { MessagePort } from "node:worker_threads";
import {
  PACKET_SLOT_CLIENT,
  PACKET_SLOT_FAMILY,
  PACKET_SLOT_FLAGS,
  PACKET_SLOT_PORT,
  PACKET_SLOT_RANDOM,
  PACKET_SLOT_ROOM,
  PACKET_SLOT_SIZE,
  PACKET_SLOT_SIZE_IN,
  PACKET_SLOT_SIZE_OUT,
  PACKET_SLOT_TRANSPORT,
  PACKET_SLOT_VERDICT,
} from "../../base/layout/gen/slab.ts";
import type { TableViews } from "../../serving/table/reader.ts";
import type { SlowAsk, SlowReply, SlowRequest, SlowSecondaries } from "./slow.ts";

/** How long a request waits for a transfer thread that is being started. Milliseconds. */
const HELD_MS_MAX = 5000;

/** Requests that one thread may have under way: forwarded queries, and what comes rarely. */
export const SLOW_WAITING_MAX = 1024;

export type SlowQuestion = Omit<SlowRequest, "kind" | "id">;

export interface SlowAsker {
  /** `written` is to be called when the octets have left for the socket (slow.ts L2). */
  readonly reply: (octets: Uint8Array, last: boolean, written: () => void) => void;
  /** The thread at the other end has ended: nothing more comes. */
  readonly lost: () => void;
}

export interface SlowLink {
  /** Requests under way. */
  readonly waiting: number;
  /** The networks that may transfer a zone, as the transfer thread has sent them last. */
  readonly secondaries: SlowSecondaries["networks"];
  /** A new line to the transfer thread; what went over the old one is lost. */
  connect(port: MessagePort): void;
  /** Hands a request over; gives its id, or 0 if it cannot be taken. */
  ask(question: SlowQuestion, asker: SlowAsker): number;
  /** The client of a request is gone. */
  gone(id: number): void;
  /** Closes the channel; no further reply is delivered and no request is taken. */
  close(): void;
}

/** `onNeeded` is called whenever a request waits for a transfer thread: there may be none yet. */
export function createSlowLink(waitingMax: number, onNeeded: () => void = () => {}): SlowLink {
  const askers = new Map<number, SlowAsker>();
  const held = createHeld((id) => {
    const asker = askers.get(id);
    askers.delete(id);
    asker?.lost();
  }, onNeeded);
  let line: MessagePort | null = null;
  let lastId = 0;
  let closed = false;
  let secondaries: SlowSecondaries["networks"] = [];

  const handOver = ({ octets, ...rest }: SlowRequest): void =>
    line?.postMessage({ octets, ...rest }, [octets.buffer as ArrayBuffer]);
  const post = (ask: SlowAsk): void => line?.postMessage(ask);
  const lose = (): void => {
    const lost = [...askers].filter(([id]) => !held.has(id));
    for (const [id] of lost) askers.delete(id);
    for (const [, asker] of lost) asker.lost();
  };

  return {
    get waiting() {
      return askers.size;
    },
    get secondaries() {
      return secondaries;
    },
    connect(port) {
      line?.removeAllListeners();
      line?.close();
      line = port;
      lose();
      port.on("message", (message: SlowReply | SlowSecondaries) => {
        if (line !== port) return;
        if (message.kind === "reply") deliver(askers, message, post);
        else secondaries = message.networks;
      });
      port.on("close", () => {
        if (line !== port) return;
        line = null;
        lose();
      });
      for (const request of held.takeAll()) handOver(request);
    },
    ask(question, asker) {
      if (closed || askers.size >= waitingMax) return 0;
      lastId += 1;
      askers.set(lastId, asker);
      const request: SlowRequest = { kind: "request", id: lastId, ...question };
      if (line === null) held.add(request);
      else handOver(request);
      return lastId;
    },
    gone(id) {
      const isHeld = held.take(id) !== null;
      if (askers.delete(id) && !isHeld) post({ kind: "gone", id });
    },
    close() {
      closed = true;
      line?.removeAllListeners();
      line?.close();
      line = null;
      held.takeAll();
      askers.clear();
    },
  };
}

/** Passes a reply to the sender of its request, if that is still there. */
function deliver(
  askers: Map<number, SlowAsker>,
  { id, octets, last }: SlowReply,
  post: (ask: SlowAsk) => void,
): void {
  const asker = askers.get(id);
  if (last) askers.delete(id);
  asker?.reply(octets, last, () => {
    if (askers.has(id)) post({ kind: "written", id });
  });
}

/** Requests that wait for a transfer thread that is being started. */
interface HeldRequests {
  add(request: SlowRequest): void;
  has(id: number): boolean;
  /** The request waits no more; null if it did not. */
  take(id: number): SlowRequest | null;
  takeAll(): readonly SlowRequest[];
}

/** `onTimeout` gets the id of each request that has waited for HELD_MS_MAX, `onAdd` is called for each. */
function createHeld(onTimeout: (id: number) => void, onAdd: () => void): HeldRequests {
  const held = new Map<number, { readonly request: SlowRequest; readonly timer: NodeJS.Timeout }>();
  const take = (id: number): SlowRequest | null => {
    const one = held.get(id);
    clearTimeout(one?.timer);
    held.delete(id);
    return one?.request ?? null;
  };
  return {
    add(request) {
      const timer = setTimeout(() => {
        held.delete(request.id);
        onTimeout(request.id);
      }, HELD_MS_MAX);
      held.set(request.id, { request, timer });
      onAdd();
    },
    has: (id) => held.has(id),
    take,
    takeAll: () => [...held.keys()].map((id) => take(id)!),
  };
}

/** The request in the slot at octet `at`, copied out of it. */
export function questionOf(slab: TableViews, at: number): SlowQuestion {
  const start = at + PACKET_SLOT_SIZE;
  const clientAt = at + PACKET_SLOT_CLIENT;
  return {
    octets: slab.u8.slice(start, start + slab.u32[(at + PACKET_SLOT_SIZE_IN) >> 2]!),
    client: slab.u8.slice(clientAt, clientAt + 16),
    family: slab.u8[at + PACKET_SLOT_FAMILY]!,
    port: slab.u16[(at + PACKET_SLOT_PORT) >> 1]!,
    transport: slab.u8[at + PACKET_SLOT_TRANSPORT]!,
  };
}

/** Weyl step of the chance that goes with each request. */
const GOLDEN = 0x9e3779b9 | 0;

/**
 * The inverse of questionOf: a request for the slot at 0, which may hold `room` octets of an answer.
 * Gives the chance to come with the next one.
 */
export function putQuestion(
  slab: TableViews,
  { octets, client, family, port, transport }: SlowQuestion,
  room: number,
  chance: number,
): number {
  const next = (chance + GOLDEN) | 0;
  slab.u8.set(octets, PACKET_SLOT_SIZE);
  slab.u8.set(client, PACKET_SLOT_CLIENT);
  slab.u8[PACKET_SLOT_FAMILY] = family;
  slab.u16[PACKET_SLOT_PORT >> 1] = port;
  slab.u8[PACKET_SLOT_TRANSPORT] = transport;
  slab.u8[PACKET_SLOT_VERDICT] = 0;
  slab.u8[PACKET_SLOT_FLAGS] = 0;
  slab.i32[PACKET_SLOT_RANDOM >> 2] = Math.imul(next ^ (next >>> 15), 0x85ebca6b);
  slab.u32[PACKET_SLOT_SIZE_IN >> 2] = octets.length;
  slab.u32[PACKET_SLOT_SIZE_OUT >> 2] = 0;
  slab.u32[PACKET_SLOT_ROOM >> 2] = room;
  return next;
}

/** An asker whose replies leave at once, as datagrams do. */
export function replyWith(send: (octets: Uint8Array) => void): SlowAsker {
  return {
    reply: (octets, _last, written) => {
      if (octets.length > 0) send(octets);
      written();
    },
    lost: () => {},
  };
}
