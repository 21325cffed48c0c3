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
import { buildProbeAuthority, type Connection } from "../connect.ts";
import {
  type RequestHeaders,
  type ReusableProtocol,
  type ReusedConnection,
  startPooledProbes,
} from "../connection-pool.ts";
import {
  NOT_THIS_PROTOCOL,
  type ProbeRunner,
  type ProbeTools,
  runProbeAttempt,
  type Settle,
} from "../probe.ts";

/**
 * The limit for a response body, in octets. A normal one has a prefix of five and a message of two.
 */
const ANSWER_SIZE_MAX = 1024;

/** One HTTP/2 connection, which is kept from one probe to the next. */
interface GrpcLine extends ReusedConnection {
  readonly session: ClientHttp2Session;
}

/** Loaded with the first probe, together with protobufjs. */
let messages: typeof import("./message.ts") | undefined;

const grpc: ReusableProtocol<GrpcLine> = { alpn: "h2", begin: beginSession, ask: sendHealthCheck };

export function startGrpcProbes(tools: ProbeTools): ProbeRunner {
  const runner = startPooledProbes(grpc, tools);
  return {
    async run(target) {
      try {
        // Before the attempt, so that loading does not count towards its timeout.
        messages ??= await import("./message.ts");
      } catch (error) {
        // This attempt only builds the result: the prober abstains (gives no verdict), and has
        // nothing to clean up.
        return runProbeAttempt(target.probe.timeoutMs, (settle) => {
          settle.abstained(`the gRPC probe cannot be loaded: ${reasonOf(error)}`);
          return () => {};
        });
      }
      return runner.run(target);
    },
    retain: runner.retain,
  };
}

/** Starts HTTP/2 on a new connection. A string is the reason why the probe fails. */
function beginSession(target: ProbeTarget, { socket }: Connection): GrpcLine | string {
  const isSecure = socket instanceof TLSSocket;
  if (isSecure && socket.alpnProtocol !== "h2") return NOT_THIS_PROTOCOL;

  // The module is loaded with the first probe of this kind, because most threads never send one.
  const { connect } = process.getBuiltinModule("node:http2");
  // Only the scheme of this URL is used: each request sets its own authority.
  const session = connect(`${isSecure ? "https" : "http"}://${addressWithPort(target)}`, {
    createConnection: () => socket,
  });

  // Errors during a request are reported by its stream.
  session.on("error", () => {});
  // An idle connection must not keep the thread alive. During an attempt, its timer does.
  session.unref();

  return {
    session,
    isOpen: () => !session.closed && !session.destroyed,
    // The session owns the socket. Resetting the socket directly fails during a shutdown, and
    // leaves a descriptor that keeps the event loop busy forever.
    close: () => session.destroy(),
  };
}

type Headers = IncomingHttpHeaders & IncomingHttpStatusHeader;

/**
 * Sends one check, and reports its result to `settle`. If the connection ends before the response
 * headers, it calls `closed` instead, so that a reused connection can be replaced and the check
 * repeated.
 */
function sendHealthCheck(
  target: ProbeTarget,
  line: GrpcLine,
  settle: Settle,
  closed: (error: Error) => void,
  metadata: RequestHeaders,
): void {
  const { service, timeoutMs } = target.probe;
  let stream: ClientHttp2Stream;
  try {
    stream = line.session.request({
      ":method": "POST",
      // Set explicitly, because Node would add the port even if it is the scheme's default.
      ":authority": buildProbeAuthority(target),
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

  stream.on("response", (headers) => {
    head = headers;
  });
  stream.on("trailers", (headers) => {
    trailers = headers;
  });
  stream.on("data", (chunk: Buffer) => {
    if (body.length + chunk.length <= ANSWER_SIZE_MAX) body = Buffer.concat([body, chunk]);
    else settle.failed(`the answer has more than ${ANSWER_SIZE_MAX} bytes`);
  });
  stream.on("error", (error) => {
    if (head === null) closed(error);
    else settle.broken(error);
  });
  stream.on("close", () => {
    if (head === null) closed(Object.assign(new Error("closed"), { code: "ECONNRESET" }));
    else judgeResponse({ ...head, ...trailers }, body, settle);
  });

  stream.end(messages!.encodeRequest(service));
}

/**
 * `headers` includes the trailers. A response without a message has its gRPC status in the headers.
 */
function judgeResponse(headers: Headers, body: Buffer, settle: Settle): void {
  const status = headers["grpc-status"];
  if (headers[":status"] !== 200) {
    settle.failed(`status ${headers[":status"]}`);
  } else if (status === undefined) {
    settle.failed("the answer is not gRPC");
  } else if (status !== "0") {
    settle.failed(`gRPC status ${status}${explainGrpcStatus(String(status))}`);
  } else {
    const serving = messages!.decodeResponse(body);
    if (serving === "SERVING") settle.passed(serving);
    else settle.failed(serving ?? "the answer is not a health check response");
  }
}

/** Explains the gRPC error codes that are usual for a health check. */
function explainGrpcStatus(status: string): string {
  if (status === "5") return ", the service is unknown to the server";
  if (status === "12") return ", the server does not support health checks";
  if (status === "14") return ", unavailable";
  return "";
}
