// SPDX-License-Identifier: Apache-2.0
/**
 * Hands requests that the table cannot answer (the slow path, slow.ts) from a data-plane thread to
 * the transfer thread, and passes each reply back to the code that submitted the request, its
 * `SlowAsker`.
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
import type { NativePump } from "./native-pump.ts";
import {
  PIPE_WORDS,
  type SlowAsk,
  type SlowOffer,
  type SlowReply,
  type SlowRequest,
  type SlowSecondaries,
} from "./slow.ts";

/** How long a request waits for a transfer thread that is being started. */
const HELD_MS_MAX = 5000;

/**
 * The most requests that one thread may have pending: forwarded queries, and the rare other kinds.
 */
export const SLOW_WAITING_MAX = 1024;

export type SlowQuestion = Omit<SlowRequest, "kind" | "id">;

/** The callbacks that receive the outcome of one request. */
export interface SlowAsker {
  /**
   * Delivers a reply. A request may get several, as a zone transfer does; `last` marks the final
   * one. Call `written` once the octets have been passed to the socket, so that the transfer thread
   * can send more (slow.ts L2).
   */
  readonly reply: (octets: Uint8Array, last: boolean, written: () => void) => void;
  /** No more replies will come: the transfer thread has ended, or did not start in time. */
  readonly lost: () => void;
}

type PipingPump = Pick<NativePump, "openPipe" | "closePipe">;

export interface SlowLink {
  /** Number of pending requests. */
  readonly waiting: number;
  /** Number of those whose replies come back through this link. */
  readonly repliesDue: number;
  /** The networks that may transfer a zone, as last reported by the transfer thread. */
  readonly secondaries: SlowSecondaries["networks"];
  /** Switches to a new port to the transfer thread. Requests pending on the old one are lost. */
  connect(port: MessagePort): void;
  /** Hands a request over. Returns its id, or 0 if the link is full or closed. */
  ask(question: SlowQuestion, asker: SlowAsker): number;
  /** Lets a native pump pass its requests on by itself, whenever the transfer thread offers that. */
  attach(pump: PipingPump): void;
  /** Gives a pending request another asker. */
  redirect(id: number, asker: SlowAsker): void;
  /** Cancels a request whose client has disconnected. */
  gone(id: number): void;
  /** Closes the channel; no further reply is delivered and no request is taken. */
  close(): void;
}

/** `onNeeded` is called whenever a request waits for a transfer thread: there may be none yet. */
export function createSlowLink(waitingMax: number, onNeeded: () => void = () => {}): SlowLink {
  // Every pending request, by id, whether it was sent or still waits for a port.
  const askers = new Map<number, SlowAsker>();
  // The pending requests that wait for a port. One that waits too long is lost.
  const held = createHeldRequests((id) => {
    const asker = askers.get(id);
    askers.delete(id);
    asker?.lost();
  }, onNeeded);
  let currentPort: MessagePort | null = null;
  let lastId = 0;
  let closed = false;
  let secondaries: SlowSecondaries["networks"] = [];
  const pipe = createPipeEnd(waitingMax);
  const countWaiting = (): number => askers.size + pipe.countWaiting();

  // The buffer is moved to the other thread, not copied.
  const handOver = ({ octets, ...rest }: SlowRequest): void =>
    currentPort?.postMessage({ octets, ...rest }, [octets.buffer as ArrayBuffer]);
  const post = (message: SlowAsk): void => currentPort?.postMessage(message);
  const failSentRequests = (): void => {
    pipe.connect(null);
    const lost = [...askers].filter(([id]) => !held.has(id));
    for (const [id] of lost) askers.delete(id);
    for (const [, asker] of lost) asker.lost();
  };

  return {
    get waiting() {
      return countWaiting();
    },
    get repliesDue() {
      return askers.size;
    },
    get secondaries() {
      return secondaries;
    },
    connect(port) {
      currentPort?.removeAllListeners();
      currentPort?.close();
      currentPort = port;
      failSentRequests();

      port.on("message", (message: SlowReply | SlowOffer | SlowSecondaries) => {
        if (currentPort !== port) return;
        if (message.kind === "reply") deliverReply(askers, message, post);
        else if (message.kind === "offer") pipe.connect(port);
        else secondaries = message.networks;
      });
      port.on("close", () => {
        if (currentPort !== port) return;
        currentPort = null;
        failSentRequests();
      });

      for (const request of held.takeAll()) handOver(request);
    },
    ask(question, asker) {
      if (closed || countWaiting() >= waitingMax) return 0;

      lastId += 1;
      askers.set(lastId, asker);
      const request: SlowRequest = { kind: "request", id: lastId, ...question };
      if (currentPort === null) held.add(request);
      else handOver(request);
      return lastId;
    },
    attach: pipe.attach,
    redirect(id, asker) {
      if (askers.has(id)) askers.set(id, asker);
    },
    gone(id) {
      const isHeld = held.take(id) !== null;
      // The transfer thread is informed only if it has received the request and not yet finished
      // it.
      if (askers.delete(id) && !isHeld) post({ kind: "gone", id });
    },
    close() {
      closed = true;
      currentPort?.removeAllListeners();
      currentPort?.close();
      currentPort = null;
      pipe.connect(null);
      held.takeAll();
      askers.clear();
    },
  };
}

