// SPDX-License-Identifier: Apache-2.0
/**
 * HTTP/1.1 by the server of Node.js, one request after the other.
 *
 * That server parses all pipelined requests of a chunk at once, and closes when the client has closed
 * its side. So it does not get the connection, but a stream that is fed from it: the next request
 * when the socket has taken the last response, and never the end.
 */
import type { IncomingMessage } from "node:http";
import { Duplex } from "node:stream";
import { originForm, readHead } from "../../src/runtime/dataplane/stream/https-query.ts";
import type { Connection } from "./connections.ts";
import type { DnsContext } from "./dns.ts";
import { respond, whole } from "./https-reply.ts";

const END_OF_HEAD = "\r\n\r\n";

interface Peer {
  readonly connection: Connection;
  /** Their responses have not left. */
  readonly requests: Set<IncomingMessage>;
  readonly goOn: () => void;
  isMalformed: boolean;
}

export function createHttp1(
  context: DnsContext,
  path: string,
): (connection: Connection, stream: Duplex) => void {
  const peers = new WeakMap<object, Peer>();
  // Not imported as a module: every export would be made, and one loads a whole HTTP client.
  const { createServer } = process.getBuiltinModule("node:http");
  const server = createServer({ maxHeaderSize: 128 * 1024 }, (request, response) => {
    const { connection, requests, goOn } = peers.get(request.socket)!;
    requests.add(request);
    response.once("close", () => {
      requests.delete(request);
      goOn();
    });
    const { method = "", url = "", headers } = request;
    const head = readHead(
      { method, target: originForm(url), contentType: headers["content-type"] ?? "" },
      path,
    );
    whole(request, head, (found) => {
      // HTTP/1.1 cannot skip a body but by reading it, and a refused one may be endless.
      if (found.kind === "refused" && !request.complete) response.shouldKeepAlive = false;
      respond(context, connection, found, ({ status, headers: fields, body }) => {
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
    const inner = writingTo(stream);
    const peer = feed(connection, stream, inner);
    peers.set(inner, peer);
    server.emit("connection", inner);
    // After the listener of the parser.
    inner.on("data", peer.goOn);
    stream.resume();
  };
}

function writingTo(stream: Duplex): Duplex {
  const end = (): void => void stream.end().resume();
  const inner = new Duplex({
    read() {},
    // The head and the body of a response leave in one record.
    writev: (writes, done) => stream.write(Buffer.concat(writes.map(({ chunk }) => chunk)), done),
  });
  stream.once("close", () => inner.destroy());
  return inner.once("finish", end).once("close", end);
}

function feed(connection: Connection, stream: Duplex, inner: Duplex): Peer {
  const requests = new Set<IncomingMessage>();
  let unread: Buffer = Buffer.alloc(0);
  let isFeeding = false;
  const isBusy = (): boolean =>
    inner.readableLength > 0 || requests.values().some(({ complete }) => complete);
  const goOn = (): void => {
    if (isFeeding || !stream.writable) return;
    isFeeding = true;
    while (unread.length > 0 && !isBusy() && !peer.isMalformed && inner.writable) {
      const at = unread.indexOf(END_OF_HEAD);
      const piece = at < 0 ? unread : unread.subarray(0, at + END_OF_HEAD.length);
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
  const peer: Peer = { connection, requests, goOn, isMalformed: false };
  connection.wrapUp = goOn;
  stream.on("end", goOn).on("data", (chunk: Buffer) => {
    if (!inner.writable) return;
    unread = unread.length === 0 ? chunk : Buffer.concat([unread, chunk]);
    goOn();
  });
  return peer;
}
