// SPDX-License-Identifier: Apache-2.0
/** The request that brings the file of a zone, as the console and the commands make it, and its limits. */
import { encodingOf } from "./text.ts";

/** They are checked by the thread that also does failover. More can be added afterwards. */
export const NEW_RECORDS_MAX = 50_000;
/** Room for so many records as lines of a zone file. Octets. */
export const NEW_ZONE_BODY_MAX = 4 * 1024 * 1024;

/** The format of a file that no known provider has written. */
export const ZONE_FILE = "zone file";

/** The file of a zone as the fields of a request. Throws for what is no text. */
export function fileFields(octets: Uint8Array): { text: string; encoding?: "latin1" } {
  if (octets[0] === 0x1f && octets[1] === 0x8b)
    throw new Error("it is compressed: unpack it first");
  const fields = decoded(octets);
  if (fields.text.includes("\0")) throw new Error("it is not text: export the zone as a text file");
  return fields;
}

function decoded(octets: Uint8Array): ReturnType<typeof fileFields> {
  try {
    return { text: new TextDecoder(encodingOf(octets), { fatal: true }).decode(octets) };
  } catch {
    // The decoder "latin1" is that of Windows, which changes some octets.
    const text = Array.from(octets, (octet) => String.fromCharCode(octet)).join("");
    return { text, encoding: "latin1" };
  }
}
