// SPDX-License-Identifier: Apache-2.0
/**
 * Calls `grpc.health.v1.Health/Check` over HTTP/2, with or without TLS, and passes if the answer is
 * SERVING.
 *
 * Without TLS the connection begins with HTTP/2 at once (RFC 9113 §3.3), as every gRPC client does.
 */
import type {
  ClientHttp2Session,
  ClientHttp2Stream,
  IncomingHttpHeaders,
  IncomingHttpStatusHeader,
} from "node:http2";
import { TLSSocket } from "node:tls";
import { reasonOf } from "../../../base/common/reason.ts";
import { addressWithPort } from "../../health/targets.ts";
import type { ProbeTarget } from "../../health/types.ts";
import { authorityOf, type Connection } from "../connect.ts";
import {
  type RequestHeaders,
  type ReusableProtocol,
  type ReusedConnection,
  startPooledProbes,
} from "../connection-pool.ts";
import {
  attempt,
  NOT_THIS_PROTOCOL,
  type ProbeRunner,
  type ProbeTools,
  type Settle,
} from "../probe.ts";

/** Octets of an answer; the message has two, and five before it. */
const ANSWER_SIZE_MAX = 1024;

interface GrpcLine extends ReusedConnection {
  readonly session: ClientHttp2Session;
}

/** Loaded with the first probe, together with protobufjs. */
let messages: typeof import("./message.ts") | undefined;

const grpc: ReusableProtocol<GrpcLine> = { alpn: "h2", begin, ask };

export function startGrpcProbes(tools: ProbeTools): ProbeRunner {
  const runner = startPooledProbes(grpc, tools);
  return {
    async run(target) {
      try {
        // Before the attempt, so that loading does not count towards its timeout.
        messages ??= await import("./message.ts");
      } catch (error) {
        return attempt(target.probe.timeoutMs, (settle) => {
          settle.abstained(`the gRPC probe cannot be loaded: ${reasonOf(error)}`);
          return () => {};
        });
      }
      return runner.run(target);
    },
    retain: runner.retain,
  };
}

function begin(target: ProbeTarget, { socket }: Connection): GrpcLine | string {
  const isSecure = socket instanceof TLSSocket;
  if (isSecure && socket.alpnProtocol !== "h2") return NOT_THIS_PROTOCOL;
  // Of this URL only the scheme is used: each request names its authority itself.
  // Loaded with the first probe of this kind: most threads that know the kinds make none.
  const { connect } = process.getBuiltinModule("node:http2");
  const session = connect(`${isSecure ? "https" : "http"}://${addressWithPort(target)}`, {
    createConnection: () => socket,
  });
  // Its streams report what goes wrong while something is asked.
  session.on("error", () => {});
  // A kept connection holds up no end; the timer of an attempt does.
  session.unref();
  return {
    session,
    isOpen: () => !session.closed && !session.destroyed,
    // The session owns the socket. A reset behind its back fails where a shutdown is under way, and
    // leaves a descriptor that keeps the event loop busy for good.
    close: () => session.destroy(),
  };
}

type Headers = IncomingHttpHeaders & IncomingHttpStatusHeader;

function ask(
  target: ProbeTarget,
  line: GrpcLine,
  settle: Settle,
  closed: (error: Error) => void,
  metadata: RequestHeaders,
): void {
  const { service, timeoutMs } = target.probe;
  let asking: ClientHttp2Stream;
  try {
    asking = line.session.request({
      ":method": "POST",
      // Not left to Node, which adds the port also where it is that of the scheme.
      ":authority": authorityOf(target),
      ":path": "/grpc.health.v1.Health/Check",
      "grpc-timeout": `${timeoutMs}m`,
      "content-type": "application/grpc",
      te: "trailers",
      "user-agent": "azimuth-probe",
      ...metadata,
    });
  } catch (error) {
    closed(error as Error);
    return;
  }
  let head: Headers | null = null;
  let trailers: IncomingHttpHeaders = {};
  let body = Buffer.alloc(0);
  asking.on("response", (headers) => {
    head = headers;
  });
  asking.on("trailers", (headers) => {
    trailers = headers;
  });
  asking.on("data", (chunk: Buffer) => {
    if (body.length + chunk.length <= ANSWER_SIZE_MAX) body = Buffer.concat([body, chunk]);
    else settle.failed(`the answer has more than ${ANSWER_SIZE_MAX} bytes`);
  });
  asking.on("error", (error) => {
    if (head === null) closed(error);
    else settle.broken(error);
  });
  asking.on("close", () => {
    if (head === null) closed(Object.assign(new Error("closed"), { code: "ECONNRESET" }));
    else judge({ ...head, ...trailers }, body, settle);
  });
  asking.end(messages!.encodeRequest(service));
}

/** Without a message the status stands in the headers, which are trailers at the same time. */
function judge(headers: Headers, body: Buffer, settle: Settle): void {
  const status = headers["grpc-status"];
  if (headers[":status"] !== 200) {
    settle.failed(`status ${headers[":status"]}`);
  } else if (status === undefined) {
    settle.failed("the answer is not gRPC");
  } else if (status !== "0") {
    settle.failed(`gRPC status ${status}${meaningOf(String(status))}`);
  } else {
    const serving = messages!.decodeResponse(body);
    if (serving === "SERVING") settle.passed(serving);
    else settle.failed(serving ?? "the answer is not a health check response");
  }
}

/** The statuses that a health check ends with. */
function meaningOf(status: string): string {
  if (status === "5") return ", the service is unknown to the server";
  if (status === "12") return ", the server does not support health checks";
  if (status === "14") return ", unavailable";
  return "";
}
