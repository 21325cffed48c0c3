// SPDX-License-Identifier: Apache-2.0
/**
 * Parses the `content` of a record in a request to the PowerDNS API. Like PowerDNS, it is stricter
 * than Azimuth's own API: texts must be in quotes, and names must have their final dot.
 */

import { readRecordData } from "../../dns/formats/record-data.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { rdataNames } from "../../dns/protocol/rdata.ts";
import { rdataFromText } from "../../dns/protocol/rdata-text.ts";

/** Parsing again with this origin reveals relative names, because it makes them longer. */
const OTHER_ORIGIN = nameFromText("x.")!;
const HOST_TARGETS: ReadonlySet<number> = new Set([Type.NS, Type.MX, Type.SRV]);
const HOST_NAME = /^(?:\.|(?:[a-z0-9](?:[a-z0-9-]*[a-z0-9])?\.)+)$/i;
/** The length of the largest RDATA as text, with every octet escaped. */
const CONTENT_MAX = 4 * 65_535;

/** Returns the RDATA, or an error message. */
export function readContent(type: number, content: string): Uint8Array | string {
  if (content.length > CONTENT_MAX) return "is too long for a record";
  if ((type === Type.TXT || type === Type.SPF) && !/^".*"$/s.test(content)) {
    return "must be in double quotes";
  }

  const parsed = readRecordData(type, content);
  if ("error" in parsed) return parsed.error;
  const { rdata } = parsed;

  const [firstName] = rdataNames(type, rdata);
  if (firstName === undefined) return rdata;
  const withOtherOrigin = rdataFromText(type, content, OTHER_ORIGIN);
  if (!("rdata" in withOtherOrigin) || withOtherOrigin.rdata.length !== rdata.length) {
    return "has a name without its final dot";
  }

  const isHost = !HOST_TARGETS.has(type) || HOST_NAME.test(nameToText(rdata, firstName.at));
  return isHost ? rdata : "does not name a host";
}
