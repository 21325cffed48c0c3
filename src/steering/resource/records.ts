// SPDX-License-Identifier: Apache-2.0
/**
 * Parses the `records` of endpoints and POPs in the configuration, and converts them to canonical
 * zone-file text.
 *
 * Two things differ from a zone file, since a record here belongs to no zone:
 *
 * - Names are complete, with or without a final dot. A single label is a host name that a zone file
 *   would complete, so here it needs the dot.
 * - A TXT is the text itself, with all its spaces and semicolons. In a zone file they would end a
 *   string or begin a comment, and few people write quotes inside the quotes of YAML. A text that
 *   begins with a quote is read as in a zone file.
 */

import { addressFromText } from "../../base/common/address.ts";
import { type Fault, fault } from "../../base/common/faults.ts";
import { ENDPOINT_RECORDS_SIZE_MAX } from "../../base/layout/limits.ts";
import { Type, typeNumber, typeText } from "../../dns/protocol/iana.ts";
import { labelCount, nameToText, ROOT_NAME } from "../../dns/protocol/names.ts";
import { awaitsHints, rdataNames, rdataToText, writeRdata } from "../../dns/protocol/rdata.ts";
import { rdataFromText } from "../../dns/protocol/rdata-text.ts";
import { createSink } from "../../dns/protocol/sink.ts";
import { createTokenList, TOKEN_QUOTED } from "../../dns/protocol/tokens.ts";
import { findSteeredTypeRefusal, STEERED_TYPES_MAX } from "./fields.ts";
import type { Path, PlaceOf } from "./place.ts";
import type { EndpointRecords } from "./types.ts";

/** Octets of a record in an answer before its data. */
const RR_HEAD_SIZE = 12;

const NO_VALUE =
  "this key has no value; if a record between { and } contains a comma, put the record in quotes";

/** Types that are written under another key of the endpoint. */
const OTHER_KEYS: Readonly<Record<string, string>> = { A: "v4", AAAA: "v6", CNAME: "target" };

/** Decodes the records at `path`, sorted by type. Errors are added to `faults`. */
export function decodeRecords(
  written: Readonly<Record<string, readonly string[] | null>>,
  path: Path,
  placeOf: PlaceOf,
  faults: Fault[],
): readonly EndpointRecords[] {
  const byType = new Map<string, EndpointRecords>();
  for (const [key, texts] of Object.entries(written)) {
    const typePath = [...path, key];
    const refusal = texts === null ? NO_VALUE : findKeyRefusal(key, byType);
    if (texts === null || refusal !== null) {
      faults.push(fault("CONFIG_RECORD", placeOf(typePath, "key"), `${key}: ${refusal}`));
      continue;
    }

    const typeCode = typeNumber(key);
    const type = typeText(typeCode);
    const data = new Set<string>();
    let size = 0;
    for (const [i, text] of texts.entries()) {
      const rdata = parseEndpointRecord(typeCode, text);
      if (typeof rdata === "string") {
        faults.push(fault("CONFIG_RECORD", placeOf([...typePath, i]), `${type}: ${rdata}`));
        continue;
      }
      data.add(rdataToText(typeCode, rdata));
      size += RR_HEAD_SIZE + rdata.length;
    }

    if (size > ENDPOINT_RECORDS_SIZE_MAX) {
      const detail = `${type}: ${size} bytes of records exceed the maximum of ${ENDPOINT_RECORDS_SIZE_MAX}`;
      faults.push(fault("CONFIG_RECORD", placeOf(typePath), detail));
    }

    // Keep the type even if all its records are invalid, so that no later check reports it as
    // missing.
    byType.set(type, { type, data: [...data].sort() });
  }
  return [...byType.values()].sort((a, b) => (a.type < b.type ? -1 : 1));
}

/** Returns why `key` cannot be the next type of these records, or null. */
function findKeyRefusal(key: string, byType: ReadonlyMap<string, EndpointRecords>): string | null {
  const refusal = findSteeredTypeRefusal(key);
  if (refusal !== null) return refusal;

  const type = typeText(typeNumber(key));
  const other = OTHER_KEYS[type];
  if (other !== undefined) return `write ${other} instead`;
  if (byType.has(type)) return "this type is listed twice";
  return byType.size < STEERED_TYPES_MAX ? null : `more than ${STEERED_TYPES_MAX} types`;
}

/** Parses the data of one record. A returned string is the error message. */
export function parseEndpointRecord(type: number, text: string): Uint8Array | string {
  const isText = type === Type.TXT || type === Type.SPF;
  if (isText && !text.trimStart().startsWith('"')) return encodePlainText(type, text.trimEnd());

  const parsed = rdataFromText(type, text.trim(), ROOT_NAME);
  if ("error" in parsed) return parsed.error;
  const { rdata } = parsed;
  if (awaitsHints(type, rdata)) {
    return "`auto` hints are for zone files: write the address, or leave the hint out";
  }
  return findNameRefusal(type, text, rdata) ?? rdata;
}

/** Encodes a literal text, split into as many character strings as it needs. */
function encodePlainText(type: number, text: string): Uint8Array | string {
  // The text is passed to the zone-file parser as one quoted token that spans all its octets.
  const tokens = createTokenList(new TextEncoder().encode(text), 1);
  tokens.end[0] = tokens.octets.length;
  tokens.flags[0] = TOKEN_QUOTED;
  tokens.count = 1;
  const sink = createSink(ROOT_NAME, 0);
  const size = writeRdata(type, tokens, 0, sink);
  return size < 0 ? sink.error : sink.octets.slice(0, size);
}

/**
 * A dummy origin, the name `*.` in wire form. Parsing with it shows whether a name lacks its final
 * dot, because such a name gets longer.
 */
const ANY_ZONE = Uint8Array.of(1, 0x2a, 0);

/** Refuses an IP address in place of a name, and a single label without a final dot. */
function findNameRefusal(type: number, text: string, rdata: Uint8Array): string | null {
  // Each name is a view of the RDATA from the offset at which the name begins.
  const names = rdataNames(type, rdata).map(({ at }) => rdata.subarray(at));
  const address = names.map((name) => nameToText(name)).find(isAddress);
  if (address !== undefined)
    return `${address.slice(0, -1)} is an IP address, but the record needs a domain name there`;

  const single = names.find((name) => labelCount(name) === 1);
  if (single === undefined) return null;
  const completed = rdataFromText(type, text.trim(), ANY_ZONE);
  const isAbsolute = "rdata" in completed && completed.rdata.length === rdata.length;
  if (isAbsolute) return null;
  const name = nameToText(single);
  return `${name.slice(0, -1)} is not a complete name: write it with its domain, or as ${name}`;
}

/** Whether a name, without its final dot, reads as an IP address. */
function isAddress(name: string): boolean {
  return addressFromText(name.slice(0, -1)) !== null;
}
