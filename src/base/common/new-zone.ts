// SPDX-License-Identifier: Apache-2.0
/**
 * Prepares a zone file for the API request that creates a zone, and defines the limits of that
 * request. The console and the commands share it.
 */
import { isomorphicDecode } from "@exodus/bytes/encoding-lite.js";
import { decodeVerbatim, ENCODING_HELP, hasByteOrderMark } from "./text.ts";

/**
 * The most records of a new zone. The limit exists because the thread that checks them also does
 * failover. More can be added afterwards.
 */
export const NEW_RECORDS_MAX = 50_000;
/** The largest request body in octets: enough for that many records as lines of a zone file. */
export const NEW_ZONE_BODY_MAX = 4 * 1024 * 1024;

/** The name of the format of a file that is not the export of a known provider. */
export const ZONE_FILE = "zone file";

/**
 * Converts a zone file to the fields of a request. Throws if it is not text. Zone data is octets,
 * and JSON can hold only Unicode, so a file with other octets is sent with a character for each.
 */
export function zoneFileToRequestFields(octets: Uint8Array): { text: string; encoding?: "latin1" } {
  if (octets[0] === 0x1f && octets[1] === 0x8b)
    throw new Error("it is compressed: unpack it first");

  const text = decodeVerbatim(octets);
  if (typeof text === "string") return { text };
  if (hasByteOrderMark(octets) || octets.includes(0))
    throw new Error(`it is not text: ${ENCODING_HELP}`);
  return { text: isomorphicDecode(octets), encoding: "latin1" };
}
