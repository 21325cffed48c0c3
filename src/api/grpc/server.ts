// SPDX-License-Identifier: Apache-2.0
/**
 * gRPC over HTTP/2: the same routes, gate and audit log as those of REST.
 *
 * A method receives one message and returns one, or a stream of them with Watch, so only the
 * framing of the protocol is needed. Other requests over HTTP/2 get an error that refers to
 * HTTP/1.1, which is negotiated with clients that support both.
 *
 * Invariants
 *   R1  The body of a request is read only after the checks of gate.ts, and only up to `sizeMax`.
 *   R2  Every request ends with a gRPC status; a refusal has the text of its problem document.
 *
 * https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md
 */
import {
  createServer,
  type Http2Server,
  type Http2Session,
  type IncomingHttpHeaders,
  type ServerHttp2Stream,
} from "node:http2";
import { problemReply } from "../../http/problem.ts";
import type { Caller } from "../access.ts";
import type { Recorder } from "../carry-out.ts";
import type { Refused } from "../gate.ts";
import type { GrpcMethod } from "./methods.ts";
import { endCode, endWith, GRPC_MEDIA, type StreamLimits, UNIMPLEMENTED } from "./stream.ts";

export interface GrpcOptions extends Recorder, StreamLimits {
  /** Lets in or refuses. */
  admit(
    headers: IncomingHttpHeaders,
    stream: ServerHttp2Stream,
    row: GrpcMethod["row"],
  ): Caller | Refused;
  peerOf(stream: ServerHttp2Stream): string;
  readonly connectionsMax: number;
  onFailure(error: unknown, path: string): void;
}

export interface GrpcServer {
  /** Gets connections by its event `connection`; listens nowhere itself. */
  readonly server: Http2Server;
  /** Cuts all connections. */
  close(): void;
}

/** Calls at a time on one connection; a client queues further ones itself. */
const STREAMS_MAX = 256;

export function createGrpcServer(options: GrpcOptions): GrpcServer {
  let methods: ReadonlyMap<string, GrpcMethod> | null = null;
  // Loaded for the first request: it takes longer than the rest of the server, and most have none.
  const load = async (): Promise<ReadonlyMap<string, GrpcMethod>> => {
    const { createMethods } = await import("./methods.ts");
    methods ??= createMethods(options);
    return methods;
  };
  const server = createServer({ settings: { maxConcurrentStreams: STREAMS_MAX } });
  const close = boundSessions(server, options.connectionsMax);
  server.on("stream", (stream, headers) => {
    // A client that is gone wants no reply.
    stream.on("error", () => stream.destroy());
    const path = headers[":path"] ?? "";
    if (headers["content-type"]?.startsWith(GRPC_MEDIA) !== true) return refuseOthers(stream);
    const failed = (error: unknown): void => {
      options.onFailure(error, path);
      endWith(stream, problemReply(500, "An internal error occurred."));
    };
    const serve = (all: ReadonlyMap<string, GrpcMethod>): void => {
      if (stream.destroyed) return;
      const method = all.get(path);
      const caller = options.admit(headers, stream, method?.row ?? { role: "read" });
      if (!("role" in caller)) endWith(stream, caller.reply);
      else if (method === undefined) endCode(stream, UNIMPLEMENTED, `There is no method ${path}.`);
      else method.serve({ stream, headers, caller, failed });
    };
    if (methods === null) load().then(serve).catch(failed);
    else serve(methods);
  });
  return { server, close };
}

function refuseOthers(stream: ServerHttp2Stream): void {
  const { media, body } = problemReply(415, "HTTP/2 is for gRPC here. Use HTTP/1.1 for this path.");
  stream.respond({ ":status": 415, "content-type": media });
  stream.end(body);
}

/** Of too many connections the oldest gives way; what it returns cuts all. */
function boundSessions(server: Http2Server, connectionsMax: number): () => void {
  const sessions = new Set<Http2Session>();
  server.on("session", (session) => {
    sessions.add(session);
    session.once("close", () => sessions.delete(session));
    if (sessions.size <= connectionsMax) return;
    for (const oldest of sessions) return oldest.destroy();
  });
  return () => {
    for (const session of sessions) session.destroy();
  };
}
