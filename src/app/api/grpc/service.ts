// SPDX-License-Identifier: Apache-2.0
/**
 * Serves the methods with @grpc/grpc-js, behind the same access check as REST (gate.ts). The
 * library does not listen itself: it is given connections whose TLS handshake is done.
 *
 * The library itself refuses unknown methods and requests that are not gRPC, without reading them.
 *
 * Invariants
 *   R1  The messages of a call are read only after the checks of gate.ts, and only up to `sizeMax`.
 *   R2  Every call ends with a gRPC status; a refusal has the text of its problem document.
 *   R3  Nothing is decompressed: health may be open to all, and a kilobyte can expand to a megabyte.
 *   R4  The deadline of a call is left to its client, which cancels the call then.
 */
import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import {
  logVerbosity,
  Metadata,
  Server,
  ServerCredentials,
  type ServerDuplexStream,
  ServerInterceptingCall,
  type ServerInterceptingCallInterface,
  type ServerWritableStream,
  setLogVerbosity,
  status,
} from "@grpc/grpc-js";
import { problemReply } from "../../../runtime/http/problem.ts";
import { BUSY, queueWork } from "../../../runtime/http/work-queue.ts";
import { plainAddress } from "../pace.ts";
import { type Call, type GrpcMethod, type GrpcOptions, replyToGrpcStatus } from "./call.ts";
import { createMethods } from "./methods.ts";

export interface GrpcService {
  serve(socket: Socket): void;
}

export interface SocketEnds {
  readonly localAddress?: string | undefined;
  readonly remoteAddress?: string | undefined;
  readonly remotePort?: number | undefined;
}

/** Finds the socket of a connection by its addresses, for its client certificate. */
type SocketFinder = (ends: SocketEnds) => Socket | undefined;
type OneRequest = ServerWritableStream<Buffer, Buffer>;
type ManyRequests = ServerDuplexStream<Buffer, Buffer>;

/** Concurrent calls on one connection; a client queues further ones itself. */
const STREAMS_MAX = 256;
/** Buffered for one connection. This is the default of Node.js, which the library would lift. */
const SESSION_MB_MAX = 10;

const TOO_SLOW = { code: status.DEADLINE_EXCEEDED, details: "The request did not arrive in time." };

/**
 * The caller that the interceptor admitted. The key is the call's metadata, which the handler gets
 * too.
 */
const admitted = new WeakMap<Metadata, Pick<Call, "caller" | "peer" | "disconnect">>();

export function createGrpcService(options: GrpcOptions, findSocket: SocketFinder): GrpcService {
  // The library would print each malformed header of any client, with its value.
  setLogVerbosity(logVerbosity.NONE);
  const methods = createMethods(options);
  const server = new Server({
    "grpc.enable_channelz": 0,
    "grpc.max_concurrent_streams": STREAMS_MAX,
    "grpc.max_receive_message_length": options.sizeMax,
    "grpc-node.max_session_memory": SESSION_MB_MAX,
    interceptors: [
      ({ path }, call) => interceptCall(options, methods.get(path)!, call, findSocket),
    ],
  });

  // Messages are decoded by the methods, in their turn in the work queue.
  const passThrough = (octets: Buffer): Buffer => octets;
  for (const [path, method] of methods) {
    // On the wire, a single reply is a stream of one message.
    const kind = method.takesStream ? "bidi" : "serverStream";
    const handler = (stream: OneRequest | ManyRequests): void => serveCall(options, method, stream);
    server.register(path, handler, passThrough, passThrough, kind);
  }

  // "Insecure" only means that the library adds no TLS of its own.
  const injector = server.createConnectionInjector(ServerCredentials.createInsecure());
  return { serve: (socket) => injector.injectConnection(socket) };
}

/**
 * Intercepts a call and checks its access. The library reads messages only after the metadata is
 * passed on (R1).
 */
