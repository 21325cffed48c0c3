// SPDX-License-Identifier: Apache-2.0
/**
 * An `HttpLine` (http-line.ts) is one connection that sends the requests of probes, one at a time.
 * This one writes HTTP/1.1 directly to the socket, and parses the responses with http-parser.ts. It
 * is cheaper than the HTTP client of Node.js.
 */
import type { Connection } from "./connect.ts";
import type { RequestHeaders } from "./connection-pool.ts";
import { completeHeaders, type HttpLine, type HttpRequest } from "./http-line.ts";
import { ResponseParser } from "./http-parser.ts";

/** Idle time before TCP checks a kept connection. */
const KEEP_ALIVE_MS = 1000;

/**
 * Parsers are shared, because only a few of thousands of connections are reading a response at any
 * time.
 */
const spareParsers: ResponseParser[] = [];

export class DirectLine implements HttpLine {
  readonly #connection: Connection;
  /** The request that waits for its response. Null while the connection is idle. */
  #request: HttpRequest | null = null;
  /** Borrowed from `spareParsers`, from the first octet of a response to its end. */
  #parser: ResponseParser | null = null;
  #isClosed = false;
  /** The socket has been set up for idle times, after its first response. */
  #wasKept = false;
  /**
   * Caches the text of the last request. A connection has one target, so only other headers can
   * change it.
   */
  #lastRequestText: { readonly headers: RequestHeaders; readonly text: string | Error } | null =
    null;

  constructor(connection: Connection) {
    this.#connection = connection;
    const onEnd = () => this.#onEnd();
    connection.socket
      .on("data", (chunk: Buffer) => this.#onData(chunk))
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
    const { headers } = request;
    if (this.#lastRequestText?.headers !== headers)
      this.#lastRequestText = { headers, text: formatRequest(request) };

    const { text } = this.#lastRequestText;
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

  const headers = completeHeaders(request);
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
