// SPDX-License-Identifier: Apache-2.0
/**
 * Prepares a zone file for the API request that creates a zone, and defines the limits of that
 * request. The console and the commands share it.
 */
import { encodingOf } from "./text.ts";

/**
 * The most records of a new zone. The limit exists because the thread that checks them also does
 * failover. More can be added afterwards.
 */
export const NEW_RECORDS_MAX = 50_000;
/** The largest request body in octets: enough for that many records as lines of a zone file. */
export const NEW_ZONE_BODY_MAX = 4 * 1024 * 1024;

/** The name of the format of a file that is not the export of a known provider. */
export const ZONE_FILE = "zone file";

/** Converts a zone file to the fields of a request. Throws if it is not text. */
export function zoneFileToRequestFields(octets: Uint8Array): { text: string; encoding?: "latin1" } {
  if (octets[0] === 0x1f && octets[1] === 0x8b)
    throw new Error("it is compressed: unpack it first");

  const fields = decodeZoneFile(octets);
  if (fields.text.includes("\0")) throw new Error("it is not text: export the zone as a text file");
  return fields;
}

function decodeZoneFile(octets: Uint8Array): ReturnType<typeof zoneFileToRequestFields> {
  try {
    return { text: new TextDecoder(encodingOf(octets), { fatal: true }).decode(octets) };
  } catch {
    // TextDecoder's "latin1" is really Windows-1252, which would change some octets.
    const text = Array.from(octets, (octet) => String.fromCharCode(octet)).join("");
    return { text, encoding: "latin1" };
  }
}
