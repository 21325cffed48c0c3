// SPDX-License-Identifier: Apache-2.0
/** One call of gRPC on its HTTP/2 stream: reads its messages, and ends it with a status. */
import type { ServerHttp2Stream } from "node:http2";
import { type Problem, problemReply, type Reply } from "../../http/problem.ts";
import { createFrameReader, framed } from "./frames.ts";

export const GRPC_MEDIA = "application/grpc";
export const UNIMPLEMENTED = 12;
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

/** Escaped characters of a status text. Clients drop the status if its metadata exceeds 8 KiB. */
const STATUS_TEXT_MAX = 4096;

export interface StreamLimits {
  /** Octets of one message. */
  readonly sizeMax: number;
  /** A message comes within this time. */
  readonly timeoutMs: number;
}

/**
 * Gives the messages of a stream one by one: the next comes only after `more` is called. So a unary
 * method runs once, whatever else the client sends. `onEnd` is called if no further one comes.
 */
export function readMessages(
  stream: ServerHttp2Stream,
  { sizeMax, timeoutMs }: StreamLimits,
  onMessage: (octets: Buffer, more: () => void) => void,
  onEnd = (): void => endWith(stream, problemReply(400, "The request has no complete message.")),
): void {
  const frames = createFrameReader(sizeMax);
  let isWanted = true;
  let hasEnded = false;
  const read = (): void => {
    const octets = frames.next();
    if (octets === null) {
      if (hasEnded) onEnd();
      return;
    }
    isWanted = false;
    if (typeof octets === "string") {
      if (octets === "compressed") endCode(stream, UNIMPLEMENTED, "Compression is not supported.");
      else endWith(stream, problemReply(413, `The message has more than ${sizeMax} bytes.`));
      stream.close();
      return;
    }
    // The method may take longer than its message did.
    stream.setTimeout(0);
    onMessage(octets, () => {
      isWanted = true;
      stream.resume();
      read();
    });
  };
  stream.setTimeout(timeoutMs, () => stream.close());
  stream.on("data", (part: Buffer) => {
    frames.push(part);
    if (isWanted) read();
    else stream.pause();
  });
  stream.on("end", () => {
    hasEnded = true;
    if (isWanted) read();
  });
}

/** Sends the head of a reply with the status OK; false if the stream is gone or has one. */
export function begin(stream: ServerHttp2Stream, etag?: string): boolean {
  if (isAnswered(stream)) return false;
  stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
  const head = { ":status": 200, "content-type": GRPC_MEDIA, ...(etag && { etag }) };
  stream.respond(head, { waitForTrailers: true });
  return true;
}

export function sendOne(stream: ServerHttp2Stream, message: Buffer, etag?: string): void {
  if (begin(stream, etag)) stream.end(framed(message));
}

/** Ends the call with the text of a problem document. */
export function endWith(stream: ServerHttp2Stream, { status, document }: Reply): void {
  const { detail, reasons = [] } = document as Problem;
  endCode(stream, CODES[status] ?? UNKNOWN, detail, reasons);
}

export function endCode(
  stream: ServerHttp2Stream,
  code: number,
  detail: string,
  reasons: readonly string[] = [],
): void {
  if (isAnswered(stream)) return;
  const words = { "grpc-status": String(code), "grpc-message": statusText(detail, reasons) };
  stream.respond({ ":status": 200, "content-type": GRPC_MEDIA, ...words }, { endStream: true });
}

const isAnswered = (stream: ServerHttp2Stream): boolean =>
  stream.destroyed || stream.closed || stream.headersSent;

/** The detail, as many reasons as fit, and the number of the others. */
export function statusText(detail: string, reasons: readonly string[]): string {
  let text = escaped(detail);
  for (const [i, reason] of reasons.entries()) {
    const line = escaped(`\n${reason}`);
    if (text.length + line.length > STATUS_TEXT_MAX) {
      return text + escaped(`\nand ${reasons.length - i} more`);
    }
    text += line;
  }
  return text;
}

/** Percent-encoded, and cut between two characters at half of the limit. */
function escaped(line: string): string {
  let text = "";
  for (const character of line) {
    if (text.length >= STATUS_TEXT_MAX / 2) return `${text}...`;
    text += /[ -$&-~]/.test(character) ? character : encodeURIComponent(character.toWellFormed());
  }
  return text;
}
