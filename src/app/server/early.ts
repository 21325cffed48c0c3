// SPDX-License-Identifier: Apache-2.0
/**
 * Speeds up the start: the first UDP thread reads the saved table while the main thread still
 * imports the program and checks the configuration. Without a saved table, the control thread reads
 * the configuration instead. These threads are spares: started in advance, and given their data
 * later.
 *
 * The path of the table is guessed from the command line and a quick look at the configuration.
 * Until the guess is checked, nothing is bound, written or answered. If it was wrong, the result is
 * discarded.
 *
 * It saves 14 to 26 % of the processor time of a start from a saved table
 * (docs/internals/decisions/0019-shortcuts-of-the-start.md).
 */
import type { Worker } from "node:worker_threads";
import type { NodeGuess } from "../../reconciler/reload/guess.ts";
import { readUnchangedConfiguration } from "../../reconciler/reload/last-good.ts";
import type { Spares } from "../../runtime/threads/entries.ts";
import type {
  ConfigurationOrder,
  ConfigurationRead,
  LastGood,
} from "../../runtime/threads/messages.ts";
import { beginLoading, type Loading } from "./loading.ts";

export interface Early {
  /**
   * Returns the cached content of this configuration file, if it has not changed since it was last
   * in force.
   */
  unchanged(file: string): LastGood | null;
  /**
   * Returns the loading of the saved table, if folder and size were guessed right. Only the first
   * call gets it.
   */
  take(folder: string, tableMiB: number): Loading | null;
  /**
   * Returns what the control thread has read from this configuration file, at a start without a
   * saved table; null if no thread reads it.
   */
  read(file: string): Promise<ConfigurationRead | null>;
  /** Returns the spare thread of this name, if there is one. Only the first call gets it. */
  spare(name: string): Worker | null;
  /** Ends the threads that were not taken. */
  end(): void;
}

/** Gives work to the threads that are started before the configuration is read. */
export function beginEarly(guess: NodeGuess | null, spares: Spares): Early {
  const cachedConfig = guess && readUnchangedConfiguration(guess.folder, guess.file);
  // With XDP the memory is allocated at its full size at once, so that is never done on a guess.
  let loading = guess?.hasTable && !guess.hasXdp ? loadInSpareThread(guess, spares) : null;
  // With a saved table, a control thread would only delay the first answer.
  const control = guess === null || guess.hasTable ? null : spares.start("control");
  const reading = control && orderReading(control, guess!.file);

  return {
    unchanged: (file) => (file === guess?.file ? cachedConfig : null),
    take(folder, tableMiB) {
      const begun = loading;
      if (begun === null || begun.folder !== folder || begun.tableMiB !== tableMiB) return null;
      loading = null;
      return begun;
    },
    async read(file) {
      if (control === null || file !== guess?.file) return null;
      // The thread must keep the process alive meanwhile, because nothing else may.
      control.ref();
      // The main thread is idle by now, so a processor is free for the threads that answer.
      loading ??= guess.hasXdp ? null : loadInSpareThread(guess, spares);
      spares.start("stream-0");
      return reading;
    },
    spare: spares.take,
    end() {
      void loading?.reader.terminate();
      spares.end();
    },
  };
}

function loadInSpareThread({ folder, tableMiB }: NodeGuess, spares: Spares): Loading {
  const reader = spares.start("udp-0");
  spares.take("udp-0");
  return beginLoading(folder, tableMiB, reader);
}

/**
 * Lets the control thread read the configuration. Both threads would otherwise need the parsers and
 * the schema, which take as long to import as a usual zone takes to compile.
 */
function orderReading(control: Worker, configFile: string): Promise<ConfigurationRead | null> {
  control.postMessage({ kind: "read", configFile } satisfies ConfigurationOrder);
  return new Promise((resolve) => {
    control.once("message", resolve);
    control.once("exit", () => resolve(null));
  });
}
