// SPDX-License-Identifier: Apache-2.0
/**
 * From the data of endpoints to records as they are signed. What an endpoint has of one type is a
 * unit: a text, so that units are compared and counted without being parsed.
 */
import { addressFromText } from "../../base/common/address.ts";
import { assert } from "../../base/common/assert.ts";
import { compareOctets } from "../../base/common/octets.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { canonicalRdata } from "../../dns/protocol/rdata.ts";
import { rdatasFromText } from "../../dns/protocol/rdata-text.ts";
import type { Endpoint } from "../../steering/resource/types.ts";

/** The records of a type, by its mnemonic, one on a line; null if the endpoint has none. */
export function unitOf({ v4, v6, target, records }: Endpoint, type: string): string | null {
  if (type === "A") return v4;
  if (type === "AAAA") return v6;
  if (type === "CNAME") return target;
  return records?.find((one) => one.type === type)?.data.join("\n") ?? null;
}

/** The records of a unit in canonical form. */
export function rdatasOfUnit(type: number, unit: string): Uint8Array[] {
  if (type === Type.A || type === Type.AAAA)
    return unit.split("\n").map((one) => addressFromText(one)!);
  const rdatas = rdatasFromText(type, unit.split("\n"));
  assert(rdatas !== null, `${unit} was checked before`);
  return rdatas.map((rdata) => canonicalRdata(type, rdata));
}

export interface Numbered<Key> {
  /** Each once, in canonical order (RFC 4034 §6.3). */
  readonly rdatas: readonly Uint8Array[];
  /** Ascending indices into `rdatas`. */
  numbersOf(key: Key): readonly number[];
}

/** Numbers the records of some units. */
export function numberRdatas(type: number, units: Iterable<string>): Numbered<string> {
  return numberSets(new Map([...new Set(units)].map((one) => [one, rdatasOfUnit(type, one)])));
}

/** Numbers the records of some sets, which are in canonical form. */
export function numberSets<Key>(sets: ReadonlyMap<Key, readonly Uint8Array[]>): Numbered<Key> {
  const numbers = new Map<Key, number[]>();
  const all = [...sets].flatMap(([key, rdatas]) => {
    const own: number[] = [];
    numbers.set(key, own);
    return rdatas.map((rdata) => ({ rdata, own }));
  });
  all.sort((a, b) => compareRdatas(a.rdata, b.rdata));
  const rdatas: Uint8Array[] = [];
  for (const { rdata, own } of all) {
    if (rdatas.length === 0 || compareRdatas(rdatas.at(-1)!, rdata) !== 0) rdatas.push(rdata);
    if (own.at(-1) !== rdatas.length - 1) own.push(rdatas.length - 1);
  }
  return { rdatas, numbersOf: (key) => numbers.get(key)! };
}

function compareRdatas(a: Uint8Array, b: Uint8Array): number {
  return compareOctets(a, 0, a.length, b, 0, b.length);
}
