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
import { outputOf, readPage } from "./sources.ts";

export interface Fetched {
  /**
   * Polls once. Null if nothing is new; rejects with the reason if that was refused.
   * `hookError`: why the hook failed, if it did.
   */
  poll(): Promise<{ readonly hookError: string | null } | null>;
}

/** `accept` throws or rejects with a reason if the text is broken; then the old one is in force. */
export function createFetched(
  options: FetchOptions & { readonly file: string },
  accept: (text: string) => Promise<void>,
): Fetched {
  const { url, file, check, hook } = options;
  let refused: { readonly text: string; readonly error: unknown } | null = null;
  return {
    async poll() {
      const text = await readPage(url, FILE_SIZE_MAX);
      if (text === currentText(file)) {
        refused = null;
        return null;
      }
      if (text === refused?.text) throw refused.error;
      const next = `${file}.new`;
      try {
        if (text.trim() === "") throw new Error("the new file is empty");
        writeFileSync(next, text, { mode: modeOf(file) });
        chmodSync(next, modeOf(file));
        if (check !== "") await outputOf(check, { FILE: next }, COMMAND_MS);
        await accept(text);
        renameSync(next, file);
      } catch (error) {
        refused = { text, error };
        rmSync(next, { force: true });
        throw error;
      }
      refused = null;
      const hookError = await runHook(hook, file);
      return { hookError };
    },
  };
}

const FILE_SIZE_MAX = 1024 * 1024;
const COMMAND_MS = 30_000;

/** F3 */
async function runHook(hook: string, file: string): Promise<string | null> {
  try {
    if (hook !== "") await outputOf(hook, { FILE: file }, COMMAND_MS);
    return null;
  } catch (error) {
    return reasonOf(error);
  }
}

function currentText(file: string): string | null {
  try {
    return readFileSync(file, "utf8");
  } catch {
    return null;
  }
}

/** A new file is for its owner alone: it may hold secrets. */
function modeOf(file: string): number {
  return (statSync(file, { throwIfNoEntry: false })?.mode ?? 0o600) & 0o777;
}
