// SPDX-License-Identifier: Apache-2.0
/**
 * Gives lines of the log their priority in systemd's journal, which takes it from a prefix such as `<4>`
 * and removes that (sd-daemon(3)). Without one, `journalctl -p warning` would show nothing.
 */

/** RFC 5424 §6.2.1. */
const PRIORITIES: Readonly<Record<string, number>> = {
  fatal: 2,
  error: 3,
  warn: 4,
  warning: 4,
  info: 6,
  debug: 7,
  trace: 7,
};

const JSON_LEVEL = /^\{"level":"(\w+)"/;
const FINDING_LEVEL = /^\S.*? (error|warning) [A-Z][A-Z\d_]+\b/;

/** `stream` is JOURNAL_STREAM. A child inherits that variable even if its stderr is redirected. */
export function isJournal(
  stream: string | undefined,
  stderr: { readonly dev: number; readonly ino: number },
): boolean {
  return stream === `${stderr.dev}:${stderr.ino}`;
}

/**
 * Prefixes each line with its priority. A line without a level keeps that of the previous line. If
 * it is the first, it counts as an error.
 */
export function addPriorities(text: string): string {
  let level = "error";

  return text.replace(/[^\n]+/g, (line) => {
    level = (JSON_LEVEL.exec(line) ?? FINDING_LEVEL.exec(line))?.[1] ?? level;
    return `<${PRIORITIES[level]}>${line}`;
  });
}
