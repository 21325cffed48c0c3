// SPDX-License-Identifier: Apache-2.0
/**
 * Notices that the store was lost, by a file beside it. A catalog that is made anew then lacks the zones of
 * the API, and secondaries would delete what may be the last copies. So it waits for the operator.
 */
import { reasonOf } from "../../base/common/reason.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { ZONES_SCOPE } from "../../reconciler/desired/stored-zone-rows.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { logProblem, parseRows, stateFile } from "../../state/files/state-file.ts";
import { readStates } from "../../state/store/catalog-rows.ts";

const FILE_NAME = "produced.json";

/** The catalogs that were produced while the store had zones. */
const file = stateFile(FILE_NAME, {
  sizeMax: 1 << 20,
  parse: (document) =>
    parseRows(document, "catalogs", ({ apex }) => (typeof apex === "string" ? apex : null)),
});

export interface LossGuard {
  /** The store had this catalog, and has no trace of it now. */
  isLost(apex: string): boolean;
  /** Zones or catalogs have changed. */
  update(): void;
  /** The operator accepts the loss. */
  confirm(): void;
}

export function openLossGuard({ stateFolder, store, log }: Host): LossGuard {
  const read = file.read(stateFolder);
  logProblem(log, FILE_NAME, read);
  let known = read.value ?? [];
  const save = (apexes: readonly string[]): void => {
    if (sameValue(apexes, known)) return;
    known = apexes;
    try {
      file.write(stateFolder, { catalogs: apexes.map((apex) => ({ apex })) });
    } catch (error) {
      log.error({ reason: reasonOf(error) }, `${FILE_NAME} cannot be written`);
    }
  };
  const look = (): { readonly lost: readonly string[]; readonly kept: readonly string[] } => {
    try {
      const states = readStates(store.reader);
      const hasZones = store.reader.list(ZONES_SCOPE, "", { after: "", limit: 1 }).length > 0;
      const produced = [...states].flatMap(([apex, { phase }]) =>
        phase === "removed" ? [] : apex,
      );
      return { lost: known.filter((apex) => !states.has(apex)), kept: hasZones ? produced : [] };
    } catch {
      // The store reports that it cannot be read, and no catalog changes meanwhile.
      return { lost: [], kept: known };
    }
  };
  return {
    isLost: (apex) => known.includes(apex) && look().lost.includes(apex),
    update() {
      const { lost, kept } = look();
      save([...lost, ...kept]);
    },
    confirm: () => save(look().kept),
  };
}
