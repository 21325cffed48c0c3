// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the data of endpoints into RDATA as it is signed, and numbers the distinct records. A
 * "unit" is all records that one endpoint has of one type. It is a text, so that units can be
 * compared and counted without being parsed.
 */
import { addressFromText } from "../../base/common/address.ts";
import { assert } from "../../base/common/assert.ts";
import { compareOctets } from "../../base/common/octets.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { canonicalRdata } from "../../dns/protocol/rdata.ts";
import { rdatasFromText } from "../../dns/protocol/rdata-text.ts";
import type { Endpoint } from "../../steering/resource/types.ts";

/** The endpoint's records of a type (a mnemonic), one per line; null if it has none. */
export function unitFromEndpoint(
  { v4, v6, target, records }: Endpoint,
  type: string,
): string | null {
  if (type === "A") return v4;
  if (type === "AAAA") return v6;
  if (type === "CNAME") return target;
  return records?.find((rrset) => rrset.type === type)?.data.join("\n") ?? null;
}

/** The records of a unit in canonical form. */
export function rdatasOfUnit(type: number, unit: string): Uint8Array[] {
  if (type === Type.A || type === Type.AAAA)
    return unit.split("\n").map((address) => addressFromText(address)!);
  const rdatas = rdatasFromText(type, unit.split("\n"));
  assert(rdatas !== null, `${unit} was checked before`);
  return rdatas.map((rdata) => canonicalRdata(type, rdata));
}

/** The distinct records of several sets, and for each set the indices of its records. */
export interface Numbered<Key> {
  /** Each once, in canonical order (RFC 4034 §6.3). */
  readonly rdatas: readonly Uint8Array[];
  /** Ascending indices into `rdatas`. */
  numbersOf(key: Key): readonly number[];
}

/** Numbers the records of some units. */
export function numberRdatas(type: number, units: Iterable<string>): Numbered<string> {
  return numberSets(new Map([...new Set(units)].map((unit) => [unit, rdatasOfUnit(type, unit)])));
}

/** Numbers the records of some sets, which are in canonical form. */
export function numberSets<Key>(sets: ReadonlyMap<Key, readonly Uint8Array[]>): Numbered<Key> {
  const numbers = new Map<Key, number[]>();
  const entries = [...sets].flatMap(([key, rdatas]) => {
    const setNumbers: number[] = [];
    numbers.set(key, setNumbers);
    return rdatas.map((rdata) => ({ rdata, own: setNumbers }));
  });
  entries.sort((a, b) => compareRdatas(a.rdata, b.rdata));

  const rdatas: Uint8Array[] = [];
  for (const { rdata, own: setNumbers } of entries) {
    if (rdatas.length === 0 || compareRdatas(rdatas.at(-1)!, rdata) !== 0) rdatas.push(rdata);
    if (setNumbers.at(-1) !== rdatas.length - 1) setNumbers.push(rdatas.length - 1);
  }
  return { rdatas, numbersOf: (key) => numbers.get(key)! };
}

function compareRdatas(a: Uint8Array, b: Uint8Array): number {
  return compareOctets(a, 0, a.length, b, 0, b.length);
}
