// SPDX-License-Identifier: Apache-2.0
/**
 * Serves DNS over one TCP or TLS stream (RFC 7766): reads pipelined, length-prefixed queries
 * ("frames") and sends the answers. "Slow" requests, such as transfers, go to the transfer thread;
 * `connection.inFlight` counts them. Their answers may come later and out of order, but each is
 * sent as a whole. The "native pump" is the addon's C++ loop, which may have served the stream so
 * far.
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
import type { SlowAsker, SlowLink } from "../../src/runtime/dataplane/slow-link.ts";
import type { StreamPump } from "../../src/runtime/dataplane/stream/native-pump.ts";
import type { StreamTime } from "../../src/runtime/dataplane/stream/time.ts";
import type { TcpLimits } from "../../src/runtime/dataplane/threads.ts";
import { createFramer, pushChunk } from "../../src/serving/answer/stream.ts";
import type { StreamAnswerer } from "./answer.ts";
import type { Connections } from "./connections.ts";
import { readClientCertificate } from "./session.ts";
import type { Connection } from "./tracked-connection.ts";

/** The parts that all connections of a stream thread share. */
export interface DnsContext {
  readonly answerer: StreamAnswerer;
  readonly connections: Connections;
  /** Null without the addon. */
  readonly pump: StreamPump | null;
  readonly slow: SlowLink;
  readonly time: StreamTime;
  readonly limits: TcpLimits;
  readonly count: (counter: number) => void;
  /**
   * Counts answers that were just written, and their duration. `since` is the `performance.now()`
   * of their start.
   */
  readonly answered: (answers: number, since: number) => void;
}

/** The state of a stream that the native pump has served until now. */
export interface StreamHandover {
  /** Answer frames, or their rest, that are still to be sent. */
  readonly unsent?: Uint8Array;
  /** The answerer holds a slow request of this stream, which came before `unread`. */
  readonly isSlow?: boolean;
  /** The id of a slow request that the pump has passed on, and that lacks its reply; 0 for none. */
  readonly awaited?: number;
  /** Octets that were read from the socket, but not processed. */
  readonly unread?: Uint8Array;
}

/** Serves a stream until it ends. */
export function serveFrames(
  context: DnsContext,
  connection: Connection,
  stream: Duplex,
  handover: StreamHandover = {},
): void {
  const { answerer, connections, time, count, answered } = context;
  const framer = createFramer();
  // Input that was read but not processed, for lack of room or of processor time.
  let backlog: Uint8Array | null = null;
  // The answers to the current chunk, which are written together.
  let replies: Buffer[] = [];
  let replyOctets = 0;
  // No more input is taken, because it was malformed or the client was dismissed.
  let hasInputEnded = false;
  /** The client is over its processor time, but has a transfer under way. */
  let isHeld = false;

  const hasRoom = (): boolean => !isFull(context, connection, replyOctets);

  // Answers one query, and returns whether the next may be taken. A slow request is refused if the
  // transfer thread does not accept it.
  const onFrame = (octets: Uint8Array, at: number, size: number): boolean => {
    let reply = answerer.answer(connection, octets, at, size);
    if (answerer.isSlow()) {
      reply = handOver(context, connection, stream, resume) ? null : answerer.refuse();
    }
    if (reply !== null) {
      replies.push(frameMessage(reply));
      replyOctets += replies.at(-1)!.length;
    }
    return hasRoom();
  };

  const processChunk = (chunk: Uint8Array): void => {
    if (!time.may(connection)) {
      // Do not cut off a transfer: half of it is useless, and it would be requested again.
      isHeld = connection.inFlight > 0;
      if (isHeld) backlog = chunk;
      else {
        hasInputEnded = true;
        connections.dismiss(connection);
      }
      return;
    }

    const since = time.begin();
    answerer.begin();
    // The number of octets processed, which is less than the chunk if room ran out; -1 if a frame
    // is malformed.
    const consumed = pushChunk(framer, chunk, onFrame);
    answerer.end();

    if (replies.length > 0) {
      // A whole query came and was answered.
      connections.touch(connection);
      stream.write(replies.length === 1 ? replies[0]! : Buffer.concat(replies), resume);
      answered(replies.length, since);
      replies = [];
      replyOctets = 0;
    }

    backlog = consumed >= 0 && consumed < chunk.length ? chunk.subarray(consumed) : null;
    if (consumed < 0) {
      hasInputEnded = true;
      count(COUNTER_TCP_MALFORMED);
    }
    time.end(connection, since);
  };

  /**
   * Called whenever room may have become free. It first processes the backlog, unless that is held
   * until a transfer ends. With no backlog left, it reads on, or, if the input is over, ends the
   * stream after the last slow answer.
   */
  const resume = (): void => {
    if (!stream.writable) return;
    if (backlog !== null && hasRoom() && !(isHeld && connection.inFlight > 0)) {
      const rest = backlog;
      backlog = null;
      processChunk(rest);
    }

    if (backlog !== null) return;
    const isOver = hasInputEnded || stream.readableEnded || connection.isClosing;
    // After `end`, further input is read and discarded, so that the system does not reset the
    // connection.
    if (isOver && connection.inFlight === 0) stream.end().resume();
    else if (!isOver && hasRoom()) stream.resume();
  };

  const onData = (chunk: Uint8Array): void => {
    if (!stream.writable) return;
    if (hasInputEnded || connection.isClosing) return void stream.pause();

    if (hasRoom() && backlog === null) processChunk(chunk);
    else backlog = Buffer.concat([backlog ?? Buffer.alloc(0), chunk]);
    if (backlog !== null || !hasRoom()) stream.pause();
    if (hasInputEnded) resume();
  };

  connection.wrapUp = resume;
  stream.on("data", onData).on("end", resume).resume();
  takeOver(context, connection, stream, handover, resume);
  if (handover.unread?.length) onData(handover.unread);
}

