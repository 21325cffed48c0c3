// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps a local file identical to the one at a URL of the operator.
 *
 * Invariants
 *   F1  The file is replaced as a whole, after the new text was accepted. A broken one changes nothing.
 *   F2  A refused text is not checked again until it changes.
 *   F3  The hook runs after each change, and its failure changes nothing.
 */
import { chmodSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { reasonOf } from "../../base/common/reason.ts";
import type { FetchOptions } from "./options.ts";
import { readPage, runShellCommand } from "./sources.ts";

export interface Fetched {
  /**
   * Polls once. Resolves to null if the file is unchanged, and rejects if the new text is refused.
   * `hookError` is the reason why the hook failed, if it did.
   */
  poll(): Promise<{ readonly hookError: string | null } | null>;
}

/** `accept` validates a new text. If it throws or rejects, the old file stays. */
export function createFetchedFile(
  options: FetchOptions & { readonly file: string },
  accept: (text: string) => Promise<void>,
): Fetched {
  const { url, file, check, hook } = options;
  let refused: { readonly text: string; readonly error: unknown } | null = null;
  return {
    async poll() {
      const text = await readPage(url, FILE_SIZE_MAX);
      if (text === readCurrentText(file)) {
        refused = null;
        return null;
      }
      if (text === refused?.text) throw refused.error;

      const tempFile = `${file}.new`;
      try {
        if (text.trim() === "") throw new Error("the new file is empty");
        writeFileSync(tempFile, text, { mode: chooseFileMode(file) });
        chmodSync(tempFile, chooseFileMode(file));
        if (check !== "") await runShellCommand(check, { FILE: tempFile }, COMMAND_TIMEOUT_MS);
        await accept(text);
        renameSync(tempFile, file);
      } catch (error) {
        refused = { text, error };
        rmSync(tempFile, { force: true });
        throw error;
      }

      refused = null;
      const hookError = await runHook(hook, file);
      return { hookError };
    },
  };
}

const FILE_SIZE_MAX = 1024 * 1024;
const COMMAND_TIMEOUT_MS = 30_000;

/** Returns the reason of a failure instead of throwing it, because the file stays replaced (F3). */
async function runHook(hook: string, file: string): Promise<string | null> {
  try {
    if (hook !== "") await runShellCommand(hook, { FILE: file }, COMMAND_TIMEOUT_MS);
    return null;
  } catch (error) {
    return reasonOf(error);
  }
}

function readCurrentText(file: string): string | null {
  try {
    return readFileSync(file, "utf8");
  } catch {
    return null;
  }
}

/**
 * Keeps the mode of an existing file. A new file is readable only by its owner: it may hold
 * secrets.
 */
function chooseFileMode(file: string): number {
  return (statSync(file, { throwIfNoEntry: false })?.mode ?? 0o600) & 0o777;
}
