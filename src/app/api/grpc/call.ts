// SPDX-License-Identifier: Apache-2.0
/**
 * The types that all gRPC methods share (options, one call, one method), and the translation of an
 * HTTP problem into a gRPC status.
 */
import type { Writable } from "node:stream";
import type { Metadata } from "@grpc/grpc-js";
import type { Problem, Reply } from "../../../runtime/http/problem.ts";
import type { RouteRow } from "../../../runtime/http/route.ts";
import type { Caller } from "../access.ts";
import type { Passer } from "../carry-out.ts";
import type { GateRequest, Refused } from "../gate.ts";

export interface GrpcOptions extends Passer {
  /** The same access check as for REST (gate.ts). */
  admit(
    request: Pick<GateRequest, "headers" | "method" | "peer" | "tls">,
    row: Partial<RouteRow>,
  ): Caller | Refused;
  readonly connectionsMax: number;
  /** Octets of one message. */
  readonly sizeMax: number;
  /** A request must arrive within this time. */
  readonly timeoutMs: number;
  onFailure(error: unknown, path: string): void;
}

/** A call that has passed the gate. */
export interface Call {
  readonly caller: Caller;
  readonly peer: string;
  readonly metadata: Metadata;
  /** The messages of the reply. Ending it sends the status OK. */
  readonly replies: Writable;
  /** Sends the headers of the reply. The first message does that as well. */
  begin(etag?: string): void;
  /** Ends the call with the text of a problem document. */
  refuse(problem: Reply): void;
  /** Closes the connection, which alone frees a message that the client does not read. */
  disconnect(): void;
  /** Logs what the method has thrown, and ends the call. */
  fail(error: unknown): void;
}

export interface GrpcMethod {
  /** The route's fields that the access check needs. */
  readonly row: Partial<RouteRow>;
  /** Whether the client may send any number of messages, and not exactly one. */
  readonly takesStream?: true;
  /** Handles one message. The next one of a stream is read only after `next` is called. */
  handle(call: Call, message: Buffer, next: () => void): void;
}

const UNKNOWN = 2;
/** Codes of gRPC by status of HTTP. */
const CODES: Readonly<Record<number, number>> = {
  400: 3,
  401: 16,
  403: 7,
  404: 5,
  409: 10,
  412: 10,
  413: 8,
  421: 7,
  422: 9,
  429: 8,
  500: 13,
  503: 14,
};

/** Characters of a status text on the wire. Clients drop a status whose metadata exceeds 8 KiB. */
const STATUS_TEXT_MAX = 4096;

export function replyToGrpcStatus({ status, document }: Reply): { code: number; details: string } {
  const { detail, reasons = [] } = document as Problem;
  return { code: CODES[status] ?? UNKNOWN, details: formatGrpcStatusText(detail, reasons) };
}

/** The detail, as many reasons as fit, and the number of the others. */
export function formatGrpcStatusText(detail: string, reasons: readonly string[]): string {
  let text = shortenLine(detail);
  let size = wireSize(text);
  for (const [i, reason] of reasons.entries()) {
    const line = shortenLine(`\n${reason}`);
    size += wireSize(line);
    if (size > STATUS_TEXT_MAX) return `${text}\nand ${reasons.length - i} more`;
    text += line;
  }
  return text;
}

const wireSize = (text: string): number => encodeURI(text).length;

/**
 * Cuts a line between two characters, at half of the limit. The library throws on a lone surrogate.
 */
function shortenLine(line: string): string {
  let text = "";
  let size = 0;
  for (const character of line.toWellFormed()) {
    if (size >= STATUS_TEXT_MAX / 2) return `${text}...`;
    text += character;
    size += wireSize(character);
  }
  return text;
}
