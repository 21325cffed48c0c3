// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps a restore from taking the keys of zones back. The parent and the resolvers have followed the
 * rollovers since the backup, so its keys would make those zones bogus.
 */
import { join } from "node:path";
import { readKey, readStateCopy } from "../../runtime/keys/key-folder.ts";
import { isKeyState, type KeyState, signingKeyIds } from "../../serving/sign/key-state.ts";
import { succeeding, unobserved } from "../../serving/sign/key-steps.ts";
import { decodeKeyState, KEY_SCOPES, keyRowWrite, readKeyRow } from "../../state/store/key-rows.ts";
import { openStoreReader } from "../../state/store/reader.ts";
import { openStoreWriter } from "../../state/store/writer.ts";
import { replacedFolders } from "./state-files.ts";

/** For a store that no thread is writing. Returns warnings. */
export function keepLaterKeys(stateFolder: string): string[] {
  const folders = [stateFolder, ...replacedFolders(stateFolder).map((one) => join(one, "state"))];
  const warnings: string[] = [];
  const reader = openStoreReader(stateFolder);
  try {
    const writes = reader.scopes(KEY_SCOPES).flatMap((scope) => {
      const apex = scope.slice(KEY_SCOPES.length);
      const restored = readKeyRow(reader, apex)?.state;
      if (!isKeyState(restored)) return [];
      const later = laterState(folders, apex, restored);
      if (later === undefined) return [];
      const isLost = (id: string): boolean => "key" in readKey(stateFolder, apex, id);
      if (!signingKeyIds(later).some(isLost)) return keyRowWrite(apex, unobserved(later));
      warnings.push(
        `${apex} returns to the keys of the backup, because a later one cannot be read. Compare \`azimuth dnssec ds\` with the DS at the parent`,
      );
      const at = { apex, now: Math.floor(Date.now() / 1000) };
      return keyRowWrite(apex, unobserved(succeeding(later, restored, at)));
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

/** The last of the copies that continue the restored state. Keys of a trial on this machine do not. */
function laterState(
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
