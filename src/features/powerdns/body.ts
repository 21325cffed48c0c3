// SPDX-License-Identifier: Apache-2.0
/** Reads the body of a request. PowerDNS takes JSON of any media type, and clients rely on that. */
import { finishInSlices } from "../../runtime/http/work-queue.ts";
import { type Fields, objectAt, Refusal } from "../../runtime/powerdns/fields.ts";
import { parseInParts } from "./json-parts.ts";

/** Octets of a body: some 100,000 RRsets. */
export const BODY_MAX = 16 * 1024 * 1024;
/** Octets of the large bodies of all requests that are under way. */
const HELD_MAX = 4 * BODY_MAX;
/** Smaller ones are not counted, so that large ones keep no ACME client out. */
const SMALL_MAX = 64 * 1024;
const ARRIVAL_MS_MAX = 60_000;

let held = 0;

/** Calls `work` with the octets of the body, which count against a limit until it ends. */
export async function withBody<T>(
  upload: AsyncIterable<Uint8Array>,
  work: (octets: Buffer) => Promise<T>,
): Promise<T> {
  const pieces: Uint8Array[] = [];
  let size = 0;
  let counted = 0;
  let refusal: Refusal | null = null;
  let timer: NodeJS.Timeout | undefined;
  // A refused body is read to its end: most clients do not look for a reply before that.
  const read = async (): Promise<void> => {
    for await (const piece of upload) {
      size += piece.length;
      if (size > BODY_MAX) refusal ??= new Refusal(`The body has over ${BODY_MAX} bytes.`, 413);
      if (size > SMALL_MAX && held + piece.length > HELD_MAX) {
        refusal ??= new Refusal("Too many large requests are under way. Try again.", 503);
      }
      if (refusal !== null) continue;
      pieces.push(piece);
      if (size <= SMALL_MAX) continue;
      counted += piece.length;
      held += piece.length;
    }
  };
  try {
    await new Promise<void>((resolve) => {
      const end = (why: Refusal): void => {
        refusal = why;
        resolve();
      };
      timer = setTimeout(() => end(new Refusal("The body took too long.", 408)), ARRIVAL_MS_MAX);
      read().then(resolve, () => end(new Refusal("The body is not complete.", 400)));
    });
    clearTimeout(timer);
    if (refusal !== null) throw refusal;
    return await work(Buffer.concat(pieces.splice(0)));
  } finally {
    held -= counted;
  }
}

export async function documentOf(octets: Buffer): Promise<Fields> {
  try {
    return objectAt(await finishInSlices(parseInParts(octets)), "body");
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    throw new Refusal(`The body is not valid JSON: ${error.message}.`, 400);
  }
}
