// SPDX-License-Identifier: Apache-2.0
/**
 * Sends many queries to one server over UDP.
 *
 * A socket and timers for each query, as in src/runtime/net/ask-udp.ts, cost several times as much as the query itself.
 * Here thousands of queries share a socket and one timer.
 *
 * Invariant
 *   own id  No id is used twice on a socket, so a late reply cannot be mistaken for that of another client.
 */
import { randomInt } from "node:crypto";
import { createSocket } from "node:dgram";
import type { ServerAddress } from "../../steering/resource/server-address.ts";

/**
 * The most queries of one socket. A load balancer chooses its server by the source port, so
 * changing sockets reaches all of them.
 */
const QUERIES_MAX = 4096;
/** Room for the largest replies to all queries that are under way. */
const BUFFER_SIZE = 1024 * 1024;
/**
 * A query is repeated after `again` ticks of the timer, and given up after `end`. Counting ticks
 * means that a busy moment in this process causes no timeout.
 */
const TICKS = { again: 4, end: 8 } as const;

interface Waiting {
  readonly query: Uint8Array;
  readonly resolve: (reply: Buffer | null) => void;
  ticks: number;
}

/**
 * Returns a function that sends a query, after writing an id into it. It resolves to null on a
 * timeout, and at once for a closed port.
 */
export function createUdpChannel(
  address: ServerAddress,
  waitMs: number,
): (query: Uint8Array) => Promise<Buffer | null> {
  let socket: SharedSocket | null = null;
  return (query) =>
    new Promise((resolve) => {
      if (!socket?.hasRoom()) socket = new SharedSocket(address, waitMs);
      socket.add({ query, resolve, ticks: 0 });
    });
}

/** A socket for many queries. It closes at the first tick at which none is waiting. */
class SharedSocket {
  readonly #socket;
  readonly #timer;
  readonly #waiting = new Map<number, Waiting>();
  readonly #firstId = randomInt(0x1_0000);
  readonly #unsent: Uint8Array[] = [];
  #count = 0;
  #state: "connecting" | "open" | "closed" = "connecting";

  constructor({ host, port }: ServerAddress, waitMs: number) {
    const type = host.includes(":") ? "udp6" : "udp4";
    this.#socket = createSocket({ type, recvBufferSize: BUFFER_SIZE });
    this.#timer = setInterval(() => this.#tick(), waitMs / TICKS.end);

    this.#socket.on("error", () => this.#close());
    this.#socket.on("message", (reply) => {
      if (reply.length > 2) this.#settle((reply[0]! << 8) | reply[1]!, reply);
    });
    this.#socket.once("connect", () => {
      this.#state = "open";
      for (const { query } of this.#waiting.values()) this.#send(query);
    });
    this.#socket.connect(port, host);
  }

  hasRoom(): boolean {
    return this.#state !== "closed" && this.#count < QUERIES_MAX;
  }

  add(waiting: Waiting): void {
    const id = (this.#firstId + this.#count) & 0xffff;
    this.#count += 1;
    waiting.query[0] = id >> 8;
    waiting.query[1] = id & 0xff;

    this.#waiting.set(id, waiting);
    this.#send(waiting.query);
  }

  #send(query: Uint8Array): void {
    if (this.#state !== "open") return;
    if (this.#unsent.push(query) === 1) setImmediate(() => this.#flush());
  }

  /** Queries are sent in bursts, which wake the server less often than single ones do. */
  #flush(): void {
    for (const query of this.#unsent.splice(0)) {
      if (this.#state === "open") this.#socket.send(query, this.#onSent);
    }
  }

  /** The system reports a closed port to the next query that is sent. */
  readonly #onSent = (error: Error | null): void => {
    if (error !== null) this.#close();
  };

  #settle(id: number, reply: Buffer | null): void {
    this.#waiting.get(id)?.resolve(reply);
    this.#waiting.delete(id);
  }

  #tick(): void {
    for (const [id, waiting] of this.#waiting) {
      waiting.ticks += 1;
      if (waiting.ticks === TICKS.again) this.#send(waiting.query);
      if (waiting.ticks === TICKS.end) this.#settle(id, null);
    }
    if (this.#waiting.size === 0) this.#close();
  }

  #close(): void {
    if (this.#state === "closed") return;
    this.#state = "closed";
    clearInterval(this.#timer);
    this.#socket.close();
    for (const id of this.#waiting.keys()) this.#settle(id, null);
  }
}
