// SPDX-License-Identifier: Apache-2.0
/**
 * Detects that the store was lost, by comparing it with a file in the state folder that lists the
 * produced catalogs. A catalog that is rebuilt after such a loss would lack the zones that were
 * created by API, and secondaries would delete what may be their last copies. So the catalog is
 * held back until the operator confirms the loss.
 */
import { reasonOf } from "../../base/common/reason.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { ZONES_SCOPE } from "../../reconciler/desired/stored-zone-rows.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { defineStateFile, logReadProblem, parseRows } from "../../state/files/state-file.ts";
import { readCatalogStates } from "../../state/store/catalog-rows.ts";

const FILE_NAME = "produced.json";

/** The catalogs that were produced while the store had zones. */
const file = defineStateFile(FILE_NAME, {
  sizeMax: 1 << 20,
  parse: (document) =>
    parseRows(document, "catalogs", ({ apex }) => (typeof apex === "string" ? apex : null)),
});

export interface LossGuard {
  /** Whether the store once had this catalog, and has no row of it now. */
  isLost(apex: string): boolean;
  /** Updates the file after zones or catalogs have changed. */
  update(): void;
  /** Forgets the lost catalogs, because the operator accepts the loss. */
  confirm(): void;
}

export function openLossGuard({ stateFolder, store, log }: Host): LossGuard {
  const loaded = file.read(stateFolder);
  logReadProblem(log, FILE_NAME, loaded);
  let recorded = loaded.value ?? [];

  const save = (apexes: readonly string[]): void => {
    if (sameValue(apexes, recorded)) return;
    recorded = apexes;
    try {
      file.write(stateFolder, { catalogs: apexes.map((apex) => ({ apex })) });
    } catch (error) {
      log.error({ reason: reasonOf(error) }, `${FILE_NAME} cannot be written`);
    }
  };

  // `lost` are the recorded catalogs that the store lacks. `kept` are the catalogs of the store
  // that should be recorded.
  const compareWithStore = (): {
    readonly lost: readonly string[];
    readonly kept: readonly string[];
  } => {
    try {
      const states = readCatalogStates(store.reader);
      const hasZones = store.reader.list(ZONES_SCOPE, "", { after: "", limit: 1 }).length > 0;
      const produced = [...states].flatMap(([apex, { phase }]) =>
        phase === "removed" ? [] : apex,
      );
      return { lost: recorded.filter((apex) => !states.has(apex)), kept: hasZones ? produced : [] };
    } catch {
      // The store reports its own read errors, and no catalog changes meanwhile.
      return { lost: [], kept: recorded };
    }
  };

  return {
    isLost: (apex) => recorded.includes(apex) && compareWithStore().lost.includes(apex),
    update() {
      const { lost, kept } = compareWithStore();
      save([...lost, ...kept]);
    },
    confirm: () => save(compareWithStore().kept),
  };
}
