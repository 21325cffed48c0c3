// SPDX-License-Identifier: Apache-2.0
/**
 * Migrates the ACME challenges of release 0.2.0 into the store. That release kept their expiry
 * times in `challenges.json`, and their records in the update journals of their zones.
 *
 * A challenge is migrated only after the journal of its zone. Otherwise another server could expire
 * it before the store has its record, which would then stay forever.
 */
import { reasonOf } from "../../base/common/reason.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { defineStateFile, logReadProblem, parseRows } from "../../state/files/state-file.ts";
import { createUpdatesFinder } from "../../state/files/updates-file.ts";
import {
  CHALLENGE_SCOPE,
  type Challenge,
  challengeRowKey,
  challengeShape,
  putChallenge,
} from "../../state/store/challenge-rows.ts";

const FILE_NAME = "challenges.json";
/** Enough for a thousand challenges, each with the copied records of a large wildcard. */
const SIZE_MAX = 16 * 1024 * 1024;

const file = defineStateFile(FILE_NAME, {
  sizeMax: SIZE_MAX,
  parse: (document) =>
    parseRows(document, "challenges", (row) => challengeShape.safeParse(row).data ?? null),
});

export interface OldChallenges {
  /** Returns the challenges that are not in the store yet. */
  waiting(): readonly Challenge[];
  /** Migrates the challenges whose zones have no journal left. Never rejects. */
  takeOver(): Promise<void>;
}

export function openOldChallenges(host: Host, isFollower: boolean): OldChallenges {
  const { stateFolder, log, store, loop } = host;
  const loaded = file.read(stateFolder);
  logReadProblem(log, FILE_NAME, loaded);
  let waiting = loaded.value ?? [];

  const commit = async (challenges: readonly Challenge[]): Promise<boolean> => {
    const result = await store.commit(() => {
      const isNew = (challenge: Challenge): boolean =>
        store.reader.get({ scope: CHALLENGE_SCOPE, key: challengeRowKey(challenge) }) === null;
      const writes = challenges.filter(isNew).map(putChallenge);
      return writes.length === 0 ? { declined: null } : { transaction: { reads: [], writes } };
    });
    return result.kind !== "unavailable";
  };

  return {
    waiting: () => waiting,
    async takeOver() {
      if (waiting.length === 0) return;

      const findJournal = createUpdatesFinder(stateFolder);
      const ready = waiting.filter(({ zone }) => {
        const record = loop.core.zones.get(zone);
        return record === undefined || findJournal(record.zone) === null;
      });
      if (ready.length === 0 || !(isFollower || (await commit(ready)))) return;

      waiting = waiting.filter((challenge) => !ready.includes(challenge));
      try {
        if (waiting.length === 0) file.remove(stateFolder);
      } catch (error) {
        log.warn({ reason: reasonOf(error) }, `${FILE_NAME} cannot be removed`);
      }
    },
  };
}
