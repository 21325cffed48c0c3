// SPDX-License-Identifier: Apache-2.0
/**
 * The watched files and folders, each as it was last reported. The members of the zone folders at
 * the start are rows of arrays, since an object for each costs too much memory. All other files are
 * entries of a map. For them `rowOf` returns -1, which `at` and `clear` accept.
 */
import { type Stamped, StampRows } from "../compile/stamp-rows.ts";

export class WatchedFiles {
  members = new StampRows();
  readonly #others = new Map<string, Stamped>();

  get size(): number {
    return this.members.size + this.#others.size;
  }

  get(file: string): Stamped | undefined {
    return this.members.at(this.members.rowOf(file)) ?? this.#others.get(file);
  }

  has(file: string): boolean {
    return this.get(file) !== undefined;
  }

  set(file: string, known: Stamped): void {
    const row = this.members.rowOf(file);
    if (row < 0) this.#others.set(file, known);
    else this.members.put(row, known.stamp, known.endsLine === true);
  }

  delete(file: string): void {
    this.members.clear(this.members.rowOf(file));
    this.#others.delete(file);
  }

  keys(): IteratorObject<string> {
    return this.stamps().map(([file]) => file);
  }

  /** The files may change meanwhile. */
  *stamps(): Generator<readonly [file: string, stamp: string]> {
    const { members } = this;
    for (const row of members.rows()) yield [members.keys[row]!, members.stampAt(row)!];
    for (const [file, { stamp }] of this.#others) yield [file, stamp];
  }
}
