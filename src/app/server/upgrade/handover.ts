// SPDX-License-Identifier: Apache-2.0
/**
 * Defines the messages by which a running server hands over to the new program in an upgrade, and
 * the link that carries them.
 *
 *   old ── starts the new program with its sockets ──► new
 *   old ── offer ──► new      sockets, XDP links, and secrets that clients know
 *   old ◄── prepared ── new   the program runs and can serve the configuration; its state format
 *   old ── yours ──► new      state folder, control socket and port of the API are free
 *   old ◄── serving ── new    it answers from a table, and its API listens
 *   old ── ended ──► new      the old threads have sent their last answers
 *
 * Until "serving" the old server answers. If the new one ends before, or takes too long, the old
 * one takes its state folder back and goes on. The messages are lines of JSON over one socket. The
 * two programs may be of different versions, so members are only ever added, and unknown messages
 * are ignored.
 */
import { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { PREPARED_FOR_FORMAT_6 } from "../../../migrations/handover.ts";
import type { OpenSocket, XdpLink } from "../../../runtime/dataplane/threads.ts";
import { STATE_FORMAT } from "../../../state/files/format.ts";

/**
 * In the environment of the new program: how many descriptors it gets, from LINK_DESCRIPTOR on.
 * bin/azimuth.mjs hands them on as well. ("Link" is the socket between the programs; an XDP link is
 * the attachment of a program to an interface.)
 */
export const HANDOVER_VARIABLE = "AZIMUTH_HANDOVER";
/**
 * The descriptor of the socket between the two programs. The listening sockets follow it, then the
 * XDP links and their program arrays.
 */
export const LINK_DESCRIPTOR = 3;

/** Counters by thread name, then by counter name. */
export type Counts = Readonly<Record<string, Readonly<Record<string, number>>>>;

export interface Offer {
  readonly kind: "offer";
  readonly id: string;
  readonly version: string;
  readonly stateFolder: string;
  readonly sockets: readonly OpenSocket[];
  readonly links: readonly XdpLink[];
  /** Port that the API listens on; 0 without one. */
  readonly apiPort: number;
  /** The secret for DNS cookies if the configuration has none, in hexadecimal. */
  readonly cookieSecret: string;
}

export type ToSuccessor =
  | Offer
  | { readonly kind: "yours"; readonly counts: Counts }
  /** `counts` has what was counted since `yours`. */
  | { readonly kind: "ended"; readonly counts: Counts };

export interface Prepared {
  readonly kind: "prepared";
  readonly version: string;
  /** The format of the state folder that it writes. A program that names none counts as 0. */
  readonly stateFormat?: number;
}

export type ToPredecessor =
  | Prepared
  | { readonly kind: "serving" }
  | { readonly kind: "failed"; readonly reason: string };

export interface Link<Out, In> {
  /** Resolves when the message has left. */
  send(message: Out): Promise<void>;
  /** The next message of that kind; null if the other process ends before. */
  next<K extends In extends { readonly kind: infer Kind } ? Kind : never>(
    kind: K,
  ): Promise<Extract<In, { readonly kind: K }> | null>;
  /** Resolves when the other process has ended, or this end was closed. */
  readonly ended: Promise<void>;
  close(): void;
}

/** Sends and receives messages over `stream`, which nothing else may use. */
export function createLink<Out extends object, In extends { readonly kind: string }>(
  stream: Duplex,
): Link<Out, In> {
  // Messages that came before `next` asked for them, by kind.
  const received = new Map<string, In>();
  // Calls of `next` that wait for their message, by kind.
  const waiting = new Map<string, (message: In | null) => void>();
  const { promise: whenEnded, resolve: resolveEnded } = Promise.withResolvers<void>();
  let [unfinishedLine, ended] = ["", false];

  const receiveLine = (line: string): void => {
    const message = JSON.parse(line) as In;
    const deliver = waiting.get(message.kind);
    waiting.delete(message.kind);
    if (deliver === undefined) received.set(message.kind, message);
    else deliver(message);
  };

  const end = (): void => {
    ended = true;
    resolveEnded();
    for (const deliver of waiting.values()) deliver(null);
    waiting.clear();
  };

  stream.setEncoding("utf8");
  stream.on("data", (part: string) => {
    const lines = (unfinishedLine + part).split("\n");
    unfinishedLine = lines.pop()!;
    lines.forEach(receiveLine);
  });
  // The connection is reset if the other process is killed.
  stream.on("error", end);
  stream.on("close", end);

  return {
    ended: whenEnded,
    send: (message) =>
      new Promise((resolve) => {
        if (ended) return resolve();
        stream.write(`${JSON.stringify(message)}\n`, () => resolve());
      }),
    next: (kind) =>
      new Promise((resolve) => {
        const arrived = received.get(kind) ?? null;
        received.delete(kind);
        if (arrived !== null || ended) resolve(arrived as never);
        else waiting.set(kind, resolve as (message: In | null) => void);
      }),
    close: () => stream.destroy(),
  };
}

/** The new program's handle on the server that started it. */
export interface Predecessor {
  readonly offer: Offer;
  /**
   * Reports that this program can serve. Resolves with the old server's counters when state folder
   * and ports are free.
   */
  take(version: string): Promise<Counts>;
  /**
   * Reports that this program answers. Resolves with the counts since `take` when the old server
   * has ended.
   */
  relieve(): Promise<Counts>;
  /** Reports that this program cannot serve, and why. */
  refuse(reason: string): Promise<void>;
}

/**
 * Connects to the server that has started this program to take over. Call it only if
 * HANDOVER_VARIABLE is set.
 */
export async function meetPredecessor(env: NodeJS.ProcessEnv): Promise<Predecessor> {
  // Child processes must not inherit it.
  delete env[HANDOVER_VARIABLE];
  const socket = new Socket({ fd: LINK_DESCRIPTOR, readable: true, writable: true });
  const link = createLink<ToPredecessor, ToSuccessor>(socket);
  const offer = await link.next("offer");
  if (offer === null) throw new Error("the server that started this program has ended");

  // If the old server ends after this point, this process is the only one left, and must go on.
  return {
    offer,
    async take(version) {
      await link.send({
        ...PREPARED_FOR_FORMAT_6,
        kind: "prepared",
        version,
        stateFormat: STATE_FORMAT,
      });
      return (await link.next("yours"))?.counts ?? {};
    },
    async relieve() {
      await link.send({ kind: "serving" });
      const counts = (await link.next("ended"))?.counts ?? {};
      link.close();
      return counts;
    },
    async refuse(reason) {
      await link.send({ kind: "failed", reason });
      link.close();
    },
  };
}
