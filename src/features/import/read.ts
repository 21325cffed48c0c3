// SPDX-License-Identifier: Apache-2.0
/** Reads the files of another server, in any encoding. */
import { isUtf8 } from "node:buffer";
import { encodingOf, textOf } from "../../base/common/text.ts";
import { readRegular } from "../../base/system/file.ts";
import type { ReadText } from "./draft.ts";

/** A list of a hundred thousand zones has some ten million octets. */
const SOURCE_SIZE_MAX = 256 * 1024 * 1024;

export const readText: ReadText = (file) => {
  const octets = readRegular(file, SOURCE_SIZE_MAX);
  return typeof octets === "string" ? { error: octets } : { text: textOf(octets) };
};

/**
 * Like `readText`, for texts in which a backslash and three digits are an octet, as in zone files.
 * If the file is not UTF-8, its non-ASCII octets become such escapes, so that a zone in an old code
 * page keeps its data.
 */
export const readOctets: ReadText = (file) => {
  const octets = readRegular(file, SOURCE_SIZE_MAX);
  if (typeof octets === "string") return { error: octets };
  if (encodingOf(octets) !== "utf-8" || isUtf8(octets)) return { text: textOf(octets) };

  const escaped = Array.from(octets, (octet) =>
    octet < 0x80 ? String.fromCharCode(octet) : `\\${octet}`,
  );
  return { text: escaped.join("") };
};
