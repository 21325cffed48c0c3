// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the versions of one RRset to values of the merge, and back. An RRset has two fields, `ttl` and `data`. All records
 * together are one field, since a mixture of two sets is a set that nobody wrote.
 *
 * The records before a change are only compared, so the store has just a base: one digest of TTL and records. Example: the
 * base is that of `300 A 192.0.2.1`, and the file has `60 A 192.0.2.1`. With the TTL 300, the file's records give the same
 * digest, so only the TTL was edited.
 */

import type { RRset } from "../../../dns/zone/records.ts";
import { type Base, baseOf, describeBase } from "../../store/zone-rows.ts";
import type { Change } from "../changes.ts";

/** `data` is a digest of the records, or the JSON of a base whose records are not known. Null: there is no such RRset. */
export type RRsetValue = { readonly ttl: number; readonly data: string } | null;

/** The two sides of a change in the stored past. `ttl` is set if the value's TTL is not the one in the digest `base`. */
type StoredBefore = (Base & { readonly ttl?: number }) | null;
type StoredAfter = readonly [ttl: number, ...rdatas: string[]] | null;

/** They are tried for a base whose TTL was not recorded. The digest shows which is right. */
const COMMON_TTLS = [
  3600, 300, 86_400, 60, 0, 1, 5, 10, 15, 20, 30, 120, 180, 600, 900, 1200, 1800, 7200, 10_800,
  14_400, 21_600, 28_800, 38_400, 43_200, 172_800, 259_200, 604_800,
];

export class RRsetValues {
  readonly #name: Pick<RRset, "owner" | "type">;
  readonly #byData = new Map<string, RRset["rdatas"]>();
  readonly #ttls: number[] = [];

  constructor({ owner, type }: Pick<RRset, "owner" | "type">) {
    this.#name = { owner, type };
  }

  fromRRset({ ttl, rdatas }: Pick<RRset, "ttl" | "rdatas">): RRsetValue {
    if (rdatas.length === 0) return null;

    // With a fixed TTL, the digest depends on the records alone.
    const data = baseOf({ ...this.#name, ttl: 0, rdatas });
    this.#byData.set(data, rdatas);
    this.#ttls.push(ttl);
    return { ttl, data };
  }

  /** Finds the records of a base among those that `fromRRset` has had so far. So all known RRsets must be converted first. */
  fromBase({ base, baseTtl }: Base): RRsetValue {
    if (base === "") return null;

    const ttls = baseTtl === undefined ? [...this.#ttls, ...COMMON_TTLS] : [baseTtl];
    for (const [data, rdatas] of this.#byData) {
      const ttl = ttls.find((one) => baseOf({ ...this.#name, ttl: one, rdatas }) === base);
      if (ttl !== undefined) return { ttl, data };
    }
    return { ttl: baseTtl ?? 0, data: JSON.stringify({ base, baseTtl }) };
  }

  /** Null gives an RRset without records. */
  toRRset(value: unknown): RRset {
    const { ttl = 0, data = "" } = (value as RRsetValue) ?? {};
    return { ...this.#name, ttl, rdatas: this.#byData.get(data) ?? [] };
  }

  fromStored(stored: readonly Change[]): Change[] {
    const afters = stored.map(({ after }) => {
      const [ttl = 0, ...texts] = (after as StoredAfter) ?? [];
      return this.fromRRset({ ttl, rdatas: texts.map((text) => Buffer.from(text, "base64")) });
    });
    return stored.map((change, i) => ({
      ...change,
      before: this.#fromStoredBefore(change.before as StoredBefore),
      after: afters[i],
    }));
  }

  toStored(changes: readonly Change[]): Change[] {
    return changes.map((change) => ({
      ...change,
      before: this.#toStoredBefore(change.before as RRsetValue),
      after: change.after === null ? null : encodeAfter(this.toRRset(change.after)),
    }));
  }

  #fromStoredBefore(stored: StoredBefore): RRsetValue {
    if (stored === null) return null;
    const value = this.fromBase(stored);
    return value && { ...value, ttl: stored.ttl ?? value.ttl };
  }

  #toStoredBefore(value: RRsetValue): StoredBefore {
    if (value === null) return null;
    if (this.#byData.has(value.data)) return describeBase(this.toRRset(value));

    const base: Base = JSON.parse(value.data);
    return value.ttl === (base.baseTtl ?? 0) ? base : { ...base, ttl: value.ttl };
  }
}

export function encodeAfter({ ttl, rdatas }: RRset): StoredAfter {
  if (rdatas.length === 0) return null;
  return [ttl, ...rdatas.map((rdata) => Buffer.from(rdata).toString("base64"))];
}
