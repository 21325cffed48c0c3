// SPDX-License-Identifier: Apache-2.0
/**
 * Streams a reply that is generated piece by piece, such as a zone of a million records. It is
 * never in memory as a whole, and other work runs between its pieces.
 */
import type { OutgoingHttpHeaders, ServerResponse } from "node:http";
import { finishInSlices } from "../../runtime/http/work-queue.ts";

/** Characters that are written at once. A shorter reply has a Content-Length. */
const WRITE_SIZE = 64 * 1024;
/** A client that reads nothing for this long loses its connection, because its reply holds memory. */
export const STALL_MS = 30_000;

/** If a piece cannot be made, it ends the connection and rejects. */
export async function sendPieces(
  response: ServerResponse,
  status: number,
  headers: OutgoingHttpHeaders,
  pieces: Iterable<string>,
): Promise<void> {
  const iterator = pieces[Symbol.iterator]();
  try {
    while (!response.destroyed) {
      const { text, isLast } = await gatherChunk(iterator);
      if (!response.headersSent) {
        const length = isLast ? { "content-length": Buffer.byteLength(text) } : {};
        response.writeHead(status, { ...headers, ...length });
      }
      if (isLast || response.req.method === "HEAD") return endInTime(response, text, "utf8");
      if (!response.write(text)) await waitForDrain(response);
    }
  } catch (error) {
    response.destroy();
    throw error;
  }
}

/** Sends the last text of a reply, and closes the connection if the client stops reading it. */
export function endInTime(response: ServerResponse, text: string, encoding: BufferEncoding): void {
  // A socket that makes progress with a write does not time out.
  if (text.length >= WRITE_SIZE) response.setTimeout(STALL_MS);
  response.end(text, encoding);
}

interface Chunk {
  readonly text: string;
  readonly isLast: boolean;
}

/** Joins the next pieces until they have WRITE_SIZE characters. */
export const gatherChunk = (pieces: Iterator<string>): Promise<Chunk> =>
  finishInSlices(joinPieces(pieces));

function* joinPieces(pieces: Iterator<string>): Generator<void, Chunk> {
  let text = "";
  while (text.length < WRITE_SIZE) {
    const step = pieces.next();
    if (step.done) return { text, isLast: true };
    text += step.value;
    yield;
  }
  return { text, isLast: false };
}

function waitForDrain(response: ServerResponse): Promise<void> {
  return new Promise((resolve) => {
    if (response.destroyed) return resolve();
    const timer = setTimeout(() => response.destroy(), STALL_MS);
    const end = (): void => {
      clearTimeout(timer);
      response.off("drain", end).off("close", end);
      resolve();
    };
    response.on("drain", end).on("close", end);
  });
}
