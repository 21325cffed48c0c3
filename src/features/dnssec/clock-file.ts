// SPDX-License-Identifier: Apache-2.0
/**
 * Connects the signing clock (clock.ts) to this machine's clocks, and saves its state in
 * `signing.json` in the state folder, so that it survives a restart.
 */
import { uptime } from "node:os";
import { reasonOf } from "../../base/common/reason.ts";
import { readBootId } from "../../base/system/running.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { defineStateFile, logReadProblem } from "../../state/files/state-file.ts";
import { createSigningClock, type SavedClock, type SigningClock } from "./clock.ts";

const NAME = "signing.json";
/** The interval between saves. Seconds. */
const SAVE_SECS = 600;

interface Saved extends SavedClock {
  readonly lastExpirySecs: number;
}

const file = defineStateFile<Saved>(NAME, {
  sizeMax: 65_536,
  parse(document) {
    const saved = document as Saved;
    const hasValidTimes = [saved.timeSecs, saved.uptimeSecs, saved.lastExpirySecs].every(
      Number.isFinite,
    );
    return hasValidTimes
      ? { value: saved, problem: null }
      : { value: null, problem: "it contains no valid times" };
  },
});

export interface KeptClock extends SigningClock {
  /**
   * When the signatures expire that were extended while the clock was in doubt; 0 if there were
   * none.
   */
  lastExpirySecs: number;
  save(atOnce?: boolean): Promise<void>;
}

export function openSigningClock({ stateFolder, log, data }: Host): KeptClock {
  const { value: saved, ...status } = file.read(stateFolder);
  logReadProblem(log, NAME, status);

  const wallSecs = (): number => Date.now() / 1000;
  const hasCluster = Boolean(data.node.cluster);
  let writing = Promise.resolve();
  let savedAt = -Infinity;

  const clock: KeptClock = {
    ...createSigningClock({ wallSecs, uptimeSecs: uptime, boot: readBootId(), saved, hasCluster }),
    lastExpirySecs: saved?.lastExpirySecs ?? 0,
    save(atOnce = false) {
      if (!atOnce && Math.abs(clock.nowSecs() - savedAt) < SAVE_SECS) return writing;

      savedAt = clock.nowSecs();
      const document: Saved = { ...clock.toSave(), lastExpirySecs: clock.lastExpirySecs };
      writing = writing
        .then(async () => void (await file.writeInBackground(stateFolder, document)))
        .catch((error) => log.warn({ reason: reasonOf(error) }, `${NAME} could not be saved`));
      return writing;
    },
  };
  return clock;
}
