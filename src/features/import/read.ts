// SPDX-License-Identifier: Apache-2.0
/** Reads the files of another server. */
import { isUtf8 } from "node:buffer";
import { textOf } from "../../base/common/text.ts";
import { readRegular } from "../../base/system/file.ts";
import { readTextFile } from "../../base/system/text-file.ts";
import { decodeMasterFile, escapeHighOctets } from "../../dns/zone/encoding.ts";
import type { ReadText } from "./draft.ts";

/** A list of a hundred thousand zones has some ten million octets. */
const SOURCE_SIZE_MAX = 256 * 1024 * 1024;

export const readText: ReadText = (file) => {
  const text = readTextFile(file, SOURCE_SIZE_MAX);
  return typeof text === "string" ? { text } : { error: text.reason };
};

/** Returns the octets of a zone file as the server scans them, or the reason why it cannot. */
export function readZoneOctets(file: string, sizeMax?: number): Uint8Array | string {
  const octets = readRegular(file, sizeMax);
  return typeof octets === "string" ? octets : decodeMasterFile(octets);
}

/**
 * Like `readText`, for texts in which a backslash and three digits are an octet, as in zone files.
 * If the file is not UTF-8, its non-ASCII octets become such escapes, so that its data stays the same.
 */
export const readOctets: ReadText = (file) => {
  const octets = readZoneOctets(file, SOURCE_SIZE_MAX);
  if (typeof octets === "string") return { error: octets };
  if (isUtf8(octets)) return { text: textOf(octets) };
  return { text: escapeHighOctets(Buffer.from(octets).toString("latin1")) };
};