function interceptCall(
  { admit, timeoutMs }: GrpcOptions,
  { row, takesStream }: GrpcMethod,
  call: ServerInterceptingCallInterface,
  findSocket: SocketFinder,
): ServerInterceptingCall {
  refuseCompression(call);
  ignoreDeadline(call);

  // Limits the wait for the request: for the first message of a stream, and otherwise for the end
  // of the client's sending.
  let timer: NodeJS.Timeout | undefined;
  const onReceiveMetadata = (metadata: Metadata, pass: (metadata: Metadata) => void): void => {
    const ends = call.getConnectionInfo();
    const socket = findSocket(ends);
    const peer = plainAddress(ends.remoteAddress ?? "");
    const headers = { ...(metadata.getMap() as Record<string, string>), host: call.getHost() };
    const tls = socket instanceof TLSSocket ? socket : null;

    const caller = admit({ headers, method: "POST", peer, tls }, row);
    // A result without `role` is a refusal.
    if (!("role" in caller)) call.sendStatus(replyToGrpcStatus(caller.reply));
    else {
      admitted.set(metadata, { caller, peer, disconnect: () => socket?.destroy() });
      timer = setTimeout(() => call.sendStatus(TOO_SLOW), timeoutMs).unref();
      pass(metadata);
    }
  };

  return new ServerInterceptingCall(call, {
    start: (next) =>
      next({
        onReceiveMetadata,
        onReceiveMessage(message, pass) {
          if (takesStream) clearTimeout(timer);
          pass(message);
        },
        onReceiveHalfClose(pass) {
          clearTimeout(timer);
          pass();
        },
        onCancel: () => clearTimeout(timer),
      }),
  });
}

/**
 * Keeps the library from decompressing (R3). It has no option for that. With an encoding that it
 * does not know, it refuses compressed messages and takes the others, such as short ones of a
 * client with gzip. The field is private, so the library's version is pinned.
 */
function refuseCompression(call: ServerInterceptingCallInterface): void {
  Reflect.set(call, "incomingEncoding", "any");
}

/**
 * Leaves the deadline to the client (R4). The library counts the milliseconds of a deadline in 32
 * bits, so one of more than 24 days may end the call at once. Its timer is a private field too.
 */
function ignoreDeadline(call: ServerInterceptingCallInterface): void {
  clearTimeout(Reflect.get(call, "deadlineTimer"));
}

function serveCall(
  options: GrpcOptions,
  method: GrpcMethod,
  stream: OneRequest | ManyRequests,
): void {
  const call = createCall(options, stream);
  // Queues one message. The method calls `next` when it wants the following one.
  const handle = (message: Buffer, next: () => void): void => {
    const isQueued = queueWork(method.row.id ?? stream.getPath(), () => {
      try {
        if (!stream.cancelled) method.handle(call, message, next);
      } catch (error) {
        call.fail(error);
      }
    });
    if (!isQueued) call.refuse(BUSY);
  };

  // A call with a single request. The rest of the function is for a stream of requests.
  if ("request" in stream) {
    handle(stream.request, () => {});
    return;
  }

  call.begin();
  // The event `end` would come while the last message still waits for its turn.
  const messages = stream.iterator({ destroyOnReturn: false });
  const read = (): void => {
    messages.next().then(
      ({ done, value }) => (done ? stream.end() : handle(value, read)),
      () => stream.destroy(),
    );
  };
  read();
}

function createCall({ onFailure }: GrpcOptions, stream: OneRequest | ManyRequests): Call {
  const refuse: Call["refuse"] = (problem) => void stream.emit("error", replyToGrpcStatus(problem));
  return {
    ...admitted.get(stream.metadata)!,
    metadata: stream.metadata,
    replies: stream,
    begin(etag) {
      const head = new Metadata();
      if (etag !== undefined) head.set("etag", etag);
      stream.sendMetadata(head);
    },
    refuse,
    fail(error) {
      onFailure(error, stream.getPath());
      refuse(problemReply(500, "An internal error occurred."));
    },
  };
}
