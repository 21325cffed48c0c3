// SPDX-License-Identifier: Apache-2.0
/**
 * Serves DNS over HTTPS by HTTP/1.1 with the server of Node.js, one request at a time.
 *
 * That server parses all pipelined requests of a chunk at once, and closes when the client has
 * closed its side. So it gets an inner stream in place of the connection. The inner stream receives
 * the next request only when the socket has taken the last response, and never the end of input.
 */
import type { IncomingMessage } from "node:http";
import { Duplex } from "node:stream";
import { originForm, readHttpsQueryHead } from "../../src/runtime/dataplane/stream/https-query.ts";
import type { DnsContext } from "./dns.ts";
import { awaitRequestBody, respondToHttpsRequest } from "./https-reply.ts";
import type { Connection } from "./tracked-connection.ts";

const END_OF_HEAD = "\r\n\r\n";

interface Peer {
  readonly connection: Connection;
  /** The requests whose responses have not been sent. */
  readonly requests: Set<IncomingMessage>;
  /** Feeds the next request, or ends the stream. */
  readonly goOn: () => void;
  isMalformed: boolean;
}

export function createHttp1(
  context: DnsContext,
  path: string,
): (connection: Connection, stream: Duplex) => void {
  const peers = new WeakMap<object, Peer>();
  // An import would evaluate every export of the module, and one of them loads a whole HTTP client.
  const { createServer } = process.getBuiltinModule("node:http");
  const server = createServer({ maxHeaderSize: 128 * 1024 }, (request, response) => {
    const { connection, requests, goOn: advance } = peers.get(request.socket)!;
    requests.add(request);
    response.once("close", () => {
      requests.delete(request);
      advance();
    });

    const { method = "", url = "", headers } = request;
    const head = readHttpsQueryHead(
      { method, target: originForm(url), contentType: headers["content-type"] ?? "" },
      path,
    );
    awaitRequestBody(request, head, (parsed) => {
      // HTTP/1.1 can skip a body only by reading it, and a refused one may be endless.
      if (parsed.kind === "refused" && !request.complete) response.shouldKeepAlive = false;
      respondToHttpsRequest(context, connection, parsed, ({ status, headers: fields, body }) => {
        response.writeHead(status, { ...fields, "content-length": body.length });
        response.end(body);
      });
    });
  });

  server.on("clientError", (_error, inner) => {
    const peer = peers.get(inner)!;
    peer.isMalformed = true;
    peer.goOn();
  });

  return (connection, stream) => {
    const inner = createInnerStream(stream);
    const peer = feedRequests(connection, stream, inner);
    peers.set(inner, peer);
    server.emit("connection", inner);
    // This listener must come after that of the parser.
    inner.on("data", peer.goOn);
    stream.resume();
  };
}

/** Creates the inner stream, whose writes go to `stream`. */
function createInnerStream(stream: Duplex): Duplex {
  const end = (): void => void stream.end().resume();
  const inner = new Duplex({
    read() {},
    // The head and the body of a response are sent in one TLS record.
    writev: (writes, done) => stream.write(Buffer.concat(writes.map(({ chunk }) => chunk)), done),
  });
  stream.once("close", () => inner.destroy());
  return inner.once("finish", end).once("close", end);
}

/** Feeds the input of `stream` to `inner`, up to the end of one request head at a time. */
function feedRequests(connection: Connection, stream: Duplex, inner: Duplex): Peer {
  const requests = new Set<IncomingMessage>();
  let unread: Buffer = Buffer.alloc(0);
  let isFeeding = false;
  const isBusy = (): boolean =>
    inner.readableLength > 0 || requests.values().some(({ complete }) => complete);

  const advance = (): void => {
    if (isFeeding || !stream.writable) return;

    isFeeding = true;
    while (unread.length > 0 && !isBusy() && !peer.isMalformed && inner.writable) {
      const headEnd = unread.indexOf(END_OF_HEAD);
      const piece = headEnd < 0 ? unread : unread.subarray(0, headEnd + END_OF_HEAD.length);
      unread = unread.subarray(piece.length);
      inner.push(piece);
    }
    isFeeding = false;

    const isOver =
      peer.isMalformed || stream.readableEnded || (connection.isClosing && requests.size === 0);
    if (isBusy()) stream.pause();
    else if (isOver) inner.end();
    else stream.resume();
  };

  const peer: Peer = { connection, requests, goOn: advance, isMalformed: false };
  connection.wrapUp = advance;
  stream.on("end", advance).on("data", (chunk: Buffer) => {
    if (!inner.writable) return;
    unread = unread.length === 0 ? chunk : Buffer.concat([unread, chunk]);
    advance();
  });
  return peer;
}
