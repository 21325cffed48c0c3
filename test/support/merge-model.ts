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

/** `isZone`: one that is added is another than any before it, so its deletion cancels nothing. */
export function createMergeModel(first: Files, isZone: (item: string) => boolean) {
  const changes: { item: string; from: number; to: number; unstaged?: number }[] = [];
  const served = { ...first.values };
  /** The files of a rollback have agreed with their changes. Only further rollbacks have a clear meaning. */
  const agreed = new Set<string>();
  /** How many changes there had been at the last export, or when the files came. */
  let fixed = 0;
  const forget = (item: string, start: number) => {
    for (const one of changes.slice(start)) if (one.item === item) one.item = "";
  };
  const model = {
    /** Without the items that have had a conflict. */
    served,
    change(item: string, to: number): void {
      changes.push({ item, from: served[item], to });
      served[item] = to;
      // As in git, changes that cancel each other are none.
      const open = changes.slice(fixed).filter((one) => one.item === item);
      const isOtherZone = isZone(item) && open.some((one) => one.to === 0);
      if (open[0].from === to && !isOtherZone) forget(item, fixed);
      // They cancel each other beside some files, and not beside others.
      const own = changes.filter((one) => one.item === item);
      if (
        agreed.has(item) ||
        own.some(
          ({ from, unstaged }, i) => i > 0 && [from, unstaged].includes(to) && own[i - 1].to !== to,
        )
      )
        delete served[item];
    },
    /** A change that was made during the rollout of these files, which are in force now. It wins. */
    changeDuring({ values, seen }: Files, item: string, from: number, to: number): void {
      const hadConflict = !(item in served);
      if (hadConflict) {
        forget(item, seen);
        served[item] = values[item];
      }
      const isAlike = served[item] === to;
      if (isAlike && hadConflict) return void delete served[item];
      // The files agree with it without having seen it.
      if (isAlike) served[item] = from;
      model.change(item, to);
      changes.at(-1).unstaged = from;
      if (isAlike) agreed.add(item);
      // It was made before these files came, so a later change to their value does not cancel it.
      fixed = changes.length;
    },
    export(): Files {
      fixed = changes.length;
      return { values: { ...served }, seen: fixed };
    },
    /** Gives the items that both sides have changed, with the value of the API. */
    bring(files: Files, isRollback: boolean): Record<string, number> {
      const { values, seen } = files;
      const conflicts = {};
      fixed = changes.length;
      for (const item of Object.keys(served)) {
        const unseen = changes.slice(seen).filter((one) => one.item === item);
        const before = served[item];
        served[item] = unseen.at(-1)?.to ?? values[item];
        // The first changes have cancelled each other, and the next one began with an edit.
        const hasTwoBases = unseen.some(
          ({ from }, i) => unseen[i - 1]?.to === unseen[0].from && from !== unseen[0].from,
        );
        if (hasTwoBases || (agreed.has(item) && !isRollback && values[item] !== before)) {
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
  return model;
}
