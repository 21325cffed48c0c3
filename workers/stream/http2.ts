// SPDX-License-Identifier: Apache-2.0
/**
 * Serves DNS over HTTPS by HTTP/2. `resumeHttp2` continues a connection that the native pump (the
 * addon's C++ loop) has handed over, whose frames the addon still handles. `serveHttp2` uses
 * Node.js; its twin with the same limits is native/src/stream/http2.cc. A "slow" request is one
 * that the transfer thread answers.
 *
 * A request waits while its connection has too many unread answers or slow requests. Reading goes
 * on meanwhile, because the client's window updates arrive on the same connection.
 */
import type { IncomingHttpHeaders, ServerHttp2Stream } from "node:http2";
import { Duplex } from "node:stream";
import {
  readHttpsQueryBody,
  readHttpsQueryHead,
} from "../../src/runtime/dataplane/stream/https-query.ts";
import { type DnsContext, isFull } from "./dns.ts";
import { awaitRequestBody, type Reply, replyToSlow, respondToHttpsRequest } from "./https-reply.ts";
import type { SessionStream } from "./session.ts";
import type { Connection } from "./tracked-connection.ts";

/** Requests of one connection at a time (RFC 9113 §5.1.2). */
const STREAMS_MAX = 100;
/**
 * The total size of a connection's requests that have no response yet. The longest request fits.
 */
const REQUEST_OCTETS_MAX = 128 * 1024;
/**
 * The memory of one session besides its unread answers. Beyond it the client gets
 * ENHANCE_YOUR_CALM.
 */
const SESSION_MIB_MAX = 2;

/** RFC 9113 §4.1, §6.1 and §7. */
const FRAME_HEAD_SIZE = 9;
const FRAME_DATA = 0;
const END_STREAM = 1;
const ENHANCE_YOUR_CALM = 11;

/**
 * Returns a function that answers the requests received so far. `isSlow` means that the answerer
 * holds a slow request, the one that the pump took last.
 */
export function resumeHttp2(
  context: DnsContext,
  path: string,
  connection: Connection,
  stream: SessionStream,
  isSlow: boolean,
): () => void {
  // Guards `answerPending` against calling itself: each response that it sends calls it again.
  let isTaking = false;
  const senderFor = (id: number) => (reply: Reply) => {
    const fields = Object.entries({ ":status": reply.status, ...reply.headers });
    stream.respond(id, fields.flat().map(String), reply.body);
    answerPending();
  };

  /** Answers requests while there is room. Returns whether none is left. */
  const takeRequests = (): boolean => {
    while (!isFull(context, connection)) {
      const request = stream.takeRequest();
      if (request === null) return true;
      // The kind "body" means that the query is in the request's body. Such a request is answered
      // only if it comes with that body.
      const head = readHttpsQueryHead(request, path);
      const parsed = head.kind === "body" && request.body ? readHttpsQueryBody(request.body) : head;
      if (parsed.kind !== "body")
        respondToHttpsRequest(context, connection, parsed, senderFor(request.id));
    }
    return false;
  };

  const answerPending = (): void => {
    if (isTaking || !stream.writable) return;
    isTaking = true;
    let isDone = false;
    // The responses to the requests of one chunk are sent together. Sending may make room, so this
    // repeats until no request is left or the connection stays full.
    do {
      isDone = takeRequests();
      stream.flush();
    } while (!isDone && !isFull(context, connection));
    isTaking = false;
    if (isDone && stream.readableEnded && connection.inFlight === 0) stream.end();
  };

  connection.wrapUp = () => stream.refuseMore();
  stream.on("end", answerPending).on("sent", answerPending);
  if (isSlow) replyToSlow(context, connection, senderFor(stream.lastTaken()));
  return answerPending;
}

export function serveHttp2(
  context: DnsContext,
  path: string,
  connection: Connection,
  stream: Duplex,
): void {
  const { performServerHandshake } = process.getBuiltinModule("node:http2");
  const inner = splitIntoRecords(stream);
  const session = performServerHandshake(inner, {
    maxSessionMemory: SESSION_MIB_MAX + Math.floor(context.limits.queuedOctetsMax / 2 ** 20),
    settings: { maxConcurrentStreams: STREAMS_MAX, enablePush: false, maxHeaderListSize: 131_072 },
  });

  session.on("error", () => session.destroy());
  session.on("stream", createRequestHandler(context, path, connection));
  connection.wrapUp = () => session.close();

  // Node.js would cancel all requests at the end of its input, so the end is not passed on.
  const closeAtEnd = (): void => {
    if (stream.readableEnded && inner.readableLength === 0) setImmediate(() => session.close());
  };
  stream.on("end", closeAtEnd).resume();
  inner.on("data", closeAtEnd);
}

