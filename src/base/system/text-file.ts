// SPDX-License-Identifier: Apache-2.0
/** Reads an operator's text file. It is apart from file.ts, so that threads without texts import no decoder. */
import { decodeText } from "../common/text.ts";
import { type ReadFailure, tryReadRegular } from "./file.ts";

/** Returns the text of a regular file, or why it cannot be read or decoded. */
export function readTextFile(file: string, sizeMax?: number): string | ReadFailure {
  const octets = tryReadRegular(file, sizeMax);
  return "reason" in octets ? octets : decodeText(octets);
}
