// SPDX-License-Identifier: Apache-2.0
/**
 * Has the first UDP thread read the saved table while the main thread still imports the program and
 * checks the configuration. Without a saved table, the control thread reads the configuration.
 *
 * The path of the table is guessed from the command line and a quick look at the configuration.
 * Until the guess is checked, nothing is bound, written or answered. If it was wrong, the result is
 * discarded.
 *
 * It saves 14 to 23 % of the processor time of a start from a saved table
 * (docs/internals/decisions/0019-shortcuts-of-the-start.md).
 */
import type { Worker } from "node:worker_threads";
import type { NodeGuess } from "../../reconciler/reload/guess.ts";
import { readUnchanged } from "../../reconciler/reload/last-good.ts";
import type { Spares } from "../../runtime/threads/entries.ts";
import type {
  ConfigurationOrder,
  ConfigurationRead,
  LastGood,
} from "../../runtime/threads/messages.ts";
import { beginLoading, type Loading } from "./loading.ts";

export interface Early {
  /** What this configuration file says, if it has not changed since it was in force last. */
  unchanged(file: string): LastGood | null;
  /** The saved table of this folder, if it was the one that was guessed; only the first call gets it. */
  take(folder: string, tableMiB: number): Loading | null;
  /**
   * What the control thread has read in this configuration file, at a start without a saved table; null
   * if none reads it.
   */
  read(file: string): Promise<ConfigurationRead | null>;
  /** The thread of this name without data, if there is one; only the first call gets it. */
  spare(name: string): Worker | null;
  /** Ends the threads that were not taken. */
  end(): void;
}

/** Gives threads their work that are started before the configuration is read. */
export function beginEarly(guess: NodeGuess | null, spares: Spares): Early {
  const known = guess && readUnchanged(guess.folder, guess.file);
  // The memories of a program at XDP take all that they may grow to, at once: never by a guess.
  let loading = guess?.hasTable && !guess.hasXdp ? load(guess, spares) : null;
  // With a saved table, a control thread would only delay the first answer.
  const control = guess === null || guess.hasTable ? null : spares.start("control");
  const reading = control && orderReading(control, guess!.file);
  return {
    unchanged: (file) => (file === guess?.file ? known : null),
    take(folder, tableMiB) {
      const found = loading;
      if (found === null || found.folder !== folder || found.tableMiB !== tableMiB) return null;
      loading = null;
      return found;
    },
    async read(file) {
      if (control === null || file !== guess?.file) return null;
      // Nothing else may keep the process alive meanwhile.
      control.ref();
      // The main thread has nothing else to do by now, and leaves it a processor.
      loading ??= guess.hasXdp ? null : load(guess, spares);
      return reading;
    },
    spare: spares.take,
    end() {
      void loading?.reader.terminate();
      spares.end();
    },
  };
}

function load({ folder, tableMiB }: NodeGuess, spares: Spares): Loading {
  const reader = spares.start("udp-0");
  spares.take("udp-0");
  return beginLoading(folder, tableMiB, reader);
}

/**
 * Both threads would need the parsers and the schema, which take as long to import as a usual zone to
 * compile. So only the control thread has them, and the main thread asks.
 */
function orderReading(control: Worker, configFile: string): Promise<ConfigurationRead | null> {
  control.postMessage({ kind: "read", configFile } satisfies ConfigurationOrder);
  return new Promise((resolve) => {
    control.once("message", resolve);
    control.once("exit", () => resolve(null));
  });
}
