// SPDX-License-Identifier: Apache-2.0
/**
 * Encodes and decodes a file that holds one large value of the program, such as a decoded
 * configuration. It has the value twice:
 *
 *   the value in V8's format | the value as portable-value.ts writes it | newline, its size, MARK
 *
 * This release reads the second part, because no Node.js can read the V8 format of a later one. Releases up to 0.5.0
 * write and read only the first part, and ignore what follows it.
 *
 * Invariant
 *   never-stale  Both parts are in one file, which every release replaces as a whole. With two files, a rollback and
 *                another upgrade would find an outdated one.
 */
import { deserialize } from "node:v8";
import { reasonOf } from "../../base/common/reason.ts";
import { decodePortable, encodePortable } from "./portable-value.ts";

const MARK = " octets of portable value\n";
/** Sizes have at most this many digits. */
const SIZE_WIDTH = 12;
const FOOTER_SIZE = 1 + SIZE_WIDTH + MARK.length;

/** Returns the pieces of the file. `serialized` must come from `v8.serialize` in this process. */
export function encodeValueFile(serialized: Uint8Array): Uint8Array[] {
  const portable = Buffer.from(encodePortable(deserialize(serialized)));
  const footer = `\n${String(portable.length).padStart(SIZE_WIDTH)}${MARK}`;
  return [serialized, portable, Buffer.from(footer)];
}

/** Throws an error whose message can be shown to the operator. */
export function decodeValueFile(octets: Buffer): unknown {
  const end = octets.length - FOOTER_SIZE;
  const footer = octets.toString("latin1", Math.max(0, end));
  if (footer.endsWith(MARK)) {
    const size = Number.parseInt(footer, 10);
    try {
      return decodePortable(octets.toString("utf8", end - size, end));
    } catch {
      // The message of the parser would quote the text, which may have secrets.
      throw new Error("it is damaged");
    }
  }

  try {
    return deserialize(octets);
  } catch (error) {
    throw new Error(
      `it is damaged, or a release up to 0.5.0 wrote it with a newer Node.js (${reasonOf(error)})`,
    );
  }
}

/** A callback that gets one sentence about a file that exists but cannot be used. */
export type ReportUnreadable = (problem: string) => void;
