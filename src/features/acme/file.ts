// SPDX-License-Identifier: Apache-2.0
/**
 * Takes `challenges.json` of release 0.2.0 into the store. It has the ends of challenges whose records
 * are in the journals of their zones.
 *
 * A challenge waits for its journal. Otherwise another server could end it before the store has its
 * record, which would then stay for ever.
 */
import { reasonOf } from "../../base/common/reason.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { logProblem, parseRows, stateFile } from "../../state/files/state-file.ts";
import { updatesFinder } from "../../state/files/updates-file.ts";
import {
  CHALLENGE_SCOPE,
  type Challenge,
  challengeShape,
  keyOf,
  putChallenge,
} from "../../state/store/challenge-rows.ts";

const FILE_NAME = "challenges.json";
/** A thousand rows with the records of a large wildcard. */
const SIZE_MAX = 16 * 1024 * 1024;

const file = stateFile(FILE_NAME, {
  sizeMax: SIZE_MAX,
  parse: (document) =>
    parseRows(document, "challenges", (row) => challengeShape.safeParse(row).data ?? null),
});

export interface OldChallenges {
  /** Those that are not in the store yet. */
  waiting(): readonly Challenge[];
  /** Takes those that need not wait. Never rejects. */
  takeOver(): Promise<void>;
}

export function openOldChallenges(host: Host, isFollower: boolean): OldChallenges {
  const { stateFolder, log, store, loop } = host;
  const read = file.read(stateFolder);
  logProblem(log, FILE_NAME, read);
  let waiting = read.value ?? [];
  const commit = async (challenges: readonly Challenge[]): Promise<boolean> => {
    const result = await store.commit(() => {
      const isNew = (one: Challenge): boolean =>
        store.reader.get({ scope: CHALLENGE_SCOPE, key: keyOf(one) }) === null;
      const writes = challenges.filter(isNew).map(putChallenge);
      return writes.length === 0 ? { declined: null } : { transaction: { reads: [], writes } };
    });
    return result.kind !== "unavailable";
  };
  return {
    waiting: () => waiting,
    async takeOver() {
      if (waiting.length === 0) return;
      const journalOf = updatesFinder(stateFolder);
      const ready = waiting.filter(({ zone }) => {
        const known = loop.core.zones.get(zone);
        return known === undefined || journalOf(known.zone) === null;
      });
      if (ready.length === 0 || !(isFollower || (await commit(ready)))) return;
      waiting = waiting.filter((one) => !ready.includes(one));
      try {
        if (waiting.length === 0) file.remove(stateFolder);
      } catch (error) {
        log.warn({ reason: reasonOf(error) }, `${FILE_NAME} cannot be removed`);
      }
    },
  };
}
