// SPDX-License-Identifier: Apache-2.0
/** Keeps the followers that a server has seen in a file: one that is cut off must be named after a restart too. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { reasonOf } from "../../base/common/reason.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import { writeSynced } from "../../state/files/write-file.ts";
import type { AbsentFollower, FollowerStatus } from "../../state/revision/followers.ts";
import { coalesce } from "../store/waiting.ts";
import { type Absences, createAbsences } from "./absences.ts";

/** A new name is written at once, and the times this often. A write that has failed is repeated then. Milliseconds. */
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
  let written = existsSync(file) ? "" : "[]";
  let trouble = "";
  const save = coalesce(async () => {
    const text = JSON.stringify(absences.absent([]));
    try {
      if (text !== written) await writeSynced(file, text);
      [written, trouble] = [text, ""];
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

/** For a recovery: each counts as absent until it connects, or one that never does would go unnoticed. */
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
