// SPDX-License-Identifier: Apache-2.0
/**
 * Reads RDATA and tokens from a single text, as in configurations. Zone files are read by the
 * scanner.
 */
import { typeText } from "./iana.ts";
import { ROOT_NAME } from "./names.ts";
import { isGeneric, validRdata, writeRdata } from "./rdata.ts";
import { createSink } from "./sink.ts";
import { createTokeniser, createTokenList, Entry, nextEntry, type TokenList } from "./tokens.ts";

/** A sink needs room for the longest data. New room for each record of a request would take 20 KiB a record. */
let scratch: Uint8Array = new Uint8Array(0);

/** One whole RDATA from its text, as it stands in a zone file: `10 mail.example.org.`. */
export function rdataFromText(
  type: number,
  text: string,
  origin: Uint8Array,
): { rdata: Uint8Array } | { error: string; token: number } {
  const tokens = tokensFromText(text);
  if (tokens === null) return { error: "unbalanced quotes or parentheses", token: 0 };
  const sink = { ...createSink(origin, 0), octets: scratch };
  const size = writeRdata(type, tokens, 0, sink);
  scratch = sink.octets;
  if (size < 0) return { error: sink.error, token: sink.errorToken };
  const rdata = sink.octets.slice(0, size);
  if (isGeneric(tokens, 0) && !validRdata(type, rdata)) {
    return { error: `the data is not valid for ${typeText(type)}`, token: 0 };
  }
  return { rdata };
}

/** The tokens of a text that is one entry, a record's RDATA for instance; null if it is broken. */
export function tokensFromText(text: string): TokenList | null {
  const octets = new TextEncoder().encode(text);
  const t = createTokeniser();
  const got = nextEntry(t, octets, octets.length, true);
  if (got === Entry.END) return createTokenList(octets);
  return got === Entry.READY && t.at === octets.length ? t.list : null;
}

/** The data of several records of one type with complete names; null if one is malformed. */
export function rdatasFromText(type: number, texts: readonly string[]): Uint8Array[] | null {
  const rdatas: Uint8Array[] = [];
  for (const text of texts) {
    const read = rdataFromText(type, text, ROOT_NAME);
    if ("error" in read) return null;
    rdatas.push(read.rdata);
  }
  return rdatas;
}
