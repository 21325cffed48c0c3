// SPDX-License-Identifier: Apache-2.0
/**
 * Decides whether this program may take over from a running server.
 *
 * A start serves what it can, because otherwise nobody answers. In an upgrade a working server is
 * there, with its last good configuration, keys and certificates in memory. It goes on unless the
 * new program can do everything that it does.
 */
import { errorsOf, type Fault, severityOf } from "../../../base/common/faults.ts";
import { listText } from "../../../base/common/list-text.ts";
import { refuseRemoval } from "../../../reconciler/core/removals.ts";
import { faultText } from "../../../reconciler/desired/unserved-text.ts";
import { fileFaults } from "../../../reconciler/reload/certificates.ts";
import { findLastGood } from "../../../reconciler/reload/find-last-good.ts";
import { requireRoom } from "../../../runtime/threads/claim.ts";
import type { LastGood } from "../../../runtime/threads/messages.ts";

const ERRORS_NAMED_MAX = 5;

/** Throws with a reason for people. `loaded` is null if the configuration has errors, which are in `faults`. */
export function checkTakeover(
  file: string,
  loaded: LastGood | null,
  stateFolder: string,
  faults: readonly Fault[] = [],
): void {
  if (loaded === null) {
    const errors = errorsOf(faults).map(faultText);
    throw new Error(`${file} has errors (${listText(errors, ERRORS_NAMED_MAX, "; ")})`);
  }
  const found =
    fileFaults(loaded).find((one) => severityOf(one) === "error") ?? removal(file, loaded);
  if (found !== null) throw new Error(`${found.place.file}: ${found.detail}`);
  // Release 0.2.0 would notice only after it has ended its threads, and forget unsaved drains.
  requireRoom(stateFolder);
}

/** An upgrade does not confirm what the running server has refused as an accident. */
function removal(file: string, { node, state }: LastGood): Fault | null {
  const before = node.cluster ? null : findLastGood(file);
  return before && refuseRemoval(before.state, state, file);
}
