// SPDX-License-Identifier: Apache-2.0
/**
 * Sends the HTTP/1.1 requests of probes and of requests for load. An `HttpLine` is one connection
 * that carries requests without a body, one at a time.
 *
 * Node's agent decides whether a connection can be used again (RFC 9112 §9.3). Each connection has its own
 * agent, which cannot open another one, so it is known which connection a request uses.
 *
 * Invariant
 *   own-response  A connection is reused only after the end of a response, and is closed if the server
 *       sends anything in between. So an old response cannot be mistaken for that of the next request.
 */
import type { Agent, ClientRequest, IncomingMessage } from "node:http";
import { loadHttpModule } from "../../base/system/http-client.ts";
import type { ProbeTarget } from "../health/types.ts";
import { buildProbeAuthority, type Connection } from "./connect.ts";
import {
  type RequestHeaders,
  type ReusableProtocol,
  startPooledProbes,
} from "./connection-pool.ts";
import type { ProbeRunner, ProbeTools, Settle } from "./probe.ts";

const HEAD_SIZE_MAX = 256 * 1024;

/** The error for a response with status 101. It is reported like a reset connection. */
const SWITCHED = Object.assign(new Error("the server switched protocols"), { code: "ECONNRESET" });

export interface HttpRequest {
  readonly target: ProbeTarget;
  /** Headers in addition to Host and User-Agent. Names are in lower case. */
  readonly headers: RequestHeaders;
  readonly settle: Settle;
  /** Called instead of `settle` if the connection ends before there is a response. */
  readonly closed: (error: Error) => void;
  readonly onResponse: OnResponse;
}

export interface ResponseHead {
  readonly status: number;
  /** Names and values alternate. */
  readonly headers: readonly string[];
}

export interface BodyReader {
  data(chunk: Buffer): void;
  end(): void;
}

/** Returns null if the body is of no interest. */
export type OnResponse = (head: ResponseHead) => BodyReader | null;

export function startHttpRequests(
  ask: ReusableProtocol<HttpLine>["ask"],
  tools: ProbeTools,
): ProbeRunner {
  const begin = (_: ProbeTarget, connection: Connection) => new HttpLine(connection);
  return startPooledProbes({ alpn: "http/1.1", begin, ask }, tools);
}

export class HttpLine {
  readonly #connection: Connection;
  readonly #agent: Agent;
  /** The last request is kept only until its response is complete. */
  #exchange: Exchange | null = null;

  constructor(connection: Connection) {
    const { socket } = connection;
    this.#connection = connection;
    this.#agent = new (loadHttpModule(false).Agent)({ keepAlive: true });
    this.#agent.createConnection = () => socket;

    // Data outside a response closes the connection (invariant own-response). This
    // listener runs before the client's, so it sees the state before each chunk.
    socket.on("data", () => {
      if (this.#exchange === null || this.#exchange.isComplete()) this.close();
    });
  }

  isOpen(): boolean {
    // The agent lists the socket as free once a response has ended and allows another request.
    return this.#connection.socket.writable && Object.keys(this.#agent.freeSockets).length > 0;
  }

  close(): void {
    if (!this.#connection.socket.destroyed) this.#connection.drop();
  }

  send(request: HttpRequest): void {
    const { target, settle } = request;
    const { method, path } = target.probe;
    const headers = {
      host: buildProbeAuthority(target),
      "user-agent": "azimuth-probe",
      ...request.headers,
    };

    try {
      const clientRequest = loadHttpModule(false).request({
        agent: this.#agent,
        method,
        path,
        // A list is sent as it is, and with less work than an object.
        headers: [...Object.entries(headers).flat(), "Connection", "keep-alive"],
        maxHeaderSize: HEAD_SIZE_MAX,
        // An endpoint that browsers and curl can use must not be down. RFC 9112 §2.2 allows bare line feeds, as
        // health scripts write them. Strictness guards against smuggled messages, but no response is passed on.
        insecureHTTPParser: true,
      });
      this.#exchange = new Exchange(request, clientRequest, () => (this.#exchange = null));
    } catch (error) {
      // Node throws if the path or a header has an illegal character, such as a line break.
      settle.broken(error as NodeJS.ErrnoException);
    }
  }
}

/** One request and its response. */
class Exchange {
  readonly #request: HttpRequest;
  readonly #clientRequest: ClientRequest;
  readonly #onEnd: () => void;
  #response: IncomingMessage | null = null;
  /** Receives the body. Null if the probe does not read it, or when it has ended. */
  #body: BodyReader | null = null;

  constructor(request: HttpRequest, clientRequest: ClientRequest, onEnd: () => void) {
    this.#request = request;
    this.#clientRequest = clientRequest;
    this.#onEnd = onEnd;

    // Headers are limited by their size only, not by their number.
    clientRequest.maxHeadersCount = 0;
    clientRequest
      .on("response", (response) => this.#takeHead(response))
      .on("error", (error) => this.#fail(error))
      // Without a listener, Node closes the connection after status 101 and reports nothing.
      .on("upgrade", () => request.settle.broken(SWITCHED))
      .end();
  }

  isComplete(): boolean {
    return this.#response?.complete === true;
  }

  #takeHead(response: IncomingMessage): void {
    const head = { status: response.statusCode!, headers: response.rawHeaders };

    // Node assumes that a response without Content-Length ends with its connection, even if it
    // answers HEAD and therefore has no body (RFC 9112 §6.3).
    if (this.#clientRequest.method === "HEAD")
      this.#clientRequest.shouldKeepAlive = response.httpVersion === "1.1" && !asksToClose(head);

    this.#response = response;
    this.#body = this.#request.onResponse(head);
    response
      .on("data", (chunk: Buffer) => this.#body?.data(chunk))
      .on("end", () => this.#finish())
      .on("error", (error) => this.#fail(error));
  }

  #finish(): void {
    this.#body?.end();
    this.#body = null;
    this.#onEnd();
  }

  #fail(error: NodeJS.ErrnoException): void {
    // The error arrives before body data that preceded it in the same packet. That data may decide
    // the probe, as with a Content-Length that is too small, so it is read first. Each read emits
    // "data".
    while (this.#response?.read());
    if (this.isComplete()) this.#finish();

    const isClosedByPeer = error.code === "ECONNRESET" || error.code === "EPIPE";
    // A close before any response goes to `closed`, which retries if the connection was reused.
    // `broken` ends the attempt with the error.
    if (isClosedByPeer && this.#response === null) this.#request.closed(error);
    else this.#request.settle.broken(error);
  }
}

/** The values of all headers with this lower-case name. */
export function findHeaders({ headers }: ResponseHead, name: string): string[] {
  const values: string[] = [];
  for (let i = 0; i < headers.length; i += 2) {
    const headerName = headers[i]!;
    if (headerName.length !== name.length) continue;
    if (headerName.toLowerCase() === name) values.push(headers[i + 1]!);
  }
  return values;
}

export function isCompressed(head: ResponseHead): boolean {
  return !/^(identity)?$/i.test(findHeaders(head, "content-encoding").join());
}

/** Whether the response has `Connection: close` (RFC 9112 §9.3). */
function asksToClose(head: ResponseHead): boolean {
  return findHeaders(head, "connection").some((value) => /\bclose\b/i.test(value));
}
