// SPDX-License-Identifier: Apache-2.0
/**
 * For each resource the later change wins: an override counts while the files say what they said
 * when it was made. Then it is removed, so that it does not come back with a rollback.
 *
 * The servers of a cluster load a revision at different times. So there the row stays until the next
 * revision, and counts for servers that still have an older one.
 */
import { canonicalText } from "../written.ts";
import { keyOf, keyText, type Override, type ResourceKey, resourceText } from "./keys.ts";
import { baseOf, type View } from "./view.ts";

export interface Settled {
  /** The rows that count. */
  readonly rows: ReadonlyMap<string, Override>;
  /** What is to be written to the store; null deletes a row. */
  readonly updates: ReadonlyMap<string, Override | null>;
  /** One line for each change by API that the files replace by something else. */
  readonly overridden: readonly string[];
  /** Rows that were made for a later revision, and do not count yet. */
  readonly early: readonly string[];
}

/** `revision`: that of the files in a cluster, else undefined. */
export function settle(
  files: View,
  stored: ReadonlyMap<string, Override>,
  revision: number | undefined,
): Settled {
  const rows = new Map<string, Override>();
  const updates = new Map<string, Override | null>();
  const overridden: string[] = [];
  const early: string[] = [];
  const at = revision ?? Number.POSITIVE_INFINITY;
  const hasPool = ({ kind, parent }: ResourceKey): boolean =>
    kind !== "endpoints" ||
    files.sections.pools.has(parent) ||
    rows.has(keyText({ kind: "pools", parent: "", id: parent }));
  const isEndpoint = ([text]: readonly [string, Override]): number =>
    Number(text.startsWith("endpoints "));
  for (const [text, row] of [...stored].sort((a, b) => isEndpoint(a) - isEndpoint(b))) {
    const key = keyOf(text);
    const { base, other, value } = row;
    const said = baseOf(files, key, value);
    const isOther = other?.base === said && at >= other.from && at < other.until;
    const former = base !== null && revision !== undefined && { base, from: 0, until: revision };
    if (hasPool(key) && (base === said || isOther)) {
      rows.set(text, row);
      // The revision that was being rolled out has come into force.
      const isPromoted = base !== said && other!.from > 0;
      if (isPromoted && former) updates.set(text, { ...row, base: said, other: former });
    } else if ((row.revision ?? 0) > at) early.push(text);
    else if (base !== null) {
      updates.set(text, former ? { value, base: null, other: former } : null);
      if (said !== canonicalText(value)) overridden.push(overriddenLine(key, value, said));
    } else if (at > (other?.until ?? 0)) updates.set(text, null);
  }
  return { rows, updates, overridden: overridden.sort(), early };
}

/** Characters of a value that a line shows. */
const SHOWN_MAX = 200;

function overriddenLine(key: ResourceKey, value: unknown, said: string): string {
  const text = canonicalText(value);
  const shown = text.length > SHOWN_MAX ? `${text.slice(0, SHOWN_MAX)}…` : text;
  const change = value === null ? "deleted by API" : `set by API to ${shown}`;
  return `${resourceText(key)}, ${change}, is ${said === "" ? "removed" : "replaced"} by the files`;
}
