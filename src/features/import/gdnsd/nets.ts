// SPDX-License-Identifier: Apache-2.0
/** `nets` of a gdnsd map: converts networks with their own datacenters to rows `net/<id>`. */
import { parseAddress, parsePrefix, printPrefix } from "../../../steering/geo/prefix.ts";
import { freeId } from "../../../steering/translate/ids.ts";
import { V6_LENGTH_MAX } from "../../../steering/translate/maps.ts";
import { type Draft, note } from "../draft.ts";
import type { Rows } from "./places.ts";
import type { Hash, Value } from "./text.ts";

export interface NetContext {
  readonly draft: Draft;
  /** Its name, for notes. */
  readonly map: string;
  /** Gets a row for each network. */
  readonly rows: Rows;
  readonly listOf: (value: Value) => readonly string[];
}

/** Networks with the same datacenters are one. */
export function networksOf(
  { draft, map, rows, listOf }: NetContext,
  nets: Hash,
): Readonly<Record<string, { readonly prefixes: readonly string[] }>> {
  const networks = new Map<string, { readonly prefixes: string[] }>();
  const ids = new Map<string, string>();
  for (const [text, value] of nets.entries) {
    const prefix = prefixOf(text);
    if (typeof prefix !== "string") {
      note(draft, value.at, `map ${map}: the network ${text} is left out: ${prefix.error}`);
      continue;
    }
    const list = listOf(value);
    const existing = ids.get(list.join());
    const id = existing ?? freeId(list.join("-") || "nobody", networks);
    if (existing === undefined) {
      ids.set(list.join(), id);
      rows.set(`net/${id}`, list);
      networks.set(id, { prefixes: [] });
    }
    networks.get(id)!.prefixes.push(prefix);
  }
  return Object.fromEntries(networks);
}

/** gdnsd writes IPv4 networks as IPv6 ones too: `::c000:200/120` is 192.0.2.0/24. */
function prefixOf(text: string): string | { readonly error: string } {
  const [address = "", length = ""] = text.split("/");
  const parsed = parseAddress(address);
  const isWhole = parsed !== null && /^\d{1,3}$/.test(length);
  // Bits beyond the length are ignored there.
  const cut = isWhole ? cutTo(parsed.octets, Number(length)) : null;
  const isV4 =
    cut?.length === 16 && Number(length) >= 96 && cut.slice(0, 12).every((one) => one === 0);
  const prefix = isV4
    ? { family: 4 as const, octets: cut.slice(12), length: Number(length) - 96 }
    : cut === null || parsed === null
      ? parsePrefix(text)
      : { family: parsed.family, octets: cut, length: Number(length) };
  if (typeof prefix === "string") return { error: prefix };
  if (prefix.length > prefix.octets.length * 8) return { error: "length out of range" };
  if (prefix.family === 6 && prefix.length > V6_LENGTH_MAX) {
    return { error: `IPv6 prefixes longer than /${V6_LENGTH_MAX} are not supported` };
  }
  return printPrefix(prefix);
}

/** The first bits of an address, all others zero. */
export function cutTo(octets: Uint8Array, length: number): Uint8Array {
  return octets.map((octet, i) => {
    const bits = Math.max(0, Math.min(8, length - i * 8));
    return octet & (0xff00 >> bits) & 0xff;
  });
}
