// SPDX-License-Identifier: Apache-2.0
/** A follower's notes on load: its own answers and pushed loads, with those of its own followers. */
import type { LoadUpdate } from "../../runtime/threads/messages.ts";
import { createCollector, type LoadNote, readNote, sumAnswers, writeNote } from "./notes.ts";

export interface LoadRelay {
  change(update: LoadUpdate): void;
  /** Of a follower of this server; null: it is gone. */
  followed(from: string, note: unknown): void;
  /** Sends what is new; to be called every few seconds. */
  poll(): void;
}

export function createLoadRelay(send: (note: LoadNote) => void): LoadRelay {
  const all = createCollector(() => performance.now());
  let isCounted = false;
  const poll = (): void => {
    const counted = isCounted ? sumAnswers(all.counted()) : null;
    const note = writeNote(counted, all.takePushed(), undefined, all.takeReports());
    isCounted = false;
    if (note !== null) send(note);
  };
  return {
    poll,
    change(update) {
      // No server has an empty name.
      all.take("", update);
      isCounted ||= update.counted !== undefined;
      poll();
    },
    followed(from, sent) {
      const note = sent === null ? null : readNote(sent);
      all.take(from, note);
      isCounted ||= note?.counted !== undefined;
    },
  };
}
