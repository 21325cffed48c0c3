// SPDX-License-Identifier: Apache-2.0
/**
 * DNS messages in frames on one stream, plain or in TLS (RFC 7766): it reads pipelined queries and
 * sends answers. Slow answers may come later and out of order, and each answer is sent as a whole.
 *
 * Reading stops while the client has too many unread answers, or too many slow requests are
 * running. The client then waits, and its idle time runs. So a connection holds at most one chunk
 * of queries, the limit of unread answers, and one more answer.
 *
 * When the input ends, is malformed, or the connection is retired, the queries that were read are
 * still answered, slow ones too. Then the stream is ended.
 *
 * A client that has used up its processor time (time.ts) is disconnected, not delayed: a delayed
 * connection would use one of few slots while its client waits, but a disconnected client tries the
 * next server of the zone.
 */

import type { Duplex } from "node:stream";
import type { TLSSocket } from "node:tls";
import { resetSocket } from "../../src/base/common/reset.ts";
import { COUNTER_TCP_MALFORMED } from "../../src/base/layout/gen/counters.ts";
import { HEADER_SIZE, NAME_SIZE_MAX } from "../../src/base/layout/limits.ts";
import type { SlowLink } from "../../src/runtime/dataplane/slow-link.ts";
import type { StreamPump } from "../../src/runtime/dataplane/stream/native-pump.ts";
import type { StreamTime } from "../../src/runtime/dataplane/stream/time.ts";
import type { TcpLimits } from "../../src/runtime/dataplane/threads.ts";
import { createFramer, pushChunk } from "../../src/serving/answer/stream.ts";
import type { StreamAnswerer } from "./answer.ts";
import type { Connection, Connections } from "./connections.ts";
import { readClientCertificate } from "./session.ts";

export interface DnsContext {
  readonly answerer: StreamAnswerer;
  readonly connections: Connections;
  /** Null without the addon. */
  readonly pump: StreamPump | null;
  readonly slow: SlowLink;
  readonly time: StreamTime;
  readonly limits: TcpLimits;
  readonly count: (counter: number) => void;
  /** Counts answers that were written just now, and how long they took since `performance.now()`. */
  readonly answered: (answers: number, since: number) => void;
}

/** What has happened on a stream before it is served here. */
export interface Begun {
  /** Frames of answers, or the rest of them. */
  readonly unsent?: Uint8Array;
  /** The answerer has a slow request of this stream, which came before `unread`. */
  readonly isSlow?: boolean;
  /** Octets that were read from it. */
  readonly unread?: Uint8Array;
}

/** Serves a stream until it ends. */
export function serveFrames(
  context: DnsContext,
  connection: Connection,
  stream: Duplex,
  begun: Begun = {},
): void {
  const { answerer, connections, time, count, answered } = context;
  const framer = createFramer();
  let backlog: Uint8Array | null = null;
  let replies: Buffer[] = [];
  let queued = 0;
  let ended = false;
  /** Over its time, with a transfer under way. */
  let isHeld = false;

  const hasRoom = (): boolean => !isFull(context, connection, queued);

  const onFrame = (octets: Uint8Array, at: number, size: number): boolean => {
    let reply = answerer.answer(connection, octets, at, size);
    if (answerer.isSlow()) {
      reply = handOver(context, connection, stream, goOn) ? null : answerer.refuse();
    }
    if (reply !== null) {
      replies.push(frameOf(reply));
      queued += replies.at(-1)!.length;
    }
    return hasRoom();
  };

  const take = (chunk: Uint8Array): void => {
    if (!time.may(connection)) {
      // Half of a transfer is useless, and would be asked for again.
      isHeld = connection.inFlight > 0;
      if (isHeld) backlog = chunk;
      else {
        ended = true;
        connections.dismiss(connection);
      }
      return;
    }
    const since = time.begin();
    answerer.begin();
    const taken = pushChunk(framer, chunk, onFrame);
    answerer.end();
    if (replies.length > 0) {
      // A whole query came and was answered.
      connections.touch(connection);
      stream.write(replies.length === 1 ? replies[0]! : Buffer.concat(replies), goOn);
      answered(replies.length, since);
      replies = [];
      queued = 0;
    }
    backlog = taken >= 0 && taken < chunk.length ? chunk.subarray(taken) : null;
    if (taken < 0) {
      ended = true;
      count(COUNTER_TCP_MALFORMED);
    }
    time.end(connection, since);
  };

  /** Goes on where too much was under way, when some of it has left. Closes after the last answer. */
  const goOn = (): void => {
    if (!stream.writable) return;
    if (backlog !== null && hasRoom() && !(isHeld && connection.inFlight > 0)) {
      const rest = backlog;
      backlog = null;
      take(rest);
    }
    if (backlog !== null) return;
    const isOver = ended || stream.readableEnded || connection.isClosing;
    if (isOver && connection.inFlight === 0) stream.end().resume();
    else if (!isOver && hasRoom()) stream.resume();
  };

  const onData = (chunk: Uint8Array): void => {
    if (!stream.writable) return;
    if (ended || connection.isClosing) return void stream.pause();
    if (hasRoom() && backlog === null) take(chunk);
    else backlog = Buffer.concat([backlog ?? Buffer.alloc(0), chunk]);
    if (backlog !== null || !hasRoom()) stream.pause();
    if (ended) goOn();
  };
  connection.wrapUp = goOn;
  stream.on("data", onData).on("end", goOn).resume();
  takeOver(context, connection, stream, begun, goOn);
  if (begun.unread?.length) onData(begun.unread);
}

