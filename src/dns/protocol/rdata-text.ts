// SPDX-License-Identifier: Apache-2.0
/**
 * Parses RDATA from a single string, as in the configuration. Zone files are read by
 * `../zone/scan.ts`.
 */
import { typeText } from "./iana.ts";
import { ROOT_NAME } from "./names.ts";
import { isGeneric, validRdata, writeRdata } from "./rdata.ts";
import { createSink } from "./sink.ts";
import { createTokeniser, createTokenList, Entry, nextEntry, type TokenList } from "./tokens.ts";

/**
 * The sink's buffer, which needs room for the longest RDATA. It is reused, because a new one would
 * take 20 KiB for each record of a request.
 */
let scratch: Uint8Array = new Uint8Array(0);

/** Parses the RDATA of one record in zone file syntax, such as `10 mail.example.org.`. */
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

/**
 * Tokenises a text that holds one entry, such as a record's RDATA. Returns null if it is malformed.
 */
export function tokensFromText(text: string): TokenList | null {
  const octets = new TextEncoder().encode(text);
  const tokeniser = createTokeniser();
  const status = nextEntry(tokeniser, octets, octets.length, true);
  if (status === Entry.END) return createTokenList(octets);
  return status === Entry.READY && tokeniser.at === octets.length ? tokeniser.list : null;
}

/** The data of several records of one type with complete names; null if one is malformed. */
export function rdatasFromText(type: number, texts: readonly string[]): Uint8Array[] | null {
  const rdatas: Uint8Array[] = [];
  for (const text of texts) {
    const parsed = rdataFromText(type, text, ROOT_NAME);
    if ("error" in parsed) return null;
    rdatas.push(parsed.rdata);
  }
  return rdatas;
}
