// SPDX-License-Identifier: Apache-2.0
/** `nets` of a gdnsd map: converts networks with their own datacenters to rows `net/<id>`. */
import {
  type Prefix,
  parseAddress,
  parsePrefix,
  printPrefix,
} from "../../../steering/geo/prefix.ts";
import { chooseFreeId } from "../../../steering/translate/ids.ts";
import { V6_LENGTH_MAX } from "../../../steering/translate/maps.ts";
import { type Draft, note } from "../draft.ts";
import type { Rows } from "./places.ts";
import type { Hash, Value } from "./text.ts";

export interface NetContext {
  readonly draft: Draft;
  /** Its name, for notes. */
  readonly map: string;
  /** A row `net/<id>` is added for each network. */
  readonly rows: Rows;
  readonly listOf: (value: Value) => readonly string[];
}

/** Returns the networks by id. Prefixes with the same datacenters are joined into one network. */
export function convertGdnsdNets(
  { draft, map, rows, listOf }: NetContext,
  nets: Hash,
): Readonly<Record<string, { readonly prefixes: readonly string[] }>> {
  const networks = new Map<string, { readonly prefixes: string[] }>();
  const ids = new Map<string, string>();
  for (const [text, value] of nets.entries) {
    const prefix = normalizePrefix(text);
    if (typeof prefix !== "string") {
      note(draft, value.at, `map ${map}: the network ${text} is left out: ${prefix.error}`);
      continue;
    }

    const datacenters = listOf(value);
    const existing = ids.get(datacenters.join());
    const id = existing ?? chooseFreeId(datacenters.join("-") || "nobody", networks);
    if (existing === undefined) {
      ids.set(datacenters.join(), id);
      rows.set(`net/${id}`, datacenters);
      networks.set(id, { prefixes: [] });
    }
    networks.get(id)!.prefixes.push(prefix);
  }
  return Object.fromEntries(networks);
}

/**
 * Returns the canonical text of a network. gdnsd also writes IPv4 networks in IPv6 form:
 * `::c000:200/120` is 192.0.2.0/24.
 */
function normalizePrefix(text: string): string | { readonly error: string } {
  const prefix = parseGdnsdPrefix(text);
  if (typeof prefix === "string") return { error: prefix };
  if (prefix.length > prefix.octets.length * 8) return { error: "length out of range" };
  if (prefix.family === 6 && prefix.length > V6_LENGTH_MAX) {
    return { error: `IPv6 prefixes longer than /${V6_LENGTH_MAX} are not supported` };
  }
  return printPrefix(prefix);
}

function parseGdnsdPrefix(text: string): Prefix | string {
  const [address = "", lengthText = ""] = text.split("/");
  const parsed = parseAddress(address);
  if (parsed === null || !/^\d{1,3}$/.test(lengthText)) return parsePrefix(text);

  // gdnsd ignores the bits beyond the length.
  const length = Number(lengthText);
  const octets = maskAddressBits(parsed.octets, length);
  const isV4 =
    octets.length === 16 && length >= 96 && octets.slice(0, 12).every((octet) => octet === 0);
  if (isV4) return { family: 4, octets: octets.slice(12), length: length - 96 };
  return { family: parsed.family, octets, length };
}

/** Keeps the first `length` bits of an address, and clears the others. */
export function maskAddressBits(octets: Uint8Array, length: number): Uint8Array {
  return octets.map((octet, i) => {
    const bits = Math.max(0, Math.min(8, length - i * 8));
    return octet & (0xff00 >> bits) & 0xff;
  });
}
