// SPDX-License-Identifier: Apache-2.0
/**
 * Sends a follower's load notes (notes.ts) to the server that it follows. A relay adds the answer
 * counts and pushed loads of its own followers to its own.
 */
import type { LoadUpdate } from "../../runtime/threads/cluster-messages.ts";
import { createCollector, type LoadNote, readNote, sumAnswers, writeNote } from "./notes.ts";

export interface LoadRelay {
  change(update: LoadUpdate): void;
  /** Takes a note from a follower of this server; null means that it has disconnected. */
  followed(from: string, note: unknown): void;
  /** Sends a note if anything is new. Call it every few seconds. */
  poll(): void;
}

export function createLoadRelay(send: (note: LoadNote) => void): LoadRelay {
  const collector = createCollector(() => performance.now());
  let hasNewCounts = false;

  const poll = (): void => {
    const counted = hasNewCounts ? sumAnswers(collector.counted()) : null;
    const note = writeNote(counted, collector.takePushed(), undefined, collector.takeReports());
    hasNewCounts = false;
    if (note !== null) send(note);
  };

  return {
    poll,
    change(update) {
      // The empty name stands for this server, since no follower can have it.
      collector.take("", update);
      hasNewCounts ||= update.counted !== undefined;
      poll();
    },
    followed(from, rawNote) {
      const note = rawNote === null ? null : readNote(rawNote);
      collector.take(from, note);
      hasNewCounts ||= note?.counted !== undefined;
    },
  };
}
