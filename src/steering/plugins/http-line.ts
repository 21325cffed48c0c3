// SPDX-License-Identifier: Apache-2.0
/**
 * Sends the HTTP/1.1 requests of probes and of requests for load. An `HttpLine` is one connection
 * that carries requests without a body, one at a time. It writes them directly to the socket, and
 * http-parser.ts reads the responses.
 *
 * Invariant
 *   own-response  A connection is reused only after the end of a response, and is closed if the server
 *       sends anything in between. So an old response cannot be mistaken for that of the next request.
 */
import type { ProbeTarget } from "../health/types.ts";
import { buildProbeAuthority, type Connection } from "./connect.ts";
import {
  type RequestHeaders,
  type ReusableProtocol,
  startPooledProbes,
} from "./connection-pool.ts";
import { hasResponseParser, type OnResponse, ResponseParser } from "./http-parser.ts";
import type { ProbeRunner, ProbeTools, Settle } from "./probe.ts";

/** Idle time before TCP checks a kept connection. */
const KEEP_ALIVE_MS = 1000;

/**
 * Parsers are shared, because only a few of thousands of connections are reading a response at any
 * time.
 */
const spareParsers: ResponseParser[] = [];

export interface HttpRequest {
  readonly target: ProbeTarget;
  /** Headers in addition to Host and User-Agent. Names are in lower case. */
  readonly headers: RequestHeaders;
  readonly settle: Settle;
  /** Called instead of `settle` if the connection ends before there is a response. */
  readonly closed: (error: Error) => void;
  readonly onResponse: OnResponse;
}

export function startHttpRequests(
  ask: ReusableProtocol<HttpLine>["ask"],
  tools: ProbeTools,
): ProbeRunner {
  const begin = (_: ProbeTarget, connection: Connection) => new HttpLine(connection);
  return startPooledProbes({ alpn: "http/1.1", readsDirectly: true, begin, ask }, tools);
}

export class HttpLine {
  readonly #connection: Connection;
  /** The request that waits for its response. Null while the connection is idle. */
  #request: HttpRequest | null = null;
  /** Borrowed from `spareParsers`, from the first octet of a response to its end. */
  #parser: ResponseParser | null = null;
  #isClosed = false;
  /** The socket has been set up for idle times, after its first response. */
  #wasKept = false;
  /** The text of the last request. Address and port of a connection never change. */
  #formatted: {
    probe: ProbeTarget["probe"];
    headers: RequestHeaders;
    text: string | Error;
  } | null = null;

  constructor(connection: Connection) {
    this.#connection = connection;
    const onEnd = () => this.#onEnd();
    connection.read((chunk) => this.#onData(chunk));
    connection.socket
      .on("error", (error) => this.#fail(error))
      .on("end", onEnd)
      .on("close", onEnd);
  }

  isOpen(): boolean {
    return !this.#isClosed && this.#request === null;
  }

  close(): void {
    if (!this.#isClosed) this.#connection.drop();
    this.#isClosed = true;
  }

  send(request: HttpRequest): void {
    if (!hasResponseParser()) {
      request.settle.abstained(`HTTP probes do not work with Node.js ${process.versions.node}`);
      return;
    }

    const {
      headers,
      target: { probe },
    } = request;
    if (this.#formatted?.probe !== probe || this.#formatted.headers !== headers)
      this.#formatted = { probe, headers, text: formatRequest(request) };

    const { text } = this.#formatted;
    if (typeof text !== "string") {
      request.settle.broken(text);
      return;
    }

    this.#request = request;
    this.#connection.socket.write(text, "latin1");
  }

  #onData(chunk: Buffer): void {
    const request = this.#request;
    // Data that answers no request would be mistaken for the next response.
    if (request === null) {
      this.close();
      return;
    }

    if (this.#parser === null) {
      this.#parser = spareParsers.pop() ?? new ResponseParser();
      this.#parser.begin(request.target.probe.method, request.onResponse);
    }

    const error = this.#parser.push(chunk);
    const { phase, isPersistent } = this.#parser;
    if (error !== null) this.#fail(error);
    else if (phase === "switched") this.#fail(createError("ECONNRESET"));
    else if (phase === "complete") this.#complete(isPersistent);
  }

  #complete(isPersistent: boolean): void {
    const { socket } = this.#connection;
    this.#endRequest();
    if (this.#isClosed) return;

    if (!isPersistent) {
      this.#isClosed = true;
      socket.destroySoon();
    } else if (!this.#wasKept) {
      this.#wasKept = true;
      // An idle connection need not keep the thread alive. During an attempt, its deadline does.
      socket.setKeepAlive(true, KEEP_ALIVE_MS).unref();
    }
  }

  #onEnd(): void {
    this.#isClosed = true;
    this.#connection.socket.destroy();
    // The end of the connection completes a body that has no length.
    this.#parser?.finish();

    if (this.#parser?.phase === "complete") this.#endRequest();
    else if (this.#request !== null) this.#fail(createError("ECONNRESET"));
  }

  #fail(error: NodeJS.ErrnoException): void {
    const request = this.#request;
    const isAnswered = this.#parser !== null && this.#parser.phase !== "head";
    this.#endRequest();
    this.close();

    const isClosedByPeer = error.code === "ECONNRESET" || error.code === "EPIPE";
    // A close before a complete head goes to `closed`, which retries if the connection was reused.
    // `broken` ends the attempt with the error.
    if (isClosedByPeer && !isAnswered) request?.closed(error);
    else request?.settle.broken(error);
  }

  #endRequest(): void {
    if (this.#parser !== null) {
      this.#parser.forget();
      spareParsers.push(this.#parser);
    }
    this.#parser = null;
    this.#request = null;
  }
}

/**
 * Refuses a path or a header value with an illegal character, such as a line break. Header names
 * were checked with the configuration.
 */
function formatRequest(request: HttpRequest): string | Error {
  const { method, path } = request.target.probe;
  if (/[^!-\xff]/.test(path)) return createError("ERR_UNESCAPED_CHARACTERS");

  const host = buildProbeAuthority(request.target);
  const headers: RequestHeaders = { host, "user-agent": "azimuth-probe", ...request.headers };
  let text = `${method} ${path || "/"} HTTP/1.1\r\n`;
  for (const name in headers) {
    if (/[^\t -~\x80-\xff]/.test(headers[name]!)) return createError("ERR_INVALID_CHAR");
    text += `${name}: ${headers[name]}\r\n`;
  }
  return `${text}Connection: keep-alive\r\n\r\n`;
}

function createError(code: string): NodeJS.ErrnoException {
  return Object.assign(new Error(code), { code });
}
