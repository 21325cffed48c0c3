// SPDX-License-Identifier: Apache-2.0
/**
 * Reads and parses the body of a request to the PowerDNS API, within limits on its size, its time,
 * and the memory of all requests together. The media type is not checked, because PowerDNS accepts
 * JSON with any, and clients rely on that.
 */
import { finishInSlices } from "../../runtime/http/work-queue.ts";
import { type Fields, objectAt, Refusal } from "../../runtime/powerdns/fields.ts";
import { parseInParts } from "./json-parts.ts";

/** The most octets of one body, which is enough for about 100,000 RRsets. */
export const BODY_MAX = 16 * 1024 * 1024;
/** The most octets of the large bodies of all running requests together. */
const HELD_MAX = 4 * BODY_MAX;
/** Bodies up to this size are not counted, so that large ones cannot lock out ACME clients. */
const SMALL_MAX = 64 * 1024;
const ARRIVAL_MS_MAX = 60_000;

let heldOctets = 0;

/**
 * Reads the body, and calls `work` with it. The octets count against `HELD_MAX` until `work` ends.
 */
export async function withBody<T>(
  upload: AsyncIterable<Uint8Array>,
  work: (octets: Buffer) => Promise<T>,
): Promise<T> {
  const pieces: Uint8Array[] = [];
  let size = 0;
  let countedOctets = 0;
  let refusal: Refusal | null = null;
  let timer: NodeJS.Timeout | undefined;

  // A refused body is still read to its end, because most clients read no reply before they have
  // sent all of it.
  const readPieces = async (): Promise<void> => {
    for await (const piece of upload) {
      size += piece.length;
      if (size > BODY_MAX) refusal ??= new Refusal(`The body has over ${BODY_MAX} bytes.`, 413);
      if (size > SMALL_MAX && heldOctets + piece.length > HELD_MAX) {
        refusal ??= new Refusal("Too many large requests are under way. Try again.", 503);
      }

      if (refusal !== null) continue;
      pieces.push(piece);
      if (size <= SMALL_MAX) continue;
      countedOctets += piece.length;
      heldOctets += piece.length;
    }
  };

  try {
    await new Promise<void>((resolve) => {
      const abort = (reason: Refusal): void => {
        refusal = reason;
        resolve();
      };
      timer = setTimeout(() => abort(new Refusal("The body took too long.", 408)), ARRIVAL_MS_MAX);
      readPieces().then(resolve, () => abort(new Refusal("The body is not complete.", 400)));
    });
    clearTimeout(timer);
    if (refusal !== null) throw refusal;
    return await work(Buffer.concat(pieces.splice(0)));
  } finally {
    heldOctets -= countedOctets;
  }
}

export async function parseJsonBody(octets: Buffer): Promise<Fields> {
  try {
    return objectAt(await finishInSlices(parseInParts(octets)), "body");
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    throw new Refusal(`The body is not valid JSON: ${error.message}.`, 400);
  }
}
