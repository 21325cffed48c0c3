// SPDX-License-Identifier: Apache-2.0
/**
 * Reads HTTP/1.1 responses with llhttp, the parser in Node.js.
 *
 * `http.request` wraps the same parser in two streams, an agent and a dozen listeners, which double the
 * cost of a probe. Node.js does not document the parser, so this file is its only user, and its test
 * runs on each supported version (decision 18).
 *
 * The parser is lenient, because an endpoint that browsers and curl can use must not be down. RFC 9112 §2.2
 * allows bare line feeds, as health scripts write them. Strictness guards against smuggled messages, which
 * are no danger here: no response is passed on.
 */
import { Duplex } from "node:stream";

const HEAD_SIZE_MAX = 256 * 1024;

export interface ResponseHead {
  readonly status: number;
  /** Names and values alternate. */
  readonly headers: readonly string[];
}

export interface BodyReader {
  /** The chunk is a copy, which it may keep. */
  data(chunk: Buffer): void;
  end(): void;
}

/** Returns null if the body is of no interest. */
export type OnResponse = (head: ResponseHead) => BodyReader | null;

interface Llhttp {
  initialize(type: number, resource: object, headSizeMax: number, leniency: number): void;
  execute(chunk: Buffer): number | Error;
  finish(): void;
  /** Callbacks are installed at the numeric indexes that the class exports, such as `kOnBody`. */
  [callback: number]: unknown;
}

type Callback = "kOnHeaders" | "kOnHeadersComplete" | "kOnBody" | "kOnMessageComplete";
type LlhttpClass = (new () => Llhttp) & Record<Callback | "RESPONSE" | "kLenientAll", number>;

let llhttpClass: LlhttpClass | undefined;

/** Takes the class from a connection of a server, because the module that exports it is deprecated. */
function findLlhttp(): LlhttpClass | undefined {
  if (llhttpClass !== undefined) return llhttpClass;

  const connection: Duplex & { parser?: object } = new Duplex({ read() {} });
  process.getBuiltinModule("node:http").createServer().emit("connection", connection);
  const found = connection.parser?.constructor as LlhttpClass | undefined;
  connection.destroy();
  if (found?.kLenientAll !== undefined) llhttpClass = found;
  return llhttpClass;
}

export const hasResponseParser = (): boolean => findLlhttp() !== undefined;

/** Return values that instruct llhttp how to continue after the headers. */
const NEXT = { readBody: 0, skipBody: 1, stop: 2 } as const;

/** Reads one response after each `begin`. */
export class ResponseParser {
  /** `switched`: the server has upgraded to another protocol. */
  phase: "head" | "body" | "complete" | "switched" = "head";
  /** Whether the connection can carry another request after this response. */
  isPersistent = false;

  readonly #class = findLlhttp()!;
  readonly #llhttp = new this.#class();
  #method = "";
  /** Is called with the head of the response, and returns the reader of its body. */
  #onResponse: OnResponse | null = null;
  #body: BodyReader | null = null;
  /** If there are many headers, llhttp passes them in several parts. */
  #headerParts: string[] = [];

  constructor() {
    const { kOnHeaders, kOnHeadersComplete, kOnBody, kOnMessageComplete } = this.#class;

    this.#llhttp[kOnHeaders] = (part: string[]) => {
      if (this.phase === "head") this.#headerParts.push(...part);
    };
    this.#llhttp[kOnHeadersComplete] = this.#takeHead.bind(this);
    this.#llhttp[kOnBody] = (chunk: Buffer) => this.#body?.data(chunk);
    this.#llhttp[kOnMessageComplete] = () => {
      // The end of an interim response (1xx) leaves the phase at "head", and is ignored.
      if (this.phase !== "body") return;
      this.phase = "complete";
      this.#body?.end();
      this.forget();
    };
  }

  begin(method: string, onResponse: OnResponse): void {
    this.phase = "head";
    this.#method = method;
    this.#onResponse = onResponse;
    this.#llhttp.initialize(this.#class.RESPONSE, this, HEAD_SIZE_MAX, this.#class.kLenientAll);
  }

  /** Returns the error if the octets are not HTTP. */
  push(chunk: Buffer): Error | null {
    const result = this.#llhttp.execute(chunk);
    return result instanceof Error ? result : null;
  }

  /** Call it when the connection has ended. That completes a body without a length. */
  finish(): void {
    this.#llhttp.finish();
  }

  /** Drops all references, so that a spare parser does not keep a page of megabytes alive. */
  forget(): void {
    this.#onResponse = null;
    this.#body = null;
    this.#headerParts.length = 0;
  }

  /**
   * llhttp calls this after the headers of each response. `headers` is undefined if they came in
   * parts. Returns a value of NEXT.
   */
  #takeHead(
    major: number,
    minor: number,
    headers: string[] | undefined,
    _method: unknown,
    _url: unknown,
    status: number,
    _statusText: unknown,
    isUpgrade: boolean,
    keepsAlive: boolean,
  ): number {
    // Parsing stops at an upgrade, and at a second response to one request. Either makes the
    // connection unusable.
    if (this.phase !== "head" || isUpgrade) {
      if (this.phase === "head") this.phase = "switched";
      this.isPersistent = false;
      return NEXT.stop;
    }

    const head = { status, headers: headers ?? this.#headerParts.splice(0) };
    const isInterim = status >= 100 && status < 200 && status !== 101;
    if (isInterim) return NEXT.skipBody;

    // llhttp assumes that a response without Content-Length ends with its connection, even if it
    // answers HEAD and therefore has no body (RFC 9112 §6.3).
    const isHead = this.#method === "HEAD";
    const staysOpen = isHead ? major === 1 && minor === 1 && !asksToClose(head) : keepsAlive;
    this.isPersistent = staysOpen && !closesSoon(head);

    this.phase = "body";
    this.#body = this.#onResponse!(head);
    // Status 304 (Not Modified) has no body either.
    return isHead || status === 304 ? NEXT.skipBody : NEXT.readBody;
  }
}

/** Whether the server announces an idle timeout of at most one second. */
function closesSoon(head: ResponseHead): boolean {
  return findHeaders(head, "keep-alive").some((value) => /^timeout=[01]\b/.test(value));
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
