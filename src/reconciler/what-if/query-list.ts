// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the real clients of a server, for a trial, from a packet capture or a list. Each line of a
 * list has an address or network and, before or after it, the number of its queries. So the output
 * of `sort | uniq -c`, a spreadsheet column and the output of a packet analyser all work. Lines
 * without an address, such as headings, are counted and skipped.
 */
import { decodeText } from "../../base/common/text.ts";
import { readRegular } from "../../base/system/file.ts";
import { isCapture, readCapturedClients } from "../../dns/formats/capture.ts";
import { type Address, parseLoggedAddress, parsePrefix } from "../../steering/geo/prefix.ts";
import type { SampleClient } from "./samples.ts";

/** Enough for ten million lines with counts. */
const LIST_SIZE_MAX = 256 * 1024 * 1024;

export interface QueryList {
  readonly clients: readonly SampleClient[];
  /** Lines that had no address. */
  readonly skipped: number;
}

export function readQueryList(file: string): QueryList | { readonly error: string } {
  const octets = readRegular(file, LIST_SIZE_MAX);
  if (typeof octets === "string") return { error: `${file}: ${octets}` };

  if (isCapture(octets)) {
    const counter = createCounter();
    for (const client of readCapturedClients(octets)) counter.add(client, 1);
    const clients = counter.clients();
    return clients.length === 0
      ? { error: `${file} is a packet capture without DNS queries over UDP` }
      : { clients, skipped: 0 };
  }

  const text = decodeText(octets);
  if (typeof text !== "string") return { error: `${file}: ${text.reason}` };
  const list = parseQueryList(text);
  return list.clients.length === 0 ? { error: `${file} has no line with an IP address` } : list;
}

/** Counts the queries of each client. */
function createCounter() {
  const weights = new Map<string, { readonly address: Uint8Array; weight: number }>();
  let total = 0;
  return {
    add(address: Uint8Array, weight: number): void {
      const key = address.join();
      const entry = weights.get(key);
      if (entry === undefined) weights.set(key, { address, weight });
      else entry.weight += weight;
      total += weight;
    },
    clients: (): readonly SampleClient[] =>
      [...weights.values()].map(({ address, weight }) => ({ address, part: weight / total })),
  };
}

export function parseQueryList(text: string): QueryList {
  const counter = createCounter();
  let skipped = 0;
  for (const line of text.split(/\r\n|\r|\n/)) {
    const words = splitIntoWords(line);
    if (words.length === 0) continue;

    const at = words.findIndex((word) => parseAddressOrPrefix(word) !== null);
    if (at < 0) {
      skipped += 1;
      continue;
    }
    const count = parseCount(words[at - 1]) ?? parseCount(words[at + 1]) ?? 1;
    if (count !== 0) counter.add(parseAddressOrPrefix(words[at]!)!.octets, count);
  }
  return { clients: counter.clients(), skipped };
}

/** Commas separate words, except in a quoted number: "1,234" becomes 1.234, which `parseCount` reads as 1234. */
function splitIntoWords(line: string): string[] {
  const unquoted = line.replace(/"([^"]*)"/g, (_, field: string) =>
    /^[\d.,\s']+$/.test(field) ? ` ${field.replace(/[,\s']/g, ".")} ` : ` ${field} `,
  );
  return unquoted.split(/[\s,;"']+/).filter((word) => word !== "");
}

/** Parses a count. Points that group thousands, as in 1.234.567, are ignored. */
function parseCount(word: string | undefined): number | null {
  if (word === undefined || !/^\d+(\.\d+)*$/.test(word)) return null;
  return /^\d{1,3}(\.\d{3})+$/.test(word) ? Number(word.replaceAll(".", "")) : Number(word);
}

function parseAddressOrPrefix(word: string): Address | null {
  const address = parseLoggedAddress(word);
  if (address !== null || !word.includes("/")) return address;
  const prefix = parsePrefix(word);
  return typeof prefix === "string" ? null : prefix;
}