/**
 * Returns the handler for the requests of one connection. It counts the octets of unanswered
 * requests and of unsent responses, and makes requests wait while the connection is full.
 */
function createRequestHandler(context: DnsContext, path: string, connection: Connection) {
  // For each complete request that waits for room, the function that answers it.
  const waiting = new Set<() => void>();
  let requestOctets = 0;
  let replyOctets = 0;
  connection.unsent = () => Math.max(replyOctets, connection.stream.writableLength);

  const answerWaiting = (): void => {
    for (const answer of waiting) {
      if (isFull(context, connection)) return;
      waiting.delete(answer);
      answer();
    }
  };

  const send = (stream: ServerHttp2Stream, { status, headers, body }: Reply): void => {
    if (stream.destroyed || stream.closed) {
      setImmediate(answerWaiting);
      return;
    }

    let heldOctets = body.length;
    const release = (): void => {
      replyOctets -= heldOctets;
      heldOctets = 0;
      setImmediate(answerWaiting);
    };
    replyOctets += heldOctets;
    stream.once("finish", release).once("close", release);
    stream.respond({ ":status": status, ...headers, "content-length": body.length });
    stream.end(body);
  };

  return (stream: ServerHttp2Stream, headers: IncomingHttpHeaders): void => {
    let heldOctets = 0;
    // Counts a part of the request towards the connection's limit, and cancels the request above
    // it.
    const hold = ({ length }: { readonly length: number }): void => {
      heldOctets += length;
      requestOctets += length;
      if (requestOctets <= REQUEST_OCTETS_MAX) return;
      release();
      stream.close(ENHANCE_YOUR_CALM);
    };
    const release = (): void => {
      requestOctets -= heldOctets;
      heldOctets = 0;
      stream.off("data", hold);
    };

    stream.on("error", () => {}).once("close", release);
    // Also discards the rest of an unwanted body.
    stream.on("data", hold);

    const text = (name: string): string => String(headers[name] ?? "");
    const request = { method: text(":method"), target: text(":path") };
    const contentType = text("content-type");
    hold(request.method + request.target + contentType);
    awaitRequestBody(stream, readHttpsQueryHead({ ...request, contentType }, path), (parsed) => {
      if (stream.destroyed || stream.closed) return;
      const answer = (): void => {
        release();
        respondToHttpsRequest(context, connection, parsed, (reply) => send(stream, reply));
      };
      waiting.add(answer);
      stream.off("data", hold).once("close", () => waiting.delete(answer));
      answerWaiting();
    });
  };
}

/**
 * Wraps the stream so that each response ends a TLS record, because dnsperf 2.10 reads only one
 * response from a record.
 */
function splitIntoRecords(stream: Duplex): Duplex {
  let isWriting = false;
  const endAfterWrites = (): void => {
    if (!isWriting && !inner.writable) stream.end().resume();
  };

  // Write one piece at a time, since TLS would merge waiting writes into one record.
  const write = (frames: Buffer, done: (error?: Error | null) => void): void => {
    const size = firstResponseEnd(frames);
    isWriting = true;
    stream.write(frames.subarray(0, size), (error) => {
      if (!error && size < frames.length) return write(frames.subarray(size), done);
      isWriting = false;
      endAfterWrites();
      done(error);
    });
  };

  const inner: Duplex = new Duplex({
    read: () => void stream.resume(),
    writev: (writes, done) => write(Buffer.concat(writes.map(({ chunk }) => chunk)), done),
  });
  // Pass the input on, and pause while `inner` is full.
  stream.on("data", (chunk) => inner.writable && !inner.push(chunk) && stream.pause());
  stream.once("close", () => inner.destroy());
  return inner.once("finish", endAfterWrites).once("close", endAfterWrites);
}

/**
 * Returns the offset after the first frame that ends a response, or the length of `frames` if none
 * does.
 */
function firstResponseEnd(frames: Buffer): number {
  for (let offset = 0; offset + FRAME_HEAD_SIZE <= frames.length; ) {
    // A frame begins with its length (three octets), its type and its flags.
    const isLast = frames[offset + 3] === FRAME_DATA && (frames[offset + 4]! & END_STREAM) !== 0;
    offset += FRAME_HEAD_SIZE + frames.readUIntBE(offset, 3);
    if (isLast) return offset;
  }
  return frames.length;
}