/** Whether no more queries of a connection are taken. `queued`: octets that are about to be written. */
export function isFull({ limits }: DnsContext, connection: Connection, queued = 0): boolean {
  return (
    connection.unsent() + queued >= limits.queuedOctetsMax ||
    connection.inFlight >= limits.inFlightMax
  );
}

function takeOver(
  context: DnsContext,
  connection: Connection,
  stream: Duplex,
  { unsent, isSlow }: Begun,
  goOn: () => void,
): void {
  // A client that has closed its side still gets the answers to the queries that were read.
  stream.allowHalfOpen = true;
  // One listener for each slow request under way.
  stream.setMaxListeners(context.limits.inFlightMax + 10);
  if (unsent !== undefined) stream.write(unsent, goOn);
  if (isSlow && !handOver(context, connection, stream, goOn))
    stream.write(frameOf(context.answerer.refuse()), goOn);
}

/** Whether the transfer thread takes the request; `goOn` is called as its replies leave. */
function handOver(
  { answerer, connections, slow, time }: DnsContext,
  connection: Connection,
  stream: Duplex,
  goOn: () => void,
): boolean {
  const done = (): void => {
    connection.inFlight -= 1;
    stream.removeListener("close", leave);
  };
  const leave = (): void => slow.gone(id);
  const version = (stream as Partial<TLSSocket>).getProtocol?.();
  const oldTls = version !== undefined && version !== "TLSv1.3";
  const question = answerer.question();
  const name = question.octets.slice(HEADER_SIZE, HEADER_SIZE + NAME_SIZE_MAX);
  let hasBegun = false;
  const id = slow.ask(
    { ...question, oldTls, certificate: readClientCertificate(stream) },
    {
      reply: (octets, last, written) => {
        if (last) done();
        else connection.transfer = name;
        hasBegun = true;
        if (octets.length === 0) {
          written();
          goOn();
          return;
        }
        const since = time.begin();
        stream.write(frameOf(octets), () => {
          connections.touch(connection);
          written();
          goOn();
        });
        time.end(connection, since);
      },
      lost: () => {
        done();
        // Half of a transfer must not look like a whole one.
        if (hasBegun) return resetSocket(connection.socket, stream);
        connections.retire(connection);
        goOn();
      },
    },
  );
  if (id === 0) return false;
  connection.inFlight += 1;
  connections.touch(connection);
  stream.once("close", leave);
  return true;
}

/** Length and message in one segment (RFC 7766 §8). */
function frameOf(message: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(2 + message.length);
  frame.writeUInt16BE(message.length, 0);
  frame.set(message, 2);
  return frame;
}