/** Whether no more queries of a connection are taken. `queued`: octets that are about to be written. */
export function isFull({ limits }: DnsContext, connection: Connection, queued = 0): boolean {
  return (
    connection.unsent() + queued >= limits.queuedOctetsMax ||
    connection.inFlight >= limits.inFlightMax
  );
}

/** Sets up the stream, and continues the work that the pump has left. */
function takeOver(
  context: DnsContext,
  connection: Connection,
  stream: Duplex,
  { unsent, isSlow, awaited }: StreamHandover,
  resume: () => void,
): void {
  // A client that has closed its side still gets the answers to the queries that were read.
  stream.allowHalfOpen = true;
  // One listener for each slow request under way.
  stream.setMaxListeners(context.limits.inFlightMax + 10);
  if (unsent !== undefined) stream.write(unsent, resume);
  if (awaited) handOver(context, connection, stream, resume, awaited);
  if (isSlow && !handOver(context, connection, stream, resume))
    stream.write(frameMessage(context.answerer.refuse()), resume);
}

/**
 * Passes the answerer's slow request to the transfer thread, and returns whether it was accepted.
 * `resume` is called as its replies are sent. With `awaited`, it takes over that request instead.
 */
function handOver(
  { answerer, connections, slow, time }: DnsContext,
  connection: Connection,
  stream: Duplex,
  resume: () => void,
  awaited = 0,
): boolean {
  const finishRequest = (): void => {
    connection.inFlight -= 1;
    stream.removeListener("close", onClose);
  };
  const onClose = (): void => slow.gone(id);

  // Undefined on plain TCP.
  const version = (stream as Partial<TLSSocket>).getProtocol?.();
  const oldTls = version !== undefined && version !== "TLSv1.3";
  const question = answerer.question();
  const questionStart = question.octets.slice(HEADER_SIZE, HEADER_SIZE + NAME_SIZE_MAX);

  let hasBegun = false;
  const asker: SlowAsker = {
    /**
     * `written` must be called when the reply has been passed on. An empty reply has nothing to
     * send.
     */
    reply: (octets, last, written) => {
      if (last) finishRequest();
      else connection.transfer = questionStart;
      hasBegun = true;
      if (octets.length === 0) {
        written();
        resume();
        return;
      }
      const since = time.begin();
      stream.write(frameMessage(octets), () => {
        connections.touch(connection);
        written();
        resume();
      });
      time.end(connection, since);
    },
    /** The transfer thread has ended, or did not start in time. */
    lost: () => {
      finishRequest();
      // Half of a transfer must not look like a whole one.
      if (hasBegun) return resetSocket(connection.socket, stream);
      connections.retire(connection);
      resume();
    },
  };
  const id =
    awaited || slow.ask({ ...question, oldTls, certificate: readClientCertificate(stream) }, asker);
  if (awaited !== 0) slow.redirect(awaited, asker);

  // The id 0 means that too many requests are pending, or that the link is closed.
  if (id === 0) return false;
  connection.inFlight += 1;
  connections.touch(connection);
  stream.once("close", onClose);
  return true;
}

/** Prefixes a message with its length, so that both go into one TCP segment (RFC 7766 §8). */
function frameMessage(message: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(2 + message.length);
  frame.writeUInt16BE(message.length, 0);
  frame.set(message, 2);
  return frame;
}
