// SPDX-License-Identifier: Apache-2.0
/**
 * Saves the list of followers that this server has seen (absences.ts) in a file, so that one that
 * is cut off is still reported as absent after a restart.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { reasonOf } from "../../base/common/reason.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import { writeSynced } from "../../state/files/write-file.ts";
import type { AbsentFollower, FollowerStatus } from "../../state/revision/followers.ts";
import { coalesce } from "../store/waiting.ts";
import { type Absences, createAbsences } from "./absences.ts";

/** How often the times are saved, and a failed write is retried. A new name is saved at once. */
const SAVE_MS = 60_000;

const FILE_NAME = "followers.json";

export interface SavedAbsences extends Absences {
  close(): void;
}

export interface SavedAbsencesOptions {
  readonly stateFolder: string;
  readonly log: Pick<Log, "warn">;
  readonly isRemoved?: (name: string) => boolean;
}

export function openAbsences(
  { stateFolder, log, isRemoved }: SavedAbsencesOptions,
  connected: () => readonly FollowerStatus[],
): SavedAbsences {
  const file = join(stateFolder, FILE_NAME);
  const absences = createAbsences(isRemoved, readSaved(file, log));
  let writtenText = existsSync(file) ? "" : "[]";
  let trouble = "";

  const save = coalesce(async () => {
    const text = JSON.stringify(absences.absent([]));
    try {
      if (text !== writtenText) await writeSynced(file, text);
      [writtenText, trouble] = [text, ""];
    } catch (error) {
      if (trouble === "") log.warn({ reason: reasonOf(error) }, `${file} cannot be written`);
      trouble = reasonOf(error);
    }
  });

  const timer = setInterval(() => {
    absences.seen(connected());
    void save();
  }, SAVE_MS).unref();

  return {
    ...absences,
    seen(statuses) {
      const hasNew = !statuses.every(absences.knows);
      absences.seen(statuses);
      if (hasNew) void save();
    },
    close: () => clearInterval(timer),
  };
}

/**
 * Records these followers as absent after a recovery. Otherwise one that never reconnects would go
 * unnoticed.
 */
export async function expectFollowers(
  stateFolder: string,
  names: readonly string[],
): Promise<void> {
  const seenAt = new Date().toISOString();
  const absent = names.map((name): AbsentFollower => ({ name, follows: "", revision: 0, seenAt }));
  await writeSynced(join(stateFolder, FILE_NAME), JSON.stringify(absent));
}

function readSaved(file: string, log: Pick<Log, "warn">): AbsentFollower[] {
  try {
    const saved: AbsentFollower[] = JSON.parse(readFileSync(file, "utf8"));
    return saved.filter(({ name, seenAt }) => typeof name === "string" && Date.parse(seenAt) > 0);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT")
      log.warn({ reason: reasonOf(error) }, `${file} cannot be read, and is ignored`);
    return [];
  }
}
