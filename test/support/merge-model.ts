// SPDX-License-Identifier: Apache-2.0
/**
 * What is to be served after changes by API, exports, edits and rollbacks. It shares nothing with the product:
 * files count, and on top of them the changes that their author has not seen. An item has a number, or 0 if it is absent.
 */
export interface Files {
  readonly values: Readonly<Record<string, number>>;
  /** How many changes by API there had been at their export. */
  readonly seen: number;
}

export function createMergeModel(first: Files) {
  const changes: { item: string; from: number; to: number }[] = [];
  const served = { ...first.values };
  /** The files of a rollback have agreed with their changes. Only further rollbacks have a clear meaning. */
  const agreed = new Set<string>();
  return {
    /** Without the items that have had a conflict. */
    served,
    change(item: string, to: number): void {
      changes.push({ item, from: served[item], to });
      served[item] = to;
      // Back to what an edit has made of a change: older files may or may not bring that change back.
      const own = changes.filter((one) => one.item === item);
      if (
        agreed.has(item) ||
        own.some(({ from }, i) => i > 0 && from === to && own[i - 1].to !== to)
      )
        delete served[item];
    },
    export: (): Files => ({ values: { ...served }, seen: changes.length }),
    /** Gives the items that both sides have changed, with the value of the API. */
    bring({ values, seen }: Files, isRollback: boolean): Record<string, number> {
      const conflicts = {};
      for (const item of Object.keys(served)) {
        const unseen = changes.slice(seen).filter((one) => one.item === item);
        const before = served[item];
        served[item] = unseen.at(-1)?.to ?? values[item];
        if (agreed.has(item) && !isRollback && values[item] !== before) {
          delete served[item];
          continue;
        }
        if (unseen.length === 0 || unseen[0].from === values[item]) continue;
        if (values[item] === served[item] && (isRollback || agreed.has(item))) {
          agreed.add(item);
          continue;
        }
        // Changes that cancel each other have nothing to lose.
        if (unseen[0].from !== served[item]) conflicts[item] = served[item];
        delete served[item];
      }
      return conflicts;
    },
  };
}
