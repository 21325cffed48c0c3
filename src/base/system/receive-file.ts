// SPDX-License-Identifier: Apache-2.0
/**
 * Writes a file that a client sends to disk, part by part, and compares its digest.
 *
 * Invariant
 *   R1  The upload is aborted if the client stops sending, sends too slowly, or sends without end.
 */

import { createHash } from "node:crypto";
import { open } from "node:fs/promises";
import { dirname } from "node:path";
import { reasonOf } from "../common/reason.ts";
import { FILE_SIZE_MAX } from "./file.ts";
import { makeFolder } from "./folder.ts";
import { withTimeout } from "./timeout.ts";

export interface ReceiveLimits {
  readonly sizeMax: number;
  /** The longest wait between two parts, and the time limit for the whole file. */
  readonly idleMs: number;
  readonly wholeMs: number;
}

const LIMITS: ReceiveLimits = { sizeMax: FILE_SIZE_MAX, idleMs: 30_000, wholeMs: 1_800_000 };

/**
 * Returns null if the file has arrived intact, or else the reason. It never rejects. The caller
 * removes the file.
 */
export async function receiveFile(
  content: AsyncIterable<Uint8Array>,
  file: string,
  sha256: string,
  limits: ReceiveLimits = LIMITS,
): Promise<string | null> {
  try {
    makeFolder(dirname(file), 0o700);
    const handle = await open(file, "w", 0o600);
    try {
      const sum = createHash("sha256");
      for await (const part of readWithinLimits(content, limits)) {
        sum.update(part);
        await handle.writeFile(part);
      }
      const digest = sum.digest("hex");
      return digest === sha256 ? null : `the received data has the SHA-256 digest ${digest}`;
    } finally {
      await handle.close();
    }
  } catch (error) {
    return reasonOf(error);
  }
}

/**
 * Yields the parts, and throws if a limit is exceeded (R1). The rest is then not read, but the
 * connection stays open for a reply.
 */
async function* readWithinLimits(
  content: AsyncIterable<Uint8Array>,
  { sizeMax, idleMs, wholeMs }: ReceiveLimits,
): AsyncGenerator<Uint8Array> {
  const parts = content[Symbol.asyncIterator]();
  const endAt = performance.now() + wholeMs;
  let size = 0;
  for (;;) {
    const part = await withTimeout(parts.next(), Math.min(idleMs, endAt - performance.now()));
    if (part === null) throw new Error("the rest of the file did not arrive in time");
    if (part.done === true) return;
    size += part.value.length;
    if (size > sizeMax) throw new Error(`it has more than ${sizeMax} bytes`);
    yield part.value;
  }
}
