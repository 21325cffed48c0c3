// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the stamps of the zone files that were read at the start in arrays, since an object for each
 * zone costs too much memory. This is for zones with one file, no finding and nothing in the store.
 * Such a zone gets an object when it is read again. A "row" here is its index in the arrays.
 */
import { SortedKeys } from "../../base/common/sorted-keys.ts";
import type { Zone } from "../../steering/resource/types.ts";
import type { FileStamp } from "./stamps.ts";

/** The zones of one pack, or of a part of the saved table. Each array has an entry for each zone. */
export interface ZoneColumns {
  readonly zones: readonly Zone[];
  readonly stamps: readonly string[];
  /** Whether the zone's file ends with a newline. */
  readonly endsLine: readonly boolean[];
  /** 53 bits of the digest of the zone's header. */
  readonly digests: readonly number[];
  /** The number of names in the zone. */
  readonly owners: readonly number[];
}

export type Stamped = Pick<FileStamp, "stamp" | "endsLine">;

export class StampRows extends SortedKeys {
  /** The number of rows that have a stamp. */
  size: number;
  readonly #stamps: (string | undefined)[];
  readonly #endsLine: Uint8Array;

  /** `keys` are apexes or paths. All rows begin with the stamp `first`, such as "awaited", or with none. */
  constructor(keys: readonly string[] = [], first?: string) {
    super(keys);
    this.size = first === undefined ? 0 : keys.length;
    this.#stamps = new Array<string | undefined>(keys.length).fill(first);
    this.#endsLine = new Uint8Array(keys.length).fill(1);
  }

  /** Here, in `at` and in `clear`, `row` may be -1, which `rowOf` returns for an unknown key. */
  stampAt(row: number): string | undefined {
    return row < 0 ? undefined : this.#stamps[row];
  }

  at(row: number): Stamped | undefined {
    const stamp = this.stampAt(row);
    return stamp === undefined ? undefined : { stamp, endsLine: this.#endsLine[row] === 1 };
  }

  put(row: number, stamp: string, endsLine: boolean): void {
    if (this.#stamps[row] === undefined) this.size += 1;
    this.#stamps[row] = stamp;
    this.#endsLine[row] = Number(endsLine);
  }

  clear(row: number): void {
    if (this.stampAt(row) === undefined) return;
    this.size -= 1;
    this.#stamps[row] = undefined;
  }

  /** The rows that have a stamp. The caller may put and clear rows while it iterates. */
  *rows(): Generator<number> {
    for (let row = 0; row < this.keys.length; row += 1)
      if (this.#stamps[row] !== undefined) yield row;
  }
}
