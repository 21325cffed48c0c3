// SPDX-License-Identifier: Apache-2.0
/** The log of the agent: one line of JSON for each event on stderr, with the keys of the server's log. */
import { fstatSync } from "node:fs";
import { addPriorities, isJournal } from "../../base/common/journal.ts";

export type Level = "info" | "warn" | "error";
export type AgentLog = (level: Level, message: string) => void;

export function createAgentLog(write: (line: string) => void = writeLogText): AgentLog {
  return (level, message) => {
    write(`${JSON.stringify({ level, time: new Date().toISOString(), msg: message })}\n`);
  };
}

export function writeLogText(text: string): void {
  const hasPriorities = isJournal(process.env["JOURNAL_STREAM"], fstatSync(2));
  process.stderr.write(hasPriorities ? addPriorities(text) : text);
}

/**
 * Returns a function that takes the current failure of a part, or null if it works. It logs only
 * changes, because a source that fails every few seconds would otherwise fill the disk.
 */
export function createTroubleReporter(
  log: AgentLog,
): (what: string, trouble: string | null) => void {
  const activeTroubles = new Map<string, string>();
  return (part, trouble) => {
    if ((activeTroubles.get(part) ?? null) === trouble) return;
    if (trouble === null) {
      activeTroubles.delete(part);
      log("info", `${part}: works again`);
    } else {
      activeTroubles.set(part, trouble);
      log("warn", `${part}: ${trouble}`);
    }
  };
}
