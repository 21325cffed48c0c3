// SPDX-License-Identifier: Apache-2.0
/**
 * Prevents a restore from reverting the DNSSEC keys of zones. The parent and the resolvers have
 * followed the rollovers since the backup, so the backup's keys would fail validation. If this
 * machine still has a copy of a later key state, that state is written into the restored store.
 */
import { join } from "node:path";
import { readKey, readStateCopy } from "../../runtime/keys/key-folder.ts";
import { isKeyState, type KeyState, signingKeyIds } from "../../serving/sign/key-state.ts";
import { clearKeyObservations, replaceKeyState } from "../../serving/sign/key-steps.ts";
import { decodeKeyState, KEY_SCOPES, keyRowWrite, readKeyRow } from "../../state/store/key-rows.ts";
import { openStoreReader } from "../../state/store/reader.ts";
import { openStoreWriter } from "../../state/store/writer.ts";
import { listReplacedFolders } from "./state-files.ts";

/** No other thread may be writing the store. Returns warnings. */
export function keepLaterKeys(stateFolder: string): string[] {
  const folders = [
    stateFolder,
    ...listReplacedFolders(stateFolder).map((replaced) => join(replaced, "state")),
  ];
  const warnings: string[] = [];
  const reader = openStoreReader(stateFolder);
  try {
    const writes = reader.scopes(KEY_SCOPES).flatMap((scope) => {
      const apex = scope.slice(KEY_SCOPES.length);
      const restored = readKeyRow(reader, apex)?.state;
      if (!isKeyState(restored)) return [];

      const later = findLaterState(folders, apex, restored);
      if (later === undefined) return [];

      const isLost = (id: string): boolean => "key" in readKey(stateFolder, apex, id);
      if (!signingKeyIds(later).some(isLost)) return keyRowWrite(apex, clearKeyObservations(later));

      // The later keys are lost. Return to the restored ones, but with a step and serial that
      // follow the later state.
      warnings.push(
        `${apex} returns to the keys of the backup, because a later one cannot be read. Compare \`azimuth dnssec ds\` with the DS at the parent`,
      );
      const moment = { apex, now: Math.floor(Date.now() / 1000) };
      return keyRowWrite(apex, clearKeyObservations(replaceKeyState(later, restored, moment)));
    });

    if (writes.length === 0) return warnings;
    const writer = openStoreWriter(stateFolder, true);
    try {
      writer.apply([{ base: reader.head().version, reads: [], writes }]);
    } finally {
      writer.close();
    }
    return warnings;
  } finally {
    reader.close();
  }
}

/**
 * Finds the latest saved key state that continues the restored one. It must share a key with it,
 * which excludes the keys of a trial on this machine.
 */
function findLaterState(
  folders: readonly string[],
  apex: string,
  restored: KeyState,
): KeyState | undefined {
  const idsOf = ({ keys, removed }: KeyState) => [...keys, ...removed].map(({ id }) => id);
  const known = new Set(idsOf(restored));
  return folders
    .map((folder) => readStateCopy(folder, apex))
    .map((copy) => copy && decodeKeyState(apex, copy))
    .filter(isKeyState)
    .filter((copy) => copy.step > restored.step && idsOf(copy).some((id) => known.has(id)))
    .toSorted((a, b) => b.step - a.step)[0];
}