/** Keeps a pipe open while there is both a pump, and a port over which one was offered (L3). */
function createPipeEnd(waitingMax: number) {
  let pump: PipingPump | null = null;
  let port: MessagePort | null = null;
  let words = new Int32Array(new SharedArrayBuffer(4 * PIPE_WORDS.count));

  const renew = (): void => {
    pump?.closePipe();
    words = new Int32Array(new SharedArrayBuffer(words.byteLength));
    const pipe = port && pump?.openPipe(words, waitingMax);
    if (!pipe) return;
    const [descriptor, capacity] = pipe;
    port?.postMessage({ kind: "pipe", descriptor, capacity, words } satisfies SlowAsk);
  };

  return {
    countWaiting: () => (words[PIPE_WORDS.passed]! - Atomics.load(words, PIPE_WORDS.ended)) | 0,
    attach(next: PipingPump): void {
      pump = next;
      renew();
    },
    connect(next: MessagePort | null): void {
      port = next;
      renew();
    },
  };
}

/** Passes a reply to its asker, unless the request was cancelled. */
function deliverReply(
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
  /** Removes and returns a request; null if it was not waiting. */
  take(id: number): SlowRequest | null;
  takeAll(): readonly SlowRequest[];
}

/**
 * `onAdd` is called for each added request, and `onTimeout` for each that has waited for
 * HELD_MS_MAX.
 */
function createHeldRequests(onTimeout: (id: number) => void, onAdd: () => void): HeldRequests {
  const held = new Map<number, { readonly request: SlowRequest; readonly timer: NodeJS.Timeout }>();
  const take = (id: number): SlowRequest | null => {
    const entry = held.get(id);
    clearTimeout(entry?.timer);
    held.delete(id);
    return entry?.request ?? null;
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

/** Copies the request out of the slot at `slotOffset`. */
export function readSlowQuestion(slab: TableViews, slotOffset: number): SlowQuestion {
  const start = slotOffset + PACKET_SLOT_SIZE;
  const clientAt = slotOffset + PACKET_SLOT_CLIENT;
  return {
    octets: slab.u8.slice(start, start + slab.u32[(slotOffset + PACKET_SLOT_SIZE_IN) >> 2]!),
    client: slab.u8.slice(clientAt, clientAt + 16),
    family: slab.u8[slotOffset + PACKET_SLOT_FAMILY]!,
    port: slab.u16[(slotOffset + PACKET_SLOT_PORT) >> 1]!,
    transport: slab.u8[slotOffset + PACKET_SLOT_TRANSPORT]!,
  };
}

/**
 * 2^32 divided by the golden ratio. Adding it again and again gives evenly spread numbers (a Weyl
 * sequence), from which each request gets its random number.
 */
const WEYL_STEP = 0x9e3779b9 | 0;

/**
 * Writes a request into the slot at offset 0, with `room` octets for the answer: the inverse of
 * `readSlowQuestion`. Returns the `randomState` for the next call.
 */
export function putQuestion(
  slab: TableViews,
  { octets, client, family, port, transport }: SlowQuestion,
  room: number,
  randomState: number,
): number {
  const nextState = (randomState + WEYL_STEP) | 0;
  slab.u8.set(octets, PACKET_SLOT_SIZE);
  slab.u8.set(client, PACKET_SLOT_CLIENT);
  slab.u8[PACKET_SLOT_FAMILY] = family;
  slab.u16[PACKET_SLOT_PORT >> 1] = port;
  slab.u8[PACKET_SLOT_TRANSPORT] = transport;
  slab.u8[PACKET_SLOT_VERDICT] = 0;
  slab.u8[PACKET_SLOT_FLAGS] = 0;
  // Scrambles the state, with a multiplier from MurmurHash3.
  slab.i32[PACKET_SLOT_RANDOM >> 2] = Math.imul(nextState ^ (nextState >>> 15), 0x85ebca6b);
  slab.u32[PACKET_SLOT_SIZE_IN >> 2] = octets.length;
  slab.u32[PACKET_SLOT_SIZE_OUT >> 2] = 0;
  slab.u32[PACKET_SLOT_ROOM >> 2] = room;
  return nextState;
}

/** Creates an asker that sends each reply at once, as for UDP. */
export function createDatagramAsker(send: (octets: Uint8Array) => void): SlowAsker {
  return {
    reply: (octets, _last, written) => {
      if (octets.length > 0) send(octets);
      written();
    },
    lost: () => {},
  };
}
