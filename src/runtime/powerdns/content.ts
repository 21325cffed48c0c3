// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the `content` of a record. It is stricter than our own API where PowerDNS is: texts are in
 * quotes, and names have their final dot.
 */

import { readRecordData } from "../../dns/formats/record-data.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { rdataNames } from "../../dns/protocol/rdata.ts";
import { rdataFromText } from "../../dns/protocol/rdata-text.ts";

/** With any other origin than the root, a relative name is longer. */
const OTHER_ORIGIN = nameFromText("x.")!;
const HOST_TARGETS: ReadonlySet<number> = new Set([Type.NS, Type.MX, Type.SRV]);
const HOST_NAME = /^(?:\.|(?:[a-z0-9](?:[a-z0-9-]*[a-z0-9])?\.)+)$/i;
/** Characters of the longest RDATA, with each octet as an escape. */
const CONTENT_MAX = 4 * 65_535;

/** The RDATA, or why there is none. */
export function readContent(type: number, content: string): Uint8Array | string {
  if (content.length > CONTENT_MAX) return "is too long for a record";
  if ((type === Type.TXT || type === Type.SPF) && !/^".*"$/s.test(content)) {
    return "must be in double quotes";
  }
  const read = readRecordData(type, content);
  if ("error" in read) return read.error;
  const { rdata, doubt } = read;
  if (doubt !== undefined) return doubt;
  const [first] = rdataNames(type, rdata);
  if (first === undefined) return rdata;
  const other = rdataFromText(type, content, OTHER_ORIGIN);
  if (!("rdata" in other) || other.rdata.length !== rdata.length) {
    return "has a name without its final dot";
  }
  const isHost = !HOST_TARGETS.has(type) || HOST_NAME.test(nameToText(rdata, first.at));
  return isHost ? rdata : "does not name a host";
}
