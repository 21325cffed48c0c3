// SPDX-License-Identifier: Apache-2.0
/**
 * HTTP/2: by the addon for a connection that has left the pump, else by Node.js. Twin of the second:
 * native/src/stream/http2.cc, with the same limits.
 *
 * A request waits while its connection has too many unread answers or slow requests. Reading goes on
 * meanwhile, because the client's window updates come the same way.
 */
import type { IncomingHttpHeaders, ServerHttp2Stream } from "node:http2";
import { Duplex } from "node:stream";
import { readBody, readHead } from "../../src/runtime/dataplane/stream/https-query.ts";
import type { Connection } from "./connections.ts";
import { type DnsContext, isFull } from "./dns.ts";
import { type Reply, replyToSlow, respond, whole } from "./https-reply.ts";
import type { SessionStream } from "./session.ts";

/** Requests of one connection at a time (RFC 9113 §5.1.2). */
const STREAMS_MAX = 100;
/** Of the requests of a connection that have no response yet. The longest one fits. */
const REQUEST_OCTETS_MAX = 128 * 1024;
/** Memory of one session besides its unread answers, MiB: beyond it the client is told to calm down. */
const SESSION_MIB_MAX = 2;

/** RFC 9113 §4.1, §6.1 and §7. */
const FRAME_HEAD_SIZE = 9;
const FRAME_DATA = 0;
const END_STREAM = 1;
const ENHANCE_YOUR_CALM = 11;

/**
 * Gives the function that answers the requests which have come. `isSlow`: the answerer has a slow
 * request, the one that the pump took last.
 */
export function resumeHttp2(
  context: DnsContext,
  path: string,
  connection: Connection,
  stream: SessionStream,
  isSlow: boolean,
): () => void {
  let isTaking = false;
  const senderFor = (id: number) => (reply: Reply) => {
    const fields = Object.entries({ ":status": reply.status, ...reply.headers });
    stream.respond(id, fields.flat().map(String), reply.body);
    goOn();
  };
  /** Whether no request is left. */
  const takeRequests = (): boolean => {
    while (!isFull(context, connection)) {
      const request = stream.takeRequest();
      if (request === null) return true;
      const head = readHead(request, path);
      const found = head.kind === "body" && request.body ? readBody(request.body) : head;
      if (found.kind !== "body") respond(context, connection, found, senderFor(request.id));
    }
    return false;
  };
  const goOn = (): void => {
    if (isTaking || !stream.writable) return;
    isTaking = true;
    let isDone = false;
    // Responses to the requests of one chunk leave together, after it.
    do {
      isDone = takeRequests();
      stream.flush();
    } while (!isDone && !isFull(context, connection));
    isTaking = false;
    if (isDone && stream.readableEnded && connection.inFlight === 0) stream.end();
  };
  connection.wrapUp = () => stream.refuseMore();
  stream.on("end", goOn).on("sent", goOn);
  if (isSlow) replyToSlow(context, connection, senderFor(stream.lastTaken()));
  return goOn;
}

export function serveHttp2(
  context: DnsContext,
  path: string,
  connection: Connection,
  stream: Duplex,
): void {
  const { performServerHandshake } = process.getBuiltinModule("node:http2");
  const inner = inRecords(stream);
  const session = performServerHandshake(inner, {
    maxSessionMemory: SESSION_MIB_MAX + Math.floor(context.limits.queuedOctetsMax / 2 ** 20),
    settings: { maxConcurrentStreams: STREAMS_MAX, enablePush: false, maxHeaderListSize: 131_072 },
  });
  session.on("error", () => session.destroy());
  session.on("stream", createRequestHandler(context, path, connection));
  connection.wrapUp = () => session.close();
  // Node.js would cancel all requests at the end of its input, so it never gets that.
  const closeAtEnd = (): void => {
    if (stream.readableEnded && inner.readableLength === 0) setImmediate(() => session.close());
  };
  stream.on("end", closeAtEnd).resume();
  inner.on("data", closeAtEnd);
}

function createRequestHandler(context: DnsContext, path: string, connection: Connection) {
  const waiting = new Set<() => void>();
  let requestOctets = 0;
  let replyOctets = 0;
  connection.unsent = () => Math.max(replyOctets, connection.stream.writableLength);
  const goOn = (): void => {
    for (const answer of waiting) {
      if (isFull(context, connection)) return;
      waiting.delete(answer);
      answer();
    }
  };
  const send = (stream: ServerHttp2Stream, { status, headers, body }: Reply): void => {
    if (stream.destroyed || stream.closed) {
      setImmediate(goOn);
      return;
    }
    let held = body.length;
    const release = (): void => {
      replyOctets -= held;
      held = 0;
      setImmediate(goOn);
    };
    replyOctets += held;
    stream.once("finish", release).once("close", release);
    stream.respond({ ":status": status, ...headers, "content-length": body.length });
    stream.end(body);
  };
  return (stream: ServerHttp2Stream, headers: IncomingHttpHeaders): void => {
    let held = 0;
    const hold = ({ length }: { readonly length: number }): void => {
      held += length;
      requestOctets += length;
      if (requestOctets <= REQUEST_OCTETS_MAX) return;
      release();
      stream.close(ENHANCE_YOUR_CALM);
    };
    const release = (): void => {
      requestOctets -= held;
      held = 0;
      stream.off("data", hold);
    };
    stream.on("error", () => {}).once("close", release);
    // Also discards the rest of an unwanted body.
    stream.on("data", hold);
    const text = (name: string): string => String(headers[name] ?? "");
    const asked = { method: text(":method"), target: text(":path") };
    const contentType = text("content-type");
    hold(asked.method + asked.target + contentType);
    whole(stream, readHead({ ...asked, contentType }, path), (found) => {
      if (stream.destroyed || stream.closed) return;
      const answer = (): void => {
        release();
        respond(context, connection, found, (reply) => send(stream, reply));
      };
      waiting.add(answer);
      stream.off("data", hold).once("close", () => waiting.delete(answer));
      goOn();
    });
  };
}

/** The stream for a session. Each response ends a record: dnsperf 2.10 takes only one from a record. */
function inRecords(stream: Duplex): Duplex {
  let isWriting = false;
  const endAfterWrites = (): void => {
    if (!isWriting && !inner.writable) stream.end().resume();
  };
  // TLS would put writes that wait into one record.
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
  stream.on("data", (chunk) => inner.writable && !inner.push(chunk) && stream.pause());
  stream.once("close", () => inner.destroy());
  return inner.once("finish", endAfterWrites).once("close", endAfterWrites);
}

/** All of `frames` if no body ends in them. */
function firstResponseEnd(frames: Buffer): number {
  for (let at = 0; at + FRAME_HEAD_SIZE <= frames.length; ) {
    const isLast = frames[at + 3] === FRAME_DATA && (frames[at + 4]! & END_STREAM) !== 0;
    at += FRAME_HEAD_SIZE + frames.readUIntBE(at, 3);
    if (isLast) return at;
  }
  return frames.length;
}
