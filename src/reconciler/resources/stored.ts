// SPDX-License-Identifier: Apache-2.0
/**
 * Holds the steering rows of the store (the changes made through the API) in the memory of a
 * running server, and merges them with the configuration.
 *
 * Invariant
 *   V1  The rows are read before the first configuration is applied, so a start never serves the
 *       values of the files alone. If the store cannot be read, the last saved copy is used
 *       (last-rows.ts).
 */

import { reasonOf } from "../../base/common/reason.ts";
import { STEERING_PAST_SCOPE } from "../../state/merge/configuration.ts";
import { decodeKnownFiles, FILES_KEY } from "../../state/merge/past.ts";
import {
  hasChanges,
  readSteeringFiles,
  type StoredOverrides,
} from "../../state/merge/steering/merge-rows.ts";
import type { Lag } from "../../state/store/progress.ts";
import {
  applySteeringRows,
  readSteeringRows,
  STEERING_SCOPE,
} from "../../state/store/steering-rows.ts";
import type { Row } from "../../state/store/transaction.ts";
import { NO_OVERRIDES, type Overrides } from "../../steering/resource/overlay/keys.ts";
import { viewOfFiles } from "../../steering/resource/overlay/view.ts";
import type { Staged } from "../../steering/resource/staged.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import type { StoreChanges } from "../desired/store.ts";
import { createCombineContext } from "../desired/stored-steering.ts";
import type { Host } from "../service-host/service.ts";
import { SteeringLags } from "./lags.ts";
import { readLastRows } from "./last-rows.ts";
import { createOverlay } from "./overlay.ts";
import type { Present } from "./present.ts";

export interface Stored {
  /**
   * Takes in changed rows, or reads all rows if `changes` is null. Returns true if the steering
   * rows have changed.
   */
  take(changes: StoreChanges): boolean;
  /** Why the rows could not be read; null if they could. */
  trouble(): string | null;
  /** Whether there are any rows, a past of them, or stored copies of resources that rows need. */
  hasRows(): boolean;
  /** Returns null while the rows cannot be read. */
  rows(): Overrides | null;
  /** The changes that are not served yet, or have failed (lags.ts). */
  lags(): readonly Lag[];
  /** Returns the state with the rows applied. */
  extend(state: DesiredState): DesiredState;
  /**
   * Sets the revision that is being rolled out, and returns it with the rows applied. Null means
   * that there is none.
   */
  stage(staged: Staged | null): Staged | null;
  /** Null while the rows or the written form of the files are not known. */
  present(): Present | null;
}

export function createStoredSteering(host: Host): Stored {
  const { configuration, data, store, loop, memory, now } = host;
  const createContext = () =>
    createCombineContext(data.configFile, () => configuration.state.loaded.node);
  const context = createContext();
  const getReader = () => (trouble === null ? store.reader : null);
  const overlay = createOverlay(context, getReader);
  const stagedOverlay = createOverlay(createContext(), getReader);
  const lags = new SteeringLags(loop.serving, now);

  let overrides: StoredOverrides = NO_OVERRIDES;
  let trouble: string | null = null;
  // The state that was last passed to `extend`, without the rows.
  let files: DesiredState | undefined;
  let staged: Staged | null = null;

  const stored: Stored = {
    take(changes) {
      // After a failed read, changes may have been missed, so all rows are read.
      const isWhole = changes === null || trouble !== null;
      try {
        const steeringChanges = changes?.filter(({ scope }) => scope === STEERING_SCOPE) ?? [];
        // This row records which versions of the files have been merged (src/state/merge/past.ts).
        const filesRow = changes?.findLast(
          ({ scope, key }) => scope === STEERING_PAST_SCOPE && key === FILES_KEY,
        );
        if (!isWhole && steeringChanges.length === 0 && !filesRow) return false;

        const { reader } = store;
        const readAll = () => ({
          next: applyNewRows(overrides, readSteeringRows(reader), true, lags),
          known: readSteeringFiles(reader),
        });
        const readChanged = () => ({
          next: applyNewRows(overrides, steeringChanges, false, lags),
          known: filesRow ? decodeKnownFiles(filesRow) : overrides.known,
        });
        const { next, known } = isWhole ? reader.consistently(readAll) : readChanged();
        trouble = null;
        // `known` is the content of that row, and `mergedAt` its version.
        if (next === overrides && known?.mergedAt === overrides.known?.mergedAt) return false;
        overrides = { ...next, known };
        return true;
      } catch (error) {
        trouble = `the steering resources that were changed by API cannot be read from the store: ${reasonOf(error)}`;
        return false;
      }
    },
    trouble: () => trouble,
    rows: () => (trouble === null ? overrides : null),
    hasRows: () => hasChanges(overrides) || overrides.copies.size > 0,
    lags() {
      // Without readable rows, all changes count as failed: 1 is the earliest version.
      if (trouble !== null) return [{ scope: STEERING_SCOPE, since: 1, reason: trouble }];
      return lags.list(() => stored.present()?.merged ?? null);
    },
    extend(state) {
      files = state;
      return overlay.extend(state, overrides);
    },
    stage(next) {
      staged = next;
      if (next === null) return null;
      return { ...next, state: stagedOverlay.extend(next.state, overrides) };
    },
    present() {
      // This call is made for its side effect: it runs `extend` with the configuration in force.
      // Before it, `files` may hold a configuration that was refused.
      configuration.desired();
      const { isConfigured, loaded } = configuration.state;
      if (files?.written === undefined || !isConfigured || trouble !== null) return null;

      const { revision } = loaded;
      const merged = overlay.merged(files, overrides);
      // `readView` runs later, when the variables may have changed.
      const [next, rows] = [staged, overrides];
      const stagedInput = next && {
        revision: next.revision,
        // The empty list of steered zones saves a pass over all zones.
        files: viewOfFiles(next.state, []),
        readView: () => stagedOverlay.merged(next.state, rows).view,
      };
      const { variantsMax } = loaded.node.signing;
      const served = { core: loop.core, image: loop.publisher.image, memory, reader: store.reader };
      return { merged, overrides, revision, staged: stagedInput, context, variantsMax, ...served };
    },
  };

  stored.take(null);
  if (trouble !== null) overrides = readLastRows(data.node.stateFolder);
  return stored;
}

/**
 * Applies rows to `before`, and notes them in `lags`. Returns `before` itself if there is nothing
 * new. `isWhole` means that `rows` are all rows of the store.
 */
function applyNewRows(
  before: Overrides,
  rows: Iterable<Row>,
  isWhole: boolean,
  lags: SteeringLags,
): Overrides {
  let count = 0;
  // The rows may be read only once, so they are counted and noted while `applySteeringRows`
  // consumes them.
  const noted = Iterator.from(rows).map((row) => {
    count += 1;
    lags.note([row]);
    return row;
  });
  const next = applySteeringRows(isWhole ? NO_OVERRIDES : before, noted);

  const replacedCount = isWhole ? before.rows.size : 0;
  // After a full read, any former row may have been deleted at an unknown version. So all are noted
  // at version 1, the earliest.
  if (replacedCount > 0) lags.note(before.rows.keys().map((key) => ({ key, version: 1 })));
  return count + replacedCount === 0 ? before : next;
}
