// SPDX-License-Identifier: Apache-2.0
/**
 * Decides whether this program may take over from a running server.
 *
 * A normal start serves what it can, because otherwise nothing would answer. In an upgrade a
 * working server exists, with its last good configuration, keys and certificates in memory. It
 * keeps running unless the new program can do everything that it does.
 */
import { errorsOf, type Fault, severityOf } from "../../../base/common/faults.ts";
import { listText } from "../../../base/common/list-text.ts";
import { refuseRemoval } from "../../../reconciler/core/removals.ts";
import { applyStoredChanges } from "../../../reconciler/desired/stored-steering.ts";
import { faultText } from "../../../reconciler/desired/unserved-text.ts";
import { listCredentialFaults } from "../../../reconciler/reload/certificates.ts";
import { refuseEndOfSavedTransfers } from "../../../reconciler/reload/ended-transfers.ts";
import { findLastGood } from "../../../reconciler/reload/find-last-good.ts";
import type { LastGood } from "../../../runtime/threads/messages.ts";
import { findUndecidedCatalogs } from "../../../steering/resource/catalog-membership.ts";

const ERRORS_NAMED_MAX = 5;

/**
 * Throws with a message for the operator if it may not. `loaded` is null if the configuration has
 * errors, which are in `faults`.
 */
export function checkTakeover(
  file: string,
  loaded: LastGood | null,
  faults: readonly Fault[] = [],
): void {
  if (loaded === null) {
    const errors = errorsOf(faults).map(faultText);
    throw new Error(`${file} has errors (${listText(errors, ERRORS_NAMED_MAX, "; ")})`);
  }

  const obstacle =
    listCredentialFaults(loaded).find((fault) => severityOf(fault) === "error") ??
    findRefusedRemoval(file, loaded) ??
    findUndecidedCatalog(file, loaded) ??
    refuseEndOfSavedTransfers(loaded, file);
  if (obstacle !== null) throw new Error(`${obstacle.place.file}: ${obstacle.detail}`);
}

/** A cluster's revision is stored, and so is served as it is. */
function findUndecidedCatalog(file: string, loaded: LastGood): Fault | null {
  if (loaded.node.cluster || loaded.state.catalogs === undefined) return null;
  const { state } = applyStoredChanges(file, loaded, loaded.node.stateFolder);
  return findUndecidedCatalogs(state, file)[0] ?? null;
}

/**
 * Returns a fault for a removal that the running server would refuse as an accident. An upgrade
 * must not confirm it.
 */
function findRefusedRemoval(file: string, { node, state }: LastGood): Fault | null {
  const before = node.cluster ? null : findLastGood(file);
  return before && refuseRemoval(before.state, state, file);
}
